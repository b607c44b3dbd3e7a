/**
 * Writes a file that appears whole or not at all.
 *
 * The bytes go into a staged file, which gets its name when they are complete and checked. Until
 * then readers see the old file, and an upload that breaks off leaves nothing.
 * @module
 */

import type { ServerEncryption } from "../../base/common/encryption.ts";
import { hasReason, ignoring, isRockpoolError, withStatus } from "../../base/common/errors.ts";
import { invariant } from "../../base/common/invariant.ts";
import { orNull } from "../../base/common/or_null.ts";
import { retry } from "../../base/world/waiting.ts";
import type { FileStatus } from "../../client/file_status.ts";
import type { FileSystem, SeenPath } from "../../client/file_system.ts";
import { AS_KNOWN, STAYS } from "../../client/options.ts";
import { closed } from "../../client/write/closed.ts";
import type { FileOutStream } from "../../client/write/file_out_stream.ts";
import { isSmallFile, type LeaseOptions, writeReplayable } from "../../client/write/small_files.ts";
import { ATTRIBUTE, decodeAttributes, encodeAttributes, type Xattr } from "./attributes.ts";
import { preconditionFailed } from "./conditions.ts";
import { S3Error } from "./errors.ts";
import { ttlOutlasting } from "./locks.ts";
import { HIDDEN, parentOf } from "./names.ts";
import { fileMode, hasPrivateFile, type Privacy } from "./protection.ts";

/** Another client may remove an empty directory between its creation and that of the file. */
export const CREATE_TRIES = 5;
/**
 * Tries to change an object that others replace again and again. Whenever one fails, somebody
 * else's change was made, so this many clients may write an object at the same time.
 */
export const CHANGED_TRIES = 100;
const IMPLIED = encodeAttributes({ isImplied: true });

export type Publication = {
  readonly path: string;
  /** Missing directories are created below this one only. */
  readonly root: string;
  /**
   * The bytes. Their last step may still refuse them. The memory of a piece is only used until the
   * next one is asked for.
   */
  readonly source: AsyncIterable<Uint8Array>;
  /** The length that the source has announced, if any. */
  readonly lengthBytes?: number | null | undefined;
  /** Known before the first byte, when an upload to a bucket needs its headers. */
  readonly firstXattr?: Xattr;
  /** Called after the last byte. */
  readonly xattr: () => Xattr | Promise<Xattr>;
  /** Left out: the default time to live. */
  readonly life?: typeof STAYS;
  /** Only its owner may read it, from the first byte on. */
  readonly isPrivate?: Privacy;
  /** Asks the under store to encrypt it. */
  readonly encryption?: ServerEncryption | undefined;
  /** Fails if there is a file already. */
  readonly isNew: boolean;
  /**
   * Called before the file gets its name, and again when others change what is there: looks whether
   * it may be replaced.
   * @param wasFree whether the name is known to have been free when the write began
   * @returns the paths that must stay as seen; null among them: the name must stay free
   */
  readonly look?: (wasFree: boolean) => Promise<readonly (SeenPath | null)[]>;
  readonly signal: AbortSignal;
};

/** Creates the directories between `root` and a new file, as implied ones. */
export async function makeParents(files: FileSystem, root: string, path: string): Promise<void> {
  const options = { ...STAYS, isRecursive: false, allowExists: true, xattr: IMPLIED };
  const names = path.slice(root.length + 1).split("/");
  for (let depth = 1; depth < names.length; depth++) {
    const directory = [root, ...names.slice(0, depth)].join("/");
    await files.createDirectory(directory, options).catch(refuseParent);
  }
}

/** What it means for S3 that a path cannot be created. */
function refuseParent(error: unknown): never {
  const isBelowFile = hasReason(error, "PARENT_IS_FILE");
  const isFile = isRockpoolError(error, "ALREADY_EXISTS");
  throw isBelowFile || isFile ? new S3Error("ObjectParentIsFile", null, {}, error) : error;
}

