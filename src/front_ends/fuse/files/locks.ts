/**
 * flock(2) and fcntl(2) locks. The masters decide all conflicts, also among programs of this host.
 *
 * A file is committed before a lock is released, and read anew after one is taken.
 * @module
 */

import { hasReason, isRockpoolError } from "../../../base/common/errors.ts";
import { type FileLock, type LockRange, TO_END, withLock } from "../../../base/common/file_lock.ts";
import type { MapView } from "../../../base/common/transient_map.ts";
import { Semaphore } from "../../../base/world/concurrency.ts";
import { sleep } from "../../../base/world/waiting.ts";
import type { Session } from "../../../client/session/session.ts";
import type { Cluster, LockHolder } from "../cluster.ts";
import { FuseError, hasCode } from "../kernel/errno.ts";
import { type LockRow, type Recorder, type SavedTable, sourceOf } from "../recovery/rows.ts";
import type { Handle } from "./handle.ts";
import type { OpenFile } from "./open_file.ts";

const RETRY_MS = 200;

/** An owner of locks on one file. */
type Holder = LockHolder &
  Pick<LockRange, "owner" | "family"> & {
    readonly key: number;
    readonly nodeId: bigint;
    /** The open by which it has last locked. */
    handle: Handle;
    /** Includes locks whose outcome is unknown. */
    locks: readonly FileLock[];
  };

type FileLocks = { readonly turns: Semaphore; readonly holders: Set<Holder> };

function unlockAll({ owner, family }: Pick<LockRange, "owner" | "family">): LockRange {
  return { owner, family, type: "unlock", startBytes: 0, endBytes: TO_END, pid: 0 };
}

function rowOf({ handle, identity, session, owner, family, nodeId, locks }: Holder): LockRow {
  return { handle: handle.number, identity, sessionId: session.id, owner, family, nodeId, locks };
}

/** The lock is granted by now. If the open version is gone, its reads report that. */
async function showGrowth({ file, identity }: Handle): Promise<void> {
  try {
    await file.showGrowth(identity);
  } catch (error) {
    if (!hasCode(error, "ESTALE")) throw error;
  }
}

export class Locks {
  readonly #cluster: Cluster;
  readonly #byFile = new WeakMap<OpenFile, FileLocks>();
  readonly #recorder: Recorder;
  readonly #byKey = new Map<number, Holder>();
  #lastKey = 0;

  constructor(cluster: Cluster, recorder: Recorder) {
    this.#cluster = cluster;
    this.#recorder = recorder;
    recorder.register("locks", sourceOf(this.#byKey, rowOf));
  }

  restore(
    { rows, lastKey }: SavedTable<LockRow>,
    handles: MapView<number, Handle>,
    sessionOf: (id: bigint) => Session,
  ): void {
    this.#lastKey = lastKey;
    for (const [key, row] of rows) {
      const handle = handles.get(row.handle);
      if (handle === undefined) continue; // the masters have refused its release
      const holder = { ...row, key, handle, session: sessionOf(row.sessionId) };
      this.#locksOf(handle.file).holders.add(holder);
      this.#cluster.lockHolders.add(holder);
      this.#byKey.set(key, holder);
    }
  }

  async test({ file, client }: Handle, lock: LockRange): Promise<LockRange | null> {
    const session = await this.#cluster.session();
    return this.#inTurn(file, () => client.files.sessions.conflictOf(session, file.node, lock));
  }

  /**
   * @param signal ends the wait; null: do not wait
   * @throws FuseError EAGAIN
   */
  async set(handle: Handle, lock: LockRange, signal: AbortSignal | null): Promise<void> {
    const { file, client, identity } = handle;
    const { nodeId } = file.node;
    const change = (range: LockRange) =>
      this.#inTurn(file, (holders) => this.#change(holders, handle, range));
    while (!(await change(lock))) {
      // As on Linux, a conversion gives the old lock up. Otherwise two would wait for each other.
      if (lock.family === "flock") await change(unlockAll(lock));
      if (signal === null) throw new FuseError("EAGAIN");
      await client.files.sessions.whenFree(await this.#cluster.session(), file.node, lock, signal);
    }
    if (lock.type === "unlock") return;
    await file.catchUp(identity).catch(async (error: unknown) => {
      // The descriptor can never show the newest version, so its program must not keep others out.
      if (file.backingId !== undefined) await change(unlockAll(lock));
      throw error;
    });
    if (handle.reads) await showGrowth(handle);
    if (file.node.nodeId === nodeId) return;
    // The file was evicted and reloaded, and others lock it under its new identity.
    await change(unlockAll(lock));
    await this.set(handle, lock, signal);
  }

  /** A process closes a descriptor, which ends its fcntl locks on the file. */
  flush({ file }: Handle, owner: bigint): Promise<void> | undefined {
    return this.#releaseAll(file, (holder) => holder.family === "posix" && holder.owner === owner);
  }

  /** Also ends fcntl locks, since the kernel sends no flush for a read-only descriptor. */
  release(handle: Handle): Promise<void> | undefined {
    return this.#releaseAll(handle.file, (holder) => holder.handle === handle);
  }

  #releaseAll(file: OpenFile, isMeant: (holder: Holder) => boolean): Promise<void> | undefined {
    if (!this.#byFile.has(file)) return undefined;
    return this.#inTurn(file, async (holders) => {
      for (const holder of [...holders].filter(isMeant))
        await this.#change(holders, holder.handle, unlockAll(holder));
    });
  }

  #locksOf(file: OpenFile): FileLocks {
    const locks = this.#byFile.get(file) ?? { turns: new Semaphore(1), holders: new Set() };
    this.#byFile.set(file, locks);
    return locks;
  }

