/**
 * Finds copies of a tree into itself between the local disk and a local under store.
 *
 * Equal paths prove nothing, since the masters may see another disk. So where the paths overlap, an
 * empty directory is made for a moment on the side of the target, and looked for on the other side.
 * @module
 */
import { randomUUID } from "node:crypto";
import { mkdir, realpath, rmdir } from "node:fs/promises";
import { dirname, join, relative } from "node:path";
import { isRockpoolError } from "../../../base/common/errors.ts";
import {
  type ClusterPlace,
  child,
  entryOf,
  isInside,
  type LocalPlace,
  type Place,
} from "./copy_places.ts";

const local = (path: string): LocalPlace => ({ kind: "local", path });
const probeName = () => `.${randomUUID()}.copy`;

/** Whether the target lies below the source by way of a mount. */
export async function isInsideByMount(
  from: Place,
  to: Place,
  signal: AbortSignal,
): Promise<boolean> {
  if (from.kind === "local" && to.kind === "cluster") return isUploadInside(from, to, signal);
  if (from.kind === "cluster" && to.kind === "local") return isDownloadInside(from, to, signal);
  return false;
}

async function isUploadInside(
  from: LocalPlace,
  to: ClusterPlace,
  signal: AbortSignal,
): Promise<boolean> {
  let folder = to;
  while (folder.path !== "/" && (await entryOf(folder, signal)) === null)
    folder = { ...folder, path: dirname(folder.path) };
  const stored = await storedAt(folder, signal);
  if (stored === null) return false;
  const target = join(stored, relative(folder.path, to.path));
  if (!isBelow((await real(from.path)).path, target)) return false;
  const name = probeName();
  const { files, path } = child(folder, name);
  try {
    await files.createDirectory(path, { writeType: "THROUGH", ttlMs: -1 });
  } catch (error) {
    if (isRockpoolError(error)) return false; // the copy reports why it cannot write there
    throw error;
  }
  const seen = await entryOf(local(join(stored, name))).catch(() => null);
  await files.delete(path);
  return seen !== null;
}

async function isDownloadInside(
  from: ClusterPlace,
  to: LocalPlace,
  signal: AbortSignal,
): Promise<boolean> {
  const stored = await storedAt(from, signal);
  if (stored === null) return false;
  const { path: target, existing } = await real(to.path);
  if (!isBelow(stored, target) || !isInside(local(stored), local(existing))) return false;
  const probe = join(existing, probeName());
  const path = join(from.path, relative(stored, probe));
  const isSeen = () => succeeds(from.files.getStatus(path, { syncIntervalMs: 0 }));
  if (!(await succeeds(mkdir(probe)))) return false; // the copy reports why it cannot write there
  const wasSeen = await isSeen();
  await rmdir(probe);
  if (wasSeen) await isSeen(); // the masters forget it again
  return wasSeen;
}

function succeeds(act: Promise<unknown>): Promise<boolean> {
  return act.then(
    () => true,
    () => false,
  );
}

function isBelow(outer: string, inner: string): boolean {
  return inner !== outer && isInside(local(outer), local(inner));
}

/** The path in a local under store, with this host's links resolved; null for other stores. */
async function storedAt(
  { files, path }: ClusterPlace,
  signal: AbortSignal,
): Promise<string | null> {
  const { ufsPath } = await files.getStatus(path, { signal });
  const stored = ufsPath.replace(/^file:(\/\/)?/i, "");
  return stored.startsWith("/") ? (await real(stored)).path : null;
}

/** A path without links, and the longest part of it that exists. */
async function real(path: string): Promise<{ readonly path: string; readonly existing: string }> {
  for (let above = path; above !== "/"; above = dirname(above)) {
    const existing = await realpath(above).catch(() => null);
    if (existing !== null) return { path: join(existing, relative(above, path)), existing };
  }
  return { path, existing: "/" };
}
