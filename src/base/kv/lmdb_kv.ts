/**
 * The key-value store on LMDB.
 *
 * LMDB runs with `noSync`: a commit is only in the page cache, so it survives a crash of this
 * process, but not of the machine; the journal survives both. After a crash of the machine the file
 * may be inconsistent. A mark beside it (`lmdb_mark.ts`) detects this, and the store is deleted and
 * starts empty. Its owner then installs a checkpoint or replays the journal. `store.lock` contains
 * the process that has the store open; there is only one at a time.
 *
 * LMDB does not check the data that it reads. So each value is stored with a checksum:
 *
 *     value, u32 CRC-32C (little-endian) of the key followed by the value
 *
 * and checked when it is read. A mismatch, or other damage (`lmdb_damage.ts`), is DATA_LOSS, and
 * makes the next start delete the store. A damaged page can also hide rows, so all rows are counted
 * when the store is opened, and again and again while it is open.
 * @module
 */
import {
  closeSync,
  existsSync,
  fstatSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readSync,
  renameSync,
  rmSync,
} from "node:fs";
import { constants } from "node:os";
import { join } from "node:path";
import { open, type Transaction } from "lmdb";
import { isRockpoolError, RockpoolError } from "../common/errors.ts";
import { invariant } from "../common/invariant.ts";
import { crc32c } from "../kernels/fallback.ts";
import { bootId } from "../world/boot_id.ts";
import { mountingOf } from "../world/mounting.ts";
import { sleep } from "../world/waiting.ts";
import type {
  KeyValue,
  KeyValueReader,
  KeyValueSnapshot,
  KeyValueStore,
  KeyValueTransaction,
  RangeOptions,
} from "./kv.ts";
import { checkRows, damageOf } from "./lmdb_damage.ts";
import { headerFlaw } from "./lmdb_header.ts";
import { copyPages, type ImageDisk, nodeImageDisk } from "./lmdb_image.ts";
import { lockLmdb } from "./lmdb_lock.ts";
import {
  DIED_OF,
  flawOf,
  type Mark,
  readMark,
  readTrial,
  writeMark,
  writeTrial,
} from "./lmdb_mark.ts";
import { RowCodec } from "./lmdb_row.ts";
import { type Database, LmdbWrites, RedoError } from "./lmdb_writes.ts";

const STORE = "store.mdb";
/**
 * Copy of a store that probably crashed two processes, kept in case that nothing else is left to
 * rebuild it from.
 */
const SUSPECT = "store.suspect.mdb";
const INCOMING = "incoming.mdb";
/** Contains both meta pages, whatever the page size of this machine. */
const HEAD_BYTES = 128 * 1024;
/**
 * Pause between the batches of rows that are checked for an image. So the check takes a sixth of
 * the thread's time, and five seconds for a million files.
 */
const CHECK_REST_MS = 1;
/** Pause between two checks of an open store, whose pages may be read from the disk again. */
const CHECK_EVERY_MS = 3_600_000;

const REMEDY =
  "Start this master again: it then throws its metadata away and rebuilds it from its checkpoint and journal. Check the disk under alluxio.master.metastore.dir";

/** LMDB's errors have the error numbers of the operating system. */
function isNoSpace(error: unknown): boolean {
  const code = error instanceof Error && "code" in error ? error.code : null;
  return code === constants.errno.ENOSPC || code === constants.errno.EDQUOT;
}

function noSpace(path: string, cause: unknown): RockpoolError {
  return new RockpoolError(
    "RESOURCE_EXHAUSTED",
    `The disk of the metadata in ${path} is full`,
    "Make room under alluxio.master.metastore.dir and start this master again: nothing that was acknowledged is lost",
    { cause },
  );
}

function closed(): RockpoolError {
  return new RockpoolError("UNAVAILABLE", "The metadata store is closed", "Try again later");
}

type Opened = {
  readonly database: Database;
  readonly codec: RowCodec;
  readonly writes: LmdbWrites;
};

function openFile(path: string, isReadOnly: boolean): Opened {
  const codec = new RowCodec();
  const database: Database = open({
    path,
    encoder: codec.values,
    keyEncoder: codec.keys,
    noSync: true,
    overlappingSync: false,
    noMemInit: true,
    maxReaders: 256,
    readOnly: isReadOnly,
  });
  return { database, codec, writes: new LmdbWrites(database, codec) };
}

/** The number of rows in the latest commit. */
function rowCountOf({ database }: Opened): number {
  return (database.getStats() as { entryCount: number }).entryCount; // its type names no field
}

