/**
 * Admits edge clients by the memory that they hold in a process, instead of by their number.
 *
 * A transfer starts if it fits below its mark, and waits otherwise. Each tenant has one queue for
 * downloads and one for uploads, and free memory goes to the queue that holds least. Beyond its
 * fair share a queue has a lower mark, so one tenant may use most of the budget, but never all.
 * A tenant's crowd of sessions has a share and a lower mark, too.
 *
 * Nothing is evicted unless memory is short. A waiting transfer displaces those below the minimum
 * rate, and after half of its timeout also sessions and transfers beyond their fair share. A new
 * session within its share displaces one that is not.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { invariant } from "../../base/common/invariant.ts";
import { nodeWorld } from "../../base/world/node_world.ts";
import type { Timer, World } from "../../base/world/ports.ts";
import { cancelled, deferred, onAbort } from "../../base/world/waiting.ts";
import { ClientRate, RATE_MIN_BYTES_PER_S } from "./client_rate.ts";
import { FEW, type TenantSession, TenantSessions } from "./tenant_sessions.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
/** A socket with its TLS state and its parser. */
export const CONNECTION_BYTES = 64 * KIB;
/** A client may send so much of an upload before that is admitted. */
export const FIRST_UPLOAD_BYTES = 64 * KIB;

/**
 * The marks are parts of the budget that all transfers together may fill. Those of downloads are
 * higher, so that uploads never stop a site. Clients give a silent read up after 10 s, and the
 * protocol can tell only uploads that they still wait.
 */
const KINDS = {
  download: { fairMark: 29 / 32, excessMark: 25 / 32, waitingBytes: 8 * KIB, waitMaxMs: 5000 },
  upload: {
    ...{ fairMark: 27 / 32, excessMark: 24 / 32 },
    ...{ waitingBytes: FIRST_UPLOAD_BYTES, waitMaxMs: Infinity },
  },
} as const;
/**
 * Marks for all memory: read-ahead and replay; sessions beyond their share; other crowds, and the
 * transfers of a tenant with such sessions; and other transfers.
 */
const SPARE_MARK = 1 / 4;
const EXCESS_SESSION_MARK = 28 / 32;
const CROWD_MARK = 30 / 32;
const TRANSFER_MARK = 31 / 32;
/** Waiting transfers must leave the memory that they wait for. A crowd gets half of this. */
const WAITING_MARK = 1 / 4;
const CHECK_MS = 500;

/** Gives memory back. Further calls do nothing. */
export type Release = () => void;

/** A refusal for lack of capacity. Clients report it at once, instead of adding retries. */
export class Overloaded extends RockpoolError {
  constructor(message: string, remedy: string) {
    super("RESOURCE_EXHAUSTED", message, remedy);
  }
}

/** The end of a transfer whose memory others need. Clients try again where they can. */
export class Evicted extends RockpoolError {
  constructor(message: string, remedy: string) {
    super("RESOURCE_EXHAUSTED", `${message} while others waited for its memory`, remedy);
  }
}

export type TransferRequest = {
  readonly kind: keyof typeof KINDS;
  /** See `tenantOf`. */
  readonly tenant: string;
  readonly bytes: number;
  /** False: its client has another source, so it is refused instead. */
  readonly mayWait?: boolean;
  /** Ends the wait. */
  readonly signal: AbortSignal;
  /** Must end the transfer, which is then released as usual. */
  readonly onEvict: (reason: Evicted) => void;
};

export type Transfer = {
  /** Rejects with {@link Overloaded} or CANCELLED. Nothing is held then. */
  readonly admitted: Promise<void>;
  readonly isWaiting: () => boolean;
  readonly rate: ClientRate;
  readonly release: Release;
};

type Entry = {
  readonly request: TransferRequest;
  readonly queue: Queue;
  readonly bytes: number;
  readonly rate: ClientRate;
  readonly admission: ReturnType<typeof deferred<void>>;
  readonly sinceMs: number;
  readonly timeoutMs: number;
};

