/**
 * Writes a file that appears whole or not at all.
 *
 * The bytes go into a hidden file beside the new one, which takes its name by a rename when they
 * are complete and checked. Until then readers see the old file, and an upload that breaks off
 * leaves nothing.
 *
 * A small file whose name is free is written in its place, which takes half of the masters' work.
 * Its bytes are complete and checked before it is created, and S3 shows no incomplete files.
 * @module
 */

import { randomBytes } from "node:crypto";
import { finished } from "node:stream/promises";
import type { FileStatus } from "../client/file_status.ts";
import type { FileSystem, SeenPath } from "../client/file_system.ts";
import { AS_KNOWN, STAYS } from "../client/options.ts";
import { closed } from "../client/write/closed.ts";
import type { FileOutStream } from "../client/write/file_out_stream.ts";
import { hasReason, isRockpoolError } from "../common/errors.ts";
import { ATTRIBUTE, decodeAttributes, encodeAttributes, type Xattr } from "./attributes.ts";
import { preconditionFailed } from "./conditions.ts";
import { S3Error } from "./errors.ts";
import { ttlOutlasting } from "./locks.ts";
import { HIDDEN, parentOf } from "./names.ts";
import { fileMode } from "./protection.ts";

/**
 * Files that end within so much are described when they are created. That saves a change of the
 * metadata, which takes as long as the bytes.
 */
const SMALL_BYTES_MAX = 64 * 1024;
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
  /** Called after the last byte. */
  readonly xattr: () => Xattr | Promise<Xattr>;
  /** Left out: the default time to live. */
  readonly life?: typeof STAYS;
  /** Only its owner may read it, from the first byte on. */
  readonly isPrivate?: boolean;
  /** Fails if there is a file already. */
  readonly isNew: boolean;
  /**
   * Called before the file gets its name, and again when others change what is there: looks whether
   * it may be replaced.
   * @returns a path that must stay as seen; null: nothing is there; undefined: whatever is may go
   */
  readonly look?: () => Promise<SeenPath | null | undefined>;
  readonly signal: AbortSignal;
};

/** Creates the directories between `root` and a new file, as implied ones. */
export async function makeParents(files: FileSystem, root: string, path: string): Promise<void> {
  const names = path.slice(root.length + 1).split("/");
  for (let depth = 1; depth < names.length; depth++) {
    const directory = [root, ...names.slice(0, depth)].join("/");
    try {
      await files.createDirectory(directory, {
        ...STAYS,
        isRecursive: false,
        allowExists: true,
        xattr: IMPLIED,
      });
    } catch (error) {
      throw refusalOf(error);
    }
  }
}

/** What it means for S3 that a path cannot be created. */
function refusalOf(error: unknown): unknown {
  const isBelowFile = hasReason(error, "PARENT_IS_FILE");
  const isFile = isRockpoolError(error, "ALREADY_EXISTS");
  return isBelowFile || isFile ? new S3Error("ObjectParentIsFile", null, {}, error) : error;
}

/** The first bytes of a source, and what follows them; null: it has ended. */
export type Begun = {
  readonly pieces: readonly Uint8Array[];
  readonly rest: AsyncIterator<Uint8Array> | null;
};

async function begin(source: AsyncIterable<Uint8Array>): Promise<Begun> {
  const rest = source[Symbol.asyncIterator]();
  const pieces: Uint8Array[] = [];
  for (let lengthBytes = 0; ; ) {
    const { done, value } = await rest.next();
    if (done === true) return { pieces, rest: null };
    lengthBytes += value.length;
    if (lengthBytes > SMALL_BYTES_MAX) return { pieces: [...pieces, value], rest };
    pieces.push(Buffer.from(value)); // the source uses its memory again
  }
}