/** Reads and checks rows: the current ones, or those of a given transaction. */
class LmdbReader implements KeyValueReader {
  readonly #opened: Opened;
  readonly #transaction: Transaction | undefined;
  readonly #onDamage: (what: string) => RockpoolError;

  constructor(
    opened: Opened,
    onDamage: (what: string) => RockpoolError,
    transaction: Transaction | undefined = undefined,
  ) {
    this.#opened = opened;
    this.#onDamage = onDamage;
    this.#transaction = transaction;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    const { database, codec } = this.#opened;
    let value: Uint8Array | undefined;
    try {
      value =
        this.#transaction === undefined
          ? database.get(key)
          : database.get(key, { transaction: this.#transaction });
    } catch (error) {
      throw this.#judged(error);
    }
    if (value !== undefined) this.#check(key, value, codec.lastCrc);
    return value;
  }

  *range({ start, end, limit, reverse }: RangeOptions): Iterable<KeyValue> {
    const { database, codec } = this.#opened;
    try {
      const rows = database.getRange({
        ...(reverse === true
          ? { start: end, exclusiveStart: true, end: start, inclusiveEnd: true, reverse: true }
          : { start, end }),
        ...(limit === undefined ? {} : { limit }),
        ...(this.#transaction === undefined ? {} : { transaction: this.#transaction }),
      });
      for (const { key, value } of rows) {
        this.#check(key, value, codec.lastCrc);
        yield { key, value };
      }
    } catch (error) {
      throw this.#judged(error);
    }
  }

  #check(key: Uint8Array, value: Uint8Array, crc: number): void {
    if (crc32c(value, crc32c(key)) === crc) return;
    const hex = Buffer.from(key.subarray(0, 32)).toString("hex");
    throw this.#onDamage(`the row ${hex} does not match its checksum`);
  }

  #judged(error: unknown): unknown {
    const damage = damageOf(error);
    return damage === null ? error : this.#onDamage(damage);
  }
}

type Folder = {
  readonly path: string;
  readonly bootId: string;
  readonly mounting: string;
  readonly schemaVersion: number;
  readonly commitDelayMs: number;
  readonly checkEveryMs: number;
  readonly disk: ImageDisk;
  readonly unlock: () => void;
  readonly onDamage: (reason: string) => void;
};

class LmdbKeyValueStore implements KeyValueStore {
  readonly #folder: Folder;
  #opened: Opened;
  #reader: LmdbReader;
  readonly #transaction: KeyValueTransaction;
  readonly #snapshots = new Set<KeyValueSnapshot>();
  /** Runs while transactions are not committed. */
  #commitTimer: NodeJS.Timeout | null = null;
  /** Whether the last delayed commit has failed, so that the next transaction must report that. */
  #isOverdue = false;
  #checkTimer: NodeJS.Timeout | undefined;
  #isInside = false;
  #isOpen = true;
  #isProven = false;
  #replacing: Promise<void> | null = null;
  #damage: string | null = null;

  constructor(opened: Opened, folder: Folder) {
    this.#opened = opened;
    this.#folder = folder;
    this.#reader = new LmdbReader(opened, (what) => this.#damaged(what));
    this.#transaction = {
      get: (key) => this.#reader.get(key),
      range: (options) => this.#reader.range(options),
      put: (key, value) => this.#opened.writes.write(key, value),
      remove: (key) => this.#opened.writes.write(key, null),
    };
    this.#checkLater();
  }

