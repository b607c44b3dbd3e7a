/**
 * The user and groups as which a process acts in the cluster.
 * @module
 */
import { BoundedMap } from "../../../base/common/bounded_map.ts";
import type { Caller } from "../kernel/request.ts";
import type { Accounts } from "./accounts.ts";
import { supplementaryGroups } from "./processes.ts";

/** Reading /proc takes as long as a cached open. */
const KEPT_MS = 1000;
const THREADS_MAX = 10_000;

export type Identity = {
  readonly uid: number;
  readonly user: string;
  /** The primary one first. */
  readonly groups: readonly string[];
  /** Equal for identities with equal rights. */
  readonly key: string;
};

type Known = { readonly gid: number; readonly identity: Identity; readonly endMs: number };

export class Identities {
  readonly #accounts: Accounts;
  readonly #soleUser: string | null;
  readonly #byThread = new BoundedMap<number, Known>(THREADS_MAX);

  /** @param soleUser every process acts as this user, with the groups that the masters know */
  constructor(accounts: Accounts, soleUser: string | null = null) {
    this.#soleUser = soleUser;
    this.#accounts = accounts;
  }

  of(caller: Caller): Identity | Promise<Identity> {
    const { uid, gid, pid } = caller;
    if (this.#soleUser !== null)
      return { uid, user: this.#soleUser, groups: [], key: this.#soleUser };
    const known = this.#byThread.get(pid);
    const isKnown = known?.identity.uid === uid && known.gid === gid;
    return isKnown && performance.now() < known.endMs ? known.identity : this.#find(caller);
  }

  async #find({ uid, gid, pid }: Caller): Promise<Identity> {
    const nowMs = performance.now();
    const gids = [...new Set([gid, ...supplementaryGroups(pid)])];
    const user = await this.#accounts.users.nameOf(uid);
    const groups = await Promise.all(gids.map((id) => this.#accounts.groups.nameOf(id)));
    const identity = { uid, user, groups, key: [user, ...groups].join(":") };
    this.#byThread.set(pid, { gid, identity, endMs: nowMs + KEPT_MS });
    return identity;
  }
}
