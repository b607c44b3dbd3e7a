/**
 * Sets quotas, tells what is used of them, and has it counted.
 * @module
 */

import type { Path } from "../../../base/common/path.ts";
import { SingleFlight } from "../../../base/world/concurrency.ts";
import type { Call, Principal } from "../../model/api.ts";
import type { Command, CommandOf } from "../../model/command.ts";
import { minimumRules } from "../../model/command_rules.ts";
import type { Inode } from "../../model/inode.ts";
import { checkTraversal, mayTraverse } from "../../model/permissions.ts";
import { folderQuota, folderQuotas, type Quota, userQuota, userQuotas } from "../../model/quota.ts";
import { type Usage, usageBelow, usageOfUser } from "../../model/usage_index.ts";
import type { LeaderParts } from "../leader_parts.ts";

/** Inodes that are counted without a pause: some milliseconds. */
const COUNTED_AT_ONCE = 1000;
/** After so many inodes, who set the quota gets an answer, and the counting goes on. */
const WAITED_FOR = 200_000;
/** Quotas of each kind in one list. */
const LISTED_MAX = 10_000;
const BATCH = 1000;

export type QuotaOwner =
  | { readonly kind: "folder"; readonly path: Path }
  | { readonly kind: "user"; readonly user: string };
export type QuotaState = {
  readonly owner: QuotaOwner;
  readonly quota: Quota;
  readonly used: Usage;
};
export type QuotaList = {
  readonly quotas: readonly QuotaState[];
  /** False while the masters still count, and what is used may be more. */
  readonly isCounted: boolean;
};

type Limits = Pick<CommandOf<"setUserQuota">, "bytes" | "files"> & {
  /** A folder's share of the cache. Null removes it; left out, it stays. */
  readonly cacheBytes?: number | null;
};

type Parts = Pick<LeaderParts, "journal" | "state" | "proposer">;

export class Quotas {
  readonly #parts: Parts;
  readonly #counting = new SingleFlight();

  constructor(parts: Parts) {
    this.#parts = parts;
    parts.journal.onLeadership(({ kind }) => {
      if (kind === "gained") void this.#count();
    });
  }

  /** @throws RockpoolError PERMISSION_DENIED for others than administrators; NOT_FOUND */
  async set(call: Call, owner: QuotaOwner, limits: Limits): Promise<void> {
    await this.#parts.proposer.change(call, this.#commandFor(owner, limits), () => {});
    const counting = this.#count();
    for (let at = 0; at < WAITED_FOR && this.#counting.pending() !== null; at += COUNTED_AT_ONCE)
      await Promise.race([counting, this.#parts.journal.readBarrier()]);
  }

  /** The quotas that bind changes at a path, from the root on, and that of the caller. */
  async at({ principal }: Call, path: Path): Promise<QuotaList> {
    await this.#parts.journal.readBarrier();
    const { view } = this.#parts.state;
    const walk = view.walk(path);
    checkTraversal(principal, walk);
    return this.#list([
      ...walk.inodes.flatMap((inode) => this.#ofFolder(inode)),
      ...this.#ofUser(principal.user),
    ]);
  }

  /** All quotas; for others than administrators, those that they may see. */
  async all({ principal }: Call): Promise<QuotaList> {
    await this.#parts.journal.readBarrier();
    const { view } = this.#parts.state;
    const found: QuotaState[] = [];
    for (let after: Parameters<typeof folderQuotas>[1] = null; found.length < LISTED_MAX;) {
      const rows = folderQuotas(view.rows, after, BATCH);
      for (const { id } of rows) {
        const inode = view.inode(id);
        if (inode !== null && this.#maySee(principal, inode)) found.push(...this.#ofFolder(inode));
      }
      if (rows.length < BATCH) break;
      after = rows[BATCH - 1]?.id ?? null;
    }
    const users = principal.isSuperuser
      ? userQuotas(view.rows, null, LISTED_MAX).map(({ user }) => user)
      : [principal.user];
    return this.#list([...found, ...users.flatMap((user) => this.#ofUser(user))]);
  }

  #commandFor(owner: QuotaOwner, { cacheBytes, ...limits }: Limits): Command {
    if (owner.kind === "user") return { kind: "setUserQuota", user: owner.user, ...limits };
    const { path } = owner;
    const plain = { kind: "setFolderQuota", path, ...limits } as const;
    if (cacheBytes === undefined) return plain;
    const command = { kind: "setCacheShare", path, ...limits, cacheBytes } as const;
    // Until all masters know shares, there is none to remove.
    const isKnown = this.#parts.state.view.rules() >= minimumRules(command);
    return isKnown || cacheBytes !== null ? command : plain;
  }

  #maySee(principal: Principal, { id }: Inode): boolean {
    const { view } = this.#parts.state;
    const path = view.pathOf(id);
    return path !== null && mayTraverse(principal, view.walk(path));
  }

  #ofFolder({ id, kind }: Inode): QuotaState[] {
    const { view } = this.#parts.state;
    const quota = kind === "directory" ? folderQuota(view.rows, id) : null;
    const path = quota === null ? null : view.pathOf(id);
    if (quota === null || path === null) return [];
    return [{ owner: { kind: "folder", path }, quota, used: usageBelow(view.rows, id) }];
  }

  #ofUser(user: string): QuotaState[] {
    const { rows } = this.#parts.state.view;
    const quota = userQuota(rows, user);
    return quota === null
      ? []
      : [{ owner: { kind: "user", user }, quota, used: usageOfUser(rows, user) }];
  }

  #list(quotas: readonly QuotaState[]): QuotaList {
    const isCounted = this.#parts.state.isUsageCounted();
    if (!isCounted) void this.#count();
    return { quotas, isCounted };
  }

  /** Counts what is used while this master leads; the next leader goes on. Never rejects. */
  #count(): Promise<void> {
    return this.#counting.run(() => this.#countAll().catch(() => {})); // leadership was lost
  }

  async #countAll(): Promise<void> {
    const { view } = this.#parts.state;
    do await this.#parts.journal.readBarrier();
    while (
      // A restore would have to end first. Then entries and look-ups continue the counting.
      view.restoring() === null &&
      !this.#parts.state.extendUsage(COUNTED_AT_ONCE)
    );
  }
}
