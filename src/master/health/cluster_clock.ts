/**
 * The time of day on which most masters agree.
 *
 * Readings of the other masters' clocks are kept relative to the monotonic clock, so a step of this
 * host's clock shows at once. A master uses its own clock unless the median of all differs by more
 * than {@link SKEW_MAX_MS}.
 *
 * A step may have hit all clocks, as after a suspend, so the others are read again before anything
 * is dated. In doubt a date is late, since an early one would shorten a TTL.
 *
 * A single master cannot tell a wrong step from a suspend, so it remembers its jumps ahead, and
 * TTLs do not count them.
 * @module
 */
import type { Clock, ClusterTime } from "../../base/world/ports.ts";

const SKEW_MAX_MS = 2000;
/** A master that is down keeps its vote for so long. Clocks drift by less than a second in it. */
const READING_KEPT_MS = 3_600_000;

export type SkewedMaster = { readonly master: string; readonly aheadMs: number };

/** `originMs` is the time of day at which this host's monotonic clock was zero. */
type Reading = { readonly originMs: number; readonly atMs: number };
type Jump = { readonly fromMs: number; readonly byMs: number };
/** Resolves to null for a master that does not tell its time. */
type Read = (master: string) => Promise<number | null>;

export class ClusterClock implements ClusterTime {
  readonly #host: Clock;
  readonly #readings = new Map<string, Reading>();
  /** When the others were last asked, and the origin by this host's clock then. */
  #compared: Reading | null = null;
  #doubtedMs = Number.NEGATIVE_INFINITY;
  /** When the last comparison began that followed a step of this host's clock. */
  #steppedMs = Number.NEGATIVE_INFINITY;
  /** Steps ahead that no other clock was compared with, and no later step took back. */
  readonly #jumps: Jump[] = [];
  #compareAgain = async (): Promise<void> => {};
  #settling: Promise<void> | null = null;

  constructor(host: Clock) {
    this.#host = host;
  }

  nowMs(): number {
    const wallMs = this.#host.wallMs();
    if (this.#allAgreeWith(wallMs)) return wallMs;
    const agreedMs = (sinceMs?: number) => {
      const [lowMs, highMs] = this.#medians(wallMs, sinceMs);
      return Math.min(Math.max(wallMs, lowMs), highMs);
    };
    return unlessSkewed(wallMs, Math.max(agreedMs(), agreedMs(this.#steppedMs)));
  }

  #allAgreeWith(wallMs: number): boolean {
    const ownOriginMs = wallMs - this.#host.monotonicMs();
    for (const { originMs } of this.#readings.values())
      if (Math.abs(originMs - ownOriginMs) >= SKEW_MAX_MS) return false;
    return true;
  }

  settling(): Promise<void> | null {
    if (this.#settling === null && this.#readings.size > 0 && this.#hasStepped)
      this.#settling = this.#compareAgain().finally(() => {
        this.#settling = null;
      });
    return this.#settling;
  }

  passedMs(): number | null {
    if (this.needsComparison) return null;
    const wallMs = this.#host.wallMs();
    return unlessSkewed(wallMs, this.#medians(wallMs)[0]);
  }

  jumpedMs(sinceMs: number): number {
    return this.#jumps.reduce((sum, { fromMs, byMs }) => sum + (sinceMs < fromMs ? byMs : 0), 0);
  }

  /** @param next a reading of this host's clock that follows `last` */
  #noteStep(last: Reading, next: Reading): void {
    let byMs = next.originMs - last.originMs;
    if (Math.abs(byMs) <= SKEW_MAX_MS) return;
    // The latest date that this clock could give before the step.
    let fromMs = last.originMs + next.atMs;
    while (byMs < 0) {
      const undone = this.#jumps.pop();
      if (undone === undefined) return;
      [fromMs, byMs] = [undone.fromMs, byMs + undone.byMs];
    }
    if (byMs > SKEW_MAX_MS) this.#jumps.push({ fromMs, byMs });
  }

  /** True before the first comparison, after `doubt`, and after this host's clock has stepped. */
  get needsComparison(): boolean {
    const compared = this.#compared;
    return compared === null || compared.atMs < this.#doubtedMs || this.#hasStepped;
  }

  get #hasStepped(): boolean {
    const compared = this.#compared;
    return compared !== null && Math.abs(this.#ownOriginMs() - compared.originMs) > SKEW_MAX_MS;
  }

  /** Call on a new leader: its voters may have been down at the last comparison. */
  doubt(): void {
    this.#doubtedMs = this.#host.monotonicMs();
  }

  /** Reads the clocks of the other masters, and forgets those of former ones. */
  async compare(masters: readonly string[], read: Read): Promise<void> {
    this.#compareAgain = () => this.compare(masters, read);
    const compared = { originMs: this.#ownOriginMs(), atMs: this.#host.monotonicMs() };
    await Promise.all(masters.map((master) => this.#read(master, read)));
    const oldestMs = this.#host.monotonicMs() - READING_KEPT_MS;
    for (const [master, { atMs }] of this.#readings)
      if (atMs < oldestMs || !masters.includes(master)) this.#readings.delete(master);
    if (this.#hasStepped) this.#steppedMs = compared.atMs;
    if (this.#compared !== null && this.#readings.size === 0)
      this.#noteStep(this.#compared, compared);
    this.#compared = compared;
  }

  /** The masters whose clocks differ from the cluster's time. @param self this master's name */
  skewed(self: string): readonly SkewedMaster[] {
    const originMs = this.nowMs() - this.#host.monotonicMs();
    return [[self, { originMs: this.#ownOriginMs() }] as const, ...this.#readings]
      .map(([master, reading]) => ({ master, aheadMs: Math.round(reading.originMs - originMs) }))
      .filter(({ aheadMs }) => Math.abs(aheadMs) > SKEW_MAX_MS);
  }

  async #read(master: string, read: Read): Promise<void> {
    // The first attempt may include a slow lookup.
    for (let attempt = 0; attempt < 2; attempt++) {
      const askedMs = this.#host.monotonicMs();
      const timeMs = await read(master);
      const atMs = this.#host.monotonicMs();
      if (timeMs === null) return;
      // The error of a reading is up to half of its round trip.
      if (atMs - askedMs > SKEW_MAX_MS) continue;
      this.#readings.set(master, { originMs: timeMs - (askedMs + atMs) / 2, atMs });
      return;
    }
  }

  #ownOriginMs(): number {
    return this.#host.wallMs() - this.#host.monotonicMs();
  }

  /** The lower and the upper median of all clocks, which differ for an even number. */
  #medians(wallMs: number, sinceMs = Number.NEGATIVE_INFINITY): readonly [number, number] {
    const nowMs = this.#host.monotonicMs();
    const times = [wallMs];
    for (const { originMs, atMs } of this.#readings.values())
      if (atMs >= sinceMs) times.push(Math.round(originMs + nowMs));
    times.sort((one, other) => one - other);
    return [times[(times.length - 1) >> 1] ?? wallMs, times[times.length >> 1] ?? wallMs];
  }
}

function unlessSkewed(ownMs: number, agreedMs: number): number {
  return Math.abs(ownMs - agreedMs) > SKEW_MAX_MS ? agreedMs : ownMs;
}
