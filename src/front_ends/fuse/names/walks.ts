/**
 * Leases directories ahead of programs that walk a tree, so that their listings take no call, and
 * share commits.
 *
 * The leader loads such a directory from a window (master/leader/sync/tree_walks.ts), but does not
 * count it as listed. Its page serves only this walk, and only as long as the window would. The
 * mount then reports the directories that the program has reached. Any other still gets its first
 * listing from the store.
 * @module
 */
import { RENEWALS_MAX, WALK_STEP_MS } from "../../../base/common/limits.ts";
import { mark } from "../../../base/common/marks.ts";
import type { Path } from "../../../base/common/path.ts";
import type { FileStatus } from "../../../client/file_status.ts";
import type { DirectoryCache } from "../../../client/session/directory_cache.ts";
import type { LeasedPage } from "../../../client/session/leased_page.ts";
import type { Cluster } from "../cluster.ts";
import type { Identity } from "../host/identities.ts";
import { type Step, WalkPlan } from "./walk_plan.ts";

const WALKS_MAX = 16;
/** Reached directories are collected for so long. Without a report, they are listed again. */
const REPORT_MS = 200;

type Walk = {
  readonly identity: Identity;
  readonly plan: WalkPlan;
  lastMs: number;
  readonly reached: Path[];
  report?: NodeJS.Timeout | undefined;
};

type Leases = Pick<DirectoryCache<Identity>, "list" | "listAhead" | "listedAhead">;

export class Walks {
  readonly #cluster: Pick<Cluster, "as">;
  readonly #leases: Leases;
  /** The one that was continued last is last. */
  #walks: Walk[] = [];

  constructor(cluster: Pick<Cluster, "as">, leases: Leases) {
    this.#cluster = cluster;
    this.#leases = leases;
  }

  /** The current page of a directory that was listed ahead. It proves the right to list it. */
  async ahead(identity: Identity, path: Path): Promise<LeasedPage | null> {
    const next = this.#nextAt(identity, path);
    return next === null ? null : this.#pageOf(next.walk, next.step);
  }

  /** A page of a listing, with its children. Null: ask the masters for a plain one. */
  async list(identity: Identity, path: Path, after: string) {
    const next = after === "" ? this.#nextAt(identity, path) : null;
    const walk = next?.walk ?? this.#walkIn(identity, path);
    this.#walks = [...this.#walks.filter((other) => other !== walk), walk].slice(-WALKS_MAX);
    const page =
      (next && (await this.#enter(walk, next.step))) ??
      (await this.#leases.list(identity, path, after));
    walk.lastMs = performance.now();
    if (page === null) return null;
    const children = page.all();
    if (walk.plan.path === path) this.#runAhead(walk, page, children);
    return { page, children };
  }

  /** The walk that expects a directory. A person's listings, after a pause, continue none. */
  #nextAt({ key }: Identity, path: Path): { walk: Walk; step: Step } | null {
    const sinceMs = performance.now() - WALK_STEP_MS;
    this.#walks = this.#walks.filter(({ lastMs }) => lastMs >= sinceMs);
    for (const walk of this.#walks.toReversed()) {
      const step = walk.identity.key === key ? walk.plan.stepAt(path) : undefined;
      if (step !== undefined) return { walk, step };
    }
    return null;
  }

  #walkIn(identity: Identity, path: Path): Walk {
    const isIn = (walk: Walk) => walk.identity.key === identity.key && walk.plan.path === path;
    const lastMs = performance.now();
    return (
      this.#walks.findLast(isIn) ?? { identity, plan: new WalkPlan(path), lastMs, reached: [] }
    );
  }

  async #pageOf(walk: Walk, { path, ahead }: Step): Promise<LeasedPage | null> {
    if (ahead === undefined) return null;
    await ahead;
    walk.lastMs = performance.now();
    return this.#leases.listedAhead(walk.identity, path);
  }

  async #enter(walk: Walk, step: Step): Promise<LeasedPage | null> {
    walk.plan.enter(step);
    const page = await this.#pageOf(walk, step);
    if (page === null && step.ahead !== undefined) walk.plan.noteWaste();
    if (page?.isListed === false) this.#noteReached(walk, step.path);
    return page;
  }

  #runAhead({ identity, plan }: Walk, page: LeasedPage, children: readonly FileStatus[]): void {
    const directories = children.filter(({ type }) => type === "directory");
    plan.notePage(
      page,
      directories.map(({ path }) => path as Path), // the masters have checked it
    );
    // The program's own listing reports what is wrong.
    for (const step of plan.due())
      step.ahead = this.#leases.listAhead(identity, step.path).catch(() => undefined);
  }

  #noteReached(walk: Walk, path: Path): void {
    mark("walk.reachedAhead");
    if (walk.reached.push(path) === RENEWALS_MAX) this.#report(walk);
    else walk.report ??= setTimeout(() => this.#report(walk), REPORT_MS).unref();
  }

  #report(walk: Walk): void {
    clearTimeout(walk.report);
    walk.report = undefined;
    const paths = walk.reached.splice(0);
    this.#cluster
      .as(walk.identity, ({ sessions }) => sessions.reportListed(paths))
      .catch(() => undefined);
  }
}
