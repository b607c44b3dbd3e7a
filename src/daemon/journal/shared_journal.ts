/**
 * Opens a journal on a shared store: finds store, identity and election by the configuration, and
 * creates the connection that replaces the journal thread.
 * @module
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { CommonKeys } from "../../base/conf/common_keys.ts";
import type { Configuration } from "../../base/conf/configuration.ts";
import { formatHostPort, type HostPort } from "../../base/conf/key_spec.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";
import { openKernels } from "../../base/kernels/load.ts";
import type { World } from "../../base/world/ports.ts";
import type { ConnectThread, FromThread } from "../../consensus/journal/api/journal_protocol.ts";
import { nodeFileSystem } from "../../consensus/journal/log/file_system.ts";
import { Checkpoints } from "../../consensus/ufs_journal/checkpoints.ts";
import type { Elector } from "../../consensus/ufs_journal/elector.ts";
import {
  formatShared,
  isUsed,
  readIdentity,
  type SharedIdentity,
} from "../../consensus/ufs_journal/identity.ts";
import { IdentityWatch } from "../../consensus/ufs_journal/identity_watch.ts";
import { onThisThread } from "../../consensus/ufs_journal/on_this_thread.ts";
import { SharedJournalLoop } from "../../consensus/ufs_journal/shared_journal_loop.ts";
import { UfsLog } from "../../consensus/ufs_journal/ufs_log.ts";
import type { JournalContent } from "../../tools/shell/hosts/process_commands.ts";
import { journalStoreOptions, openLogStore } from "../../ufs/configured/log_stores.ts";
import type { LogStore } from "../../ufs/log_store.ts";
import { type DaemonContext, machineName } from "../daemon.ts";
import { standingMasters } from "../zookeeper_masters.ts";

/** Minimal size, since checksums of separate buffers do not use the arena. */
const ARENA_BYTES = 64 * 1024;
const WORK_FOLDER = "shared-journal";
const CHECKPOINT_INTERVAL_MS = 600_000;

export type SharedJournal = { readonly store: LogStore; readonly identity: SharedIdentity };

/** The address of this master for clients and other masters. */
export function ownRpcAddress(configuration: Configuration): string {
  const host = configuration.get(MasterKeys.hostname) ?? machineName(configuration);
  return formatHostPort({ host, port: configuration.get(MasterKeys.rpcPort) });
}

export function sharedStore(configuration: Configuration): LogStore {
  return openLogStore(
    configuration.get(MasterKeys.journalFolder),
    journalStoreOptions(configuration),
  );
}

/**
 * Opens a formatted journal, and tests the store.
 * @throws RockpoolError FAILED_PRECONDITION when there is none, or the store is unsuitable; errors
 * of the store
 */
export async function openShared(configuration: Configuration): Promise<SharedJournal> {
  const store = sharedStore(configuration);
  const identity = await readIdentity(store);
  if (identity === null)
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `The journal ${store.uri} (${MasterKeys.journalFolder.key}) was never formatted`,
      "For a new cluster run `bin/rockpool init format` once, before its first start. If the cluster has run before, do not format: the store has lost objects, or is not the same. Bring them back, or restore a backup",
    );
  await store.probe();
  return { store, identity };
}

/**
 * Creates an empty journal, unless there already is one.
 * @param mayErase false: a journal with entries stays. Masters that start at the same time format
 * it and begin to use it within a moment
 * @throws RockpoolError FAILED_PRECONDITION when running masters use it
 */
export async function formatSharedJournal(
  configuration: Configuration,
  world: World,
  mayErase: boolean,
): Promise<string> {
  const masters = await runningMasters(configuration, world);
  const store = sharedStore(configuration);
  const identity = await readIdentity(store);
  if (identity !== null && !(mayErase && (await isUsed(store, identity)))) return store.uri;
  if (masters.length > 0)
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `Masters run that share the journal ${configuration.get(MasterKeys.journalFolder)}: ${masters.map(formatHostPort).join(", ")}`,
      "Stop them first. A master that is to join them needs no format: start it. If it finds no journal, mount their folder on its host",
    );
  await store.probe();
  await formatShared(store, world, identity);
  return store.uri;
}

/**
 * The masters that stand for election. Without an answer of ZooKeeper none are known to run; the
 * user is asked before data is lost.
 */
async function runningMasters(
  configuration: Configuration,
  world: World,
): Promise<readonly HostPort[]> {
  if (!configuration.get(MasterKeys.zookeeperEnabled)) return [];
  try {
    return await standingMasters(configuration, world);
  } catch (error) {
    if (isRockpoolError(error, "UNAVAILABLE")) return [];
    throw error;
  }
}

/** The state that formatting would find. */
export async function lookAtShared(configuration: Configuration): Promise<JournalContent> {
  const store = sharedStore(configuration);
  const identity = await readIdentity(store);
  const isFormatted = identity !== null;
  return { folder: store.uri, isFormatted, isUsed: isFormatted && (await isUsed(store, identity)) };
}

/** The connection that replaces the journal thread. */
export function connectShared(
  { configuration, world }: Pick<DaemonContext, "configuration" | "world">,
  shared: SharedJournal,
  elector: Elector,
): ConnectThread {
  const flavour = configuration.get(CommonKeys.rockpoolCore);
  const kernels = openKernels({ flavour, arenaBytes: ARENA_BYTES });
  const crc32c = (bytes: Uint8Array, seed?: number) => kernels.crc32c(bytes, seed);
  const { groupId, windowEntries } = shared.identity;
  const workFolder = join(configuration.get(MasterKeys.metastoreDir), WORK_FOLDER);
  mkdirSync(workFolder, { recursive: true });
  return onThisThread(world.timers, (tell) => {
    const watch = new IdentityWatch({
      ...{ store: shared.store, groupId, timers: world.timers },
      onEvent: (event) => tell({ kind: "event", event }),
    });
    const store = watch.guardedStore();
    const post = (message: FromThread) => {
      if (message.kind === "started") watch.begin();
      if (message.kind === "closed") watch.end();
      tell(message);
    };
    const log = new UfsLog({ store, groupId, crc32c, windowEntries });
    const checkpoints = new Checkpoints({
      ...{ log, store, groupId, crc32c, world, workFolder, post },
      fileSystem: nodeFileSystem(),
      entries: configuration.get(MasterKeys.checkpointPeriodEntries),
      intervalMs: CHECKPOINT_INTERVAL_MS,
    });
    const core = new SharedJournalLoop({
      ...{ log, elector, checkpoints, world, post },
      address: ownRpcAddress(configuration),
      tailMs: configuration.get(MasterKeys.journalTailerSleep),
      requirePresent: () => watch.requirePresent(),
      areReadsStrict: configuration.get(MasterKeys.strictReads),
    });
    return {
      receive: (message) => core.receive(message),
      abandon() {
        watch.end();
        core.abandon();
      },
    };
  });
}
