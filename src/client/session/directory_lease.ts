/**
 * The leased pages of one directory, and when their lease is worth a renewal. Pure.
 * @module
 */

import { renewalThresholdOf, SLOW_BACKOFF } from "../../common/listing_costs.ts";
import { mark } from "../../common/marks.ts";
import { isBefore, type LeasedPage, partitionPoint } from "./leased_page.ts";
import type { Watch } from "./session.ts";

/** A renewal begins when this share of the lease is left, or earlier if it will be slow. */
const AHEAD_SHARE = 0.1;
/** The leader lists nothing in the first half of a sync interval. */
const AHEAD_SHARE_MAX = 0.4;
const AHEAD_ROUND_TRIPS = 1.5;
/** A busy leader's time for one key of a listing that it need not parse. */
const AHEAD_MS_PER_CHILD = 0.012;
const BACKOFF_MS_MIN = 5000;
/** Block locations change without a recall, so the pages are fetched again after this time. */
const AGE_MS_MAX = 900_000;

export class DirectoryLease {
  /** Its stamp is that of the first page, so any recall since then ends the lease. */
  watch: Watch;
  watchedUntilMs: number;
  memoryBytes = 0;
  hitCount = 0;
  readonly #pages: LeasedPage[] = [];
  /** Since the last renewal; no more than pay for the next one. */
  readonly #usedNames = new Set<string>();
  #renewAtMs = 0;

  constructor(first: LeasedPage, nowMs: number) {
    this.watch = first.watch;
    this.watchedUntilMs = first.watchedUntilMs;
    this.append(first, nowMs);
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

  append(page: LeasedPage, nowMs: number): void {
    this.#pages.push(page);
    this.memoryBytes += page.memoryBytes;
    this.#extend(page, nowMs);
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
    const hasGrown = answer.watch.endMs > Math.max(nowMs, this.watch.endMs);
    this.#usedNames.clear();
    this.#extend(answer, nowMs);
    if (!hasGrown)
      this.#renewAtMs = nowMs + Math.max(BACKOFF_MS_MIN, SLOW_BACKOFF * (nowMs - answer.sentMs));
  }

  #extend({ sentMs, watch: { endMs }, watchedUntilMs }: LeasedPage, nowMs: number): void {
    this.watch = { ...this.watch, endMs };
    this.watchedUntilMs = watchedUntilMs;
    const listingShare = (AHEAD_MS_PER_CHILD * this.first.childCount) / Math.max(1, endMs - sentMs);
    const share = Math.min(AHEAD_SHARE_MAX, Math.max(AHEAD_SHARE, listingShare));
    this.#renewAtMs =
      endMs - Math.max(share * (endMs - sentMs), AHEAD_ROUND_TRIPS * (nowMs - sentMs));
  }

  noteUse(name: string): void {
    if (!this.isPaid) this.#usedNames.add(name);
  }

  /** Whether enough names are in use for a renewal, which may cost a listing in the store. */
  get isPaid(): boolean {
    return this.#usedNames.size >= renewalThresholdOf(this.first.childCount);
  }

  isDue(nowMs: number): boolean {
    return this.isPaid && nowMs >= this.#renewAtMs;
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
