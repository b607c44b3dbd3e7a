/**
 * Remembers which names the masters did not know, in place of the kernel.
 *
 * A program that has made a lock file must find what the lock's last holder has made on another
 * host. The kernel cannot be told to forget names while it waits for that file.
 * @module
 */
import { BoundedMap } from "../common/bounded_map.ts";
import { FuseError } from "./errno.ts";
import type { FuseRequest } from "./request.ts";

const NAMES_MAX = 10_000;

/** Requests that make a name, find it taken, or show it. */
const NAMING: ReadonlySet<FuseRequest["operation"]["kind"]> = new Set([
  "create",
  "makeFile",
  "makeDirectory",
  "makeSymbolicLink",
  "rename",
  "readDirectory",
]);

export class MissingNames {
  readonly #validMs: number;
  /** When the masters were asked, by directory, user and name. */
  #askedMs = new BoundedMap<string, number>(NAMES_MAX);

  constructor(validMs: number) {
    this.#validMs = validMs;
  }

  /** Looks a name up, unless it was missing a moment ago. @throws FuseError ENOENT */
  async find<T>(
    { node, uid }: Pick<FuseRequest, "node" | "uid">,
    name: string,
    lookUp: () => Promise<T>,
  ): Promise<T> {
    // An answer that `after` overtakes goes into a map that is no longer used.
    const known = this.#askedMs;
    const key = `${node}/${uid}/${name}`;
    const nowMs = performance.now();
    if (nowMs - (known.get(key) ?? -Infinity) < this.#validMs) throw new FuseError("ENOENT");
    try {
      return await lookUp();
    } catch (error) {
      if (error instanceof FuseError && error.code === "ENOENT") known.set(key, nowMs);
      throw error;
    }
  }

  /** Called before each answer, also a refusal. */
  after({ operation }: Pick<FuseRequest, "operation">): void {
    if (NAMING.has(operation.kind)) this.#askedMs = new BoundedMap(NAMES_MAX);
  }
}
