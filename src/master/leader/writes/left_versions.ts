/**
 * Removes versions that workers have stored for files which will not be completed.
 *
 * Such a removal takes turns with the completions at its path. Otherwise a completion that is on
 * its way through the journal could name the version that is removed.
 * @module
 */
import { BoundedMap } from "../../../common/bounded_map.ts";
import type { InodeId } from "../../../common/ids.ts";
import type { Path } from "../../../common/path.ts";
import type { UfsStatus } from "../../../ufs/under_file_system.ts";
import type { MasterState } from "../../commands/state_machine.ts";
import { type Proposer, SYSTEM } from "../proposer.ts";
import { PathTurns } from "../store_ops/path_turns.ts";

/** An id that no file has: for bytes of none, or a writer whose own file is not known. */
export const NO_FILE = -1n as InodeId;
const DISCARDED_MAX = 10_000;

type Left = Pick<UfsStatus, "fingerprint" | "lengthBytes"> & {
  /** The file for which it was stored. */
  readonly fileId: InodeId;
};

export class LeftVersions {
  readonly turns = new PathTurns();
  readonly #state: Pick<MasterState, "view">;
  readonly #proposer: Pick<Proposer, "propose">;
  /** In a bucket, a second removal would take the next file with the same bytes. */
  readonly #discarded = new BoundedMap<InodeId, string>(DISCARDED_MAX);

  constructor(state: Pick<MasterState, "view">, proposer: Pick<Proposer, "propose">) {
    this.#state = state;
    this.#proposer = proposer;
  }

  /** @param isWanted looks at the namespace, in the path's turn */
  async discard(path: Path, left: Left, isWanted: () => boolean): Promise<void> {
    const { fileId, fingerprint: ufsFingerprint, lengthBytes } = left;
    const endTurn = await this.turns.take(path);
    try {
      if (this.#discarded.get(fileId) === ufsFingerprint || !isWanted()) return;
      const { ufsPath: tempUfsPath } = this.#state.view.mounts().resolve(path);
      const report = { fileId: NO_FILE, lengthBytes, ufsFingerprint, tempUfsPath };
      await this.#proposer.propose(SYSTEM, { kind: "filePersisted", ...report });
      if (fileId !== NO_FILE) this.#discarded.set(fileId, ufsFingerprint);
    } finally {
      endTurn();
    }
  }
}
