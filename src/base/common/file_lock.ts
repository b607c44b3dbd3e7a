/**
 * Advisory locks of one file, by the rules of flock(2) and fcntl(2). Pure.
 * @module
 */

/** The end of a lock that covers the rest of the file, however it grows. */
export const TO_END = Number.MAX_SAFE_INTEGER;

export type LockRange = {
  /** Locks of one owner in one session never conflict; a new one replaces the old in its range. */
  readonly owner: bigint;
  /** As on Linux, locks of flock(2) and of fcntl(2) do not see each other. */
  readonly family: "flock" | "posix";
  readonly type: "shared" | "exclusive" | "unlock";
  readonly startBytes: number;
  /** Exclusive. */
  readonly endBytes: number;
  /** Only reported to others. */
  readonly pid: number;
};

export type FileLock = LockRange & { readonly sessionId: bigint };

function hasSameOwner(a: FileLock, b: FileLock): boolean {
  return a.sessionId === b.sessionId && a.owner === b.owner && a.family === b.family;
}

/** A held lock that keeps the wanted one from being granted. */
export function conflictOf(held: readonly FileLock[], wanted: FileLock): FileLock | null {
  if (wanted.type === "unlock") return null;
  const conflicts = (lock: FileLock) =>
    lock.family === wanted.family &&
    !hasSameOwner(lock, wanted) &&
    (lock.type === "exclusive" || wanted.type === "exclusive") &&
    lock.startBytes < wanted.endBytes &&
    wanted.startBytes < lock.endBytes;
  return held.find(conflicts) ?? null;
}

/** The locks after a grant or release. The owner's ranges are split and merged as needed. */
export function withLock(held: readonly FileLock[], change: FileLock): FileLock[] {
  const locks: FileLock[] = [];
  let { startBytes, endBytes } = change;
  for (const lock of held) {
    const touches = lock.startBytes <= change.endBytes && change.startBytes <= lock.endBytes;
    if (!touches || !hasSameOwner(lock, change)) {
      locks.push(lock);
    } else if (lock.type === change.type) {
      startBytes = Math.min(startBytes, lock.startBytes);
      endBytes = Math.max(endBytes, lock.endBytes);
    } else {
      if (lock.startBytes < change.startBytes) locks.push({ ...lock, endBytes: change.startBytes });
      if (lock.endBytes > change.endBytes) locks.push({ ...lock, startBytes: change.endBytes });
    }
  }
  return change.type === "unlock" ? locks : [...locks, { ...change, startBytes, endBytes }];
}
