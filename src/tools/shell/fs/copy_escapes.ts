/**
 * Percent escapes in local URIs. Alluxio takes `file:///a%20b` as it is written, and other programs
 * mean `/a b` by it. What exists on the disk decides, and a doubt is an error.
 * @module
 */
import { RockpoolError } from "../../../base/common/errors.ts";
import { visible } from "../../../base/common/visible.ts";
import type { Console } from "../core/console.ts";
import { expandLocal } from "../core/local_files.ts";
import { type Entry, entryOf } from "./copy_places.ts";

/** The path itself when it has no escapes, or invalid ones. */
function decoded(path: string): string {
  try {
    return decodeURIComponent(path);
  } catch (error) {
    if (error instanceof URIError) return path;
    throw error;
  }
}

/** Null also for a name that the disk refuses, as escapes can make one too long. */
function lookAt(path: string): Promise<Entry | null> {
  return entryOf({ kind: "local", path }).catch(() => null);
}

async function hasMatch(pattern: string): Promise<boolean> {
  for (const path of await expandLocal("/", pattern).catch(() => []))
    if ((await lookAt(path)) !== null) return true;
  return false;
}

function ambiguous(written: string): RockpoolError {
  return new RockpoolError(
    "INVALID_ARGUMENT",
    `"file://${visible(written)}" may mean "${visible(written)}" or "${visible(decoded(written))}"`,
    "Give the path without file:// to copyFromLocal or copyToLocal, which take it as it is written",
  );
}

function announced(console: Console, written: string): string {
  const path = decoded(written);
  console.err(`Taking "file://${visible(written)}" as "${visible(path)}"\n`);
  return path;
}

/**
 * The reading of a source's path that exists.
 * @throws RockpoolError INVALID_ARGUMENT when both do
 */
export async function sourceMeant(console: Console, written: string): Promise<string> {
  const other = decoded(written);
  if (other === written || !(await hasMatch(other))) return written;
  if (await hasMatch(written)) throw ambiguous(written);
  return announced(console, written);
}

/**
 * The reading of a target's path. Its first name with an escape decides: it stays as it is written
 * if that is a folder.
 * @throws RockpoolError INVALID_ARGUMENT when both readings of that name exist, or either reading
 * is a file, which the copy would replace
 */
export async function targetMeant(console: Console, written: string): Promise<string> {
  if (decoded(written) === written) return written;
  const start = /^[^%]*[^/]*/.exec(written)?.[0] ?? written;
  const [asWritten, asDecoded] = await Promise.all([lookAt(start), lookAt(decoded(start))]);
  if (asWritten?.isDirectory === true && asDecoded === null) return written;
  const replacesFile = (await lookAt(decoded(written)))?.isDirectory === false;
  if (asWritten !== null || replacesFile) throw ambiguous(written);
  return announced(console, written);
}
