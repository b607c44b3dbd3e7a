/**
 * Keeps a program whose write has lost against a file of others from removing that file.
 *
 * After an error, `gzip` removes its output, and editors move their backup over it. Its name leads
 * to the winner by then.
 * @module
 */
import { BoundedMap } from "../common/bounded_map.ts";
import { RockpoolError } from "../common/errors.ts";
import type { Path } from "../common/path.ts";
import { FuseError } from "./errno.ts";
import type { Node, Nodes } from "./nodes.ts";
import type { StaleReads } from "./stale_reads.ts";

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
  readonly #reads: Pick<StaleReads, "wasRead">;
  readonly #lost = new BoundedMap<string, Loss>(NAMES_MAX);

  constructor(nodes: Nodes, reads: Pick<StaleReads, "wasRead">) {
    this.#reads = reads;
    this.#nodes = nodes;
  }

  /** Called when a write has failed, before its node loses the name. */
  note(loser: Node, error: unknown): void {
    if (!(error instanceof FuseError) || !["ESTALE", "EEXIST"].includes(error.code)) return;
    const path = this.#nodes.pathOrNull(loser) ?? loser.known?.status.path;
    if (path !== undefined) this.#lost.set(path, { loser, untilMs: performance.now() + KEPT_MS });
  }

  has(path: Path): boolean {
    return performance.now() < (this.#lost.get(path)?.untilMs ?? 0);
  }

  /**
   * Called before a file is removed or replaced.
   * @throws FuseError ESTALE, so that the kernel looks the name up again; ECANCELED
   */
  check(path: Path, node: Node | null): void {
    if (!this.has(path)) return;
    if (node === null || node === this.#lost.get(path)?.loser) {
      if (node !== null) this.#nodes.detach(node);
      throw new FuseError("ESTALE");
    }
    const isWrittenHere = node.draft !== null || node.isCacheWritten;
    if (!isWrittenHere && !this.#reads.wasRead(node.fileId)) throw lostToOthers(path);
  }
}
