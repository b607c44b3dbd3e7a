/**
 * Stages the bytes of a write lease as a hidden file, in a store that has no objects.
 * @module
 */
import { isRockpoolError } from "../base/common/errors.ts";
import { type StagingName, type StagingWriter, stagingPathIn } from "../base/common/staging.ts";
import type { UfsCreateOptions, UfsWriter, UnderFileSystem } from "./under_file_system.ts";

const MODE_PRIVATE = 0o600;

/** `root` is that of the mount. Both paths are within the store. */
type Place = {
  readonly ufs: Pick<UnderFileSystem, "create">;
  readonly path: string;
  readonly root: string;
};

/** A directory that was renamed or deleted is not recreated: the mount's root serves instead. */
export async function stageFile(
  { ufs, path, root }: Place,
  { key, fileId }: StagingName,
  { owner, group, mode }: UfsCreateOptions,
): Promise<StagingWriter> {
  // Another worker may have staged the same bytes, and lost its reply.
  const options = { owner, group, mode, replaces: true, makesParents: false, isStaging: true };
  try {
    return asStaging(await ufs.create(path, options));
  } catch (error) {
    if (!isRockpoolError(error, "NOT_FOUND")) throw error;
    const inRoot = stagingPathIn(root, key, fileId);
    return asStaging(await ufs.create(inRoot, { ...options, mode: MODE_PRIVATE }));
  }
}

function asStaging(writer: UfsWriter): StagingWriter {
  return {
    write: (bytes) => writer.write(bytes),
    finish: async () => ({ kind: "file", fingerprint: (await writer.commit()).fingerprint }),
    abort: () => writer.abort(),
  };
}
