/**
 * Locks a folder for one process at a time, with a file that names the process.
 *
 * The file contains "<pid> <start time of the process> <place>", so that a reused pid is
 * recognised. A crash needs no clean-up: the lock of a process that is gone, or that has ended as a
 * zombie, is taken over.
 *
 * The place tells a start of a machine and a container, since processes of other ones are not
 * visible here. Their locks count as left behind when nothing has touched the file for 7 s; a live
 * process touches it every 2 s.
 *
 * Several processes may want to take over a lock at the same moment. The one that makes the file
 * `<lock>.<digest of the old content>.new` may replace the lock, if it still has that content. The
 * other ones then find the lock of a live process.
 *
 * That takes two pages of the disk. On a disk that gets full, the file `<lock>.room` keeps them.
 * @module
 */
import { createHash, randomBytes } from "node:crypto";
import {
  existsSync,
  linkSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  statfsSync,
  statSync,
  utimes,
  writeFileSync,
} from "node:fs";
import { codeOf, RockpoolError } from "../common/errors.ts";
import { bootId } from "./boot_id.ts";
import { isDiskFull, namingFullDisk } from "./full_disk.ts";

/** Z: a zombie, which has ended but was not waited for. X: dead. */
const ENDED_STATES: ReadonlySet<string | undefined> = new Set(["Z", "X"]);
const TOUCH_MS = 2000;
/** Longer than a busy process lets its timers wait. */
const UNTOUCHED_MS = 7000;
const LOOK_MS = 250;
/** More than the clocks of two hosts should. */
const CLOCKS_DIFFER_MS = 60_000;
/** Each takes some system calls. A process that takes over a lock needs few of them, too. */
const ATTEMPTS_MAX = 1000;
/** Errors of file systems that have no hard links, or allow only the owner to make them. */
const NO_LINKS = /^(EPERM|EOPNOTSUPP|ENOTSUP|ENOSYS|EMLINK)$/;

/**
 * Start time of a process from its /proc/PID/stat, in the kernel's units; null when it has ended.
 * The state is that of the first thread. If that has ended but others still run, perhaps blocked in
 * a write to the disk, the process counts as running.
 */
export function startOfRunning(stat: string): string | null {
  // The name in parentheses may contain blanks. After it come the state (3rd field), the number of
  // threads (20th) and the start time (22nd).
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const hasEnded = ENDED_STATES.has(fields[0]) && !(Number(fields[17]) > 1);
  return hasEnded ? null : (fields[19] ?? "unknown");
}

/** Start time of a process; null when it does not run. */
function startOf(pid: number): string | null {
  try {
    return startOfRunning(readFileSync(`/proc/${pid}/stat`, "utf8"));
  } catch (error) {
    if (existsSync("/proc/self/stat")) return null;
    return isAlive(pid, error) ? "unknown" : null;
  }
}

/** For systems without /proc: signal 0 tells whether the process exists. */
function isAlive(pid: number, cause: unknown): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    const code = error instanceof Error && "code" in error ? error.code : cause;
    return code === "EPERM";
  }
}

export type LockWords = {
  /** Subject of the error, for example "The journal folder /journal". */
  readonly subject: string;
  /** Advice when another process has the lock. */
  readonly remedy: string;
};

export type FolderLockOptions = LockWords & {
  /**
   * Called with the pid of the process that left its lock behind; 0 when the lock does not name it.
   */
  readonly onTakenOver: (pid: number) => void;
  /** Whether space is kept for the next process to take the lock over. Default: false. */
  readonly reservesSpace?: boolean;
};

/** Makes a file, which others see only with its content. @returns false when it exists */
function makeNew(path: string, content: string): boolean {
  const beside = `${path}.${randomBytes(6).toString("hex")}.new`;
  try {
    writeFileSync(beside, content, { flag: "wx" });
    linkSync(beside, path);
    return true;
  } catch (error) {
    if (codeOf(error) === "EEXIST") return false;
    if (!NO_LINKS.test(codeOf(error))) throw error;
  } finally {
    rmSync(beside, { force: true });
  }
  try {
    writeFileSync(path, content, { flag: "wx" });
    return true;
  } catch (error) {
    if (codeOf(error) === "EEXIST") return false;
    throw error;
  }
}

/** Empty on systems without /proc. */
function placeOfThisProcess(): string {
  try {
    return `${bootId()}/${readlinkSync("/proc/self/ns/pid")}`;
  } catch (error) {
    if (codeOf(error) === "") throw error;
    return "";
  }
}

/** Content of a file; null when there is none. */
function contentOf(path: string): string | null {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    if (codeOf(error) === "ENOENT") return null;
    throw error;
  }
}

type Holder = { readonly pid: number; readonly isRunning: boolean; readonly isElsewhere: boolean };

