/**
 * Recognizes a system call that the kernel repeats.
 *
 * The kernel resolves paths by cached names. After ESTALE it looks all of them up again and repeats
 * the call, but only once. The nodes of that second attempt are right even if they have moved.
 * @module
 */
import { BoundedMap } from "../../common/bounded_map.ts";
import type { FuseRequest, Operation } from "../kernel/request.ts";

export const THREADS_MAX = 10_000;

/** Requests of a path walk, which may be all that the repeated call sends. */
const WALKING: ReadonlySet<Operation["kind"]> = new Set([
  "lookup",
  "getAttributes",
  "readSymbolicLink",
]);

type Failed = { readonly kind: Operation["kind"]; readonly name: string; isWalked: boolean };

export class Retries {
  readonly #byThread = new BoundedMap<number, Failed>(THREADS_MAX);

  isRetry({ pid, operation: { kind } }: FuseRequest): boolean {
    const failed = this.#byThread.get(pid);
    return failed?.isWalked === false && (failed.kind === kind || WALKING.has(kind));
  }

  /** After a repeated path walk, the next request may belong to the same call or to a new one. */
  mayBeRetry({ pid }: FuseRequest): boolean {
    return this.#byThread.get(pid) !== undefined;
  }

  /**
   * @param nodeName the name of the request's node
   * @param code the error of the answer
   */
  answered({ pid, operation }: FuseRequest, nodeName: string, code: string | null): void {
    const { kind } = operation;
    const name = operation.kind === "lookup" ? operation.name : nodeName;
    const failed = this.#byThread.get(pid);
    if (code === "ESTALE" && failed?.isWalked !== false)
      this.#byThread.set(pid, { kind, name, isWalked: false });
    else if (code !== null || !WALKING.has(kind)) this.#byThread.delete(pid);
    else if (failed?.name === name)
      failed.isWalked ||= failed.kind === kind || failed.kind === "getAttributes";
  }
}
