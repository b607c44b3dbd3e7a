/**
 * The nodes of masters in ZooKeeper: the candidates, and the leader. Their layout is that of
 * Alluxio 2.9's masters and clients, which use Curator's LeaderSelector.
 *
 *     <election path>/_c_<UUID>-lock-<10 digits>    ephemeral, sequential   "host:port" of the candidate; the lowest number is chosen
 *     <leader path>/<host:port>                     ephemeral               that master serves; of several the newest counts
 *
 * "host:port" is the address of a master's RPC port. The UUID is new for each node, so that a
 * candidate can recognise its own node after a lost answer.
 * @module
 */
import { isZooKeeperError } from "./protocol.ts";
import type { Watcher } from "./watches.ts";
import type { ZooKeeper } from "./zookeeper.ts";

export type MasterPaths = {
  /** `alluxio.zookeeper.election.path` */
  readonly electionPath: string;
  /** `alluxio.zookeeper.leader.path` */
  readonly leaderPath: string;
};

/** A candidate. Lists begin with the chosen one. */
export type Contestant = {
  readonly name: string;
  readonly address: string;
  /** Id of the session that owns the node. */
  readonly session: bigint;
};

export type MastersFound = {
  /** "host:port" of the serving master; null when there is none. */
  readonly leader: string | null;
  /** All masters, the leader first. */
  readonly masters: readonly string[];
};

export function encodeAddress(address: string): Uint8Array {
  return new TextEncoder().encode(address);
}

/** Name of a candidate's node, without the number that the server appends. */
export function candidateName(uuid: string): string {
  return `_c_${uuid}-lock-`;
}

/** Names of candidates, sorted by their numbers. Other nodes are ignored. */
export function inOrder(names: readonly string[]): readonly string[] {
  const numbered = names.flatMap((name) => {
    const match = /-lock-(-?\d{10})$/.exec(name);
    return match === null ? [] : [{ name, number: Number(match[1]) }];
  });
  return numbered.sort((a, b) => a.number - b.number).map(({ name }) => name);
}

/**
 * @param known nodes by name that were read before, which never change
 * @param watcher called when a candidate appears or disappears
 * @throws ZooKeeperError NONODE when the election path does not exist
 */
export async function readContestants(
  keeper: ZooKeeper,
  electionPath: string,
  known: ReadonlyMap<string, Contestant> = new Map(),
  watcher?: Watcher,
): Promise<readonly Contestant[]> {
  const { names } = await keeper.getChildren(electionPath, watcher);
  const found = await Promise.all(
    inOrder(names).map(async (name) => {
      return known.get(name) ?? (await readContestant(keeper, electionPath, name)) ?? [];
    }),
  );
  return found.flat();
}

/** Null when the node has disappeared meanwhile. */
async function readContestant(
  keeper: ZooKeeper,
  electionPath: string,
  name: string,
): Promise<Contestant | null> {
  try {
    const { data, stat } = await keeper.getData(`${electionPath}/${name}`);
    return { name, address: new TextDecoder().decode(data), session: stat.ephemeralOwner };
  } catch (error) {
    if (!isZooKeeperError(error, "NONODE")) throw error;
    return null;
  }
}

/** The newest child of the leader path; null when there is none. */
async function readLeader(keeper: ZooKeeper, leaderPath: string): Promise<string | null> {
  const names = await childrenOf(keeper, leaderPath);
  if (names.length <= 1) return names[0] ?? null;
  const stats = await Promise.all(
    names.map(async (name) => ({ name, stat: await keeper.exists(`${leaderPath}/${name}`) })),
  );
  const [newest] = stats
    .flatMap(({ name, stat }) => (stat === null ? [] : [{ name, zxid: stat.createdZxid }]))
    .sort((a, b) => (a.zxid < b.zxid ? 1 : -1));
  return newest?.name ?? null;
}

async function childrenOf(keeper: ZooKeeper, path: string): Promise<readonly string[]> {
  try {
    return (await keeper.getChildren(path)).names;
  } catch (error) {
    if (!isZooKeeperError(error, "NONODE")) throw error;
    return [];
  }
}

/** Empty when there are no masters. @param watcher called when a master appears or disappears */
export async function readMasters(
  keeper: ZooKeeper,
  { electionPath, leaderPath }: MasterPaths,
  watcher?: Watcher,
): Promise<MastersFound> {
  const leader = await readLeader(keeper, leaderPath);
  const addresses = (await contestantsIfAny(keeper, electionPath, watcher)).map(
    ({ address }) => address,
  );
  return { leader, masters: [...new Set(leader === null ? addresses : [leader, ...addresses])] };
}

/** Like `readContestants`; empty while the path is missing. */
export async function contestantsIfAny(
  keeper: ZooKeeper,
  electionPath: string,
  watcher: Watcher | undefined,
  known: ReadonlyMap<string, Contestant> = new Map(),
): Promise<readonly Contestant[]> {
  for (;;)
    try {
      return await readContestants(keeper, electionPath, known, watcher);
    } catch (error) {
      if (!isZooKeeperError(error, "NONODE")) throw error;
      // The first master creates the path, so its creation is watched, too.
      if ((await keeper.exists(electionPath, watcher)) === null) return [];
    }
}
