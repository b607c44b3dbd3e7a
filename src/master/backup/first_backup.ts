/**
 * The backup with which a new cluster begins, in Rockpool's own format.
 *
 * A backup of Alluxio, or the folder of its journal, is recognised by its content and converted in
 * the folder of the metadata. The result is kept until {@link FirstBackup.release}, since it is
 * read several times.
 * @module
 */
import { existsSync, rmSync } from "node:fs";
import { type FileHandle, mkdir, open } from "node:fs/promises";
import { join } from "node:path";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { rootUnderStore } from "../../base/conf/cluster.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";
import { openLmdb } from "../../base/kv/lmdb_kv.ts";
import { Turns } from "../../base/world/turns.ts";
import type { UnderStores } from "../../ufs/configured/under_stores.ts";
import { pathWithinStore } from "../../ufs/ufs_uri.ts";
import type { UnderFileSystem } from "../../ufs/under_file_system.ts";
import type { MountRow } from "../model/inode.ts";
import { type AlluxioEntries, entriesOf, isGzip } from "./alluxio/entry_reader.ts";
import { importAlluxioBackup } from "./alluxio/import.ts";
import { isAlluxioJournal, replayJournal } from "./alluxio/journal/journal_entries.ts";
import type { LeftBehindKind } from "./alluxio/left_behind.ts";
import type { BackupSource, BackupSummary } from "./backup_file.ts";
import { type BackupContext, openBackup, storeOfBackup } from "./backups.ts";

const FOLDER = "alluxio-import";
const FILE = "converted.rockpool";
/** The files and directories of a journal while it is replayed. */
const REPLAY = "replay";
const TELL_EVERY_MS = 2000;

export type OpenedBackup = BackupSource & { close(): Promise<void> };

/** The text for users about one kind of thing that did not come along. */
export function leftBehindText({ what, count, examples }: LeftBehindKind): string {
  const shown = count > examples.length ? [...examples, "…"] : examples;
  return `${count} × ${what}${examples.length === 0 ? "" : `. For example ${shown.join(", ")}`}`;
}

/** Knows how far a backup was read. */
class WatchedSource implements BackupSource {
  readonly #source: BackupSource;
  readonly #lengthBytes: number;
  #readBytes = 0;

  constructor(source: BackupSource, lengthBytes: number) {
    this.#source = source;
    this.#lengthBytes = lengthBytes;
  }

  async read(into: Uint8Array, positionBytes: number): Promise<number> {
    const count = await this.#source.read(into, positionBytes);
    this.#readBytes = positionBytes + count;
    return count;
  }

