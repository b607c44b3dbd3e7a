/**
 * Copies of files and trees between the local disk and the cluster, or within the cluster.
 *
 * A tree is listed while it is copied: at most WALK_AHEAD_MAX files wait, and `threads` files are
 * copied at the same time. Pipes, sockets and devices in it are skipped with a message, and so are
 * links that lead back to a directory above them. A file appears only when it is complete; until
 * then an existing one stays. A failed file does not stop the others; all failures are reported at
 * the end. If a worker is lost during the copy of a file, the copy is repeated. After Ctrl-C no
 * further file is started, and incomplete files are removed; a file that was complete by then
 * counts as copied.
 * @module
 */

import { once } from "node:events";
import { createReadStream } from "node:fs";
import { dirname } from "node:path";
import type { Readable, Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { setImmediate as nextTurn } from "node:timers/promises";
import { isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import { visible } from "../../../base/common/visible.ts";
import { Semaphore } from "../../../base/world/concurrency.ts";
import { makeFolder } from "../../../base/world/folders.ts";
import { Condition, retry } from "../../../base/world/waiting.ts";
import { copyLink } from "../../../client/special_files.ts";
import type { FileOutStream } from "../../../client/write/file_out_stream.ts";
import { type LeaseOptions, writeReplayable } from "../../../client/write/small_files.ts";
import { errorText, isLeftBehind, PartialFailure } from "../core/command.ts";
import { type Console, sayNames } from "../core/console.ts";
import { readLocalStream, writeLocal } from "../core/local_files.ts";
import { MadeFiles } from "../core/made_files.ts";
import type { Progress } from "../core/progress.ts";
import { Filling, fillingMode, keepAttributes, modeLimitOf } from "./copy_attributes.ts";
import { isInsideByMount } from "./copy_mounted.ts";
import {
  alreadyExists,
  type ClusterPlace,
  child,
  childrenOf,
  type Entry,
  entryOf,
  isInside,
  localFailure,
  nameOf,
  type Place,
  quoted,
  shown,
} from "./copy_places.ts";
import { StoreWaits } from "./store_waits.ts";

const WALK_AHEAD_MAX = 256;
const TRIES = 3;
const FAILURES_SHOWN_MAX = 20;
const LOCAL_BUFFER_BYTES = 1024 * 1024;

function copiesItself(from: Place, to: Place): RockpoolError {
  return new RockpoolError(
    "INVALID_ARGUMENT",
    `Cannot copy ${quoted(from)} to ${quoted(to)}, which is within it`,
    "Copy to a path beside it",
  );
}

export type CopyOptions = {
  readonly isRecursive: boolean;
  /** Whether owner, group, mode and access control lists are copied too. */
  readonly isPreserving: boolean;
  /** Whether existing files of the cluster are replaced; local files always are. */
  readonly isOverwriting: boolean;
  readonly threads: number;
  readonly bufferBytes: number | null;
};

type Job = {
  readonly from: Place;
  readonly to: Place;
  readonly entry: Entry;
  /** The directory of the copied tree that the file is in. */
  readonly within?: Filling;
};

/** A directory whose content is copied, and the ids of the local ones from the tree's top to it. */
type Walked = {
  readonly from: Place;
  readonly to: Place;
  readonly above: readonly (string | undefined)[];
  readonly filling: Filling;
};

/** What an error of the local disk is about: the source, or the folder of the new file. */
function localPathOf(error: unknown, { from, to }: Job): string {
  const { path } = error as NodeJS.ErrnoException; // other errors have none
  return to.kind === "local" && path !== from.path ? dirname(to.path) : from.path;
}

/** A queue in which callers wait when there are too many jobs. */
class JobQueue {
  readonly #failures: string[] = [];
  readonly #leftBehind: string[] = [];
  readonly #run: (job: Job) => Promise<void>;
  readonly #threads: Semaphore;
  readonly #jobEnded = new Condition();
  #unfinishedCount = 0;
  #copied = 0;

  constructor(threads: number, run: (job: Job) => Promise<void>) {
    this.#threads = new Semaphore(threads);
    this.#run = run;
  }

  get failures(): readonly string[] {
    return this.#failures;
  }

  /** Incomplete files that an interrupted copy could not remove. */
  get leftBehind(): readonly string[] {
    return this.#leftBehind;
  }

  get copied(): number {
    return this.#copied;
  }

  fail(reason: string): void {
    this.#failures.push(reason);
  }

  async add(job: Job): Promise<void> {
    await this.#jobEnded.until(() => this.#threads.waitingCount < WALK_AHEAD_MAX);
    this.#unfinishedCount += 1;
    void this.#threads
      .run(() => this.#one(job))
      .then(() => {
        this.#unfinishedCount -= 1;
        this.#jobEnded.notify();
      });
  }

  drained(): Promise<void> {
    return this.#jobEnded.until(() => this.#unfinishedCount === 0);
  }

  async #one(job: Job): Promise<void> {
    try {
      await this.#run(job);
      this.#copied += 1;
    } catch (error) {
      if (isLeftBehind(error)) this.#leftBehind.push(error.message);
      this.#failures.push(
        `Failed to copy ${quoted(job.from)} to ${quoted(job.to)}: ${errorText(error)}`,
      );
    }
    await job.within?.end();
  }
}

export class TreeCopy {
  readonly #console: Console;
  readonly #progress: Progress;
  readonly #options: CopyOptions;
  readonly #waits: StoreWaits;
  /** What this command has copied into existing folders. */
  readonly #made = new Set<string>();
  readonly #madeFiles = new MadeFiles();
  /** Errors of copies that are whole, but have not all attributes of their sources. */
  readonly #notKept: string[] = [];

  constructor(console: Console, progress: Progress, options: CopyOptions) {
    this.#console = console;
    this.#progress = progress;
    this.#options = options;
    const err = (text: string) => {
      progress.clear();
      console.err(text);
    };
    this.#waits = new StoreWaits({ err, signal: console.signal });
  }

  /**
   * Copies a file or a tree.
   * @param isMatch a wildcard has found the local source, which then counts as an entry of a tree
   * @throws RockpoolError when nothing could be copied; PartialFailure at the end, when some files
   * could not
   */
  async copy(from: Place, to: Place, isMatch = false): Promise<void> {
    this.#console.signal.throwIfAborted();
    const entry = await this.#entryOf(from);
    if (entry === null)
      throw new RockpoolError("NOT_FOUND", `Path "${quoted(from)}" does not exist.`);
    const folder = isMatch
      ? await this.#entryOf({ kind: "local", path: dirname(from.path) })
      : null;
    const above = [folder?.directoryId];
    if (isMatch && this.#skips(from, entry, above)) return;
    if (!entry.isDirectory) {
      const job = { from, to: await this.#fileTarget(from, to), entry };
      this.#progress.expect(entry.sizeBytes);
      try {
        await this.#copyFile(job);
      } finally {
        this.#progress.clear();
      }
      this.#report([], 1);
      return;
    }
    if (!this.#options.isRecursive)
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `${quoted(from)} is a directory, to copy it please use "cp -R/-r/--recursive <src> <dst>"`,
      );
    await this.#copyTree(from, await this.#treeTarget(from, to), entry, above);
  }

  #entryOf(place: Place): Promise<Entry | null> {
    const entry = entryOf(place, this.#console.signal);
    return place.kind === "cluster" ? this.#waits.during(place, entry) : entry;
  }

  #watched<T>(from: Place, items: AsyncIterable<T>): AsyncIterable<T> {
    return from.kind === "cluster" ? this.#waits.each(from, items) : items;
  }

  /** The target of a file; in an existing directory, the file keeps its name. */
  async #fileTarget(from: Place, to: Place): Promise<Place> {
    const found = await this.#entryOf(to);
    if (found === null) return to;
    if (found.isDirectory && from.kind === "standard")
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `${quoted(to)} is a directory, and standard input has no name`,
        "Name the file to make in it",
      );
    const target = found.isDirectory ? this.#claim(child(to, nameOf(from))) : to;
    const inTheWay = found.isDirectory ? await this.#entryOf(target) : found;
    // Only the masters know whether the client of an incomplete file is gone, so that the file may
    // be replaced.
    const isInTheWay = inTheWay?.isWhole === true && !this.#mayReplace(target);
    if (inTheWay !== null && (inTheWay.isDirectory || isInTheWay))
      throw alreadyExists(target, inTheWay);
    // Its cached bytes would replace what others have written into the under store since.
    if (from.kind === "cluster" && isInside(from, target) && isInside(target, from))
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `Cannot copy ${quoted(from)} onto itself`,
        "Copy to a path beside it",
      );
    return target;
  }

  /**
   * Called for each source that keeps its name in a folder.
   * @throws RockpoolError ALREADY_EXISTS when an earlier source of this command has the same name
   */
  #claim(target: Place): Place {
    const name = `${target.kind} ${target.path}`;
    if (this.#made.has(name))
      throw new RockpoolError(
        "ALREADY_EXISTS",
        `${quoted(target)} was just copied from another source of the same name, and is kept`,
        "Copy each of them to a folder of its own",
      );
    this.#made.add(name);
    return target;
  }

  #mayReplace(target: Place): boolean {
    return target.kind !== "cluster" || this.#options.isOverwriting;
  }

  async #treeTarget(from: Place, to: Place): Promise<Place> {
    if (to.kind === "standard") throw toStandard();
    const found = await this.#entryOf(to);
    const target = found === null ? to : child(to, nameOf(from));
    if (isInside(from, target) || (await isInsideByMount(from, target, this.#console.signal)))
      throw copiesItself(from, target);
    if (found === null) return to;
    if (!found.isDirectory) throw alreadyExists(to, found);
    this.#claim(target);
    const inTheWay = await this.#entryOf(target);
    if (inTheWay !== null && !(inTheWay.isDirectory && this.#mayReplace(target)))
      throw alreadyExists(target, inTheWay);
    return target;
  }

  /**
   * Prepares a target that is named as a folder. Where files are replaced, a missing one is created
   * for a file: copies at the same time would all take its name, and one would be left.
   * @throws RockpoolError FAILED_PRECONDITION when the target is a file
   */
  async takeAsFolder(to: Place, from: Place | undefined): Promise<void> {
    const found = await this.#entryOf(to);
    if (found?.isDirectory === false)
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `${quoted(to)} is a file, but is named as a folder`,
        "Name a folder, or leave out the last slash to replace the file",
      );
    if (found !== null || from === undefined || !this.#mayReplace(to)) return;
    const source = await this.#entryOf(from);
    if (source?.isDirectory === false && !source.isStream) await this.makeFolderFor(to);
  }

  /** Creates the target folder for the files of a wildcard, if it does not exist. */
  async makeFolderFor(to: Place): Promise<void> {
    const found = await this.#entryOf(to);
    if (found?.isDirectory === false) throw alreadyExists(to, found);
    if (found !== null) return;
    await this.#makeDirectory(to, null);
    await sayNames(this.#console, `Created directory: ${shown(to)}`);
  }

  async #copyTree(from: Place, to: Place, entry: Entry, above: Walked["above"]): Promise<void> {
    const queue = new JobQueue(this.#options.threads, (job) => this.#copyFile(job));
    try {
      await this.#makeDirectory(to, entry);
      const filling = this.#filling({ to, entry });
      await this.#walk({ from, to, above: [...above, entry.directoryId], filling }, queue);
      await queue.drained();
    } finally {
      this.#progress.clear();
    }
    if (this.#console.signal.aborted && queue.leftBehind.length > 0)
      throw new RockpoolError("UNKNOWN", queue.leftBehind.join("\n"), LOOK_REMEDY);
    this.#report(queue.failures, queue.copied);
  }

  /** @throws PartialFailure when something was not copied, or without its attributes */
  #report(notCopied: readonly string[], copied: number): void {
    const failures = [...notCopied, ...this.#notKept.splice(0)];
    if (failures.length === 0) return;
    const shownFailures = failures.slice(0, FAILURES_SHOWN_MAX).join("\n");
    const more = failures.length - FAILURES_SHOWN_MAX;
    const rest = more > 0 ? `\n… and ${more} more` : "";
    throw new PartialFailure(
      `${shownFailures}${rest}\n${notCopied.length} not copied, ${copied} copied`,
    );
  }

  /** Gives a directory the attributes of its source when all that is in it was copied. */
  #filling({ to, entry, within }: Omit<Job, "from">): Filling {
    return new Filling(async () => {
      await this.#keep({ to, entry });
      await within?.end();
    });
  }

  /** A copy that is whole, and only has other attributes, is reported at the end. */
  async #keep({ to, entry }: Pick<Job, "to" | "entry">): Promise<void> {
    if (!this.#options.isPreserving) return;
    try {
      await keepAttributes(entry, to, this.#console.signal);
    } catch (error) {
      const text = errorText(localFailure(error, to.path));
      this.#notKept.push(
        `Copied to ${quoted(to)}, but not with the permissions of its source: ${text}`,
      );
    }
  }

  async #walk({ from, to, above, filling }: Walked, queue: JobQueue): Promise<void> {
    const { signal } = this.#console;
    filling.begin();
    try {
      for await (const { name, entry } of this.#watched(from, childrenOf(from, signal))) {
        signal.throwIfAborted();
        const [source, target] = [child(from, name), child(to, name)];
        if (entry === null) {
          queue.fail(`Failed to copy ${quoted(source)}: Path "${quoted(source)}" does not exist.`);
          continue;
        }
        if (entry instanceof Error) {
          queue.fail(`Failed to copy ${quoted(source)}: ${errorText(entry)}`);
          continue;
        }
        if (this.#skips(source, entry, above)) continue;
        if (!entry.isDirectory) {
          this.#progress.expect(entry.sizeBytes);
          filling.begin();
          await queue.add({ from: source, to: target, entry, within: filling });
          continue;
        }
        await this.#copyBelow({ from: source, to: target, above, filling }, entry, queue);
      }
    } catch (error) {
      queue.fail(`Failed to copy ${quoted(from)}: ${errorText(localFailure(error, from.path))}`);
    }
    await filling.end();
  }

  /** Whether an entry of a tree is left out, which a message then says. */
  #skips(place: Place, { isStream, directoryId }: Entry, above: Walked["above"]): boolean {
    const leadsBack = directoryId !== undefined && above.includes(directoryId);
    if (!isStream && !leadsBack) return false;
    const why = isStream
      ? "it is a pipe, socket or device, no file"
      : "it is a link that leads back to a directory above it";
    this.#progress.clear();
    this.#console.err(`Skipped ${quoted(place)}: ${why}\n`);
    return true;
  }

  /**
   * A directory that cannot be made, since a file is in the way or for another reason, keeps
   * nothing beside it from being copied.
   */
  async #copyBelow(
    { from, to, above, filling: within }: Walked,
    entry: Entry,
    queue: JobQueue,
  ): Promise<void> {
    try {
      await this.#makeDirectory(to, entry);
    } catch (error) {
      queue.fail(`Failed to copy ${quoted(from)} to ${quoted(to)}: ${errorText(error)}`);
      return;
    }
    within.begin();
    const filling = this.#filling({ to, entry, within });
    await this.#walk({ from, to, above: [...above, entry.directoryId], filling }, queue);
  }

  async #makeDirectory(place: Place, entry: Entry | null): Promise<void> {
    if (place.kind === "standard") throw toStandard();
    const modeLimit = modeLimitOf(entry);
    if (place.kind === "local") {
      makeFolder(place.path, "the copy", "Copy to a folder that you may write in", modeLimit);
      return;
    }
    const isPreserving = this.#options.isPreserving && entry !== null;
    const mode = isPreserving ? { mode: fillingMode(entry) } : { modeLimit };
    const { signal } = this.#console;
    // The end of a directory's time to live would take files that are newer than it.
    const options = { allowExists: true, signal, ttlMs: -1, ...mode };
    await place.files.createDirectory(place.path, options);
  }

  /** On the local disk, a link from the cluster could send later copies to any directory. */
  async #copyLink({ from, to }: Job, target: Uint8Array): Promise<void> {
    this.#progress.clear();
    if (to.kind !== "cluster") {
      const text = visible(Buffer.from(target).toString());
      return this.#console.err(`Skipped ${quoted(from)}: it is a link to "${text}", no file\n`);
    }
    await copyLink(to.files, target, to.path, this.#options.isOverwriting);
    await sayNames(this.#console, `Copied ${shown(from)} to ${shown(to)}`);
  }

  async #copyFile(job: Job): Promise<void> {
    if (job.entry.linkTarget !== undefined) return this.#copyLink(job, job.entry.linkTarget);
    const target = job.to.kind === "cluster" ? null : await this.#entryOf(job.to);
    // A stream can be read or written only once, so its copy cannot be repeated.
    const isStream = job.entry.isStream || target?.isStream === true;
    const retryIf = (error: unknown) =>
      !isStream && isRockpoolError(error, "UNAVAILABLE") && !this.#console.signal.aborted;
    await retry({ attemptsMax: TRIES, retryIf }, () => this.#copyOnce(job)).catch((error) => {
      throw localFailure(error, localPathOf(error, job));
    });
    if (job.to.kind === "cluster") await this.#keep(job); // a local file has its mode
    this.#progress.clear();
    // Nothing is printed when standard output may contain the copied data.
    if (target?.isStream !== true)
      await sayNames(this.#console, `Copied ${shown(job.from)} to ${shown(job.to)}`);
  }

  async #copyOnce({ from, to, entry }: Job): Promise<void> {
    const { signal } = this.#console;
    signal.throwIfAborted();
    // It may fail before its pipeline begins, which then reports it.
    const open = async () => (await this.#source(from, entry)).on("error", () => {});
    if (to.kind === "cluster")
      return writeReplayable(entry.isStream ? Infinity : entry.sizeBytes, async (lease) =>
        this.#upload(await open(), { from, to, entry }, lease),
      );
    const source = await open();
    if (to.kind === "standard") return this.#print(from, source);
    const fill = (sink: Writable) => pipeline(source, this.#counted(from, entry), sink, { signal });
    try {
      const mode = this.#options.isPreserving ? entry.mode : { limit: modeLimitOf(entry) };
      await writeLocal(to.path, mode, fill, this.#madeFiles);
    } finally {
      source.destroy();
    }
  }

  async #print(from: Place, source: Readable): Promise<void> {
    const { signal, out } = this.#console;
    const print = async (chunks: AsyncIterable<Uint8Array>) => {
      for await (const chunk of this.#watched(from, chunks)) await out(chunk);
    };
    await pipeline(source, print, { signal });
  }

  /** Writes a file. With `--overwrite`, the old one stays until the new one is complete. */
  async #upload(
    source: Readable,
    { from, to, entry }: Job & { readonly to: ClusterPlace },
    lease: LeaseOptions,
  ): Promise<void> {
    const isOverwrite = this.#options.isOverwriting;
    const replaced = isOverwrite ? await this.#entryOf(to) : null;
    if (replaced?.isDirectory === true) {
      source.destroy();
      throw alreadyExists(to, replaced);
    }
    const { signal } = this.#console;
    let sink: FileOutStream;
    try {
      // A private file stays private when it is written anew.
      const mode = this.#options.isPreserving ? entry.mode : replaced?.mode;
      const access = mode === undefined ? { modeLimit: modeLimitOf(entry) } : { mode };
      const options = { isOverwrite, signal, ...access };
      sink = await to.files.createFile(to.path, { ...options, ...lease, isStaged: isOverwrite });
    } catch (error) {
      source.destroy();
      if (signal.aborted && isLeftBehind(error)) throw leftBehind(to, error);
      const there = isRockpoolError(error, "ALREADY_EXISTS") ? await this.#entryOf(to) : null;
      throw there?.isWhole === false ? alreadyExists(to, there) : error;
    }
    try {
      await pipeline(source, this.#counted(from, entry), sink, { signal });
    } catch (error) {
      if (!sink.closed) await once(sink, "close");
      if (signal.aborted && sink.fate === "unknown") throw leftBehind(to, error);
      if (sink.fate !== "complete") throw error;
    }
  }

  async #source(from: Place, entry: Entry): Promise<Readable> {
    const { signal, input } = this.#console;
    if (from.kind === "cluster") return from.files.createReadStream(from.path, { signal });
    if (from.kind === "local" && entry.isStream) return readLocalStream(from.path, signal);
    if (from.kind === "local") {
      const highWaterMark = this.#options.bufferBytes ?? LOCAL_BUFFER_BYTES;
      const file = createReadStream(from.path, { highWaterMark });
      await once(file, "ready");
      return file;
    }
    if (input !== undefined) return input();
    throw new RockpoolError("INVALID_ARGUMENT", "There is no standard input", "Name a file");
  }

  #counted(from: Place, { isStream }: Entry) {
    const watched = (chunks: AsyncIterable<Uint8Array>) => this.#watched(from, chunks);
    const progress = this.#progress;
    const { signal } = this.#console;
    return async function* (chunks: AsyncIterable<Uint8Array>) {
      for await (const chunk of watched(chunks)) {
        yield chunk;
        progress.add(chunk.length);
      }
      if (isStream) await checkNotInterrupted(signal);
    };
  }
}

/**
 * Ctrl-C also ends the program that fills a pipe. Node may report the end of the pipe first, and
 * the signal only in the turn after the present one.
 */
async function checkNotInterrupted(signal: AbortSignal): Promise<void> {
  await nextTurn();
  await nextTurn();
  signal.throwIfAborted();
}

const LOOK_REMEDY = "Check with fs ls, and remove incomplete files";

function toStandard(): RockpoolError {
  return new RockpoolError(
    "INVALID_ARGUMENT",
    "A directory cannot go to standard output",
    "Name a folder to copy it to",
  );
}

function leftBehind(place: Place, cause: unknown): RockpoolError {
  return new RockpoolError(
    "UNKNOWN",
    `${quoted(place)} may have been left there, not whole: no master said what became of it`,
    LOOK_REMEDY,
    { cause },
  );
}