  #inTurn<T>(file: OpenFile, work: (holders: Set<Holder>) => Promise<T>): Promise<T> {
    const locks = this.#locksOf(file);
    return locks.turns.run(() => work(locks.holders));
  }

  /** @returns false after a conflict */
  async #change(holders: Set<Holder>, handle: Handle, lock: LockRange): Promise<boolean> {
    const { file, identity } = handle;
    const { owner, family } = lock;
    const known = [...holders].find((one) => one.owner === owner && one.family === family);
    if (known === undefined && lock.type === "unlock") return true;
    // A killed program leaves its request behind, and nobody would release that lock.
    if (handle.isReleased && lock.type !== "unlock") throw new FuseError("EBADF");
    await file.commit().catch(() => undefined); // its writers report that
    const session = known?.session ?? (await this.#cluster.session());
    const holder = known ?? {
      key: ++this.#lastKey,
      identity,
      session,
      owner,
      family,
      nodeId: file.node.nodeId,
      handle,
      locks: [],
    };
    const before = holder.locks;
    holder.locks = withLock(before, { sessionId: session.id, ...lock });
    holder.handle = handle;
    // The next process must know of every lock that the masters may have granted.
    this.#byKey.set(holder.key, holder);
    this.#recorder.touch("locks", holder.key);
    this.#recorder.flush();
    try {
      if (await this.#send(holder, lock)) return true;
      holder.locks = before;
      return false;
    } catch (error) {
      if (known !== undefined || !hasReason(error, "SESSION_ENDED")) throw error;
      holder.locks = []; // it had nothing to lose
      return await this.#change(holders, handle, lock);
    } finally {
      for (const set of [holders, this.#cluster.lockHolders])
        if (holder.locks.length > 0) set.add(holder);
        else set.delete(holder);
      if (holder.locks.length === 0) this.#byKey.delete(holder.key);
      this.#recorder.touch("locks", holder.key);
    }
  }

  /** An unlock is repeated for as long as the session, and so the lock, may live. */
  async #send(holder: Holder, lock: LockRange): Promise<boolean> {
    const { session } = holder;
    const send = () =>
      this.#cluster.asOpener(holder.identity, (identity) =>
        this.#cluster.as(identity, (files) => files.sessions.tryLock(session, holder, lock)),
      );
    if (lock.type !== "unlock") return send();
    while (!session.hasEnded)
      try {
        return await send();
      } catch (error) {
        if (isRockpoolError(error, "UNAVAILABLE")) await sleep(RETRY_MS);
        else if (!session.hasEnded) throw error;
      }
    return true;
  }
}
