/**
 * The versions that this worker has lately put into under stores for clients. By them the leader
 * tells what a killed writer has left from a file of others.
 * @module
 */
import { BoundedMap } from "../../common/bounded_map.ts";
import type { UfsVersion } from "../../ufs/under_file_system.ts";

/** Remembered files. For a forgotten one, what its writer has left counts as a file of others. */
const FILES_MAX = 10_000;

export class WrittenVersions {
  readonly #fingerprints = new BoundedMap<string, Promise<string | null>>(FILES_MAX);

  /** Called when a commit begins: the store shows the file before it answers. */
  note(ufsPath: string, commit: Promise<Pick<UfsVersion, "fingerprint">>): void {
    const former = this.at(ufsPath);
    const written = commit.then(
      ({ fingerprint }) => fingerprint,
      () => former,
    );
    this.#fingerprints.set(ufsPath, written);
  }

  /** The fingerprint of the last file stored there, once running commits have ended. */
  at(ufsPath: string): Promise<string | null> {
    return this.#fingerprints.get(ufsPath) ?? Promise.resolve(null);
  }
}
