/**
 * The leased pages of one directory: in order and without overlap, but perhaps with gaps. Pure.
 * @module
 */

import { mark } from "../../base/common/marks.ts";
import { RenewalPolicy } from "../../base/common/renewal_policy.ts";
import { isBefore, type LeasedPage, partitionPoint } from "./leased_page.ts";
import type { Watch } from "./session.ts";

export class DirectoryLease {
  /** Its stamp is that of the first page, so a recall of all pages since then ends the lease. */
  watch: Watch;
  watchedUntilMs: number;
  memoryBytes = 0;
  hitCount = 0;
  readonly #pages: LeasedPage[] = [];
  readonly policy = new RenewalPolicy();
  #durationMs = 0;
  #absentUntilMs = 0;

  constructor(first: LeasedPage) {
    this.watch = first.watch;
    this.watchedUntilMs = first.watchedUntilMs;
    this.put(first);
  }

  /** Whether a later answer is about the same directory, which was watched all the time. */
  isContinuedBy({ nodeId, rights, watch }: LeasedPage, nowMs: number): boolean {
    const { first } = this;
    const isSame = nodeId === first.nodeId && rights === first.rights;
    return isSame && watch.sessionId === this.watch.sessionId && nowMs < this.watchedUntilMs;
  }

  /**
   * Adds a page that begins where another one begins or ends. Changes shift the bounds of pages, so
   * it also replaces those that it mostly covers; otherwise fragments would accumulate.
   */
  put(page: LeasedPage): void {
    const at = this.#countBefore(page.startAfter);
    const isRefetched = this.pageAfter(page.startAfter) !== undefined;
    if (isRefetched) mark("directoryLease.pageRefetched");
    else if (at > 0 && this.#pages[at - 1]?.nextAfter !== page.startAfter) return;
    const isCovered = ({ names, startAfter }: LeasedPage) =>
      page.nextAfter === null || isBefore(names[names.length >> 1] ?? startAfter, page.nextAfter);
    const end = Math.max(at + Number(isRefetched), partitionPoint(this.#pages, isCovered));
    const next = this.#pages[end];
    if (next !== undefined) page.endAt(next.startAfter);
    for (const old of this.#pages.splice(at, end - at, page)) this.memoryBytes -= old.memoryBytes;
    this.memoryBytes += page.memoryBytes;
    this.#extend(page);
  }

  /** A page lasts as long as the lease, but heeds the recalls since its own request. */
  watchOf(page: LeasedPage): Watch {
    return { ...this.watch, stamp: page.watch.stamp };
  }

  get first(): LeasedPage {
    return this.#pages[0] as LeasedPage;
  }

  renew(answer: LeasedPage, nowMs: number): void {
    mark("directoryLease.renewed");
    this.#extend(answer);
    this.policy.noteRenewal(answer.sentMs, nowMs, answer.watch.endMs);
  }

  #extend({
    sentMs,
    watch: { endMs },
    watchedUntilMs,
    childCount,
    absentUntilMs,
  }: LeasedPage): void {
    this.#absentUntilMs = absentUntilMs;
    this.watch = { ...this.watch, endMs };
    this.watchedUntilMs = watchedUntilMs;
    this.#durationMs = Math.max(this.#durationMs, endMs - sentMs);
    this.policy.childCount = childCount;
  }

  provesAbsence(nowMs: number): boolean {
    return this.first.provesAbsence && nowMs < this.#absentUntilMs;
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
    const page = this.#pages[this.#countBefore(name) - 1];
    return page?.nextAfter && isBefore(page.nextAfter, name) ? undefined : page;
  }

  /** Where the page or the gap with a name begins. */
  startOf(name: string): string {
    return (
      this.pageOf(name)?.startAfter ?? this.#pages[this.#countBefore(name) - 1]?.nextAfter ?? ""
    );
  }

  #countBefore(name: string): number {
    return partitionPoint(this.#pages, ({ startAfter }) => isBefore(startAfter, name));
  }
}
