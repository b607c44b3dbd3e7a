/**
 * A client's session with the masters. It holds file locks, keeps the blocks of open files, and
 * tells whether a cached status is still current (master/leader/sessions/cache_leases.ts).
 *
 * It survives a change of leader, and ends when the leader has not heard from it for its timeout.
 * @module
 */

import { hasReason } from "../../base/common/errors.ts";
import { OPEN_BLOCKS_MAX } from "../../base/common/limits.ts";
import { mark } from "../../base/common/marks.ts";
import { pagesAbove } from "../../base/common/recalled_paths.ts";
import { settlesWithin, sleepUnlessAborted } from "../../base/world/waiting.ts";
import { ClientSessions, type HeartbeatResponse } from "../../network/proto/gen/sessions.ts";
import type { FileStatus } from "../file_status.ts";
import type { MasterPort } from "../ports.ts";
import type { Announcement } from "./guard.ts";

const { Heartbeat, CloseSession } = ClientSessions.methods;
/** After a failover, it moves to the next leader together with the regular heartbeat. */
const AwaitRecall = { ...Heartbeat, isLongPoll: true };
/** The share of a lease or watch that is used, since clocks run at different rates. */
export const USED_SHARE = 0.95;
const HEARTBEAT_MS = 1000;
const CLOSE_MS = 1000;
const RECALLS_MAX = 10_000;
const ANNOUNCED_MAX = 50_000;

export type SessionOptions = {
  /** Names the client in the leader's log. Default: the host's name. */
  readonly label?: string;
  /** From 3 s to 1 h; default: 30 s. Others wait this long for the locks of a dead client. */
  readonly timeoutMs?: number;
  /** Files whose cached blocks are kept if others replace or remove them. Asked every second. */
  readonly openFiles?: () => Iterable<FileStatus>;
  /** False: it has no open files, so removed blocks are freed without waiting for its report. */
  readonly keepsBlocks?: boolean;
  /** Called when the session turns out to have expired. */
  readonly onExpired?: () => void;
};

/** For one `getStatus`: the leader tells the session if the result changes. */
export type Watch = {
  readonly sessionId: bigint;
  readonly durationMs: number;
  readonly endMs: number;
  /** Grows with each recall and announcement. */
  readonly stamp: number;
};

export class Session {
  readonly id: bigint;
  readonly #port: MasterPort;
  readonly #options: SessionOptions;
  readonly #ended = new AbortController();
  #confirmed = { term: -1, sequence: 0 };
  #leaseEndMs = Number.NEGATIVE_INFINITY;
  #renewal: Promise<void> | null = null;
  #isListening = false;
  /** Starts above those of an earlier process with the same session. */
  #stamp = 1000 * Date.now();
  /** The stamp of the last recall, by path; "" is the root. */
  readonly #recalled = new Map<string, number>();
  /** The same for announcements; "" stands for all that were forgotten. */
  readonly #announced = new Map<string, number>();

  constructor(port: MasterPort, id: bigint, options: SessionOptions) {
    this.#port = port;
    this.id = id;
    this.#options = options;
    void this.#keepAlive();
  }

  /** False does not prove that it lives: only a guarded change does. */
  get hasEnded(): boolean {
    return this.#ended.signal.aborted;
  }