/** Resolves when the memory of the bytes may be used again. */
function written(out: FileOutStream, bytes: Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => {
    out.write(bytes, (error) => {
      if (error) reject(out.errored ?? error);
      else resolve();
    });
  });
}

/** Others have changed, replaced or removed it. */
export const isChanged = (error: unknown) =>
  isRockpoolError(error, "ABORTED") || isRockpoolError(error, "NOT_FOUND");

/** Runs a step that needs the file's directory, which may have to be made. */
async function inDirectory<T>(
  files: FileSystem,
  { path, root }: Publication,
  step: () => Promise<T>,
): Promise<T> {
  const retries = { attemptsMax: CREATE_TRIES, retryIf: withStatus("NOT_FOUND") };
  return retry(retries, async (attempt) => {
    if (attempt > 1) await makeParents(files, root, path);
    return step();
  }).catch((error: unknown) => {
    if (hasReason(error, "IS_DIRECTORY"))
      throw new S3Error("ExistingObjectIsDirectory", null, {}, error);
    if (hasReason(error, "PARENT_IS_FILE")) refuseParent(error);
    throw error;
  });
}

/** Whether an upload that was not staged has left a file, which upgraded namespaces may hold. */
function isHalfWritten({ isDirectory, isCompleted, xattr }: FileStatus): boolean {
  return !isDirectory && !isCompleted && xattr.has(ATTRIBUTE);
}

/** Removes such a file, unless it is complete. */
async function removeIncomplete(files: FileSystem, file: FileStatus): Promise<void> {
  if (!isHalfWritten(file)) return;
  await files.removeIncomplete(file).catch(ignoring("ALREADY_EXISTS", "NOT_FOUND"));
}

/** Gives the file its name, as soon as `look` has seen a state that stays. */
async function swapIn(files: FileSystem, out: FileOutStream, publication: Publication) {
  const { path, isNew, look } = publication;
  const xattr = await publication.xattr();
  const ttlMs = ttlOutlasting(decodeAttributes(xattr).lock, out.status)?.ttlMs;
  for (let tries = 1; ; tries++) {
    const seen = (await look?.(tries === 1 && out.wasPathFree)) ?? [];
    const isOverwrite = !isNew && !seen.includes(null);
    const how = { isOverwrite, ifUnchanged: seen.filter((one) => one !== null), xattr, ttlMs };
    try {
      return await inDirectory(files, publication, () => out.publish(how));
    } catch (error) {
      const isTaken = isRockpoolError(error, "ALREADY_EXISTS") && !isOverwrite;
      if (!(isTaken || isRockpoolError(error, "ABORTED")) || tries === CHANGED_TRIES) throw error;
      if (!isTaken || !isNew) continue;
      const there = await orNull(files.getStatus(path));
      if (there === null || !isHalfWritten(there)) throw preconditionFailed("If-None-Match");
      await removeIncomplete(files, there);
    }
  }
}

async function collect(source: AsyncIterable<Uint8Array>, lengthBytes: number): Promise<Buffer> {
  const content = Buffer.allocUnsafe(lengthBytes);
  let at = 0;
  for await (const bytes of source) {
    if (at + bytes.length <= lengthBytes) content.set(bytes, at);
    at += bytes.length;
  }
  invariant(at === lengthBytes, "a source fails unless it has the announced length");
  return content;
}

/** @throws S3Error PreconditionFailed, ObjectParentIsFile, ExistingObjectIsDirectory */
export async function publish(
  files: FileSystem,
  publication: Publication,
): Promise<Pick<FileOutStream, "encryption">> {
  const { source, lengthBytes = null } = publication;
  if (lengthBytes === null || !isSmallFile(lengthBytes))
    return write(files, publication, source, {});
  const content = await collect(source, lengthBytes);
  return writeReplayable(content.length, (lease) => write(files, publication, [content], lease));
}

