/**
 * Values derived from several properties: the masters' addresses, the voters, and the election
 * time-outs.
 *
 * Pure.
 * @module
 */
import { RockpoolError } from "../common/errors.ts";
import type { Configuration } from "./configuration.ts";
import { formatHostPort, type HostPort, parseHostPort } from "./key_spec.ts";
import { MasterKeys } from "./master_keys.ts";
import { hasSharedJournal } from "./shared_journal.ts";
import { isKnownStore, KNOWN_STORES } from "./under_store_uris.ts";
import { ZooKeeperKeys } from "./zookeeper_keys.ts";

/**
 * RPC addresses of all masters, for workers and clients. Empty with ZooKeeper, which knows them.
 */
export function masterRpcAddresses(configuration: Configuration): readonly HostPort[] {
  if (configuration.get(MasterKeys.zookeeperEnabled)) return [];
  const addresses = configuration.get(MasterKeys.rpcAddresses);
  if (addresses !== null) return addresses;
  const port = configuration.get(MasterKeys.rpcPort);
  const voters = configuration.get(MasterKeys.journalAddresses);
  if (voters !== null) return voters.map(({ host }) => ({ host, port }));
  return [{ host: configuration.get(MasterKeys.hostname) ?? "localhost", port }];
}

const ZOOKEEPER_PORT = 2181;

/** Addresses of the ZooKeeper servers; empty when the masters elect their leader themselves. */
export function zookeeperServers(configuration: Configuration): readonly HostPort[] {
  const connect = configuration.get(ZooKeeperKeys.address);
  if (!configuration.get(MasterKeys.zookeeperEnabled) || connect === null) return [];
  return connect
    .replace(/\/.*$/, "")
    .split(/[,;]/)
    .map((text) => text.trim())
    .map((text) => parseHostPort(/:\d+$/.test(text) ? text : `${text}:${ZOOKEEPER_PORT}`))
    .filter((address) => address !== null);
}

/** The voters of the embedded journal, and this master's own address among them. */
export type JournalMembership = { readonly members: readonly HostPort[]; readonly self: HostPort };

/**
 * @param isLocal tells whether a host name of the list is this machine. Only called when this
 * master's host name is not set
 * @throws RockpoolError INVALID_ARGUMENT when this master is not in the list, or cannot be
 * identified in it
 */
export function journalMembership(
  configuration: Configuration,
  isLocal: (host: string) => boolean,
): JournalMembership {
  const port = configuration.get(MasterKeys.journalPort);
  const hostname = configuration.get(MasterKeys.hostname);
  const members = configuration.get(MasterKeys.journalAddresses);
  if (members === null || hasSharedJournal(configuration)) {
    const self = { host: hostname ?? "localhost", port };
    return { members: [self], self };
  }
  const fitting = members.filter(
    (member) =>
      member.port === port && (hostname === null ? isLocal(member.host) : member.host === hostname),
  );
  const [self] = fitting;
  if (self !== undefined && fitting.length === 1) return { members, self };
  const list = members.map(formatHostPort).join(",");
  const own =
    hostname === null ? `this machine with port ${port}` : formatHostPort({ host: hostname, port });
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `${own} is ${fitting.length === 0 ? "none" : "more than one"} of ${MasterKeys.journalAddresses.key}=${list}`,
    `Set ${MasterKeys.hostname.key} and ${MasterKeys.journalPort.key} to this master's own entry of that list`,
  );
}

/**
 * The root's under store, if it is supported.
 * @throws RockpoolError INVALID_ARGUMENT with key, value and the supported stores
 */
export function rootUnderStore(configuration: Configuration): string {
  const uri = configuration.get(MasterKeys.rootUfs);
  if (isKnownStore(uri)) return uri;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `${MasterKeys.rootUfs.key}=${uri} (${configuration.origin(MasterKeys.rootUfs)}) cannot be used: this version of Rockpool knows ${KNOWN_STORES}`,
    `Set ${MasterKeys.rootUfs.key} to one of these; a local directory must be seen by all masters and workers under the same path`,
  );
}

/** Web addresses of the masters, in the order of the voters. */
export function masterWebAddresses(configuration: Configuration): readonly HostPort[] {
  const addresses = configuration.get(MasterKeys.webAddresses);
  if (addresses !== null) return addresses;
  const port = configuration.get(MasterKeys.webPort);
  return masterRpcAddresses(configuration).map(({ host }) => ({ host, port }));
}

export type ElectionTimes = {
  readonly heartbeatMs: number;
  /** Time between two elections of masters that know no leader. */
  readonly electionMinMs: number;
  readonly electionMaxMs: number;
  /** Silence after which a connected leader is given up. */
  readonly silenceMinMs: number;
  readonly silenceMaxMs: number;
};

/** With fewer heartbeats in one time-out, a single late one could cause an election. */
const HEARTBEATS_PER_ELECTION = 4;
/** More would only keep idle masters busy: what is urgent is sent at once. */
const HEARTBEATS_PER_SILENCE = 8;
/**
 * A master that knows that the leader is gone can wait less than one that only hears nothing: as
 * long as a round of votes takes, with an fsync each.
 */
const ELECTIONS_PER_SILENCE = 5;
const ELECTION_MIN_MS = 200;

/** @throws RockpoolError INVALID_ARGUMENT when the time-outs contradict each other */
export function electionTimes(configuration: Configuration): ElectionTimes {
  const { electionTimeoutMin, electionTimeoutMax, heartbeatInterval } = MasterKeys;
  const isMaxSet = configuration.isSet(electionTimeoutMax);
  const setMaxMs = configuration.get(electionTimeoutMax);
  const setMinMs = configuration.get(electionTimeoutMin);
  // A default gives way to what is set.
  const isMinDefault = isMaxSet && !configuration.isSet(electionTimeoutMin);
  const minMs = isMinDefault ? Math.min(setMinMs, setMaxMs) : setMinMs;
  const maxMs = isMaxSet ? setMaxMs : Math.max(setMaxMs, 2 * minMs);
  const setBeatMs = configuration.get(heartbeatInterval);
  const refuse = (message: string, remedy: string) =>
    new RockpoolError("INVALID_ARGUMENT", message, remedy);
  if (maxMs < minMs)
    throw refuse(
      `${electionTimeoutMax.key} (${maxMs} ms) is shorter than ${electionTimeoutMin.key} (${minMs} ms)`,
      "Set both, the second to about twice the first",
    );
  if (setBeatMs !== null && setBeatMs * 3 >= minMs)
    throw refuse(
      `${heartbeatInterval.key} (${setBeatMs} ms) is not below a third of ${electionTimeoutMin.key} (${minMs} ms)`,
      "Leave the first unset, or make the second longer",
    );
  const electionMinMs = Math.min(
    minMs,
    Math.max(
      minMs / ELECTIONS_PER_SILENCE,
      ELECTION_MIN_MS,
      HEARTBEATS_PER_ELECTION * (setBeatMs ?? 0),
    ),
  );
  const electionMaxMs = Math.min(maxMs, 2 * electionMinMs);
  return {
    heartbeatMs:
      setBeatMs ??
      Math.max(1, electionMinMs / HEARTBEATS_PER_ELECTION, minMs / HEARTBEATS_PER_SILENCE),
    electionMinMs,
    electionMaxMs,
    silenceMinMs: minMs,
    // The election's random delay, which keeps two standbys from standing at once, is added to
    // this.
    silenceMaxMs: Math.max(minMs, maxMs - (electionMaxMs - electionMinMs)),
  };
}
