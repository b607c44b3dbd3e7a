/**
 * The versions that this worker has lately put into under stores for clients. By them the leader
 * tells what a killed writer has left from a file of others.
 * @module
 */
import { BoundedMap } from "../../common/bounded_map.ts";
import type { UfsVersion } from "../../ufs/under_file_system.ts";
import type { Clock } from "../../world/ports.ts";

/** Remembered files. For a forgotten one, what its writer has left counts as a file of others. */
const FILES_MAX = 10_000;
/** Stores keep times in steps of up to this, and their clocks may differ a little. */
const CLOCKS_MS = 2000;

type Written = { readonly fingerprint: string; readonly endedMs: number };

export class WrittenVersions {
  readonly #clock: Pick<Clock, "wallMs">;
  readonly #files = new BoundedMap<string, Promise<Written | undefined>>(FILES_MAX);

  constructor(clock: Pick<Clock, "wallMs">) {
    this.#clock = clock;
  }

  /** Called when a commit begins: the store shows the file before it answers. */
  note(ufsPath: string, commit: Promise<Pick<UfsVersion, "fingerprint">>): void {
    const former = this.#files.get(ufsPath);
    const written = commit.then(
      ({ fingerprint }) => ({ fingerprint, endedMs: this.#clock.wallMs() }),
      () => former,
    );
    this.#files.set(ufsPath, written);
  }

  /**
   * Whether a store has the last file that was put there, once running commits have ended.
   * @param look gives the version that it has; null when there is none
   */
  async isThere(
    ufsPath: string,
    look: () => Promise<Pick<UfsVersion, "fingerprint" | "lastModifiedMs"> | null>,
  ): Promise<boolean> {
    const written = await this.#files.get(ufsPath);
    if (written === undefined) return false;
    const found = await look();
    if (found?.fingerprint !== written.fingerprint) return false;
    // In a bucket, the same bytes have the same fingerprint, whoever writes them later.
    return (found.lastModifiedMs ?? 0) <= written.endedMs + CLOCKS_MS;
  }
}
