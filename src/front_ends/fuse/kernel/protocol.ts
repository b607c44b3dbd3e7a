/**
 * Numbers of the kernel's FUSE protocol, version 7.31, as Linux documents them in
 * include/uapi/linux/fuse.h. Newer kernels speak this version when they are asked to.
 * @module
 */

export const PROTOCOL_MAJOR = 7;
/** The minor version that this code speaks; 31 brings what it needs, in Linux 5.4. */
export const PROTOCOL_MINOR = 31;

export const OPCODE = {
  LOOKUP: 1,
  FORGET: 2,
  GETATTR: 3,
  SETATTR: 4,
  READLINK: 5,
  SYMLINK: 6,
  MKNOD: 8,
  MKDIR: 9,
  UNLINK: 10,
  RMDIR: 11,
  RENAME: 12,
  LINK: 13,
  OPEN: 14,
  READ: 15,
  WRITE: 16,
  STATFS: 17,
  RELEASE: 18,
  FSYNC: 20,
  SETXATTR: 21,
  GETXATTR: 22,
  LISTXATTR: 23,
  REMOVEXATTR: 24,
  FLUSH: 25,
  INIT: 26,
  OPENDIR: 27,
  READDIR: 28,
  RELEASEDIR: 29,
  FSYNCDIR: 30,
  GETLK: 31,
  SETLK: 32,
  SETLKW: 33,
  ACCESS: 34,
  CREATE: 35,
  INTERRUPT: 36,
  DESTROY: 38,
  BATCH_FORGET: 42,
  FALLOCATE: 43,
  READDIRPLUS: 44,
  RENAME2: 45,
} as const;

/** The mode of FALLOCATE that leaves the length as it is. */
export const ALLOCATE_KEEP_SIZE = 1;

/** Abilities that both sides of a connection agree on in INIT. */
export const INIT_FLAG = {
  ASYNC_READ: 1 << 0,
  POSIX_LOCKS: 1 << 1,
  /** OPEN and CREATE carry O_TRUNC, instead of a SETATTR that follows. */
  ATOMIC_O_TRUNC: 1 << 3,
  BIG_WRITES: 1 << 5,
  FLOCK_LOCKS: 1 << 10,
  DO_READDIRPLUS: 1 << 13,
  /** The parts of a direct read or write are sent at once. */
  ASYNC_DIO: 1 << 15,
  PARALLEL_DIROPS: 1 << 18,
  MAX_PAGES: 1 << 22,
  /**
   * Writing and changing the owner clear set-user-id bits here. Without this the kernel asks for
   * the capabilities of a file before each write.
   */
  HANDLE_KILLPRIV_V2: 1 << 28,
  /** There is a second word of flags. */
  INIT_EXT: 1 << 30,
} as const;

/** The second word. Older kernels ignore it. */
export const INIT_FLAG_2 = {
  /** Since Linux 6.6: files that are open for direct I/O can have shared mappings. */
  DIRECT_IO_ALLOW_MMAP: 1 << 4,
  /** Since Linux 6.9: an open may name a backing file. */
  PASSTHROUGH: 1 << 5,
} as const;

/** The ioctls of /dev/fuse that register a backing file, and drop it. */
export const BACKING_IOCTL = { OPEN: 0x4010_e501, CLOSE: 0x4004_e502 } as const;

export const READ_FLAG = {
  /** The read names its program, which only direct reads do. */
  LOCK_OWNER: 1 << 1,
} as const;

export const WRITE_FLAG = {
  /** The kernel writes changed pages back, and has guessed the descriptor. */
  CACHE: 1 << 0,
  /** The write names its program, which only direct writes do. */
  LOCK_OWNER: 1 << 1,
} as const;

/** Flags in the answer to OPEN and CREATE. */
export const OPEN_FLAG = {
  DIRECT_IO: 1 << 0,
  /** Pages that the kernel has of this file are still right. */
  KEEP_CACHE: 1 << 1,
  /** Closing this descriptor sends no FLUSH; ignored before Linux 5.16. */
  NO_FLUSH: 1 << 5,
  /** Reads and mappings go to a backing file. Not together with `KEEP_CACHE`. */
  PASSTHROUGH: 1 << 7,
} as const;

/** A GETATTR names the open file for whose read or seek it asks. */
export const GETATTR_HANDLE = 1;

/** Which fields of a SETATTR count. */
export const ATTRIBUTE_FLAG = {
  MODE: 1 << 0,
  UID: 1 << 1,
  GID: 1 << 2,
  SIZE: 1 << 3,
  ATIME: 1 << 4,
  MTIME: 1 << 5,
  HANDLE: 1 << 6,
  ATIME_NOW: 1 << 7,
  MTIME_NOW: 1 << 8,
} as const;

/** Bits of open(2) on Linux; the same on all architectures that Node supports, but O_DIRECT. */
export const OPEN_MODE = {
  ACCESS_MASK: 0o3,
  READ_ONLY: 0,
  WRITE_ONLY: 1,
  READ_WRITE: 2,
  EXCLUSIVE: 0o200,
  TRUNCATE: 0o1000,
  APPEND: 0o2000,
  /** O_DSYNC, which is also a part of O_SYNC. */
  DATA_SYNC: 0o10000,
} as const;

/** Bits of renameat2(2). */
export const RENAME_FLAG = { NO_REPLACE: 1, EXCHANGE: 2 } as const;

/** Types of files in a mode, and, shifted right by 12, in a directory entry. */
export const FILE_TYPE = {
  fifo: 0o010000,
  characterDevice: 0o020000,
  directory: 0o040000,
  blockDevice: 0o060000,
  file: 0o100000,
  symlink: 0o120000,
  socket: 0o140000,
} as const;
export const FILE_TYPE_MASK = 0o170000;

/** F_RDLCK, F_WRLCK and F_UNLCK, at their numbers. */
export const LOCK_TYPES = ["shared", "exclusive", "unlock"] as const;
/** In a lock request: it comes from flock(2). */
export const LOCK_FLOCK = 1;
/** The code of a notification that drops attributes and pages of a node. */
export const NOTIFY_INVAL_INODE = 2;
/** The code of a notification that puts bytes into a node's pages, and extends it to their end. */
export const NOTIFY_STORE = 4;
/** The code of a notification after which all unanswered requests come again; Linux 6.9. */
export const NOTIFY_RESEND = 7;
/** The top bit of such a request's number, within its last byte. */
export const RESENT_BIT = 0x80;

/** The node of the mounted directory. */
export const ROOT_NODE = 1;

/** Most bytes that a READ or WRITE carries: 256 pages, the kernel's limit. */
export const TRANSFER_BYTES_MAX = 1024 * 1024;
/**
 * The kernel refuses a read of the device into less than a WRITE needs: its data, the request's
 * header of 40 bytes, and the 40 bytes that describe the write. Names are shorter.
 */
export const REQUEST_BYTES_MAX = TRANSFER_BYTES_MAX + 4096;
