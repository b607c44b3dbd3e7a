/**
 * Uncommitted bytes that workers hold under their writer's lease. Nobody else can read them, and
 * they never get a name in the store. If the mount dies, they expire with the lease.
 * @module
 */
import type { HeldClient } from "../../../client/user_clients.ts";
import type { HeldLease } from "../../../client/write/detached_file.ts";
import type { SavedLease } from "../recovery/rows.ts";
import type { Bytes } from "./extents.ts";
import type { ReadBudgets } from "./read_budget.ts";
import { VersionReader } from "./version_reader.ts";

export class LeasedBytes implements Bytes {
  readonly saved: SavedLease;
  readonly #client: HeldClient;
  /** Null for the temporary file in which release 0.5.0 hands a stream over. */
  readonly #lease: HeldLease | null;
  readonly #reader: VersionReader;

  constructor(client: HeldClient, saved: SavedLease, budgets: ReadBudgets) {
    const { files } = client;
    this.saved = saved;
    this.#client = client;
    this.#lease = saved.status.isCompleted ? null : files.holdLease(saved);
    this.#reader = new VersionReader(this.#lease?.file ?? files.openKnown(saved.status), budgets);
  }

  get lengthBytes(): number {
    return this.saved.status.lengthBytes;
  }

  read(offsetBytes: number, lengthBytes: number): Promise<readonly Uint8Array[]> {
    return this.#reader.read(offsetBytes, lengthBytes);
  }

  /** Never rejects. */
  async release(): Promise<void> {
    this.#reader.close();
    const { files } = this.#client;
    await (this.#lease?.release() ?? files.delete(this.saved.status.path).catch(() => undefined));
    this.#client.release();
  }
}
