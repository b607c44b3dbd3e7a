/**
 * The masters that should be running, and how soon each could serve. Its nodes are persistent, so
 * that every master knows of one that has died.
 *
 *     <election path>-members/<host:port>    {"group":"<16 hex digits>","session":"<decimal>","readiness":"current"}
 *
 * A master writes its node when its session or readiness changes, and removes it at a planned stop.
 * The readiness holds only for the candidate of that session. Nodes of another journal's group, and
 * other data, are ignored. The nodes are not below the election path, since Alluxio's clients take
 * everything there for a master.
 * @module
 */
import { READINESSES, type Readiness } from "../ufs_journal/elector.ts";
import { isZooKeeperError } from "./protocol.ts";
import type { Watcher } from "./watches.ts";
import type { ZooKeeper } from "./zookeeper.ts";

export type RosterEntry = { readonly session: bigint; readonly readiness: Readiness };

export class Roster {
  readonly #path: string;
  readonly #group: string;

  constructor(electionPath: string, group: string) {
    this.#path = `${electionPath}-members`;
    this.#group = group;
  }

  /** @throws ZooKeeperError NOAUTH where masters may write only below the election path */
  async write(keeper: ZooKeeper, address: string, readiness: Readiness): Promise<void> {
    const path = `${this.#path}/${address}`;
    const entry = { group: this.#group, session: keeper.sessionId.toString(), readiness };
    const data = new TextEncoder().encode(JSON.stringify(entry));
    if ((await orAbsent(keeper.setData(path, data))) !== null) return;
    await keeper.ensurePath(this.#path);
    await keeper.create(path, data);
  }

  async remove(keeper: ZooKeeper, address: string): Promise<void> {
    await orAbsent(keeper.delete(`${this.#path}/${address}`));
  }

  /** The entries by address. @param watcher called when one appears, changes or disappears */
  async read(keeper: ZooKeeper, watcher: Watcher): Promise<ReadonlyMap<string, RosterEntry>> {
    const children = await orAbsent(keeper.getChildren(this.#path, watcher));
    const entries = await Promise.all(
      [...(children?.names ?? [])].sort().map(async (address) => {
        const node = await orAbsent(keeper.getData(`${this.#path}/${address}`, watcher));
        const entry = node === null ? null : decodeEntry(node.data, this.#group);
        return entry === null ? [] : [[address, entry] as const];
      }),
    );
    return new Map(entries.flat());
  }
}

async function orAbsent<T>(request: Promise<T>): Promise<T | null> {
  try {
    return await request;
  } catch (error) {
    if (!isZooKeeperError(error, "NONODE")) throw error;
    return null;
  }
}

/** Null for data that is no entry of this group. */
export function decodeEntry(data: Uint8Array, ownGroup: string): RosterEntry | null {
  try {
    const read: unknown = JSON.parse(new TextDecoder().decode(data));
    const { group, session, readiness: text } = (read ?? {}) as Readonly<Record<string, unknown>>;
    const readiness = READINESSES.find((each) => each === text);
    if (group !== ownGroup || typeof session !== "string" || readiness === undefined) return null;
    return { session: BigInt(session), readiness };
  } catch (error) {
    if (error instanceof SyntaxError) return null;
    throw error;
  }
}
