/**
 * The master daemon: creates and connects all parts of a master.
 *
 * All ports are open from the start in every role. Only the answers of the services depend on the
 * role, since each asks the journal whether this master serves.
 * @module
 */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { codeOf, EXIT, isRockpoolError, messageOf } from "../../base/common/errors.ts";
import { rootUnderStore, zookeeperServers } from "../../base/conf/cluster.ts";
import type { Configuration } from "../../base/conf/configuration.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";
import { hasSharedJournal } from "../../base/conf/shared_journal.ts";
import { openLmdb } from "../../base/kv/lmdb_kv.ts";
import type { Reading } from "../../base/telemetry/metrics.ts";
import { makeFolder } from "../../base/world/folders.ts";
import type { Timer } from "../../base/world/ports.ts";
import type { WebServer } from "../../front_ends/web/server.ts";
import { FirstBackup } from "../../master/backup/first_backup.ts";
import { requireSoundBackup } from "../../master/backup/restore_at_start.ts";
import { ClusterClock } from "../../master/health/cluster_clock.ts";
import { STORE_SCHEMA_VERSION } from "../../master/model/inode.ts";
import { SINCE } from "../../master/model/rules.ts";
import { type ClockEvent, ClockExchange } from "../../master/services/clock_exchange.ts";
import { SYSTEM_CALL } from "../../master/services/ports.ts";
import type { RpcServer } from "../../network/rpc/service.ts";
import { journalFolders } from "../../tools/local/state_folders.ts";
import { UnderStores } from "../../ufs/configured/under_stores.ts";
import { hidingJournal } from "../../ufs/hidden_journal.ts";
import { KnownDisks } from "../../ufs/local/known_disks.ts";
import { StoreMeters } from "../../ufs/store_meter.ts";
import { TEMPORARIES_FOLDER, TemporaryFiles } from "../../ufs/temporary_files.ts";
import type { MountedUfs } from "../../ufs/ufs_uri.ts";
import { requireClusterKey } from "../admission.ts";
import {
  type Daemon,
  type DaemonContext,
  processCredentials,
  processUser,
  warnOfLoopback,
} from "../daemon.ts";
import { journalFiles } from "../journal/journal_files.ts";
import { DISKS_FILE } from "../journal/metastore_files.ts";
import { bindMetastore } from "../journal/metastore_owner.ts";
import { journalPlace, startJournal } from "../journal/open_journal.ts";
import { requireOwnPorts } from "../own_ports.ts";
import { removeLeftovers } from "../stores/leftovers.ts";
import { StoreSpaces } from "../stores/store_spaces.ts";
import { groupMapping } from "../users.ts";
import { backupFiles } from "./backup_files.ts";
import { ExpiredObjects } from "./expired_objects.ts";
import { healthFamilies } from "./health_metrics.ts";
import { masterReadings } from "./metrics.ts";
import { isFolderInUse, MountDisks, storeNotes } from "./mount_disks.ts";
import { MountSealing } from "./mount_sealing.ts";
import { MasterObservers } from "./observers.ts";
import { createParts, type MasterParts } from "./parts.ts";
import { protectFolder } from "./private_folders.ts";
import { RootStore } from "./root_store.ts";
import { masterRpcServer } from "./rpc.ts";
import { MasterStatusPage } from "./status.ts";
import { readOr } from "./usage.ts";
import { startMasterWeb } from "./web.ts";

