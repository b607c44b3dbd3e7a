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
  readonly #lease: HeldLease;
  readonly #reader: VersionReader;

  constructor(client: HeldClient, saved: SavedLease, budgets: ReadBudgets) {
    this.saved = saved;
    this.#client = client;
    this.#lease = client.files.holdLease(saved);
    this.#reader = new VersionReader(this.#lease.file, budgets);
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
    await this.#lease.release();
    this.#client.release();
  }
}
