/**
 * Sessions and advisory file locks, which hold among all clients and mounts.
 *
 *     const session = await files.sessions.open();
 *     await files.sessions.lock(session, await files.getStatus("/lock"));
 *     await files.guarded({ sessionId: session.id }).appendFile("/ledger", "…");
 *     await session.close();
 * @module
 */
import { randomBytes } from "node:crypto";
import { hostname } from "node:os";
import { hasReason, ignoring } from "../../base/common/errors.ts";
import { type LockRange, TO_END } from "../../base/common/file_lock.ts";
import { ClientSessions, LeasePurpose } from "../../network/proto/gen/sessions.ts";
import { lockFromWire, lockToWire } from "../../network/rpc/wire_lock.ts";
import type { FileStatus } from "../file_status.ts";
import type { MasterPort, Signal } from "../ports.ts";
import { LeasedPage } from "./leased_page.ts";
import { Session, type SessionOptions, type Watch } from "./session.ts";

const { OpenSession, LeaseDirectory, RenewDirectories, ReportListed } = ClientSessions.methods;
const { SetLock, TestLock, FindNode } = ClientSessions.methods;
/** The listing of a large directory is no sign of a failed leader. */
const AwaitRenewals = { ...RenewDirectories, isLongPoll: true };
const TIMEOUT_MS = 30_000;
const nullIfRefused = ignoring("NOT_FOUND", "INVALID_ARGUMENT", "PERMISSION_DENIED");

export type Purpose = keyof typeof LeasePurpose;

/** Fields that are left out are those of an exclusive flock(2). */
export type LockOptions = Partial<LockRange>;
type File = Pick<FileStatus, "nodeId">;

const WHOLE_FILE: LockRange = {
  owner: 0n,
  family: "flock",
  type: "exclusive",
  startBytes: 0,
  endBytes: TO_END,
  pid: 0,
};

function randomId(): bigint {
  return (randomBytes(8).readBigUInt64LE() >> 1n) | 1n;
}

function requestOf({ id }: Session, { nodeId }: File, options: LockOptions) {
  return { sessionId: id, nodeId, lock: lockToWire({ ...WHOLE_FILE, ...options }) };
}

export class Sessions {
  readonly #port: MasterPort;
  readonly #syncIntervalMs: number | undefined;
  #opened: Session[] = [];

  /** @param syncIntervalMs that of the client; left out: the masters' */
  constructor(port: MasterPort, syncIntervalMs?: number) {
    this.#syncIntervalMs = syncIntervalMs;
    this.#port = port;
  }

  async open(options: SessionOptions = {}): Promise<Session> {
    const { label = hostname(), timeoutMs = TIMEOUT_MS } = options;
    const sessionId = randomId();
    await this.#port.unary(OpenSession, { sessionId, label, timeoutMs }, null);
    return this.resume(sessionId, options);
  }

  /** Takes over the session of a process that has ended. It may turn out to have expired. */
  resume(sessionId: bigint, options: SessionOptions = {}): Session {
    const session = new Session(this.#port, sessionId, options);
    this.#opened = [...this.#opened.filter(({ hasEnded }) => !hasEnded), session];
    return session;
  }

  /**
   * Takes, converts or releases a lock. The session may be that of another user's client.
   * @returns false when another owner holds a conflicting one
   */
  async tryLock(session: Session, file: File, options: LockOptions = {}): Promise<boolean> {
    const operationId = { mostSignificantBits: randomId(), leastSignificantBits: randomId() };
    try {
      await this.#port.unary(SetLock, { operationId, ...requestOf(session, file, options) }, null);
      return true;
    } catch (error) {
      if (hasReason(error, "LOCKED")) return false;
      if (hasReason(error, "SESSION_ENDED")) session.noteExpired();
      throw error;
    }
  }

  /** Waits for a lock. @throws RockpoolError CANCELLED by the signal; it is not held then */
  async lock(
    session: Session,
    file: File,
    options: LockOptions = {},
    signal: Signal = null,
  ): Promise<void> {
    while (!(await this.tryLock(session, file, options)))
      await this.whenFree(session, file, options, signal);
  }

  async unlock(session: Session, file: File, options: LockOptions = {}): Promise<void> {
    await this.tryLock(session, file, { ...options, type: "unlock" });
  }

  /** Resolves when a lock could have been taken. */
  async whenFree(
    session: Session,
    file: File,
    options: LockOptions,
    signal: Signal,
  ): Promise<void> {
    const request = { waits: true, ...requestOf(session, file, options) };
    while ((await this.#port.unary(TestLock, request, signal)).conflict !== undefined);
  }

  /** A held lock that conflicts with this one. Its `pid` is 0 if it is of another session. */
  async conflictOf(
    session: Session,
    file: File,
    options: LockOptions = {},
  ): Promise<LockRange | null> {
    const { conflict } = await this.#port.unary(TestLock, requestOf(session, file, options), null);
    return conflict === undefined ? null : lockFromWire(conflict);
  }

  /** A page of a directory's children under one watch; null after a refusal. */
  async leasePage(
    path: string,
    startAfter: string,
    watch: Watch,
    purpose: Purpose = "LOOKUPS",
  ): Promise<LeasedPage | null> {
    const syncIntervalMs = this.#syncIntervalMs;
    const request = {
      path,
      startAfter,
      watch,
      syncIntervalMs,
      recallsNames: true,
      stamp: watch.stamp,
      purpose: LeasePurpose[purpose],
    };
    const sentMs = performance.now();
    const answer = await this.#port.unary(LeaseDirectory, request, null).catch(nullIfRefused);
    return answer?.rights === undefined ? null : new LeasedPage(request, answer, sentMs);
  }

  /** Renews the leases of directories. @returns a page without children for each, or null */
  async renewLeases(paths: readonly string[], watch: Watch): Promise<(LeasedPage | null)[]> {
    const request = { paths, watch, syncIntervalMs: this.#syncIntervalMs };
    const sentMs = performance.now();
    const { leases } = await this.#port.unary(AwaitRenewals, request, null);
    return leases.map((lease) =>
      lease.rights === undefined ? null : new LeasedPage({ startAfter: "", watch }, lease, sentMs),
    );
  }

  /** Names directories that were leased `AHEAD`, and have been listed since. */
  async reportListed(paths: readonly string[]): Promise<void> {
    await this.#port.unary(ReportListed, { paths, syncIntervalMs: this.#syncIntervalMs }, null);
  }

  /** Where a file or directory is now, in whatever version. @throws RockpoolError NOT_FOUND */
  async pathOf({ nodeId }: File): Promise<string> {
    return (await this.#port.unary(FindNode, { nodeId }, null)).path;
  }

  /** Closes the sessions that this client has opened. */
  async close(): Promise<void> {
    await Promise.all(this.#opened.map((session) => session.close()));
  }
}
