/**
 * Notes on the local disk of files that this mount has begun and not finished, so that the next
 * mount can remove them if this process is killed.
 *
 * Each process has two files in a folder that all mounts of the host share. `NAME.alive` is a pipe
 * that the process keeps open for reading. When the process ends, in whatever way, the kernel
 * closes it, and others notice: opening it for writing fails then. `NAME.notes` has lines of JSON:
 *
 *     {"version":1,"cluster":"…","boot":"…","host":"…"}
 *     ["123","ann"]                     file 123 is being made in its place
 *     ["124","ann",".rockpool-…"]       file 124 has this name, or will have it: a new version on
 *                                       its way, or a removed file that a program has open
 *     ["125","ann",".rockpool-…","/x"]  the same, while another file takes its place at /x, or while
 *                                       programs append to the new version of /x
 *     ["126","ann",".rockpool-…","/d/x","7"]  the same; /d has the id 7, and others may move it
 *
 * `unfinished.test.ts` has notes that must be understood for ever.
 *
 * A later line about a file replaces an earlier one. Lines are not removed when files are finished:
 * finished files are recognised in the cluster. The file is written anew when it has become long.
 * @module
 */
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import {
  closeSync,
  constants,
  existsSync,
  fdatasyncSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { hostname } from "node:os";
import { dirname, join, resolve } from "node:path";
import { promisify } from "node:util";
import { codeOf } from "../common/errors.ts";
import { bootId } from "../world/boot_id.ts";
import { syncNames } from "../world/folders.ts";
import { namingFullDisk } from "../world/full_disk.ts";
import { replaceFile } from "../world/replace_file.ts";

const VERSION = 1;
const NOTES = ".notes";
const ALIVE = ".alive";
const LENGTH_MAX = 1024 * 1024;

/** A file that a mount has begun and not finished. */
export type UnfinishedFile = {
  readonly id: bigint;
  /** The user of the cluster that writes it. */
  readonly user: string;
  /** Its hidden name; null: it is made in its place. */
  readonly hidden: string | null;
  /**
   * Where it has to return to if nothing else is there, or would go; null: nobody needs its bytes.
   */
  readonly back: string | null;
  /** The directory of `back`. */
  readonly directoryId?: bigint | undefined;
};

type Header = {
  readonly version: number;
  readonly cluster: string;
  readonly boot: string;
  readonly host: string;
};

function headerOf(cluster: string): Header {
  return { version: VERSION, cluster, boot: bootId(), host: hostname() };
}

const lineOf = (value: unknown) => `${JSON.stringify(value)}\n`;

function lineOfFile({ id, user, hidden, back, directoryId }: UnfinishedFile): string {
  const directory = back === null || directoryId === undefined ? null : String(directoryId);
  return lineOf([String(id), user, hidden, back, directory].filter((value) => value !== null));
}

/** Notes of the files that this mount has begun and not finished. */
export class UnfinishedFiles {
  readonly #path: string;
  readonly #header: string;
  readonly #files = new Map<bigint, UnfinishedFile>();
  /** Closed by the kernel when this process ends. */
  readonly #alive: number;
  #notes: number;
  #lengthBytes = 0;
  /** The length when only files were noted that were unfinished. */
  #neededBytes = 0;
  /** A full disk may have cut the last line off. */
  #isCutOff = false;
  #isClosed = false;

  private constructor(path: string, cluster: string) {
    this.#path = path;
    this.#header = lineOf(headerOf(cluster));
    this.#alive = openSync(`${path}${ALIVE}`, constants.O_RDONLY | constants.O_NONBLOCK);
    this.#notes = this.#writeAnew();
  }

  /** @param cluster id of the cluster, in which files have their ids */
  static async open(folder: string, cluster: string): Promise<UnfinishedFiles> {
    const first = resolve(mkdirSync(folder, { recursive: true, mode: 0o700 }) ?? folder);
    for (let at = resolve(folder); at.startsWith(first); at = dirname(at)) syncNames(dirname(at));
    const path = join(folder, randomBytes(12).toString("hex"));
    await promisify(execFile)("mkfifo", ["-m", "600", `${path}${ALIVE}`]);
    return new UnfinishedFiles(path, cluster);
  }

  #writeAnew(): number {
    const path = `${this.#path}${NOTES}`;
    const text = this.#header + [...this.#files.values()].map(lineOfFile).join("");
    namingFullDisk(path, () => replaceFile(path, text, 0o600));
    this.#lengthBytes = text.length;
    this.#neededBytes = text.length;
    return openSync(path, "a");
  }

  /** Without a note, which a full disk may prevent, the masters remove the file after a day. */
  begin(file: UnfinishedFile): void {
    this.#write(file);
  }

  /** @returns whether the note is on the disk, so that it outlasts a power cut */
  beginDurably(file: UnfinishedFile): boolean {
    if (!this.#write(file)) return false;
    try {
      fdatasyncSync(this.#notes);
      return true;
    } catch {
      return false;
    }
  }

  /** @returns false when the disk is full */
  #write(file: UnfinishedFile): boolean {
    if (this.#isClosed) return false;
    this.#files.set(file.id, file);
    try {
      if (this.#lengthBytes > Math.max(LENGTH_MAX, 2 * this.#neededBytes)) {
        const old = this.#notes;
        this.#notes = this.#writeAnew();
        closeSync(old);
      } else {
        const line = `${this.#isCutOff ? "\n" : ""}${lineOfFile(file)}`;
        writeFileSync(this.#notes, line);
        this.#lengthBytes += line.length;
      }
      this.#isCutOff = false;
    } catch {
      this.#isCutOff = true;
    }
    return !this.#isCutOff;
  }

  end(id: bigint): void {
    this.#files.delete(id);
  }

  /** Ends the notes. They stay for the next mount if something could not be finished. */
  close(): void {
    this.#isClosed = true;
    closeSync(this.#notes);
    closeSync(this.#alive);
    if (this.#files.size === 0) remove(this.#path);
  }
}

function remove(path: string): void {
  rmSync(`${path}${NOTES}`, { force: true });
  rmSync(`${path}${ALIVE}`, { force: true });
}

/** Whether the process that has made a pipe is known to have ended. */
function hasEnded(pipe: string): boolean {
  try {
    closeSync(openSync(pipe, constants.O_WRONLY | constants.O_NONBLOCK));
    return false;
  } catch (error) {
    return codeOf(error) === "ENXIO";
  }
}

/** Null for a line that a full disk has cut off. */
function parseLine(line: string): UnfinishedFile | null {
  try {
    // By `lineOfFile`.
    const [id, user, hidden = null, back = null, directory] = JSON.parse(line) as [
      string,
      string,
      ...string[],
    ];
    const file = { id: BigInt(id), user, hidden, back };
    return directory === undefined ? file : { ...file, directoryId: BigInt(directory) };
  } catch {
    return null;
  }
}

/** The last note of each file, in their order; null when they are not for this process. */
function parse(text: string, cluster: string): readonly UnfinishedFile[] | null {
  const [first = "", ...lines] = text.split("\n");
  if (first === "") return []; // the machine stopped before it reached the disk
  const own = headerOf(cluster);
  const header = JSON.parse(first) as Partial<Header>; // written by a mount
  // Another host that shares the folder cannot tell whether the process runs.
  const isHere = header.boot === own.boot || header.host === own.host;
  if (header.version !== VERSION || header.cluster !== cluster || !isHere) return null;
  const files = lines.map(parseLine).filter((file) => file !== null);
  const last = new Map(files.map((file) => [file.id, file]));
  return files.filter((file) => last.get(file.id) === file);
}

/**
 * Passes on what mounts of this host that have ended did not finish in a cluster.
 * @param finish what it rejects is passed on again at the next call
 * @param putBack first gets the files that may have to return, from the latest: a program that
 * finds their name free would take it
 * @throws the first of its errors, after all notes
 */
export async function finishOthers(
  folder: string,
  cluster: string,
  finish: (file: UnfinishedFile) => Promise<void>,
  putBack: (file: UnfinishedFile) => Promise<void> = async () => {},
): Promise<void> {
  const names = existsSync(folder) ? readdirSync(folder) : [];
  const ended = names
    .filter((name) => name.endsWith(NOTES))
    .map((name) => join(folder, name.slice(0, -NOTES.length)))
    .filter((path) => hasEnded(`${path}${ALIVE}`));
  const mounts = ended.flatMap((path) => {
    const files = parse(readFileSync(`${path}${NOTES}`, "utf8"), cluster);
    return files === null ? [] : [{ path, files, notedMs: statSync(`${path}${NOTES}`).mtimeMs }];
  });
  // Several mounts may have set aside a version of one name: the latest returns.
  mounts.sort((one, other) => one.notedMs - other.notedMs);
  const notes = mounts.flatMap(({ path, files }) => files.map((file) => ({ path, file })));
  const returning = notes.filter(({ file }) => file.back !== null).reverse();
  // `finish` gets the file, too, and reports what fails.
  for (const { file } of returning) await putBack(file).catch(() => undefined);
  const failures = new Map<string, unknown>();
  // A half-written file of any of the mounts may have the name to which another one returns.
  for (const { path, file } of [...notes.filter(({ file }) => file.back === null), ...returning])
    await finish(file).catch((error: unknown) => failures.set(path, failures.get(path) ?? error));
  for (const { path } of mounts) if (!failures.has(path)) remove(path);
  if (failures.size > 0) throw [...failures.values()][0];
}