/** The downloads or the uploads of one tenant. Sets have their oldest entry first. */
type Queue = {
  readonly key: string;
  readonly kind: TransferRequest["kind"];
  readonly tenant: string;
  /** The rate of all running transfers together, by the clock: the queue always waits. */
  readonly rate: ClientRate;
  readonly waiting: Set<Entry>;
  readonly running: Set<Entry>;
  /** The memory that the running transfers hold. */
  heldBytes: number;
  /** When one was last admitted. */
  admittedMs: number;
  /** When one was last admitted, or an upload last moved bytes. */
  movedMs: number;
};

export type BudgetOptions = {
  /** A transfer is refused when its queue has not moved for this long. */
  readonly timeoutMs?: number;
  readonly world?: Pick<World, "clock" | "timers">;
};

const tooSlow = () =>
  new Evicted(
    `The transfer was slower than ${RATE_MIN_BYTES_PER_S / KIB} KiB/s`,
    "Repeat it, or raise rockpool.edge.memory.max",
  );
const beyondShare = () =>
  new Evicted(
    "The transfer was beyond its token's share",
    "Run fewer at once, or raise rockpool.edge.memory.max",
  );

export class MemoryBudget {
  readonly #bytesMax: number;
  readonly #timeoutMs: number;
  readonly #world: Pick<World, "clock" | "timers">;
  readonly #queues = new Map<string, Queue>();
  /** The queues in which transfers wait. */
  readonly #blocked = new Set<Queue>();
  /** Evicted transfers that have not been released yet. They have left their queue. */
  readonly #evicted = new Set<Entry>();
  readonly #sessions = new TenantSessions();
  #usedBytes = 0;
  /** The part of running and evicted transfers, with their spare memory. */
  #transferBytes = 0;
  #waitingBytes = 0;
  #check: Timer | null = null;

  constructor(bytesMax: number, { timeoutMs = 60_000, world = nodeWorld() }: BudgetOptions = {}) {
    this.#bytesMax = bytesMax;
    this.#timeoutMs = timeoutMs;
    this.#world = world;
  }

  get usedBytes(): number {
    return this.#usedBytes;
  }

  get admitsConnection(): boolean {
    return this.#fits(CONNECTION_BYTES, 1);
  }

  /** Memory without which transfers still work: read-ahead, and bytes kept for another worker. */
  readonly spare = {
    take: (bytes: number): boolean => {
      const fits = this.#fits(bytes, SPARE_MARK);
      if (fits) this.#count(bytes, bytes);
      return fits;
    },
    giveBack: (bytes: number): void => this.#free(bytes, bytes),
  };

