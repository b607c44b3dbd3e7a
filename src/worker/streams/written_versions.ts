/**
 * The versions that this worker has lately put into under stores for clients. By them the leader
 * tells what a killed writer has left from a file of others.
 * @module
 */
import { BoundedMap } from "../../common/bounded_map.ts";
import type { UfsVersion } from "../../ufs/under_file_system.ts";

/** Remembered files. For a forgotten one, what its writer has left counts as a file of others. */
const FILES_MAX = 10_000;

type Written = { readonly fingerprint: string; readonly fileId: bigint | undefined };

export class WrittenVersions {
  readonly #files = new BoundedMap<string, Promise<Written | undefined>>(FILES_MAX);

  /** Called when a commit begins: the store shows the file before it answers. */
  note(
    ufsPath: string,
    fileId: bigint | undefined,
    commit: Promise<Pick<UfsVersion, "fingerprint">>,
  ): void {
    const former = this.#files.get(ufsPath);
    const written = commit.then(
      ({ fingerprint }) => ({ fingerprint, fileId }),
      () => former,
    );
    this.#files.set(ufsPath, written);
  }

  /**
   * The fingerprint of the last version that was put there, once running commits have ended.
   * @param fileId it must have been stored for this file: in a bucket, others who write the bytes
   * of an earlier one get its fingerprint. Older leaders name none
   */
  async at(ufsPath: string, fileId: bigint | undefined): Promise<string | null> {
    const written = await this.#files.get(ufsPath);
    const isMeant = fileId === undefined || written?.fileId === fileId;
    return written !== undefined && isMeant ? written.fingerprint : null;
  }
}
