/**
 * What a draft uses of the mount and of the cluster.
 * @module
 */
import type { FileStatus } from "../client/file_status.ts";
import type { FileSystem } from "../client/file_system.ts";
import type { StatusOptions } from "../client/options.ts";
import { isRockpoolError } from "../common/errors.ts";
import type { Path } from "../common/path.ts";
import { SEARCH, WRITE } from "./access.ts";
import type { OwnVersions } from "./own_versions.ts";
import type { Place } from "./places.ts";
import type { Scratch, Spool } from "./scratch.ts";
import type { Upload } from "./upload.ts";

/** Where a draft has its bytes. */
export type State =
  | { readonly kind: "stored"; readonly fileId: bigint; readonly lengthBytes: number }
  | { readonly kind: "upload"; readonly upload: Upload }
  | { readonly kind: "scratch"; readonly scratch: Scratch; readonly isChanged: boolean };

export type DraftParts = {
  /** Acts as the user that writes. */
  readonly files: FileSystem;
  /** Acts as the user that runs the mount. */
  readonly ownFiles: () => Promise<FileSystem>;
  /** Where the file belongs now, which is one of these versions; see `Places.of`. */
  readonly place: (own: OwnVersions, options: StatusOptions) => Promise<Place>;
  /** The status of a file wherever it is; null when it is gone. */
  readonly byId: (fileId: bigint) => Promise<FileStatus | null>;
  readonly spool: Spool;
  /** Notes which files a killed process would leave behind. */
  readonly unfinished: {
    /**
     * @param hiddenName null: it is made in its place
     * @param place where a hidden file will be whose bytes are nowhere else
     */
    begin(fileId: bigint, hiddenName: string | null, place?: Path): void;
    end(fileId: bigint): void;
  };
  /** Called when another incomplete file keeps the name of a new one. */
  readonly onCreated: (fileId: bigint) => void;
  /** Called when the cluster has a new version. */
  readonly onStored: (fileId: bigint, lengthBytes: number) => void;
};

/** Whether the user of a client has these rights. */
export async function hasRights(files: FileSystem, path: Path, bits: number): Promise<boolean> {
  try {
    await files.getStatus(path, { accessBits: bits });
    return true;
  } catch (error) {
    if (!isRockpoolError(error, "PERMISSION_DENIED")) throw error;
    return false;
  }
}

/** A client that may make files in a directory, which the writer may no longer do. */
export async function makerIn(
  { files, ownFiles }: DraftParts,
  directory: Path,
): Promise<FileSystem> {
  return (await hasRights(files, directory, WRITE | SEARCH)) ? files : ownFiles();
}

/**
 * Puts an upload in the place of its old version. The writer may have lost the right to write in
 * the directory since the upload began, as when the file has moved to another one.
 */
export async function despiteDirectory(
  { ownFiles }: DraftParts,
  upload: Upload,
  { status: old }: Place,
  put: () => Promise<void>,
): Promise<void> {
  try {
    await put();
  } catch (error) {
    if (old === null || !isRockpoolError(error, "PERMISSION_DENIED")) throw error;
    if (!upload.handOver(await ownFiles())) throw error;
    await put();
  }
}