  /** @throws Overloaded */
  forConnection(): Release {
    if (!this.admitsConnection) throw this.#overloaded();
    this.#count(CONNECTION_BYTES, 0);
    return once(() => this.#free(CONNECTION_BYTES, 0));
  }

  /** Assigns a lasting connection, which is counted already, to a tenant. @throws Overloaded */
  forSession(session: TenantSession): Release {
    if (!this.#makePlaceForSession(session.tenant)) throw this.#overloaded();
    this.#sessions.add(session);
    return () => this.#sessions.remove(session);
  }

  #makePlaceForSession(tenant: string): boolean {
    if (this.#fits(0, EXCESS_SESSION_MARK)) return true;
    if (this.#hasExcessSessions(tenant)) return false;
    const isFew = this.#sessions.countOf(tenant) < FEW;
    return isFew || this.#evictSessionFor(tenant) || this.#fits(0, CROWD_MARK);
  }

  #fairSessionCount(): number {
    return Math.max(FEW, this.#fairBytes() / CONNECTION_BYTES);
  }

  #hasExcessSessions(tenant: string): boolean {
    return this.#sessions.countOf(tenant) > this.#fairSessionCount();
  }

  /** Only a tenant with more sessions gives one up. @returns false when there is none */
  #evictSessionFor(tenant: string): boolean {
    const ownCount = this.#sessions.countOf(tenant);
    return this.#sessions.evictBeyond(Math.max(this.#fairSessionCount(), ownCount + 1));
  }

  /** Admits a transfer at once if it fits, and queues it otherwise. */
  forTransfer(request: TransferRequest): Transfer {
    const entry = this.#entryOf(request);
    const { queue, admission, rate } = entry;
    if (queue.waiting.size === 0 && this.#mayStart(entry)) this.#start(entry);
    else this.#enqueue(entry);
    const isWaiting = () => queue.waiting.has(entry);
    return { admitted: admission.promise, isWaiting, rate, release: () => this.#release(entry) };
  }

  #entryOf(request: TransferRequest): Entry {
    const { kind, mayWait = true } = request;
    const { clock } = this.#world;
    const queue = this.#queueOf(request);
    const rate = new ClientRate(clock, (bytes) => this.#noteBytes(queue, bytes));
    return {
      ...{ request, queue, rate, sinceMs: clock.monotonicMs(), admission: deferred() },
      bytes: Math.min(request.bytes, Math.floor(this.#bytesMax / 2)), // any budget admits one
      timeoutMs: mayWait ? Math.min(this.#timeoutMs, KINDS[kind].waitMaxMs) : 0,
    };
  }

  #queueOf({ kind, tenant }: TransferRequest): Queue {
    const { clock } = this.#world;
    const [key, nowMs] = [`${kind} ${tenant}`, clock.monotonicMs()];
    const queue = this.#queues.get(key) ?? {
      ...{ key, kind, tenant, rate: new ClientRate(clock) },
      ...{ heldBytes: 0, admittedMs: nowMs, movedMs: nowMs },
      ...{ waiting: new Set<Entry>(), running: new Set<Entry>() },
    };
    this.#queues.set(key, queue);
    queue.rate.wait();
    return queue;
  }

  #noteBytes(queue: Queue, bytes: number): void {
    queue.rate.moved(bytes);
    queue.rate.wait();
    // A download cannot be told that it still waits, so it is refused in time.
    if (queue.kind === "upload") queue.movedMs = this.#world.clock.monotonicMs();
  }

  #fits(bytes: number, mark: number): boolean {
    return this.#usedBytes + bytes <= this.#bytesMax * mark;
  }

  /** Leaves one share for the next tenant. */
  #fairBytes(): number {
    const shareCount = this.#queues.size + this.#sessions.crowdCount + 1;
    return (this.#bytesMax * KINDS.upload.fairMark) / shareCount;
  }

  #isFair(heldBytes: number, addedBytes: number): boolean {
    return heldBytes === 0 || heldBytes + addedBytes <= this.#fairBytes();
  }

  #mayStart(entry: Entry): boolean {
    const { queue, bytes } = entry;
    const countedBytes = queue.waiting.has(entry) ? KINDS[queue.kind].waitingBytes : 0;
    const mark = this.#hasExcessSessions(queue.tenant) ? CROWD_MARK : TRANSFER_MARK;
    return this.#fitsAmongTransfers(entry) && this.#fits(bytes - countedBytes, mark);
  }