/** Interval for checking for silent workers, in addition to the check by each call. */
const CHECK_WORKERS_MS_MAX = 1000;
/** After running this long without a crash, the metadata file counts as undamaged. */
const METADATA_PROVEN_MS = 30_000;
/** After a crash, the entries of this time are applied again from the log. */
const METASTORE_COMMIT_DELAY_MS = 50;
/** Starts and stops the leader's background work with leadership. */
function followLeadership(
  { journal, persists, copies, loadJobs, rules, clock }: MasterParts,
  { configuration, telemetry, upgrade }: DaemonContext,
): void {
  journal.onLeadership((event) => {
    if (event.kind === "gained") {
      telemetry.logger.log("info", "main", "this master leads", {
        term: event.term,
        tookMs: Math.round(event.tookMs),
      });
      clock.doubt();
      persists.start();
      copies.start();
      loadJobs.start();
      upgrade.expectMembers();
      rules.start();
    } else {
      telemetry.logger.log("info", "main", "this master is a standby", { term: event.term });
      persists.stop();
      copies.stop();
      loadJobs.stop();
      rules.stop();
      if (!configuration.get(MasterKeys.exitOnDemotion)) return;
      telemetry.logger.log("warn", "main", "this master ends, since it leads no more", {
        because: `${MasterKeys.exitOnDemotion.key}=true`,
      });
      process.kill(process.pid, "SIGTERM");
    }
  });
}

function dropLoadedJournal({ state, namespace }: MasterParts, uris: readonly string[]): void {
  const call = { ...SYSTEM_CALL, syncIntervalMs: 0 };
  void state.migration.dropLoadedJournal(state.view, uris, (path) =>
    namespace.fileSystem.exists(call, path, { loadMetadata: "once" }),
  );
}

function requireFreePorts(configuration: Configuration): Promise<void> {
  const own = [
    ["RPC", MasterKeys.bindHost, MasterKeys.rpcPort],
    ["web", MasterKeys.webBindHost, MasterKeys.webPort],
  ] as const;
  const journal = ["journal", MasterKeys.journalBindHost, MasterKeys.journalPort] as const;
  const bound = hasSharedJournal(configuration) ? own : [...own, journal];
  return requireOwnPorts(
    bound.map(([use, host, port]) => ({
      use,
      key: port.key,
      host: configuration.get(host),
      port: configuration.get(port),
    })),
  );
}

function makeMetastoreFolder(configuration: Configuration): string {
  const { key } = MasterKeys.metastoreDir;
  const folder = configuration.get(MasterKeys.metastoreDir);
  makeFolder(folder, `the metadata (${key})`, `Set ${key} to a folder that this user may make`);
  return folder;
}

class MasterDaemon implements Daemon {
  readonly #context: DaemonContext;
  readonly #clock: ClusterClock;
  #exchange: ClockExchange | null = null;
  #parts: MasterParts | null = null;
  #rpc: RpcServer | null = null;
  #web: WebServer | null = null;
  #watch: MasterObservers | null = null;
  #checks: Timer | null = null;
  #proof: Timer | null = null;
  #disks: MountDisks | null = null;
  #rootStore: RootStore | null = null;
  #sealing: MountSealing | null = null;
  #temporaries: TemporaryFiles | null = null;

