/**
 * Reads the clock of a file server from the time that it gives a new file.
 * @module
 */
import { randomBytes } from "node:crypto";
import { lstat, unlink, writeFile } from "node:fs/promises";
import { codeOf } from "../../base/common/errors.ts";
import type { StoreClock } from "../store_clock.ts";
import { TEMPORARY_PREFIX } from "../under_file_system.ts";

/** Keeps the last reading if the folder takes no file. */
export async function readClock(folder: string, clock: StoreClock): Promise<void> {
  const path = `${folder}/${TEMPORARY_PREFIX}clock.${randomBytes(8).toString("hex")}`;
  const askedMs = Date.now();
  try {
    await writeFile(path, "", { flag: "wx" });
    const { mtimeMs } = await lstat(path).finally(() => unlink(path));
    clock.note(Math.trunc(mtimeMs), askedMs);
  } catch (error) {
    if (codeOf(error) === undefined) throw error;
  }
}
