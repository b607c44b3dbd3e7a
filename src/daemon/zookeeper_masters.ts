/**
 * Connects to ZooKeeper as configured, for the election of masters and the search for them.
 * @module
 */
import { createHash } from "node:crypto";
import { hostname } from "node:os";
import { RockpoolError } from "../base/common/errors.ts";
import type { Configuration } from "../base/conf/configuration.ts";
import { formatHostPort, type HostPort, parseHostPort } from "../base/conf/key_spec.ts";
import { MasterKeys } from "../base/conf/master_keys.ts";
import { ZooKeeperKeys } from "../base/conf/zookeeper_keys.ts";
import { bootId } from "../base/world/boot_id.ts";
import type { World } from "../base/world/ports.ts";
import type { Elector } from "../consensus/ufs_journal/elector.ts";
import type { JournalMark } from "../consensus/zookeeper/journal_mark.ts";
import { type ElectionEvent, LeaderElection } from "../consensus/zookeeper/leader_election.ts";
import { inquireMasters, MasterAddressWatch } from "../consensus/zookeeper/master_inquiry.ts";

/** Time limit for the search for running masters before formatting. */
const STANDING_MS = 5000;

/** @throws RockpoolError INVALID_ARGUMENT when the address of ZooKeeper is not set */
export function zookeeperAddress(configuration: Configuration): string {
  const address = configuration.get(ZooKeeperKeys.address);
  if (address !== null) return address;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `${MasterKeys.zookeeperEnabled.key}=true, and ${ZooKeeperKeys.address.key} is not set`,
    `Set ${ZooKeeperKeys.address.key} to host:port of ZooKeeper's servers`,
  );
}

function paths(configuration: Configuration) {
  return {
    electionPath: configuration.get(ZooKeeperKeys.electionPath),
    leaderPath: configuration.get(ZooKeeperKeys.leaderPath),
  };
}

/** Ignores texts that are no addresses, since they may belong to another program. */
function addressesOf(texts: readonly string[]): readonly HostPort[] {
  return texts.map(parseHostPort).filter((address) => address !== null);
}

/**
 * All masters' RPC addresses, the leader's first.
 * @param connect addresses of ZooKeeper's servers; by default those of the configuration
 * @throws RockpoolError UNAVAILABLE when ZooKeeper does not answer, or knows no master
 */
export async function findMasters(
  configuration: Configuration,
  world: World,
  connect: string = zookeeperAddress(configuration),
): Promise<readonly HostPort[]> {
  const { masters } = await inquireMasters({
    ...paths(configuration),
    connect,
    timeoutMs: configuration.get(ZooKeeperKeys.connectionTimeout),
    tries: configuration.get(ZooKeeperKeys.inquiryRetry),
    world,
  });
  return addressesOf(masters);
}

/**
 * The masters that currently take part in the election.
 * @throws RockpoolError UNAVAILABLE when there are none, or ZooKeeper does not answer
 */
export async function standingMasters(
  configuration: Configuration,
  world: World,
): Promise<readonly HostPort[]> {
  const { masters } = await inquireMasters({
    ...paths(configuration),
    connect: zookeeperAddress(configuration),
    timeoutMs: Math.min(STANDING_MS, configuration.get(ZooKeeperKeys.connectionTimeout)),
    tries: 1,
    world,
  });
  return addressesOf(masters);
}

/** Finds the masters for clients in this process; undefined when the configuration lists them. */
export function masterInquiry(
  configuration: Configuration,
  world: World,
): (() => Promise<readonly HostPort[]>) | undefined {
  if (!configuration.get(MasterKeys.zookeeperEnabled)) return undefined;
  return () => findMasters(configuration, world);
}

export type MasterFollower = {
  /** Why there is no new information; "" without a problem. */
  readonly trouble: string;
  close(): Promise<void>;
};

/** Calls back with all masters, now and after each change. */
export function followMasters(
  configuration: Configuration,
  world: World,
  onMasters: (masters: readonly HostPort[]) => void,
): MasterFollower {
  return new MasterAddressWatch(
    { ...paths(configuration), connect: zookeeperAddress(configuration), world },
    (masters) => onMasters(addressesOf(masters)),
  );
}

/**
 * @param self RPC address of this master, as clients and workers get it
 * @param journal the one that the masters share
 */
export function createElector(
  configuration: Configuration,
  world: World,
  self: HostPort,
  journal: JournalMark,
  onEvent: (event: ElectionEvent) => void,
): Elector {
  return new LeaderElection({
    ...paths(configuration),
    connect: zookeeperAddress(configuration),
    address: formatHostPort(self),
    sessionTimeoutMs: configuration.get(ZooKeeperKeys.sessionTimeout),
    connectionTimeoutMs: configuration.get(ZooKeeperKeys.connectionTimeout),
    world,
    machine: machineMark(),
    journal,
    onEvent,
  });
}

/** Identifies this boot of the machine; different after each start, and in each container. */
function machineMark(): string {
  const id = bootId();
  // With the end of its line, as the kernel writes it. All builds must compute the same hash.
  const boot = id === "" ? "" : `${id}\n`;
  return createHash("sha256").update(`${hostname()} ${boot}`).digest("hex").slice(0, 8);
}