async function write(
  files: FileSystem,
  publication: Publication,
  source: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  lease: LeaseOptions,
): Promise<FileOutStream> {
  const { path, root, life, isPrivate, encryption, signal } = publication;
  const options = {
    isStaged: true,
    xattr: publication.firstXattr ?? new Map(),
    encryption,
    isRecursive: false,
    persistWaitMs: 0,
    signal,
    ...life,
    ...lease,
  };
  let out = null as FileOutStream | null;
  const create = async (isClosed: boolean) => {
    const wanted = { ...options, ...fileMode(isClosed) };
    out = await inDirectory(files, publication, () => files.createFile(path, wanted));
    out.on("error", () => undefined); // the next call reports it
    out.dropOn(signal);
    return out;
  };
  const open = async () => {
    const first = await create(isPrivate === true);
    // Looked at only now, so that a new key costs no call.
    if (isPrivate !== "kept" || first.wasPathFree) return first;
    if (!(await hasPrivateFile(files, path, AS_KNOWN))) return first;
    await closed(first.destroy());
    return create(true);
  };
  try {
    // Opened inside the loop, which ends the source after an error.
    for await (const bytes of source) {
      out ??= await open();
      await written(out, bytes);
    }
    out ??= await open();
    await swapIn(files, out, publication);
    return out;
  } catch (error) {
    if (out !== null) await closed(out.destroy());
    await removeImplied(files, root, path).catch(() => undefined); // the first error is reported
    throw error;
  }
}

/** Whether S3 shows nothing of a path: what is there serves writers, or former objects. */
async function isUnseen(files: FileSystem, status: FileStatus): Promise<boolean> {
  if (status.name.startsWith(HIDDEN)) return true;
  if (!status.isDirectory) return isHalfWritten(status);
  return decodeAttributes(status.xattr).isImplied && hasNoObjects(files, status.path);
}

/** Whether S3 shows nothing below a directory. */
export async function hasNoObjects(files: FileSystem, directory: string): Promise<boolean> {
  for await (const child of files.listStatus(directory))
    if (!(await isUnseen(files, child))) return false;
  return true;
}

/** Removes what S3 does not show below a directory. Objects that come meanwhile stay. */
export async function removeUnseen(files: FileSystem, directory: string): Promise<void> {
  for await (const status of files.listStatus(directory)) {
    const { path, id, xattr, name, isDirectory } = status;
    const isHidden = name.startsWith(HIDDEN);
    if (!isDirectory && !isHidden) await removeIncomplete(files, status);
    else if (isHidden || decodeAttributes(xattr).isImplied)
      try {
        if (!isHidden) await removeUnseen(files, path);
        await files.delete(path, { isRecursive: isHidden, ifUnchanged: { path, id, xattr } });
      } catch (error) {
        // It is gone; or a new object came, or took its name.
        const expected = ["NOT_FOUND", "FAILED_PRECONDITION", "ABORTED"] as const;
        if (!expected.some((code) => isRockpoolError(error, code))) throw error;
      }
  }
}

/** Removes the directories above a removed path that existed only because of it. */
export async function removeImplied(files: FileSystem, root: string, path: string): Promise<void> {
  for (let at = parentOf(path); at.length > root.length; at = parentOf(at)) {
    try {
      const status = await files.getStatus(at, AS_KNOWN);
      const { id, xattr, lengthBytes } = status;
      if (lengthBytes > 0 || !decodeAttributes(xattr).isImplied) return;
      await files.delete(at, { ifUnchanged: { path: at, id, xattr } });
    } catch (error) {
      if (isRockpoolError(error, "NOT_FOUND")) continue;
      // Another client has removed it, put something there, or made it an object.
      if (isRockpoolError(error, "FAILED_PRECONDITION") || isRockpoolError(error, "ABORTED"))
        return;
      throw error;
    }
  }
}