  #checkLater(): void {
    this.#checkTimer = setTimeout(() => void this.#checkAgain(), this.#folder.checkEveryMs).unref();
  }

  async #checkAgain(): Promise<void> {
    let snapshot: KeyValueSnapshot | undefined;
    try {
      snapshot = this.snapshot();
      await snapshot.check(() => sleep(CHECK_REST_MS));
    } catch (error) {
      // Damage is reported where it is found. Else the store is closed, being replaced, or full.
      if (!isRockpoolError(error)) throw error;
    } finally {
      snapshot?.close();
    }
    if (this.#checkTimer !== undefined) this.#checkLater();
  }

  get(key: Uint8Array): Uint8Array | undefined {
    if (!this.#isOpen) throw closed();
    return this.#reader.get(key);
  }

  range(options: RangeOptions): Iterable<KeyValue> {
    if (!this.#isOpen) throw closed();
    return this.#reader.range(options);
  }

  transact<T>(body: (transaction: KeyValueTransaction) => T): T {
    if (!this.#isOpen) throw closed();
    invariant(!this.#isInside, "transactions do not nest");
    this.#isInside = true;
    try {
      const result = this.#opened.writes.transact(() => body(this.#transaction), this.#mustCommit);
      this.#isOverdue = false;
      return result;
    } catch (error) {
      throw this.#judged(error);
    } finally {
      this.#isInside = false;
      this.#commitLater();
    }
  }

  /** The binding would let snapshots read from an open write transaction. */
  readonly #mustCommit = (): boolean =>
    this.#folder.commitDelayMs === 0 ||
    this.#snapshots.size > 0 ||
    this.#isOverdue ||
    this.#opened.writes.isFull;

  #commitLater(): void {
    const { commitDelayMs } = this.#folder;
    if (commitDelayMs === 0) return;
    // It keeps the process alive: the binding hangs if the event loop ends inside a transaction.
    this.#commitTimer ??= setTimeout(() => {
      this.#isOverdue = this.#commit() !== null;
    }, commitDelayMs);
  }

  /** @returns the error if it fails; the transactions are then still pending */
  #commit(): unknown {
    if (this.#commitTimer !== null) clearTimeout(this.#commitTimer);
    this.#commitTimer = null;
    try {
      this.#opened.writes.commit();
      return null;
    } catch (error) {
      return this.#judged(error);
    }
  }

  #judged(error: unknown): unknown {
    const damage = error instanceof RedoError ? error.message : damageOf(error);
    if (damage !== null) return this.#damaged(damage);
    return isNoSpace(error) ? noSpace(this.#folder.path, error) : error;
  }

  snapshot(): KeyValueSnapshot {
    if (!this.#isOpen) throw closed();
    invariant(!this.#isInside, "a snapshot is taken outside of transactions");
    const failure = this.#commit();
    if (failure !== null) throw failure;
    const transaction = this.#opened.database.useReadTransaction();
    const reader = new LmdbReader(this.#opened, (what) => this.#damaged(what), transaction);
    const rowCount = rowCountOf(this.#opened);
    const snapshot: KeyValueSnapshot = {
      check: (pause) => this.#checkRows(snapshot, rowCount, pause),
      get: (key) => this.#checkTaken(snapshot) ?? reader.get(key),
      range: (options) => this.#checkTaken(snapshot) ?? reader.range(options),
      close: () => {
        if (this.#snapshots.delete(snapshot)) transaction.done();
      },
    };
    this.#snapshots.add(snapshot);
    return snapshot;
  }

  async writeImage(path: string): Promise<void> {
    const snapshot = this.snapshot();
    try {
      const { head, lengthBytes } = this.#headNow();
      // Pages are copied as they are, and the log before the image is then trimmed.
      await snapshot.check(() => sleep(CHECK_REST_MS));
      await copyPages(this.#folder.disk, {
        from: join(this.#folder.path, STORE),
        to: path,
        head,
        lengthBytes,
        checkGoOn: () => this.#checkTaken(snapshot),
      });
    } finally {
      snapshot.close();
    }
  }

  async installImage(
    path: string,
    imageBytes: number,
    accept: (rows: KeyValueReader) => void,
    onReplaced: () => void = () => {},
  ): Promise<void> {
    const { disk, path: folder } = this.#folder;
    const incoming = join(folder, INCOMING);
    try {
      await disk.remove(incoming);
      const checkGoOn = () => {
        if (!this.#isOpen) throw closed();
      };
      const head = new Uint8Array(0);
      const copy = { from: path, to: incoming, lengthBytes: imageBytes, head, checkGoOn };
      await copyPages(disk, copy);
      await inspectImage(incoming, path, accept);
      checkGoOn();
      this.#replacing = this.#replaceBy(incoming, onReplaced);
      await this.#replacing;
    } finally {
      await disk.remove(incoming);
    }
  }

  async close(): Promise<void> {
    clearTimeout(this.#checkTimer);
    this.#checkTimer = undefined;
    // The replacement reopens the store, even if it fails. Its caller gets the error.
    await Promise.allSettled([this.#replacing]);
    if (!this.#isOpen) return;
    await this.#closeDatabase();
    const { path, unlock, ...marked } = this.#folder;
    try {
      if (this.#damage !== null) return;
      const sizeBytes = syncFile(join(path, STORE)); // before the mark that declares it valid
      writeMark(path, markOf(marked, { isClean: true, sizeBytes }));
      writeTrial(path, null);
    } finally {
      unlock();
    }
  }

  async #closeDatabase(): Promise<void> {
    for (const snapshot of this.#snapshots) snapshot.close();
    this.#isOpen = false;
    const { database, writes } = this.#opened;
    if (this.#commit() !== null) writes.abort(); // as after a crash
    await database.flushed;
    await database.close();
  }

  /**
   * Reads all rows. If a damaged page crashes the process during this, the trial file tells the
   * next start.
   */
  async #checkRows(rows: KeyValueReader, count: number, pause: () => Promise<void>): Promise<void> {
    writeTrial(this.#folder.path, "used");
    for (const _ of checkRows(rows, count, (what) => this.#damaged(what))) await pause();
    if (this.#isProven) writeTrial(this.#folder.path, null);
  }

  proven(): void {
    if (!this.#isOpen || this.#damage !== null) return;
    this.#isProven = true;
    writeTrial(this.#folder.path, null);
  }

  /**
   * Replaces the store's file. After the rename, every process that opens the folder gets the new
   * rows.
   */
  async #replaceBy(incoming: string, onReplaced: () => void): Promise<void> {
    const { disk, path: folder } = this.#folder;
    const path = join(folder, STORE);
    await this.#closeDatabase();
    try {
      await disk.rename(incoming, path);
      await disk.remove(`${path}-lock`); // readers of the old file
      await disk.syncFolder(folder);
    } finally {
      this.#opened = openFile(path, false);
      this.#reader = new LmdbReader(this.#opened, (what) => this.#damaged(what));
      this.#isOpen = true;
      onReplaced();
    }
  }

  /**
   * The start and length of the file, which belong to a read transaction that began in this turn.
   */
  #headNow(): { readonly head: Uint8Array; readonly lengthBytes: number } {
    const file = openSync(join(this.#folder.path, STORE), "r");
    try {
      const head = new Uint8Array(HEAD_BYTES);
      const lengthBytes = fstatSync(file).size;
      const readBytes = readSync(file, head, 0, head.length, 0);
      return { head: head.subarray(0, readBytes), lengthBytes };
    } finally {
      closeSync(file);
    }
  }

  #checkTaken(snapshot: KeyValueSnapshot): undefined {
    if (this.#snapshots.has(snapshot)) return undefined;
    throw new RockpoolError(
      "UNAVAILABLE",
      "The metadata store was closed or replaced, and its snapshot ended",
      "Try again",
    );
  }

  /** Records damage for the next start. The owner must now end this process. */
  #damaged(what: string): RockpoolError {
    const { path, onDamage, ...marked } = this.#folder;
    const reason = `damage was found in it: ${what}`;
    if (this.#damage === null) {
      this.#damage = reason;
      writeMark(path, markOf(marked, { damage: reason }));
      onDamage(reason);
    }
    return new RockpoolError("DATA_LOSS", `The metadata in ${path} is damaged: ${what}`, REMEDY);
  }
}

function markOf(
  { bootId, mounting, schemaVersion }: Pick<Folder, "bootId" | "mounting" | "schemaVersion">,
  change: Partial<Mark>,
): Mark {
  return { bootId, mounting, schemaVersion, isClean: false, sizeBytes: 0, damage: null, ...change };
}

/** @returns the size of the file */
function syncFile(path: string): number {
  const file = openSync(path, "r");
  try {
    fsyncSync(file);
    return fstatSync(file).size;
  } finally {
    closeSync(file);
  }
}

/** Opens a copy of the image to check it before the store is replaced. */
async function inspectImage(
  incoming: string,
  path: string,
  accept: (rows: KeyValueReader) => void,
): Promise<void> {
  const refused = (what: string) =>
    new RockpoolError(
      "FAILED_PRECONDITION",
      `${path} is no image of the metadata: ${what}`,
      "Run the same build on all masters; if they do, move the file away: this master takes an older one, or another master's",
    );
  const flaw = headerFlaw(incoming);
  if (flaw !== null) throw refused(flaw);
  const opened = openFile(incoming, true);
  try {
    accept(new LmdbReader(opened, refused));
  } finally {
    await opened.database.close();
    rmSync(`${incoming}-lock`, { force: true });
  }
}

export type LmdbOptions = {
  /** Version of the caller's rows; a store with rows of another version is not used. */
  readonly schemaVersion?: number;
  /**
   * For how long transactions may stay in memory, to be committed together. A crash of the process
   * then loses the latest ones, each as a whole. Default: 0.
   */
  readonly commitDelayMs?: number;
  /** Called with the pid of a process that ended without closing the store. */
  readonly onLockTakenOver?: (pid: number) => void;
  /**
   * Called once when damaged rows are found: this process must end, and the next one rebuilds the
   * store.
   */
  readonly onDamage?: (reason: string) => void;
  readonly checkEveryMs?: number;
  readonly bootIdPath?: string;
  /** See `mountingOf`. */
  readonly mounting?: string;
  readonly disk?: ImageDisk;
};

export type OpenedLmdb = {
  readonly store: KeyValueStore;
  /**
   * Why an existing store could not be used and was deleted, as text for administrators; null when
   * nothing was deleted.
   */
  readonly discardReason: string | null;
  /**
   * Must be called when this process has used the store for some time without problems. A damaged
   * page can make LMDB crash the process, which cannot be caught. If a process dies before this
   * call, and the next one while it checks all rows, the third one sets the store aside.
   */
  readonly proven: () => void;
};

/**
 * Opens the store in a folder, which is created if necessary.
 * @throws RockpoolError UNAVAILABLE when a live process has it open
 */
export function openLmdb(folder: string, options: LmdbOptions = {}): OpenedLmdb {
  mkdirSync(folder, { recursive: true });
  // Locked before anything is read, since a store that another process has open must not be
  // deleted.
  const unlock = lockLmdb(folder, options.onLockTakenOver);
  try {
    return openLocked(folder, options, unlock);
  } catch (error) {
    unlock();
    throw error;
  }
}

function openLocked(path: string, options: LmdbOptions, unlock: () => void): OpenedLmdb {
  const {
    schemaVersion = 0,
    commitDelayMs = 0,
    checkEveryMs = CHECK_EVERY_MS,
    bootIdPath,
  } = options;
  const folder: Folder = {
    path,
    bootId: bootId(bootIdPath),
    mounting: options.mounting ?? mountingOf(path),
    schemaVersion,
    commitDelayMs,
    checkEveryMs,
    disk: options.disk ?? nodeImageDisk,
    unlock,
    onDamage: options.onDamage ?? (() => {}),
  };
  const file = join(path, STORE);
  const mark = readMark(path);
  const isThere = existsSync(file);
  const isKnown = isThere || mark !== null;
  const discardReason = isKnown ? flawOf(path, { ...folder, path: file }) : null;
  const hasTrial = readTrial(path) !== null;
  if (discardReason === DIED_OF) renameSync(file, join(path, SUSPECT));
  if (discardReason !== null) setAside(file, mark, schemaVersion);
  removeStore(join(path, INCOMING)); // left by a process that ended during an installation
  // Until the store is closed cleanly, it is valid only in this boot and mounting.
  writeMark(path, markOf(folder, {}));
  // The last process may have crashed because of the store. If this one crashes too, the next one
  // will not use it.
  const isSuspect = isThere && discardReason === null && hasTrial && mark?.isClean !== true;
  writeTrial(path, isSuspect ? "checked" : "used");
  const checked = openChecked(file);
  if (isSuspect) writeTrial(path, "used");
  const store = new LmdbKeyValueStore(checked.opened, folder);
  return { store, discardReason: discardReason ?? checked.flaw, proven: () => store.proven() };
}

/** Reads all rows. If they are damaged, the store is replaced by an empty one. */
function openChecked(file: string): { readonly opened: Opened; readonly flaw: string | null } {
  const opened = openFile(file, false);
  const damaged = (what: string) => new RockpoolError("DATA_LOSS", what);
  try {
    for (const _ of checkRows(new LmdbReader(opened, damaged), rowCountOf(opened), damaged));
    return { opened, flaw: null };
  } catch (error) {
    if (!isRockpoolError(error, "DATA_LOSS")) throw error;
    // The deleted file need not be closed in time, so the promise is ignored.
    void opened.database.close();
    removeStore(file);
    return { opened: openFile(file, false), flaw: `damage was found in it: ${error.message}` };
  }
}

/**
 * Deletes a damaged store. A store of another build is renamed instead, since this build cannot
 * read that build's checkpoints either: an administrator who started the wrong build can go back.
 */
function setAside(file: string, mark: Mark | null, schemaVersion: number): void {
  const version = mark?.schemaVersion ?? schemaVersion;
  const isSound = mark?.damage === null && !Number.isNaN(version) && existsSync(file);
  if (isSound && version !== schemaVersion)
    renameSync(file, file.replace(/\.mdb$/, `.version-${version}.mdb`));
  removeStore(file);
}

function removeStore(file: string): void {
  rmSync(file, { force: true });
  rmSync(`${file}-lock`, { force: true });
}
