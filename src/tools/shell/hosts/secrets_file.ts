/**
 * Changes a file of tokens or access keys, one command at a time, so that none undoes the change of
 * another. The file is replaced in one step: a daemon never reads half of it.
 * @module
 */

import { existsSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { decodeText } from "../../../base/common/decode_text.ts";
import { isRockpoolError } from "../../../base/common/errors.ts";
import { lockFolderAt } from "../../../base/world/folder_lock.ts";
import { makeFolder } from "../../../base/world/folders.ts";
import { replaceFile } from "../../../base/world/replace_file.ts";
import { retry } from "../../../base/world/waiting.ts";

const LOCKED_MS_MAX = 10_000;
const TRY_EVERY_MS = 20;

export type SecretsFile = {
  readonly path: string;
  /** For messages: "tokens", for example. */
  readonly content: string;
  /** The property that names the file. */
  readonly key: string;
};

/** A missing file is empty. */
export function readSecrets(path: string): string {
  return existsSync(path) ? decodeText(readFileSync(path)) : "";
}

/** @returns a function that releases the lock */
async function lock({ path, content }: SecretsFile, signal: AbortSignal): Promise<() => void> {
  const deadlineMs = performance.now() + LOCKED_MS_MAX;
  const retryIf = (error: unknown) =>
    isRockpoolError(error, "UNAVAILABLE") && performance.now() <= deadlineMs;
  return retry({ attemptsMax: Infinity, retryIf, delayMs: () => TRY_EVERY_MS, signal }, async () =>
    lockFolderAt(`${path}.lock`, {
      subject: `The file of ${content} ${path}`,
      remedy: "Wait for that command, or end it",
      onTakenOver: () => {}, // left by a command that was killed
    }),
  );
}

/** @param changed makes the new text of the old one; the file stays when it throws */
export async function changeSecrets(
  file: SecretsFile,
  signal: AbortSignal,
  changed: (text: string) => string,
): Promise<void> {
  const { path, content, key } = file;
  makeFolder(dirname(path), `${content} (${key})`, `Set ${key} to a file that this user may write`);
  const unlock = await lock(file, signal);
  try {
    replaceFile(path, changed(readSecrets(path)), 0o600);
  } finally {
    unlock();
  }
}