  constructor(context: DaemonContext) {
    const { world } = context;
    this.#clock = new ClusterClock(world.clock);
    const clock = { ...world.clock, cluster: this.#clock };
    this.#context = { ...context, world: { ...world, clock } };
  }

  async start() {
    const { configuration, telemetry, world } = this.#context;
    rootUnderStore(configuration);
    const notesFolder = configuration.get(MasterKeys.metastoreDir);
    const disks = new KnownDisks(join(notesFolder, DISKS_FILE));
    const temporaries = new TemporaryFiles(join(notesFolder, TEMPORARIES_FOLDER));
    this.#temporaries = temporaries;
    const stores = UnderStores.of(configuration, temporaries, "master", disks);
    stores.onModeChange = (change) => telemetry.logger.log("info", "ufs", "modeChanged", change);
    const { place, isFresh, rewoundMs, owner } = await journalPlace(this.#context);
    requireClusterKey(configuration, "master");
    const backup = new FirstBackup(this.#context, stores);
    if (isFresh) await requireSoundBackup(this.#context, backup);
    await requireFreePorts(configuration);
    const metastore = makeMetastoreFolder(configuration);
    // A shared journal is also opened by the masters of other hosts.
    const journal = hasSharedJournal(configuration) ? [] : journalFolders(configuration);
    for (const folder of [metastore, ...journal.filter(existsSync)])
      protectFolder(this.#context, folder);
    const movedTo = bindMetastore(metastore, owner);
    if (movedTo !== null)
      telemetry.logger.log("warn", "main", "metadata of another journal was set aside", {
        movedTo,
        remedy: "Remove that folder once no cluster needs it",
      });
    const { store, discardReason, proven } = openLmdb(metastore, {
      schemaVersion: STORE_SCHEMA_VERSION,
      commitDelayMs: METASTORE_COMMIT_DELAY_MS,
      onLockTakenOver: (pid) =>
        telemetry.logger.log("info", "main", "metastoreLockTakenOver", { pid }),
      onDamage: (reason) =>
        this.#context.fatal(EXIT.metadataDamaged, "the metadata is damaged", {
          reason,
          remedy:
            "Start this master again: its metadata is then rebuilt from its checkpoint and its journal. Check the disk",
        }),
    });
    if (discardReason !== null)
      telemetry.logger.log("warn", "main", "metadata is rebuilt from the journal", {
        reason: discardReason,
      });
    await this.#openNotes(temporaries);
    const user = processUser(configuration);
    const groups = groupMapping(this.#context);
    // If the system does not answer, the root gets a group with the user's name, so that the master
    // can start.
    const [rootGroup = user] = await groups.groupsOf(user).catch((): readonly string[] => []);
    const hidden = await journalFiles(configuration, owner, stores);
    const storeMeters = new StoreMeters(
      world.clock,
      [hidden, backupFiles(configuration)].reduce<MountedUfs>(hidingJournal, (uri, properties) =>
        stores.at(uri, properties),
      ),
      stores.sentCountOf,
    );
    this.#rootStore = new RootStore(this.#context, (uri, properties) => stores.at(uri, properties));
    const parts = createParts(this.#context, {
      clock: this.#clock,
      place,
      store,
      stores,
      storeMeters,
      backup,
      groups,
      rootGroup,
      rewoundMs,
      rootStore: this.#rootStore,
    });
    this.#parts = parts;
    const rules = parts.state.view.rules();
    // Without metadata, a cluster is new, or its level is not known yet.
    if (rules > 0) this.#context.upgrade.hear(rules < SINCE.provedCallers);
    this.#rootStore.check(parts.state.view);
    parts.condition.onQuorumLost = () => void parts.backups.salvage();
    disks.expectWhere((folder) => isFolderInUse(parts.state.view, folder));
    const note = storeNotes(
      disks,
      (uri, properties) => stores.at(uri, properties),
      parts.configuration.standby,
    );
    this.#disks = new MountDisks(note, () => parts.state.view.mounts(), world.clock);
    const objects = new ExpiredObjects({
      view: parts.state.view,
      fileSystem: parts.namespace.fileSystem,
    });
    parts.namespace.ttl.onExpired(({ path }) => void objects.removed(path));
    this.#sealing = new MountSealing(this.#context, parts);
    followLeadership(parts, this.#context);
    parts.journal.onLeadership(({ kind }) => {
      if (kind === "gained") dropLoadedJournal(parts, hidden.uris);
    });
    const page = new MasterStatusPage(this.#context, parts);
    const watch = new MasterObservers(this.#context, parts);
    this.#watch = watch;
    const spaces = new StoreSpaces(world.clock, (uri, properties) => stores.at(uri, properties));
    const rootSpace = () => spaces.read(rootUnderStore(configuration), null);
    rootSpace(); // so that the value is available for the first reader
    page.watchWith(watch, spaces);
    const { startedMs } = page;
    const readings = [...this.#context.telemetry.metrics.numbers];
    const serve = (reading: Reading) => {
      telemetry.metrics.serve(reading);
      readings.push(reading);
    };
    for (const reading of masterReadings({
      ...{ context: this.#context, parts, watch, rootSpace, startedMs },
    }))
      serve(reading);
    for (const family of healthFamilies(watch.health)) telemetry.metrics.serveFamily(family);
    const web = await startMasterWeb(this.#context, parts, page, watch, serve);
    this.#web = web;
    const rpc = masterRpcServer(this.#context, parts, page, readings, watch);
    this.#rpc = rpc;
    const rpcPort = await rpc.listen(
      configuration.get(MasterKeys.bindHost),
      configuration.get(MasterKeys.rpcPort),
    );
    await startJournal(parts.journal);
    parts.admin.watch();
    watch.census.start();
    watch.health.start();
    parts.backups.startDaily();
    parts.configuration.start();
    this.#compareClocks(parts, page);
    this.#warnOfLoopback();
    this.#checkWorkers(parts, world);
    this.#proof = world.timers.after(METADATA_PROVEN_MS, proven);
    const { lastIndex, appliedIndex } = parts.journal.status();
    return { rpcPort, webPort: web.port, lastIndex, appliedIndex };
  }

  #compareClocks(parts: MasterParts, page: MasterStatusPage): void {
    const { telemetry, world } = this.#context;
    this.#exchange = new ClockExchange({
      clock: this.#clock,
      self: parts.configuration.address,
      group: () => readOr(null, () => page.group()),
      auth: processCredentials(this.#context),
      world,
      onEvent: telemetry.listen<ClockEvent>("health", { clockSkewed: "warn" }),
    });
    void this.#exchange.run();
  }

  /** Runs in the background, since name resolution may be slow. */
  #warnOfLoopback(): void {
    const { configuration } = this.#context;
    const own = configuration.get(MasterKeys.hostname);
    const voters = configuration.get(MasterKeys.journalAddresses) ?? [];
    const peers = [...voters, ...zookeeperServers(configuration)].map(({ host }) => host);
    if (own !== null) void warnOfLoopback(this.#context, own, peers, MasterKeys.hostname.key);
  }

  #checkWorkers(parts: MasterParts, world: DaemonContext["world"]): void {
    const wantedMs = this.#context.live.get(MasterKeys.lostWorkerDetectionInterval);
    const everyMs = Math.min(wantedMs, CHECK_WORKERS_MS_MAX);
    this.#rootStore?.check(parts.state.view);
    this.#disks?.look();
    if (readOr(0, () => parts.state.view.rules()) >= SINCE.provedCallers) {
      this.#context.upgrade.hear(false);
      this.#sealing?.look();
    }
    this.#checks = world.timers.after(everyMs, () => {
      parts.blocks.checkWorkers();
      this.#watch?.checkWorkers();
      // Loads the groups of the process's user now, so that clients need not wait for it after a
      // change of leaders.
      void parts.groups.groupsOf(processUser(this.#context.configuration)).catch(() => {}); // asked again
      this.#checkWorkers(parts, world);
    });
  }

  /** A master also starts where it cannot note its unfinished files, such as a backup. */
  async #openNotes(temporaries: TemporaryFiles): Promise<void> {
    try {
      if (await temporaries.open()) void removeLeftovers(this.#context, "main", temporaries);
    } catch (error) {
      if (!isRockpoolError(error) && codeOf(error) === undefined) throw error;
      const { logger } = this.#context.telemetry;
      logger.log("warn", "main", "cannot note unfinished files", { error: messageOf(error) });
    }
  }

  async stop(): Promise<void> {
    this.#checks?.cancel();
    this.#proof?.cancel();
    this.#exchange?.close();
    this.#parts?.admin.close();
    this.#parts?.backups.close();
    this.#parts?.restore.close();
    this.#parts?.configuration.close();
    // The leader first transfers leadership, so that clients find the next one while pending calls
    // finish.
    await this.#parts?.journal.close();
    await this.#rpc?.close(this.#context.live.get(MasterKeys.shutdownGrace));
    await this.#web?.close();
    this.#parts?.control.close();
    await this.#watch?.close();
    await this.#temporaries?.close();
    await this.#parts?.store.close();
  }
}

export function createMasterDaemon(context: DaemonContext): Daemon {
  return new MasterDaemon(context);
}
