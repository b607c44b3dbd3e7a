/**
 * The status of a master and its cluster, for the status page and for clients.
 * @module
 */
import {
  journalMembership,
  masterRpcAddresses,
  masterWebAddresses,
  rootUnderStore,
} from "../../base/conf/cluster.ts";
import { CommonKeys } from "../../base/conf/common_keys.ts";
import { formatHostPort, parseHostPort } from "../../base/conf/key_spec.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";
import { hasSharedJournal } from "../../base/conf/shared_journal.ts";
import { WorkerKeys } from "../../base/conf/worker_keys.ts";
import type { JournalMember, JournalStatus } from "../../consensus/journal/api/journal_system.ts";
import type {
  Leader,
  MasterStatus,
  MemberStatus,
  MountSummary,
  WorkerSummary,
} from "../../front_ends/web/api_types.ts";
import type { WorkerInfo } from "../../master/model/api.ts";
import { propertiesOf, shownProperties } from "../../master/model/mount_table.ts";
import { NO_CENSUS } from "../../master/namespace/census.ts";
import type { MasterGroup } from "../../master/services/ports.ts";
import type { DaemonContext } from "../daemon.ts";
import { isLocalHost } from "../journal/format.ts";
import type { StoreSpaces } from "../stores/store_spaces.ts";
import type { MasterObservers } from "./observers.ts";
import type { MasterParts } from "./parts.ts";

/** Longer than the pauses of a busy host. */
const SILENT_MS = 5000;
const MISSED_HEARTBEATS = 3;

export class MasterStatusPage {
  readonly #context: DaemonContext;
  readonly #parts: MasterParts;
  readonly startedMs: number;
  #watch: MasterObservers | null = null;
  #spaces: StoreSpaces | null = null;
  #configuredMembers: readonly string[] | null = null;

  constructor(context: DaemonContext, parts: MasterParts) {
    this.#context = context;
    this.#parts = parts;
    this.startedMs = context.world.clock.wallMs();
  }

  /** Sets parts that are created later in the start; called once, before the first request. */
  watchWith(watch: MasterObservers, spaces: StoreSpaces): void {
    this.#watch = watch;
    this.#spaces = spaces;
  }

  /** Much cheaper than the whole status. */
  members(): Pick<MasterStatus, "members" | "leader"> {
    const journal = this.#parts.journal.status();
    const members = journal.members.map((member) => this.#member(member, journal));
    return { members, leader: leaderOf(members) };
  }

  status(): MasterStatus {
    const { configuration, world } = this.#context;
    const { admin, state } = this.#parts;
    const journal = this.#parts.journal.status();
    const members = journal.members.map((member) => this.#member(member, journal));
    const self = members.find(({ isSelf }) => isSelf);
    const { role, isServing, term, lastIndex, commitIndex, appliedIndex } = journal;
    const rootSpace = this.#spaces?.read(rootUnderStore(configuration), null) ?? null;
    return {
      rpc: self?.rpc ?? "",
      version: configuration.get(CommonKeys.version),
      startedMs: this.startedMs,
      uptimeMs: world.clock.wallMs() - this.startedMs,
      ...{ role, isServing, term, lastIndex, commitIndex, appliedIndex },
      leader: leaderOf(members),
      clusterId: state.view.isInitialized() ? state.view.state().clusterId : "",
      lastGainedMs: journal.lastGainedMs,
      lastLostMs: journal.lastLostMs,
      failover: journal.lastFailover,
      checkpoint: admin.checkpointSeen,
      checkpointEveryEntries: configuration.get(MasterKeys.checkpointPeriodEntries),
      journalFolder: configuration.get(MasterKeys.journalFolder),
      journalRoom: admin.diskSpace,
      journalWarnings: this.#journalWarnings(),
      members,
      workers: this.#workers(),
      mounts: this.#mounts(),
      rootSpace,
      census: this.#watch?.census.result ?? NO_CENSUS,
      workerRpcPort: configuration.get(WorkerKeys.rpcPort),
    };
  }

  group(): MasterGroup {
    const { view } = this.#parts.state;
    const { term, members } = this.#parts.journal.status();
    const masters = members.flatMap(({ address, isSelf, trouble }) => {
      const rpc = parseHostPort(this.#portsOf(address).rpc);
      return rpc === null || trouble === "lost" ? [] : [{ ...rpc, isSelf }];
    });
    const clusterId = view.isInitialized() ? view.state().clusterId : "";
    return { term, clusterId, masters, timeMs: this.#context.world.clock.wallMs() };
  }

  #journalWarnings(): readonly string[] {
    const { condition, admin } = this.#parts;
    const { configuration } = this.#context;
    const folder = configuration.get(MasterKeys.journalFolder);
    const { freeBytes, totalBytes } = admin.diskSpace;
    const freePercent = totalBytes === 0 ? 100 : Math.floor((100 * freeBytes) / totalBytes);
    return [
      ...(condition.isReadOnly ? [`The disk of ${folder} is full: this master only follows`] : []),
      ...(condition.promisedIndex === null
        ? []
        : [`Part of the journal in ${folder} is damaged, and is being fetched from other masters`]),
      ...(freePercent < configuration.get(MasterKeys.journalSpaceThreshold)
        ? [`Only ${freePercent} % of the disk of ${folder} are free`]
        : []),
    ];
  }

  #member(member: JournalMember, journal: JournalStatus): MemberStatus {
    const { address, isSelf, isLeader, isAvailable, trouble, matchIndex, standing } = member;
    const lagOnLeader = matchIndex === null ? null : Math.max(0, journal.lastIndex - matchIndex);
    return {
      ...this.#portsOf(address),
      journal: address,
      isSelf,
      isLeader,
      isVoter: standing === "voter",
      isAvailable,
      ...(trouble !== undefined && { trouble }),
      matchIndex: isSelf ? journal.lastIndex : matchIndex,
      lagEntries: isSelf ? journal.lastIndex - journal.appliedIndex : lagOnLeader,
    };
  }

  /**
   * The configured RPC and web addresses have the order of the journal addresses. A member that was
   * added later tells its RPC port to the leader. Others are assumed to be those of this master.
   */
  #portsOf(address: string): Pick<MemberStatus, "rpc" | "web"> {
    const { configuration } = this.#context;
    const host = address.slice(0, address.lastIndexOf(":"));
    const webHere = `${host}:${configuration.get(MasterKeys.webPort)}`;
    // Masters with a shared journal are identified by their RPC address, the only one that
    // ZooKeeper knows.
    if (hasSharedJournal(configuration)) {
      const named = configuration.get(MasterKeys.rpcAddresses)?.map(formatHostPort) ?? [];
      const namedWeb = configuration.get(MasterKeys.webAddresses)?.[named.indexOf(address)];
      return { rpc: address, web: namedWeb === undefined ? webHere : formatHostPort(namedWeb) };
    }
    this.#configuredMembers ??= journalMembership(configuration, isLocalHost).members.map(
      formatHostPort,
    );
    const at = this.#configuredMembers.indexOf(address);
    const rpc = masterRpcAddresses(configuration)[at];
    const web = masterWebAddresses(configuration)[at];
    return {
      rpc:
        rpc === undefined
          ? `${host}:${this.#reportedRpcPort(address) ?? configuration.get(MasterKeys.rpcPort)}`
          : formatHostPort(rpc),
      web: web === undefined ? webHere : formatHostPort(web),
    };
  }

