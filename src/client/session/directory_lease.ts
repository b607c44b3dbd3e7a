/**
 * The leased pages of one directory. Pure.
 * @module
 */

import { mark } from "../../common/marks.ts";
import { RenewalPolicy } from "../../common/renewal_policy.ts";
import { isBefore, type LeasedPage, partitionPoint } from "./leased_page.ts";
import type { Watch } from "./session.ts";

/** Block locations change without a recall, so the pages are fetched again after this time. */
const AGE_MS_MAX = 900_000;

export class DirectoryLease {
  /** Its stamp is that of the first page, so any recall since then ends the lease. */
  watch: Watch;
  watchedUntilMs: number;
  memoryBytes = 0;
  hitCount = 0;
  readonly #pages: LeasedPage[] = [];
  readonly policy = new RenewalPolicy();
  #durationMs = 0;

  constructor(first: LeasedPage) {
    this.watch = first.watch;
    this.watchedUntilMs = first.watchedUntilMs;
    this.append(first);
  }

  /** Null when it has all pages. */
  get nextAfter(): string | null {
    return this.#pages.at(-1)?.nextAfter ?? null;
  }

  /** Whether a later answer is about the same directory, which was watched all the time. */
  isContinuedBy({ nodeId, rights, watch }: LeasedPage, nowMs: number): boolean {
    const { first } = this;
    const isSame = nodeId === first.nodeId && rights === first.rights;
    return isSame && watch.sessionId === this.watch.sessionId && nowMs < this.watchedUntilMs;
  }

  append(page: LeasedPage): void {
    this.#pages.push(page);
    this.memoryBytes += page.memoryBytes;
    this.#extend(page);
  }

  /** A page in use is fetched again, and serves meanwhile. */
  isAged({ sentMs }: LeasedPage, nowMs: number): boolean {
    return nowMs >= sentMs + AGE_MS_MAX && nowMs < this.watch.endMs;
  }

  replace(old: LeasedPage, page: LeasedPage): void {
    mark("directoryLease.pageRefetched");
    this.#pages[this.#countBefore(old.startAfter)] = page;
    this.memoryBytes += page.memoryBytes - old.memoryBytes;
  }

  get first(): LeasedPage {
    return this.#pages[0] as LeasedPage;
  }

  renew(answer: LeasedPage, nowMs: number): void {
    mark("directoryLease.renewed");
    this.#extend(answer);
    this.policy.noteRenewal(answer.sentMs, nowMs, answer.watch.endMs);
  }

  #extend({ sentMs, watch: { endMs }, watchedUntilMs, childCount }: LeasedPage): void {
    this.watch = { ...this.watch, endMs };
    this.watchedUntilMs = watchedUntilMs;
    this.#durationMs = endMs - sentMs;
    this.policy.childCount = childCount;
  }

  isDue(nowMs: number): boolean {
    return this.policy.isDue(nowMs, this.watch.endMs, this.#durationMs);
  }

  pageAfter(name: string): LeasedPage | undefined {
    const page = this.#pages[this.#countBefore(name)];
    return page?.startAfter === name ? page : undefined;
  }

  /** The page whose range includes a name. */
  pageOf(name: string): LeasedPage | undefined {
    const { nextAfter } = this;
    if (nextAfter !== null && isBefore(nextAfter, name)) return undefined;
    return this.#pages[this.#countBefore(name) - 1];
  }

  #countBefore(name: string): number {
    return partitionPoint(this.#pages, ({ startAfter }) => isBefore(startAfter, name));
  }
}
