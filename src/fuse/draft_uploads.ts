/**
 * Makes the files in the cluster to which a draft sends its bytes.
 * @module
 */

import type { FileSystem } from "../client/file_system.ts";
import type { FileOutStream } from "../client/write/file_out_stream.ts";
import { isRockpoolError } from "../common/errors.ts";
import { childOf, nameOf, type Path, parentOf, parsePath } from "../common/path.ts";
import { READ, SEARCH } from "./access.ts";
import { type DraftParts, hasRights, makerIn } from "./draft_parts.ts";
import { hiddenIn, unfinishedName } from "./hidden_files.ts";
import { copyRules } from "./inheritance.ts";
import { lineageXattr } from "./lineage.ts";
import type { Place } from "./places.ts";
import { Upload } from "./upload.ts";

export function uploadTo(
  { byId, unfinished }: DraftParts,
  files: FileSystem,
  out: FileOutStream,
  isInPlace: boolean,
): Upload {
  const onRemoved = () => unfinished.end(out.status.id);
  return new Upload(files, out, { isInPlace, byId, onRemoved });
}

/**
 * Begins a new version under a hidden name.
 * @param file its `mode` counts if the place is free
 */
export async function beginBeside(
  parts: DraftParts,
  { path, status: old }: Place,
  file: { readonly mode: number; readonly lineage: string },
): Promise<Upload> {
  const begin = async (files: FileSystem) => {
    const out = await files.createFile(hiddenIn(parentOf(path)), {
      isRecursive: false,
      persistWaitMs: -1, // a store such as S3 would have to copy it when it is renamed
      mode: old?.mode ?? file.mode,
      xattr: lineageXattr(file.lineage),
      ...(old === null ? {} : copyRules(old)),
    });
    parts.unfinished.begin(out.status.id, out.status.name);
    return uploadTo(parts, files, out, false);
  };
  try {
    return await begin(parts.files);
  } catch (error) {
    // A new version needs the right to write in the directory, which not every writer has.
    if (old === null || !isRockpoolError(error, "PERMISSION_DENIED")) throw error;
    return begin(await parts.ownFiles());
  }
}

/** Begins an upload to which programs go on appending. A killed process leaves its blocks. */
export async function fill(
  { unfinished }: DraftParts,
  upload: Upload,
  chunks: AsyncIterable<Uint8Array>,
  place: () => Promise<Place>,
): Promise<void> {
  try {
    if (!upload.isInPlace)
      unfinished.begin(upload.status.id, nameOf(upload.path), (await place()).path);
    for await (const chunk of chunks) await upload.appendOwned(chunk);
  } catch (error) {
    await upload.discard();
    throw error;
  }
}

/**
 * Whether an upload can be finished after a move. The masters tell its stream of a new path only
 * if the user may list the directory.
 * @param into where a directory above the upload goes; null: only its file moves
 */
export async function canFollow(upload: Upload, into: Path | null): Promise<boolean> {
  const { files } = upload;
  if (!upload.mayStayOpen || into === null) return upload.mayStayOpen;
  const directory = parentOf(parsePath((await upload.look()).path));
  return (await hasRights(files, into, SEARCH)) && hasRights(files, directory, READ | SEARCH);
}

/** Moves an upload beside its file, since the old directory may be removed. Never rejects. */
export async function bringAlong(
  parts: DraftParts,
  upload: Upload,
  place: () => Promise<Place>,
): Promise<void> {
  try {
    const { path: home } = await place();
    const { id, name, path } = await upload.look();
    const directory = parentOf(home);
    const to = childOf(directory, name);
    if (to !== path && (await hasRights(upload.files, directory, READ | SEARCH)))
      await (await makerIn(parts, directory)).rename(path, to, { persists: false });
    parts.unfinished.begin(id, name, home);
  } catch {
    // The file has moved, and the upload can be finished where it is.
  }
}

/**
 * Completes an upload beside its file, under a name that nobody takes for the whole file.
 * @returns where it is then
 */
export async function keepUnfinished(parts: DraftParts, upload: Upload, of: Path): Promise<Path> {
  const { id } = upload.status;
  const directory = parentOf(of);
  await upload.checkCanFinish();
  if (upload.isInPlace) {
    const hidden = hiddenIn(directory);
    parts.unfinished.begin(id, nameOf(hidden));
    await upload.completeAt(hidden, await makerIn(parts, directory));
  } else await upload.completeWhole();
  const kept = childOf(directory, unfinishedName(nameOf(of), id));
  const persists = upload.writeType === "ASYNC_THROUGH";
  await upload.at((path) => upload.files.rename(path, kept, { persists }));
  parts.unfinished.end(id);
  return kept;
}