  watch(durationMs: number): Watch {
    const endMs = performance.now() + durationMs * USED_SHARE;
    return { sessionId: this.id, durationMs, endMs, stamp: this.#stamp };
  }

  /** True only if no acknowledged change has outdated the status that was read with a watch. */
  async isCurrent(path: string, watch: Watch): Promise<boolean> {
    const askedMs = performance.now();
    if (watch.sessionId !== this.id || askedMs >= watch.endMs) return false;
    if (askedMs >= this.#leaseEndMs && !this.#isRecalled(path, watch)) await this.renew();
    return askedMs < this.#leaseEndMs && !this.hasEnded && !this.#isRecalled(path, watch);
  }

  /** False once a watch is known to be recalled, or if it is of another session. */
  isWatching(path: string, watch: Watch): boolean {
    return watch.sessionId === this.id && !this.#isRecalled(path, watch);
  }

  #isRecalled(path: string, { stamp }: Watch): boolean {
    if (stamp === this.#stamp) return false;
    for (let at = path; ; at = at.slice(0, at.lastIndexOf("/"))) {
      if ((this.#recalled.get(at) ?? 0) > stamp) return true;
      if (at === "") return false;
    }
  }

  /** Precedes the creation of a path. A call that carries the result causes no recall. */
  announce(path: string): Announcement {
    const isFull = this.#announced.size >= ANNOUNCED_MAX;
    if (isFull) this.#announced.clear();
    this.#announced.set(isFull ? "" : path, ++this.#stamp);
    return { sessionId: this.id, path, stamp: this.#stamp };
  }

  /** Whether this client may have created a path since it took a watch. */
  isAnnounced(path: string, { stamp }: Watch): boolean {
    return (this.#announced.get(path) ?? this.#announced.get("") ?? 0) > stamp;
  }

  /** Takes a lease, and with it all recalls so far. */
  renew(): Promise<void> {
    this.#renewal ??= this.#beat("renew").finally(() => {
      this.#renewal = null;
      if (!this.#isListening) void this.#listen();
    });
    return this.#renewal;
  }

  /** Confirms recalls at once during a lease, since changes wait for that. */
  async #listen(): Promise<void> {
    this.#isListening = true;
    try {
      while (!this.hasEnded && performance.now() < this.#leaseEndMs) await this.#beat("listen");
    } catch {
      // Changes wait for the end of the lease instead.
    }
    this.#isListening = false;
  }

  /** Only the masters end a session, however long they are away. */
  async #keepAlive(): Promise<void> {
    while (!this.hasEnded) {
      await this.#beat("report").catch(() => undefined);
      await sleepUnlessAborted(HEARTBEAT_MS, this.#ended.signal);
    }
  }

  #openBlocks(): bigint[] {
    const files = [...(this.#options.openFiles?.() ?? [])];
    return files.flatMap(({ blocks }) => blocks.map(({ id }) => id)).slice(0, OPEN_BLOCKS_MAX);
  }

  async #beat(purpose: "report" | "renew" | "listen"): Promise<void> {
    const keepsNoBlocks = this.#options.keepsBlocks === false;
    const open =
      purpose === "report" && !keepsNoBlocks ? { blockIds: this.#openBlocks() } : undefined;
    const [wantsLease, waits] = [purpose === "renew", purpose === "listen"];
    const request = {
      sessionId: this.id,
      wantsLease,
      waits,
      open,
      keepsNoBlocks,
      ...this.#confirmed,
    };
    const sentMs = performance.now();
    try {
      const method = waits ? AwaitRecall : Heartbeat;
      const answer = await this.#port.unary(method, request, this.#ended.signal);
      this.#recall(answer);
      if (wantsLease) this.#leaseEndMs = sentMs + answer.leaseMs * USED_SHARE;
    } catch (error) {
      if (this.hasEnded) return;
      if (!hasReason(error, "SESSION_ENDED")) throw error;
      this.noteExpired();
    }
  }

  #recall({ term, sequence, recalledPaths }: HeartbeatResponse): void {
    this.#confirmed = { term, sequence };
    if (recalledPaths.length === 0) return;
    this.#stamp += 1;
    if (recalledPaths.includes("/") || (this.#recalled.size > RECALLS_MAX && !this.#compact())) {
      this.#recalled.clear();
      this.#recalled.set("", this.#stamp);
    } else {
      for (const path of recalledPaths) this.#recalled.set(path, this.#stamp);
    }
  }

  /**
   * Widens the recalls of rows to their directories, so that a busy one costs no other its pages.
   * @returns whether that has made enough room
   */
  #compact(): boolean {
    for (const [path, stamp] of this.#recalled) {
      const pages = pagesAbove(path);
      if (pages === null) continue;
      this.#recalled.delete(path);
      this.#recalled.set(pages, Math.max(stamp, this.#recalled.get(pages) ?? 0));
    }
    return this.#recalled.size <= RECALLS_MAX / 2;
  }

  /** A call has failed with the reason SESSION_ENDED. */
  noteExpired(): void {
    if (this.hasEnded) return;
    this.#ended.abort();
    mark("session.expired");
    this.#options.onExpired?.();
  }

  /** Releases all locks. If no master answers, they end with the timeout. */
  async close(): Promise<void> {
    if (this.hasEnded) return;
    this.#ended.abort();
    await settlesWithin(this.#port.unary(CloseSession, { sessionId: this.id }, null), CLOSE_MS);
  }
}
