/**
 * Lets the leader encrypt the credentials of mounts that came from Alluxio, from a backup, or from
 * before the cluster had a key. Later checkpoints and backups then lack them in plain text.
 * @module
 */

import { isDeepStrictEqual } from "node:util";
import { isRockpoolError } from "../../base/common/errors.ts";
import type { Path } from "../../base/common/path.ts";
import { Proposer, SYSTEM } from "../../master/leader/proposer.ts";
import { type MountTable, propertiesOf } from "../../master/model/mount_table.ts";
import { type MountSecrets, mountSecrets } from "../../ufs/configured/mount_secrets.ts";
import type { DaemonContext } from "../daemon.ts";
import type { MasterParts } from "./parts.ts";

type Parts = Pick<MasterParts, "state" | "journal" | "isServing">;

export class MountSealing {
  readonly #parts: Parts;
  readonly #secrets: MountSecrets;
  readonly #proposer: Proposer;
  /** The table that was looked at last. Each change of a mount makes a new one. */
  #seen: MountTable | null = null;

  constructor({ configuration, world }: DaemonContext, parts: Parts) {
    this.#parts = parts;
    this.#secrets = mountSecrets(configuration);
    this.#proposer = new Proposer(parts.journal, parts.state, world.clock);
  }

  look(): void {
    const { state, isServing } = this.#parts;
    if (!isServing() || state.view.restoring() !== null || !state.view.isInitialized()) return;
    const table = state.view.mounts();
    if (table === this.#seen) return;
    this.#seen = table;
    void this.#seal(table).catch((error: unknown) => {
      if (!isRockpoolError(error)) throw error;
      this.#seen = null;
    });
  }

  /** All are proposed in the turn in which their rows were read. */
  async #seal({ rows }: MountTable): Promise<void> {
    const changes = rows.flatMap((row) => {
      const plain = propertiesOf(row) ?? new Map<string, string>();
      const sealed = this.#secrets.seal(plain);
      if (isDeepStrictEqual(sealed, plain)) return [];
      const { isReadOnly, isShared } = row;
      const path = row.path as Path; // rows have checked paths
      const properties = [...sealed].map(([name, value]) => ({ name, value }));
      return { kind: "updateMount", path, isReadOnly, isShared, properties } as const;
    });
    await Promise.all(changes.map((change) => this.#proposer.propose(SYSTEM, change)));
  }
}