  #fitsAmongTransfers({ queue, bytes, request }: Entry): boolean {
    const { fairMark, excessMark } = KINDS[request.kind];
    const mark = this.#isFair(queue.heldBytes, bytes) ? fairMark : excessMark;
    return this.#transferBytes + bytes <= this.#bytesMax * mark;
  }

  #start(entry: Entry): void {
    const { queue, bytes } = entry;
    queue.running.add(entry);
    queue.heldBytes += bytes;
    queue.admittedMs = this.#world.clock.monotonicMs();
    queue.movedMs = queue.admittedMs;
    this.#count(bytes, bytes);
    entry.admission.resolve();
  }

  #enqueue(entry: Entry): void {
    const { queue, request, admission, sinceMs } = entry;
    const { waitingBytes } = KINDS[request.kind];
    const isCrowd = queue.waiting.size >= FEW;
    this.#waitingBytes += waitingBytes;
    const hasPlace =
      this.#fits(waitingBytes, isCrowd ? CROWD_MARK : 1) &&
      this.#waitingBytes <= (this.#bytesMax * WAITING_MARK) / (isCrowd ? 2 : 1);
    queue.waiting.add(entry);
    this.#blocked.add(queue);
    this.#count(waitingBytes, 0);
    if (!hasPlace || entry.timeoutMs === 0) {
      this.#evictFor(queue, this.#evictedBytes(), sinceMs); // for the client's next try
      this.#refuse(entry, this.#overloaded());
      return;
    }
    const { signal } = request;
    const listener = onAbort(signal, () => this.#refuse(entry, cancelled(signal)));
    const dispose = () => listener[Symbol.dispose]();
    admission.promise.then(dispose, dispose);
    this.#scheduleCheck();
  }

  /** @returns false when it was not waiting */
  #dequeue(entry: Entry): boolean {
    const { queue, request } = entry;
    if (!queue.waiting.delete(entry)) return false;
    if (queue.waiting.size === 0) this.#blocked.delete(queue);
    const { waitingBytes } = KINDS[request.kind];
    this.#waitingBytes -= waitingBytes;
    this.#count(-waitingBytes, 0);
    return true;
  }

  #refuse(entry: Entry, error: RockpoolError): void {
    if (!this.#dequeue(entry)) return;
    entry.admission.reject(error);
    this.#dropIfEmpty(entry.queue);
    this.#dispatch();
  }

  /** @returns false when it was not running */
  #stop(entry: Entry): boolean {
    const { queue, bytes } = entry;
    if (!queue.running.delete(entry)) return false;
    queue.heldBytes -= bytes;
    this.#dropIfEmpty(queue);
    return true;
  }

  #release(entry: Entry): void {
    invariant(!entry.queue.waiting.has(entry), "a transfer is released after its wait");
    if (this.#stop(entry) || this.#evicted.delete(entry)) this.#free(entry.bytes, entry.bytes);
  }

  #dropIfEmpty({ key, waiting, running }: Queue): void {
    if (waiting.size + running.size === 0) this.#queues.delete(key);
  }

  #count(bytes: number, transferBytes: number): void {
    this.#usedBytes += bytes;
    this.#transferBytes += transferBytes;
    invariant(this.#transferBytes >= 0, "only memory that was taken is given back");
    invariant(this.#usedBytes >= this.#transferBytes, "transfers are a part of the used memory");
  }

  #free(bytes: number, transferBytes: number): void {
    this.#count(-bytes, -transferBytes);
    this.#dispatch();
  }

  /** Those that hold least come first, and of equal ones that which has stood longest. */
  #blockedInOrder(): Queue[] {
    return [...this.#blocked].sort(
      (a, b) => a.heldBytes - b.heldBytes || a.admittedMs - b.admittedMs,
    );
  }

  #dispatch(): void {
    while (this.#blocked.size > 0) {
      const next = this.#blockedInOrder()
        .map(({ waiting: [first] }) => first)
        .find((first) => first !== undefined && this.#mayStart(first));
      if (next === undefined) return;
      this.#dequeue(next);
      this.#start(next);
    }
    this.#check?.cancel();
    this.#check = null;
  }

  #scheduleCheck(): void {
    if (this.#blocked.size === 0) return;
    this.#check ??= this.#world.timers.after(CHECK_MS, () => {
      this.#check = null;
      const nowMs = this.#world.clock.monotonicMs();
      let comingBytes = this.#evictedBytes();
      for (const queue of this.#blockedInOrder()) {
        for (const entry of queue.waiting)
          if (waitedMs(entry, nowMs) >= entry.timeoutMs) this.#refuse(entry, this.#overloaded());
        comingBytes = this.#evictFor(queue, comingBytes, nowMs);
      }
      this.#scheduleCheck();
    });
  }

  #evictedBytes(): number {
    const sessionBytes = this.#sessions.evictedCount * CONNECTION_BYTES;
    return [...this.#evicted].reduce((sum, { bytes }) => sum + bytes, sessionBytes);
  }

  /**
   * Evicts as much as the waiting transfers of a queue need, and may take.
   * @param comingBytes of earlier evictions, which no other queue counts on
   * @returns the rest of them
   */
  #evictFor(queue: Queue, comingBytes: number, nowMs: number): number {
    let [heldBytes, leftBytes] = [queue.heldBytes, comingBytes];
    for (const entry of [...queue.waiting]) {
      const isOverdue = nowMs - Math.max(entry.sinceMs, queue.admittedMs) > entry.timeoutMs / 2;
      const isEntitled = isOverdue && this.#isFair(heldBytes, entry.bytes);
      // An eviction may close the connection on which the entry waits.
      while (leftBytes < entry.bytes && queue.waiting.has(entry)) {
        const bytes = this.#evictOne(entry, isEntitled);
        if (bytes === null) return leftBytes;
        leftBytes += bytes;
      }
      if (!queue.waiting.has(entry)) continue;
      leftBytes -= entry.bytes;
      heldBytes += entry.bytes;
    }
    return leftBytes;
  }

  /** @returns the bytes that will be freed; null when nothing may be evicted */
  #evictOne(entry: Entry, isEntitled: boolean): number | null {
    const slow = this.#slowRival(entry.queue);
    const mayTakeSession = !slow && isEntitled && this.#fitsAmongTransfers(entry);
    if (mayTakeSession && this.#evictSessionFor(entry.queue.tenant)) return CONNECTION_BYTES;
    const victim = slow ?? (isEntitled ? this.#excessive() : undefined);
    if (victim === undefined) return null;
    this.#stop(victim);
    this.#evicted.add(victim);
    victim.request.onEvict(slow ? tooSlow() : beyondShare());
    return victim.bytes;
  }

  /**
   * A tenant that holds less is spared, so that nobody ends others' transfers by a flood. A
   * tenant's own uploads may share one uplink, or stream a slow source that cannot be repeated. So
   * only a silent one is ended, and none while they keep the minimum rate together.
   */
  #slowRival({ heldBytes, tenant }: Queue): Entry | undefined {
    for (const rival of this.#queues.values()) {
      if (rival.heldBytes < heldBytes) continue;
      const isOwn = rival.tenant === tenant && rival.kind === "upload";
      if (isOwn && !rival.rate.isTooLow) continue;
      for (const entry of rival.running)
        if (isOwn ? entry.rate.isSilent : entry.rate.isTooLow) return entry;
    }
    return undefined;
  }

  /** The newest transfer of the largest queue, if that keeps its fair share without it. */
  #excessive(): Entry | undefined {
    const largest = [...this.#queues.values()].reduce((a, b) =>
      b.heldBytes > a.heldBytes ? b : a,
    );
    const newest = [...largest.running].at(-1);
    return newest && largest.heldBytes - newest.bytes >= this.#fairBytes() ? newest : undefined;
  }

  #overloaded(): Overloaded {
    return new Overloaded(
      `Edge clients fill the ${Math.ceil(this.#bytesMax / MIB)} MiB that this process has for them`,
      "Try again later, or raise rockpool.edge.memory.max",
    );
  }
}

/** A queue that moves keeps its transfers waiting, so a burst of any length gets through. */
const waitedMs = ({ sinceMs, queue }: Entry, nowMs: number) =>
  nowMs - Math.max(sinceMs, queue.movedMs);

function once(release: Release): Release {
  let isReleased = false;
  return () => {
    if (isReleased) return;
    isReleased = true;
    release();
  };
}
