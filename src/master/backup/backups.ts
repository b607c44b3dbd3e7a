/**
 * Writes backups of a master's metadata as files, names them, and removes old ones.
 *
 * A backup is written to the under store of the root, or to the master's own disk if requested, as
 * `alluxio-backup-<year>-<month>-<day>-<ms since 1970>.rockpool` (the format is in
 * backup_file.ts), or as `….gz` in that of Alluxio. The file appears only when it
 * is complete and durable.
 * @module
 */

import { isAbsolute, posix, resolve } from "node:path";
import { isRockpoolError, messageOf, RockpoolError } from "../../base/common/errors.ts";
import { invariant } from "../../base/common/invariant.ts";
import { rootUnderStore } from "../../base/conf/cluster.ts";
import type { Configuration } from "../../base/conf/configuration.ts";
import type { LiveConfiguration } from "../../base/conf/live.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";
import type { Telemetry } from "../../base/telemetry/telemetry.ts";
import type { Timer, World } from "../../base/world/ports.ts";
import { mountSecrets } from "../../ufs/configured/mount_secrets.ts";
import { locate, type UnderStores } from "../../ufs/configured/under_stores.ts";
import { pathWithinStore } from "../../ufs/ufs_uri.ts";
import type { UfsReader, UnderFileSystem } from "../../ufs/under_file_system.ts";
import type { IdsRow } from "../model/cluster_rows.ts";
import { type BackupSink, headerOf } from "./backup_file.ts";
import { BackupJobs, type BackupRequest, type BackupWritten } from "./backup_jobs.ts";
import type { Backuper } from "./backuper.ts";

const NAME = /^alluxio-backup-\d+-\d+-\d+-(\d+)\.rockpool$/;
/** Only the owner may read a backup, since it contains the names of all files. */
const MODE = 0o600;
const DAY_MS = 24 * 3_600_000;

function nameOf(nowMs: number, isForAlluxio: boolean): string {
  const now = new Date(nowMs);
  const date = [now.getUTCFullYear(), now.getUTCMonth() + 1, now.getUTCDate()].join("-");
  return `alluxio-backup-${date}-${nowMs}.${isForAlluxio ? "gz" : "rockpool"}`;
}

/** The parts of a daemon's context that backups need. */
export type BackupContext = {
  readonly configuration: Configuration;
  readonly live: LiveConfiguration;
  readonly world: World;
  readonly telemetry: Pick<Telemetry, "logger">;
};

type Place = {
  readonly store: UnderFileSystem;
  readonly folder: string;
  /** Prefix that turns a path in the store into a URI that all hosts understand. */
  readonly prefix: string;
};

/** @param file a local path or URI */
export function storeOfBackup(stores: UnderStores, file: string): UnderFileSystem {
  return stores.at(posix.dirname(file.startsWith("/") ? pathWithinStore(file) : file));
}

/**
 * Opens a backup by its local path or URI.
 * @throws RockpoolError NOT_FOUND when there is none
 */
export function openBackup(stores: UnderStores, file: string): Promise<UfsReader> {
  return storeOfBackup(stores, file).open(pathWithinStore(file));
}

type Options = {
  readonly context: BackupContext;
  /** The announced host name of this master. */
  readonly host: string;
  readonly stores: UnderStores;
  readonly backuper: Pick<Backuper, "backup" | "backupAsApplied" | "backupForAlluxio">;
  readonly clusterId: () => string;
  readonly ids: () => IdsRow;
  readonly isServing: () => boolean;
};

export class MasterBackups {
  readonly jobs: BackupJobs;
  readonly #options: Options;
  #daily: Timer | null = null;
  #isSalvaged = false;

  constructor(options: Options) {
    this.#options = options;
    this.jobs = new BackupJobs({
      host: options.host,
      write: (request, onProgress) => this.#write(request, onProgress),
    });
  }

