/**
 * Serves the log files of a process to users who cannot log in to its host: their list, their ends,
 * and any range of them.
 *
 * Only files directly in the log folder, and the file to which the process itself writes. Links to
 * other places are not followed.
 * @module
 */
import { createReadStream } from "node:fs";
import { lstat, open, readdir } from "node:fs/promises";
import { basename, join } from "node:path";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { codeOf, RockpoolError } from "../../base/common/errors.ts";

const LOG_NAME = /^[\w][\w.-]*\.(log|out)(\.[\w-]+)*$/;
/** Maximum size of one page of a log. */
export const LOG_PAGE_BYTES_MAX = 256 * 1024;

export type LogFile = {
  readonly name: string;
  readonly sizeBytes: number;
  readonly modifiedMs: number;
};

export type LogPage = {
  readonly text: string;
  readonly offsetBytes: number;
  readonly sizeBytes: number;
};

function isMissing(error: unknown): boolean {
  return codeOf(error) === "ENOENT";
}

export class LogFiles {
  readonly #folder: string;
  readonly #ownPath: string | null;

  /**
   * @param ownPath the process's own log file, in any folder; null when it does not log to a file
   */
  constructor(folder: string, ownPath: string | null = null) {
    this.#folder = folder;
    this.#ownPath = ownPath !== null && LOG_NAME.test(basename(ownPath)) ? ownPath : null;
  }

  #pathOf(name: string): string {
    const own = this.#ownPath;
    return own !== null && basename(own) === name ? own : join(this.#folder, name);
  }

  /** Sorted by name. Empty when the folder does not exist. */
  async list(): Promise<readonly LogFile[]> {
    const own = this.#ownPath === null ? [] : [basename(this.#ownPath)];
    const names = [...new Set([...(await this.#names()), ...own])];
    const found: LogFile[] = [];
    for (const name of names.filter((each) => LOG_NAME.test(each)).sort()) {
      const file = await this.#find(name);
      if (file !== null) found.push(file);
    }
    return found;
  }

  async #names(): Promise<readonly string[]> {
    try {
      return await readdir(this.#folder);
    } catch (error) {
      if (isMissing(error)) return [];
      throw error;
    }
  }

  /** Size and time of a log. @throws RockpoolError NOT_FOUND */
  async stat(name: string): Promise<LogFile> {
    const file = LOG_NAME.test(name) ? await this.#find(name) : null;
    if (file !== null) return file;
    throw new RockpoolError(
      "NOT_FOUND",
      `There is no log file of that name in ${this.#folder}`,
      "The list of logs shows those that there are",
    );
  }

  /**
   * @param offsetBytes a negative value counts from the end
   * @throws RockpoolError NOT_FOUND
   */
  async page(name: string, offsetBytes: number, lengthBytes: number): Promise<LogPage> {
    const { sizeBytes } = await this.stat(name);
    const wanted = offsetBytes < 0 ? sizeBytes + offsetBytes : offsetBytes;
    const from = Math.min(Math.max(0, wanted), sizeBytes);
    const length = Math.min(Math.max(0, lengthBytes), LOG_PAGE_BYTES_MAX, sizeBytes - from);
    const bytes = Buffer.alloc(length);
    const file = await open(this.#pathOf(name));
    try {
      const { bytesRead } = await file.read(bytes, 0, length, from);
      return { text: bytes.toString("utf8", 0, bytesRead), offsetBytes: from, sizeBytes };
    } finally {
      await file.close();
    }
  }

  /**
   * The lines of a whole log that contain a text, in either case.
   * @returns their number, and the last ones that fit into a page
   * @throws RockpoolError NOT_FOUND
   */
  async search(name: string, text: string, signal: AbortSignal) {
    await this.stat(name);
    const wanted = text.toLowerCase();
    const input = createReadStream(this.#pathOf(name));
    const lines: string[] = [];
    let [matchCount, chars] = [0, 0];
    try {
      for await (const line of createInterface({ input, crlfDelay: Infinity, signal })) {
        if (!line.toLowerCase().includes(wanted)) continue;
        matchCount++;
        chars += line.length;
        lines.push(line);
        while (chars > LOG_PAGE_BYTES_MAX && lines.length > 1) chars -= lines.shift()?.length ?? 0;
      }
    } finally {
      input.destroy();
    }
    return { text: lines.join("\n"), matchCount, shownCount: lines.length };
  }

  /** Streams a range of a log. @throws RockpoolError NOT_FOUND */
  async stream(
    name: string,
    offsetBytes: number,
    lengthBytes: number,
  ): Promise<{ readonly body: Readable; readonly lengthBytes: number }> {
    const { sizeBytes } = await this.stat(name);
    const from = Math.min(Math.max(0, offsetBytes), sizeBytes);
    const length = Math.min(Math.max(0, lengthBytes), sizeBytes - from);
    if (length === 0) return { body: Readable.from([]), lengthBytes: 0 };
    const range = { start: from, end: from + length - 1 };
    return { body: createReadStream(this.#pathOf(name), range), lengthBytes: length };
  }

  /** Null when the file does not exist, or is no regular file. */
  async #find(name: string): Promise<LogFile | null> {
    try {
      const found = await lstat(this.#pathOf(name));
      if (!found.isFile()) return null;
      return { name, sizeBytes: found.size, modifiedMs: Math.round(found.mtimeMs) };
    } catch (error) {
      if (isMissing(error)) return null;
      throw error;
    }
  }
}