  percent(): number {
    return Math.floor((100 * this.#readBytes) / Math.max(1, this.#lengthBytes));
  }
}

export class FirstBackup {
  readonly #context: BackupContext;
  readonly #stores: UnderStores;
  readonly #folder: string;
  /** Summary of the converted file; null before there is one. */
  #converted: BackupSummary | null = null;

  constructor(context: BackupContext, stores: UnderStores) {
    this.#context = context;
    this.#stores = stores;
    this.#folder = join(context.configuration.get(MasterKeys.metastoreDir), FOLDER);
    this.release(); // a process that was killed may have left it
  }

  /** Path or URI; null when the cluster does not begin with a backup. */
  get file(): string | null {
    return this.#context.configuration.get(MasterKeys.initFromBackup);
  }

  /** Removes the converted file. It is made anew when it is needed again. */
  release(): void {
    this.#converted = null;
    if (existsSync(this.#folder)) rmSync(this.#folder, { recursive: true, force: true });
  }

  /**
   * @throws RockpoolError NOT_FOUND when the file does not exist; for one of Alluxio also as
   * importAlluxioBackup()
   */
  async open(file: string): Promise<OpenedBackup> {
    if (this.#converted !== null) return this.#openConverted(this.#converted);
    const store = storeOfBackup(this.#stores, file);
    const status = await store.status(pathWithinStore(file));
    if (status?.isDirectory === true) {
      return this.#openConverted(await this.#convertJournal(file, store));
    }
    const given = await openBackup(this.#stores, file);
    if (!(await isGzip(given))) return given;
    const watched = new WatchedSource(given, status?.lengthBytes ?? 0);
    const share = () => `, ${watched.percent()}% of the backup`;
    try {
      const summary = await this.#convert(file, async () => entriesOf(watched), share);
      return await this.#openConverted(summary);
    } finally {
      await given.close();
    }
  }

  async #openConverted(summary: BackupSummary): Promise<OpenedBackup> {
    const handle = await open(join(this.#folder, FILE));
    return {
      summary,
      read: async (into, positionBytes) =>
        (await handle.read(into, 0, into.length, positionBytes)).bytesRead,
      close: () => handle.close(),
    };
  }

  async #convertJournal(file: string, store: UnderFileSystem): Promise<BackupSummary> {
    const folder = pathWithinStore(file);
    if (!(await isAlluxioJournal(store, folder)))
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `${file} is a folder, and holds no journal of Alluxio 2`,
        "Name a backup, or the folder in alluxio.master.journal.folder of Alluxio's site file",
      );
    const place = join(this.#folder, REPLAY);
    const tell = this.#progressTeller(file);
    let opened: ReturnType<typeof openLmdb> | null = null;
    try {
      return await this.#convert(file, () => {
        opened = openLmdb(place);
        return replayJournal({
          ...{ files: store, folder },
          store: opened.store,
          scratchFolder: this.#folder,
          scratchFiles: this.#stores.at(this.#folder),
          pause: new Turns(this.#context.world).pause,
          onProgress: (entryCount) => tell(`${entryCount} entries of the journal replayed`),
        });
      });
    } finally {
      await (opened as ReturnType<typeof openLmdb> | null)?.store.close(); // set in the closure
      rmSync(place, { recursive: true, force: true });
    }
  }

  /**
   * @param read begins to read, once the folder for the result is there
   * @param shareRead how much was read, for users
   */
  async #convert(
    file: string,
    read: () => Promise<AlluxioEntries>,
    shareRead: () => string = () => "",
  ): Promise<BackupSummary> {
    const { world, telemetry } = this.#context;
    const { logger } = telemetry;
    const startedMs = world.clock.monotonicMs();
    logger.log("info", "restore", "converting the metadata of Alluxio", { file });
    await mkdir(this.#folder, { recursive: true });
    try {
      // Only the owner may read it, since it contains the credentials of mounts.
      const target = await open(join(this.#folder, FILE), "wx", 0o600);
      const { leftBehind, ...summary } = await read()
        .then((entries) => this.#write(file, entries, target, shareRead))
        .finally(() => target.close());
      logger.log("info", "restore", "converted the metadata of Alluxio", {
        file,
        entryCount: summary.entryCount,
        tookMs: Math.round(world.clock.monotonicMs() - startedMs),
      });
      for (const kind of leftBehind)
        logger.log("warn", "restore", `left behind in Alluxio: ${leftBehindText(kind)}`);
      this.#converted = summary;
      return summary;
    } finally {
      if (this.#converted === null) this.release();
    }
  }

  #write(file: string, entries: AlluxioEntries, target: FileHandle, shareRead: () => string) {
    const { configuration, world } = this.#context;
    const tell = this.#progressTeller(file);
    return importAlluxioBackup({
      entries,
      sink: {
        write: async (bytes) => {
          for (let at = 0; at < bytes.length;)
            at += (await target.write(bytes, at, bytes.length - at)).bytesWritten;
        },
      },
      scratchFolder: this.#folder,
      root: {
        ufsUri: rootUnderStore(configuration),
        isReadOnly: configuration.get(MasterKeys.rootReadonly),
        isShared: configuration.get(MasterKeys.rootShared),
      },
      refusalOf: (mount) => this.#refusalOf(mount),
      world,
      onProgress: ({ step, entryCount, totalCount }) => {
        const of = totalCount === null ? "" : ` of ${totalCount}`;
        const share = totalCount === null ? shareRead() : "";
        tell(`${entryCount}${of} files and directories ${step}${share}`);
      },
    });
  }

  /** Logs how far the conversion is, every few seconds. `process start` waits while it goes on. */
  #progressTeller(file: string): (progress: string) => void {
    const { world, telemetry } = this.#context;
    let toldMs = world.clock.monotonicMs();
    return (progress) => {
      const nowMs = world.clock.monotonicMs();
      if (nowMs - toldMs < TELL_EVERY_MS) return;
      toldMs = nowMs;
      telemetry.logger.log("info", "restore", "restoring from backup", { file, progress });
    };
  }

  #refusalOf({ ufsUri, properties }: MountRow): string | null {
    try {
      this.#stores.at(ufsUri, new Map(properties.map(({ name, value }) => [name, value])));
      return null;
    } catch (error) {
      if (isRockpoolError(error)) return error.message;
      throw error;
    }
  }
}
