/**
 * Notes beside the metadata of a master which journal it is an image of, and sets the metadata of
 * other journals aside.
 *
 * Such metadata may come from a cluster that ran on this host before. It would count as newer than
 * the log, which would then begin behind it, and lose its entries.
 *
 * ```
 * journal.group            16 hex digits: the group id of a shared journal; then -<ms> of a rewind
 * journal.incarnation      16 hex digits: the incarnation of a journal folder
 * other-journal-<id>/      the metadata of that journal
 * ```
 * @module
 */
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { lockLmdb } from "../../base/kv/lmdb_lock.ts";
import { hex64 } from "../../consensus/journal/api/member_ids.ts";
import { nodeFileSystem } from "../../consensus/journal/log/file_system.ts";
import { metadataFiles } from "./metastore_files.ts";

const GROUP_FILE = "journal.group";
const INCARNATION_FILE = "journal.incarnation";
const ROWS_FILE = "store.mdb";
/** Written each time the rows are opened and closed. */
const OPENED_FILE = "opened.json";
/** Files that are moved last, so that after a crash the others still count as another journal's. */
const MOVED_LAST: readonly string[] = [ROWS_FILE, INCARNATION_FILE, GROUP_FILE];

export type MetastoreOwner =
  | {
      readonly kind: "shared";
      readonly groupId: bigint;
      /** When entries were last given up. Later ones can have their indexes and epochs. */
      readonly rewoundMs?: number;
    }
  | {
      readonly kind: "embedded";
      readonly incarnation: bigint;
      /** When the journal folder was formatted, in ms since 1970. */
      readonly formattedMs: number;
    };

function noteOf(owner: MetastoreOwner): { readonly file: string; readonly id: string } {
  if (owner.kind === "embedded") return { file: INCARNATION_FILE, id: hex64(owner.incarnation) };
  const rewind = owner.rewoundMs ? `-${owner.rewoundMs}` : "";
  return { file: GROUP_FILE, id: hex64(owner.groupId) + rewind };
}

/** A crash in `bindMetastore` can leave both files. The group counts then. */
function readNote(folder: string): { readonly file: string; readonly id: string } | null {
  const file = [GROUP_FILE, INCARNATION_FILE].find((name) => existsSync(join(folder, name)));
  return file === undefined ? null : { file, id: readFileSync(join(folder, file), "utf8").trim() };
}

function writtenMs(folder: string): number {
  const times = [ROWS_FILE, OPENED_FILE].map(
    (name) => statSync(join(folder, name), { throwIfNoEntry: false })?.mtimeMs ?? 0,
  );
  return Math.trunc(Math.max(...times));
}

/**
 * Metadata without a note is taken over by a journal folder, unless it is older than the journal.
 */
function isAdopted(folder: string, owner: MetastoreOwner): boolean {
  return owner.kind === "embedded" && writtenMs(folder) >= owner.formattedMs;
}

/**
 * Makes sure that a folder has no metadata of another journal.
 * @returns the folder to which such metadata was moved; null when there was none
 * @throws RockpoolError UNAVAILABLE when a live process uses it
 */
export function bindMetastore(folder: string, owner: MetastoreOwner): string | null {
  const wanted = noteOf(owner);
  const found = readNote(folder);
  if (found?.file === wanted.file && found.id === wanted.id) return null;
  const unlock = lockLmdb(folder);
  try {
    const isOther = found !== null || !isAdopted(folder, owner);
    const movedTo = isOther ? setAside(folder, found?.id ?? `${writtenMs(folder)}`) : null;
    const note = new TextEncoder().encode(`${wanted.id}\n`);
    nodeFileSystem().replaceFileSync(join(folder, wanted.file), note);
    const outdated = wanted.file === GROUP_FILE ? INCARNATION_FILE : GROUP_FILE;
    rmSync(join(folder, outdated), { force: true });
    return movedTo;
  } finally {
    unlock();
  }
}

function setAside(folder: string, id: string): string | null {
  const names = metadataFiles(folder).sort(
    (one, other) => MOVED_LAST.indexOf(one) - MOVED_LAST.indexOf(other),
  );
  if (!names.includes(ROWS_FILE)) return null;
  const aside = join(folder, `other-journal-${id}`);
  mkdirSync(aside, { recursive: true });
  for (const name of names) renameSync(join(folder, name), join(aside, name));
  return aside;
}