/** The process that a lock names, and whether it runs. */
function holderOf(path: string, content: string): Holder {
  const [pidText = "", start = "", place = ""] = content.split(" ");
  const pid = Number(pidText);
  if (!Number.isInteger(pid) || pid <= 0) return { pid: 0, isRunning: false, isElsewhere: false };
  const isElsewhere = place !== "" && place !== placeOfThisProcess();
  return { pid, isRunning: isElsewhere ? isTouched(path) : startOf(pid) === start, isElsewhere };
}

/** Waits until something touches the file, or has not done so for too long. */
function isTouched(path: string): boolean {
  const touchedMs = () => statSync(path, { throwIfNoEntry: false })?.mtimeMs;
  const beforeMs = touchedMs();
  if (beforeMs === undefined || Date.now() - beforeMs > UNTOUCHED_MS + CLOCKS_DIFFER_MS)
    return false;
  const sleeper = new Int32Array(new SharedArrayBuffer(4));
  for (let waitedMs = 0; waitedMs < UNTOUCHED_MS; waitedMs += LOOK_MS) {
    Atomics.wait(sleeper, 0, 0, LOOK_MS);
    if (touchedMs() !== beforeMs) return true;
  }
  return false;
}

/** Shows other containers and hosts that this process lives. @returns a function that ends it */
function keepTouching(path: string): () => void {
  let isTouching = false;
  const timer = setInterval(() => {
    // Calls to a disk that hangs would take all threads of the pool.
    if (isTouching) return;
    isTouching = true;
    const now = new Date();
    utimes(path, now, now, () => {
      isTouching = false; // a disk that fails is noticed elsewhere
    });
  }, TOUCH_MS);
  timer.unref();
  return () => clearInterval(timer);
}

/** Replaces the lock of a process that is gone. @returns false when another process does so */
function takeOver(path: string, old: string, mine: string): boolean {
  const digest = createHash("sha256").update(old).digest("hex").slice(0, 16);
  const claim = `${path}.${digest}.new`;
  if (!makeNew(claim, mine)) {
    const claimant = contentOf(claim);
    if (claimant !== null && !holderOf(claim, claimant).isRunning) rmSync(claim, { force: true });
    return false;
  }
  try {
    if (contentOf(path) !== old) return false;
    const beside = `${claim}.${process.pid}.new`;
    writeFileSync(beside, mine);
    renameSync(beside, path);
    return true;
  } finally {
    rmSync(claim, { force: true });
  }
}

/**
 * Locks a folder for this process, with a file at `path` inside it.
 * @returns a function that releases the lock
 * @throws RockpoolError UNAVAILABLE when a live process has the lock; RESOURCE_EXHAUSTED
 */
export function lockFolderAt(path: string, options: FolderLockOptions): () => void {
  const reservePath = `${path}.room`;
  const take = () => namingFullDisk(path, () => lock(path, options));
  let unlock: () => void;
  try {
    unlock = take();
  } catch (error) {
    if (!isDiskFull(error) || !existsSync(reservePath)) throw error;
    rmSync(reservePath, { force: true });
    try {
      unlock = take();
    } finally {
      reserveSpace(reservePath, path);
    }
  }
  if (options.reservesSpace === true) reserveSpace(reservePath, path);
  return () => {
    rmSync(reservePath, { force: true });
    unlock();
  };
}

/**
 * Looks at a lock without writing anything.
 * @throws RockpoolError UNAVAILABLE when a live process has it
 */
export function requireUnlockedAt(path: string, words: LockWords): void {
  const holder = holderOf(path, contentOf(path) ?? "");
  if (holder.isRunning) throw heldBy(holder, words);
}

function heldBy({ pid, isElsewhere }: Holder, { subject, remedy }: LockWords): RockpoolError {
  const where = isElsewhere ? " of another container or host" : "";
  return new RockpoolError("UNAVAILABLE", `${subject} is open in process ${pid}${where}`, remedy);
}

/** Takes as much of two pages as the disk of a lock has. */
function reserveSpace(reservePath: string, lockPath: string): void {
  try {
    writeFileSync(reservePath, Buffer.alloc(2 * statfsSync(lockPath).bsize));
  } catch (error) {
    if (codeOf(error) === "") throw error;
  }
}

function lock(path: string, options: FolderLockOptions): () => void {
  const start = startOf(process.pid) ?? "unknown";
  const mine = `${process.pid} ${start} ${placeOfThisProcess()}`.trimEnd();
  const held = () => {
    const stopTouching = keepTouching(path);
    return () => {
      stopTouching();
      if (contentOf(path) === mine) rmSync(path, { force: true });
    };
  };
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    if (makeNew(path, mine)) return held();
    const old = contentOf(path);
    if (old === null) continue; // it was released meanwhile
    const holder = holderOf(path, old);
    if (holder.isRunning && contentOf(path) === old) throw heldBy(holder, options);
    if (holder.isRunning || !takeOver(path, old, mine)) continue;
    options.onTakenOver(holder.pid);
    return held();
  }
  throw new RockpoolError(
    "UNAVAILABLE",
    `The lock ${path} changes hands all the time`,
    options.remedy,
  );
}
