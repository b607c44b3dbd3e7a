/**
 * Finds what is in a local folder after somebody has renamed or replaced the folder.
 * @module
 */
import { constants, existsSync, readlinkSync } from "node:fs";
import { codeOf } from "../../base/common/errors.ts";
import { GroupSync } from "../../base/world/shared_calls.ts";
import { nullIfNowhere } from "./local_errors.ts";
import { type FileHandle, open } from "./local_fs.ts";

/** Flag of Linux: opens a file of any kind only to refer to it, not to read or write it. */
export const O_PATH = 0o10000000;
const HANDLES = "/proc/self/fd";
const HAS_HANDLES = process.platform === "linux" && existsSync(HANDLES);

export type HeldFolder = {
  /** Leads to the folder until it is closed, whatever its name is by then (on Linux). */
  readonly path: string;
  /** Its path without links, from the kernel's memory; null where that does not tell. */
  realPath(): string | null;
  /**
   * Makes new names in the folder durable. Some network file systems refuse this for folders, and
   * leave it to their server.
   */
  sync(): Promise<void>;
  /** Nobody need wait for this, since it writes nothing. */
  close(): void;
};

/** EBADF: only what is open for writing can be synced. */
export function isSyncNotOffered(error: unknown): boolean {
  return /^(EINVAL|EBADF|ENOSYS|ENOTSUP|EOPNOTSUPP)$/.test(codeOf(error));
}

export async function synced(handle: FileHandle): Promise<void> {
  try {
    await handle.sync();
  } catch (error) {
    if (!isSyncNotOffered(error)) throw error;
  }
}

/** Opening a folder has an NFS client ask its server for the names in it again. */
export async function holdFolder(path: string): Promise<HeldFolder> {
  return (await holdTogether(path, 1))();
}

/** Opens a folder for several changes, which share its syncs. @returns gives each its hold */
export async function holdTogether(path: string, holderCount: number): Promise<() => HeldFolder> {
  const handle = await open(path, constants.O_RDONLY | constants.O_DIRECTORY);
  // A handle reports a failure once, and it may concern any holder.
  let synchronized = Promise.resolve();
  const syncs = new GroupSync(() => {
    synchronized = synchronized.then(() => synced(handle));
    return synchronized;
  });
  const closed = new Set<HeldFolder>();
  return () => {
    const hold: HeldFolder = {
      path: HAS_HANDLES ? `${HANDLES}/${handle.fd}` : path,
      realPath: () => (HAS_HANDLES ? readlinkSync(hold.path) : null),
      sync: () => syncs.run(),
      close() {
        if (closed.add(hold).size === holderCount) handle.close().catch(() => undefined);
      },
    };
    return hold;
  };
}

/** Calls that share a handle. They follow a folder that others move away, so they are few. */
const SHARING_MAX = 32;

type Shared = {
  readonly folder: Buffer;
  /** Null when the folder is gone. */
  readonly handle: Promise<FileHandle | null>;
  begunCount: number;
  endedCount: number;
};

/**
 * Lets the calls of one change work on names in the folders that hold them now. A call that comes
 * late does not meet a new folder of the same path (on Linux with /proc).
 */
export class HeldNames {
  #latest: Shared | null = null;

  /**
   * @param path absolute; as bytes, since names need not be UTF-8
   * @param work gets another path to the same entry
   * @returns null when the folder is gone
   */
  async at<T>(path: Buffer, work: (held: Buffer) => Promise<T>): Promise<T | null> {
    if (!HAS_HANDLES) return work(path);
    const nameAt = path.lastIndexOf("/") + 1;
    const shared = this.#join(path.subarray(0, nameAt));
    let handle: FileHandle | null = null;
    try {
      handle = await shared.handle;
      if (handle === null) return null;
      const folder = Buffer.from(`${HANDLES}/${handle.fd}/`);
      return await work(Buffer.concat([folder, path.subarray(nameAt)]));
    } catch (error) {
      // Messages name the path that users know.
      if (error instanceof Error && "path" in error) error.path = path.toString();
      throw error;
    } finally {
      if (++shared.endedCount === shared.begunCount) await handle?.close();
    }
  }

  #join(folder: Buffer): Shared {
    const latest = this.#latest;
    const isOpen = latest !== null && latest.endedCount < latest.begunCount;
    if (isOpen && latest.begunCount < SHARING_MAX && latest.folder.equals(folder)) {
      latest.begunCount += 1;
      return latest;
    }
    const handle = open(folder, O_PATH | constants.O_DIRECTORY).catch(nullIfNowhere);
    this.#latest = { folder, handle, begunCount: 1, endedCount: 0 };
    return this.#latest;
  }
}