  #reportedRpcPort(journalAddress: string): number | undefined {
    const { reports } = this.#parts.configuration;
    for (const { address, value } of reports.valuesOf(MasterKeys.journalPort.key)) {
      const rpc = parseHostPort(address);
      if (rpc && formatHostPort({ ...rpc, port: Number(value) }) === journalAddress)
        return rpc.port;
    }
    return undefined;
  }

  #workers(): readonly WorkerSummary[] {
    const { blocks, workerHealth } = this.#parts;
    const faults = workerHealth.degraded();
    return blocks.workers().map((info) => {
      const summary = this.#worker(info);
      const fault = faults.find(({ worker }) => worker === summary.rpc);
      return fault === undefined ? summary : { ...summary, fault };
    });
  }

  #worker(worker: WorkerInfo): WorkerSummary {
    const { host, rpcPort, webPort } = worker.address;
    const { isLive, isDecommissioned, heardAtMs = Infinity } = worker;
    const { configuration, world } = this.#context;
    const heartbeatsMs = MISSED_HEARTBEATS * configuration.get(WorkerKeys.heartbeatInterval);
    const isOverdue = world.clock.monotonicMs() - heardAtMs > Math.max(SILENT_MS, heartbeatsMs);
    return {
      id: worker.id.toString(),
      host,
      rpc: formatHostPort({ host, port: rpcPort }),
      web: formatHostPort({ host, port: webPort }),
      state: isDecommissioned ? "decommissioned" : isLive ? "live" : "lost",
      ...(isLive && !isDecommissioned && isOverdue && { isSilent: true }),
      sinceContactMs: world.clock.wallMs() - worker.lastContactMs,
      startedMs: worker.startedMs,
      tiers: worker.tiers,
      blockCount: worker.blockCount,
      version: worker.buildVersion,
      revision: worker.buildRevision,
    };
  }

  #mounts(): readonly MountSummary[] {
    const { view } = this.#parts.state;
    if (!view.isInitialized()) return [];
    return view.mounts().rows.map((row) => {
      const { path, ufsUri, isReadOnly, isShared } = row;
      const space = this.#spaces?.read(ufsUri, propertiesOf(row)) ?? null;
      return {
        path,
        ufsUri,
        type: /^[a-z][a-z0-9+.-]*(?=:\/\/)/i.exec(ufsUri)?.[0] ?? "local",
        isReadOnly,
        isShared,
        properties: Object.fromEntries(shownProperties(row)),
        capacityBytes: space?.capacityBytes ?? -1,
        usedBytes: space?.usedBytes ?? -1,
        freeBytes: space === null ? -1 : (space.freeBytes ?? space.capacityBytes - space.usedBytes),
      };
    });
  }
}

function leaderOf(members: readonly MemberStatus[]): Leader | null {
  const leader = members.find(({ isLeader }) => isLeader);
  return leader === undefined ? null : { rpc: leader.rpc, web: leader.web };
}
