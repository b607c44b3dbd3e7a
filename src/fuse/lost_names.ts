/**
 * Keeps a program whose write has lost against a file of others from removing that file.
 *
 * `gzip` and others remove their output after an error. Its name leads to the winner by then.
 * @module
 */
import { BoundedMap } from "../common/bounded_map.ts";
import { RockpoolError } from "../common/errors.ts";
import type { Path } from "../common/path.ts";
import { FuseError } from "./errno.ts";
import type { Node, Nodes } from "./nodes.ts";

const NAMES_MAX = 1000;
/** How long the winner is kept from programs that have not used it. */
const KEPT_MS = 10_000;

type Loss = { readonly loser: Node; readonly untilMs: number };

export function lostToOthers(path: Path): FuseError {
  const reason = new RockpoolError(
    "ABORTED",
    `Others have written ${path} while a program wrote a file of that name`,
    "Their file stays. Look at it before you remove it",
  );
  return new FuseError("ECANCELED", reason);
}

export class LostNames {
  readonly #nodes: Nodes;
  readonly #lost = new BoundedMap<string, Loss>(NAMES_MAX);

  constructor(nodes: Nodes) {
    this.#nodes = nodes;
  }

  /** Called when a write has failed, before its node loses the name. */
  note(loser: Node, error: unknown): void {
    if (!(error instanceof FuseError) || !["ESTALE", "EEXIST"].includes(error.code)) return;
    const path = this.#nodes.pathOrNull(loser) ?? loser.known?.status.path;
    if (path !== undefined) this.#lost.set(path, { loser, untilMs: performance.now() + KEPT_MS });
  }

  /**
   * Called before a file is removed.
   * @param wasRead whether a program has opened a version for reading
   * @throws FuseError ESTALE, so that the kernel looks the name up again; ECANCELED
   */
  check(path: Path, node: Node | null, wasRead: (fileId: bigint) => boolean): void {
    const lost = this.#lost.get(path);
    if (lost === undefined || performance.now() >= lost.untilMs) return;
    if (node === null || node === lost.loser) {
      if (node !== null) this.#nodes.detach(node);
      throw new FuseError("ESTALE");
    }
    const isWrittenHere = node.draft !== null || node.isCacheWritten;
    if (!isWrittenHere && !wasRead(node.fileId)) throw lostToOthers(path);
  }
}