  /** Starts the daily backups, if they are configured. */
  startDaily(): void {
    if (this.#options.context.configuration.get(MasterKeys.dailyBackupEnabled))
      this.#scheduleDaily(0);
  }

  #scheduleDaily(waitMsMin: number): void {
    const { configuration, world } = this.#options.context;
    const dueMs = configuration.get(MasterKeys.dailyBackupTime) * 60_000;
    const sinceMidnightMs = world.clock.wallMs() % DAY_MS;
    const nextMs = (dueMs - sinceMidnightMs + DAY_MS) % DAY_MS || DAY_MS;
    const waitMs = nextMs < waitMsMin ? nextMs + DAY_MS : nextMs;
    this.#daily = world.timers.after(waitMs, () => {
      // The timer uses the monotonic clock and may fire early by the wall clock; that must not
      // cause a second backup on the same day.
      this.#scheduleDaily(DAY_MS / 2);
      void this.#makeDaily(); // handles its own errors
    });
  }

  close(): void {
    this.#daily?.cancel();
  }

  /**
   * Writes one backup beside the metastore of a master whose cluster has lost its majority. Nobody
   * else may have this metadata, and no leader can back it up. Never rejects.
   */
  async salvage(): Promise<void> {
    if (this.#isSalvaged) return;
    const { configuration, telemetry } = this.#options.context;
    const directory = resolve(configuration.get(MasterKeys.metastoreDir));
    try {
      const file = await this.#make({ directory, isLocal: true, isSalvage: true });
      this.#isSalvaged = true;
      telemetry.logger.log("warn", "backup", "metadataSalvaged", { file });
    } catch (error) {
      telemetry.logger.log("error", "backup", "backupFailed", { error: messageOf(error) });
    }
  }

  /** @returns the backup's URI */
  async #make(request: BackupRequest): Promise<string> {
    const status = await this.jobs.over(this.jobs.begin(request).id);
    if (status.state === "failed") throw status.error;
    invariant(status.state === "completed", "a backup that is over has failed or is complete");
    return status.uri;
  }

  async #makeDaily(): Promise<void> {
    if (!this.#options.isServing()) return;
    const { logger } = this.#options.context.telemetry;
    try {
      await this.#make({ directory: null, isLocal: false });
      await this.#removeOld();
    } catch (error) {
      logger.log("error", "backup", "dailyBackupFailed", { error: messageOf(error) });
    }
  }

  /**
   * Removes old backups of this cluster from the configured folder, and keeps the newest. Other
   * clusters may use the same folder.
   */
  async #removeOld(): Promise<void> {
    const { live, telemetry, world } = this.#options.context;
    const { store, folder } = this.#placeOf({ directory: null, isLocal: false });
    // A clock is or was wrong when backups are of the future. They count as older than the others.
    const nowMs = world.clock.wallMs();
    const ageOf = (madeMs: number) =>
      madeMs > nowMs ? Number.MAX_SAFE_INTEGER - madeMs : nowMs - madeMs;
    const backups = ((await store.list(folder)) ?? [])
      .flatMap(({ name }) => {
        const madeMs = NAME.exec(name)?.[1];
        if (madeMs === undefined) return [];
        return [{ path: posix.join(folder, name), ageMs: ageOf(Number(madeMs)) }];
      })
      .sort((a, b) => a.ageMs - b.ageMs);
    let ownCount = 0;
    for (const { path } of backups) {
      if (!(await this.#isOwn(store, path))) continue;
      ownCount += 1;
      if (ownCount <= live.get(MasterKeys.dailyBackupsRetained)) continue;
      await store.remove(path, false);
      telemetry.logger.log("info", "backup", "oldBackupRemoved", { path });
    }
  }

  /**
   * Whether this cluster made a backup; false when its header cannot be read. A restored cluster
   * has the id of its original, and numbers its files from far above those of that one.
   */
  async #isOwn(store: UnderFileSystem, path: string): Promise<boolean> {
    try {
      const reader = await store.open(path);
      try {
        const { clusterId, nextContainerId: next } = await headerOf(reader);
        const { frozenBelow, nextContainerId } = this.#options.ids();
        return (
          clusterId === this.#options.clusterId() && next >= frozenBelow && next <= nextContainerId
        );
      } finally {
        await reader.close();
      }
    } catch (error) {
      if (isRockpoolError(error)) return false;
      throw error;
    }
  }

  #placeOf({ directory, isLocal }: BackupRequest): Place {
    const { configuration, live } = this.#options.context;
    const wanted = directory ?? live.get(MasterKeys.backupDirectory);
    const isPath = isAbsolute(wanted) && !wanted.split("/").includes("..");
    if (!isPath)
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `"${wanted}" is no directory for backups`,
        isLocal
          ? "Give an absolute path on the disk of the leading master"
          : "Give an absolute path, which is relative to the under store of the root",
      );
    if (isLocal) return { store: this.#options.stores.at("/"), prefix: "", folder: wanted };
    const rootUri = rootUnderStore(configuration);
    return {
      // For a local folder, a plain path is sufficient.
      prefix: /^(?!file:)[a-z][a-z0-9+.-]*:\/\/[^/]*/i.exec(rootUri)?.[0] ?? "",
      store: this.#options.stores.at(rootUri),
      folder: posix.join(pathWithinStore(rootUri), wanted),
    };
  }

  async #write(
    request: BackupRequest,
    onProgress: (entryCount: number) => void,
  ): Promise<BackupWritten> {
    const { world, telemetry } = this.#options.context;
    const startedMs = world.clock.monotonicMs();
    const { store, prefix, folder } = this.#placeOf(request);
    const { isForAlluxio = false } = request;
    const path = posix.join(folder, nameOf(world.clock.wallMs(), isForAlluxio));
    const writer = await store.create(path, { owner: "", group: "", mode: MODE });
    try {
      const { entryCount, ...facts } = isForAlluxio
        ? await this.#writeForAlluxio(writer, onProgress)
        : await this.#writeOwn(writer, request, onProgress);
      const { lengthBytes } = await writer.commit();
      telemetry.logger.log("info", "backup", "backupMade", {
        path,
        entryCount,
        ...facts,
        sizeBytes: lengthBytes,
        tookMs: Math.round(world.clock.monotonicMs() - startedMs),
      });
      return { uri: `${prefix}${path}`, entryCount };
    } catch (error) {
      telemetry.logger.log("error", "backup", "backupFailed", { path, error: messageOf(error) });
      try {
        await writer.abort();
      } catch (cause) {
        // The first error is the one to report.
        telemetry.logger.log("warn", "backup", "backupNotRemoved", {
          path,
          error: messageOf(cause),
        });
      }
      throw error;
    }
  }

  async #writeOwn(
    sink: BackupSink,
    { isSalvage }: BackupRequest,
    onProgress: (entryCount: number) => void,
  ) {
    const { backuper } = this.#options;
    const made = await (isSalvage
      ? backuper.backupAsApplied(sink, onProgress)
      : backuper.backup(sink, onProgress));
    const { entryCount, rowCount, digest } = made;
    return { entryCount, rowCount, digest: Buffer.from(digest).toString("hex") };
  }

  async #writeForAlluxio(sink: BackupSink, onProgress: (entryCount: number) => void) {
    const stores = {
      storeTypeOf: (uri: string) => locate(uri).kind,
      openOptions: mountSecrets(this.#options.context.configuration).open,
    };
    const entryCount = await this.#options.backuper.backupForAlluxio(sink, stores, onProgress);
    return { entryCount, format: "Alluxio 2.9" };
  }
}