/** All bytes of a source. A reader that stops early ends it, also among the first bytes. */
export async function* wholeOf({ pieces, rest }: Begun): AsyncGenerator<Uint8Array> {
  try {
    yield* pieces;
    if (rest !== null) yield* { [Symbol.asyncIterator]: () => rest };
  } finally {
    await rest?.return?.();
  }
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

/** Creates a file at `place`, in the directory of the new one, which may have to be made. */
async function create(
  files: FileSystem,
  { path, root, life, isPrivate, signal }: Publication,
  place: string,
  described: { readonly persistWaitMs: number; readonly xattr: Xattr },
): Promise<FileOutStream> {
  for (let tries = 1; ; tries++) {
    try {
      if (tries > 1) await makeParents(files, root, path);
      return await files.createFile(place, {
        isRecursive: false,
        ...described,
        ...life,
        ...fileMode(isPrivate),
        signal,
      });
    } catch (error) {
      if (!isChanged(error) || tries === CREATE_TRIES) throw error;
    }
  }
}

async function createHidden(
  files: FileSystem,
  publication: Publication,
  xattr: Xattr,
): Promise<FileOutStream> {
  const hidden = `${parentOf(publication.path)}/${HIDDEN}${randomBytes(12).toString("hex")}`;
  try {
    // Persisted under its final name only: a store such as S3 would have to copy it.
    return await create(files, publication, hidden, { persistWaitMs: -1, xattr });
  } catch (error) {
    throw refusalOf(error);
  }
}

/**
 * Writes a small file in its place.
 * @returns false when others have the name, or have taken it meanwhile
 */
async function writeInPlace(
  files: FileSystem,
  publication: Publication,
  pieces: readonly Uint8Array[],
  xattr: Xattr,
): Promise<boolean> {
  const { path, root, signal } = publication;
  let out: FileOutStream | null = null;
  try {
    out = await create(files, publication, path, { persistWaitMs: 0, xattr });
    out.on("error", () => undefined); // the next call reports it
    for (const bytes of pieces) await written(out, bytes);
    out.end();
    await finished(out, { signal });
    return true;
  } catch (error) {
    out?.destroy();
    if (out !== null) await closed(out);
    if (isRockpoolError(error, "ALREADY_EXISTS") || isRockpoolError(error, "NOT_FOUND"))
      return false;
    await removeImplied(files, root, path).catch(() => undefined);
    throw refusalOf(error);
  }
}

/** Whether a gateway writes a file in its place, or has left it there when it died. */
function isHalfWritten({ isDirectory, isCompleted, xattr }: FileStatus): boolean {
  return !isDirectory && !isCompleted && xattr.has(ATTRIBUTE);
}

/** Removes such a file, unless it is complete. A gateway that still writes it begins anew. */
async function removeIncomplete(files: FileSystem, file: FileStatus): Promise<void> {
  if (!isHalfWritten(file)) return;
  try {
    await files.removeIncomplete(file);
  } catch (error) {
    const isComplete = isRockpoolError(error, "ALREADY_EXISTS");
    if (!isComplete && !isRockpoolError(error, "NOT_FOUND")) throw error;
  }
}

/** Frees the name of a file that must be new from an incomplete one, which S3 does not show. */
async function freeName(files: FileSystem, path: string): Promise<void> {
  try {
    await removeIncomplete(files, await files.getStatus(path));
  } catch (error) {
    if (!isRockpoolError(error, "NOT_FOUND")) throw error;
  }
}

async function isDirectory(files: FileSystem, path: string): Promise<boolean> {
  try {
    return (await files.getStatus(path)).isDirectory;
  } catch (error) {
    if (isRockpoolError(error, "NOT_FOUND")) return false; // others have just removed it
    throw error;
  }
}

/**
 * Gives the file its name, and completes it if that is not done yet.
 * @param first what `look` has seen before the bytes were written; undefined: it looks now
 */
async function take(
  files: FileSystem,
  out: FileOutStream,
  { path, isNew, look, signal }: Publication,
  xattr: Xattr,
  first: SeenPath | null | undefined,
): Promise<void> {
  const persists = out.writeType === "ASYNC_THROUGH";
  for (let tries = 1; ; tries++) {
    const seen = tries === 1 && first !== undefined ? first : await look?.();
    if (isNew) await freeName(files, path);
    const isOverwrite = !isNew && seen !== null;
    try {
      // A refused completion cannot be repeated, so only an unconditional name comes with it.
      const isNamed =
        seen === undefined && !out.writableEnded && out.completeAt(path, { isOverwrite });
      if (isNamed) out.dropOn(signal);
      if (!out.writableEnded) {
        out.end();
        await finished(out, { signal });
      }
      if (isNamed) return;
      const how = { isOverwrite, persists, ifUnchanged: seen ?? undefined, signal };
      return await files.rename(out.status.path, path, how);
    } catch (error) {
      if (isRockpoolError(error, "ABORTED") && tries < CHANGED_TRIES) continue;
      if (!isRockpoolError(error, "ALREADY_EXISTS")) throw error;
      if (await isDirectory(files, path))
        throw new S3Error("ExistingObjectIsDirectory", null, {}, error);
      if (isNew) throw preconditionFailed("If-None-Match");
      if (tries >= CHANGED_TRIES || out.fate === "removed") throw error;
      // A removal under its new name may have left its bytes in the store, and nothing else.
      await files.setAttribute(out.status.path, { xattr });
    }
  }
}

/** @throws S3Error PreconditionFailed, ObjectParentIsFile, ExistingObjectIsDirectory */
export async function publish(files: FileSystem, publication: Publication): Promise<void> {
  const { path, root, source, xattr } = publication;
  const begun = await begin(source);
  const known = begun.rest === null ? await xattr() : null;
  // A write that must be first, or that has a lock or condition, names a complete file.
  const mayBeInPlace = known !== null && !publication.isNew;
  const seen = mayBeInPlace ? await publication.look?.() : undefined;
  if (mayBeInPlace && seen === undefined)
    if (await writeInPlace(files, publication, begun.pieces, known)) return;
  let out: FileOutStream;
  try {
    out = await createHidden(files, publication, known ?? new Map());
  } catch (error) {
    await begun.rest?.return?.();
    throw error;
  }
  try {
    out.on("error", () => undefined); // the next call reports it
    for await (const bytes of wholeOf(begun)) await written(out, bytes);
    const described = known ?? (await xattr());
    const ttl = ttlOutlasting(decodeAttributes(described).lock, out.status);
    if (known === null || ttl !== null)
      out.completeAfter(files.setAttribute(out.status.path, { xattr: described, ...ttl }));
    await take(files, out, publication, described, seen);
  } catch (error) {
    out.destroy();
    await closed(out);
    // The first error is reported. A file that stays is removed by a later listing. The under store
    // may have one that the masters have refused to complete.
    if (out.fate !== "removed") await files.delete(out.status.path).catch(() => undefined);
    await removeImplied(files, root, path).catch(() => undefined);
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
