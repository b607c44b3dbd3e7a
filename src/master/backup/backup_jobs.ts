/**
 * Runs backups, one at a time. Clients query their status by id.
 *
 * `write` makes the backup; the last {@link STATUSES_KEPT} results are remembered, in memory only.
 * After a restart or a change of leaders the status is unknown (null). The file appears only when
 * it is complete, so its existence shows the result.
 * @module
 */
import { randomUUID } from "node:crypto";
import { messageOf, RockpoolError } from "../../base/common/errors.ts";
import { InvariantError } from "../../base/common/invariant.ts";

export type BackupRequest = {
  /** Null: the configured directory. */
  readonly directory: string | null;
  /** Write to this master's local disk instead of the root's under store. */
  readonly isLocal: boolean;
  /** Write it in the form of Alluxio 2.9, which can begin with it. */
  readonly isForAlluxio?: boolean;
  /** Write what this master has applied, although it does not lead. */
  readonly isSalvage?: boolean;
};

export type BackupWritten = { readonly uri: string; readonly entryCount: number };

export type BackupStatus = {
  readonly id: string;
  readonly host: string;
  /** Number of entries written so far. */
  readonly entryCount: number;
} & (
  | { readonly state: "running" }
  | { readonly state: "completed"; readonly uri: string }
  | { readonly state: "failed"; readonly error: RockpoolError }
);

export type BackupJobsOptions = {
  readonly host: string;
  /** @param onProgress called with the number of entries written so far */
  readonly write: (
    request: BackupRequest,
    onProgress: (entryCount: number) => void,
  ) => Promise<BackupWritten>;
};

const STATUSES_KEPT = 16;

export class BackupJobs {
  readonly #options: BackupJobsOptions;
  readonly #statuses = new Map<string, BackupStatus>();
  #running: { readonly id: string; readonly done: Promise<BackupStatus> } | null = null;

  constructor(options: BackupJobsOptions) {
    this.#options = options;
  }

  /** @throws RockpoolError FAILED_PRECONDITION while another one runs */
  begin(request: BackupRequest): BackupStatus {
    if (this.#running !== null)
      throw new RockpoolError("FAILED_PRECONDITION", "Backup in progress", "Wait until it is done");
    const id = randomUUID();
    this.#set({ id, host: this.#options.host, entryCount: 0, state: "running" });
    this.#running = { id, done: this.#run(id, request) };
    return this.#get(id);
  }

  /** Null when this master does not know the id. */
  status(id: string): BackupStatus | null {
    return this.#statuses.get(id) ?? null;
  }

  /** Resolves when the backup has ended, successfully or not. */
  async over(id: string): Promise<BackupStatus> {
    return this.#running?.id === id ? this.#running.done : this.#get(id);
  }

  async #run(id: string, request: BackupRequest): Promise<BackupStatus> {
    const { host, write } = this.#options;
    try {
      const { uri, entryCount } = await write(request, (count) =>
        this.#set({ id, host, entryCount: count, state: "running" }),
      );
      this.#set({ id, host, entryCount, state: "completed", uri });
    } catch (thrown) {
      const error =
        thrown instanceof RockpoolError
          ? thrown
          : new RockpoolError("INTERNAL", `The backup failed: ${messageOf(thrown)}`, "", {
              cause: thrown,
            });
      this.#set({ id, host, entryCount: this.#get(id).entryCount, state: "failed", error });
      if (thrown instanceof InvariantError) throw thrown; // a bug must end the process
    } finally {
      this.#running = null;
    }
    return this.#get(id);
  }

  #set(status: BackupStatus): void {
    this.#statuses.set(status.id, status);
    const [oldest] = this.#statuses.keys();
    if (this.#statuses.size > STATUSES_KEPT && oldest !== undefined) this.#statuses.delete(oldest);
  }

  #get(id: string): BackupStatus {
    const status = this.#statuses.get(id);
    if (status === undefined) throw new RockpoolError("NOT_FOUND", `Backup ${id} is not known`);
    return status;
  }
}
