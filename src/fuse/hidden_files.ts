/**
 * Names of files that mounts hide: new versions on their way, and removed files that a program
 * still has open.
 *
 * Pure but for the random part of a name.
 * @module
 */
import { randomBytes } from "node:crypto";
import type { FileStatus } from "../client/file_status.ts";
import { NAME_BYTES_MAX } from "../common/limits.ts";
import { childOf, type Path } from "../common/path.ts";

const PREFIX = ".rockpool-mount-";
/**
 * Complete hidden files that nobody has touched for so long were left by a mount that was killed.
 * Incomplete ones may belong to a program that has written for weeks. The masters remove them when
 * the mount is gone.
 */
const LEFT_AFTER_MS = 30 * 24 * 3_600_000;

export function isHidden(name: string): boolean {
  return name.startsWith(PREFIX);
}

export function newHiddenName(): string {
  return `${PREFIX}${randomBytes(12).toString("hex")}`;
}

/** A new hidden name in a directory. */
export function hiddenIn(directory: Path): Path {
  return childOf(directory, newHiddenName());
}

/** Cuts a name by whole characters, so that the ending fits. */
function withEnding(name: string, ending: string): string {
  const room = new Uint8Array(NAME_BYTES_MAX - ending.length);
  return name.slice(0, new TextEncoder().encodeInto(name, room).read) + ending;
}

/** The name of bytes that a program has written to a file before its mount ended. */
export function unfinishedName(name: string, fileId: bigint): string {
  return withEnding(name, `.unfinished-${fileId}`);
}

/** The name of an old version that makes way for a new one, if nothing could bring it back. */
export function replacedName(name: string, fileId: bigint): string {
  return withEnding(name, `.replaced-${fileId}`);
}

export function isLeftBehind(
  { name, isCompleted, modifiedMs }: Pick<FileStatus, "name" | "isCompleted" | "modifiedMs">,
  nowMs: number,
): boolean {
  return isHidden(name) && isCompleted && nowMs - modifiedMs > LEFT_AFTER_MS;
}
