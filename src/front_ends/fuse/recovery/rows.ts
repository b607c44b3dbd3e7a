/**
 * The state that the next process of a mount needs: whatever the kernel can name in a request.
 * These types, with `FileStatus`, are the format of state_log.ts, which later builds must read.
 * @module
 */

import type { FileLock, LockRange } from "../../../base/common/file_lock.ts";
import type { Path } from "../../../base/common/path.ts";
import type { FileType, Instant, NewAttributes } from "../../../base/common/posix.ts";
import type { MapView } from "../../../base/common/transient_map.ts";
import type { FileStatus } from "../../../client/file_status.ts";
import type { DetachedFile } from "../../../client/write/detached_file.ts";
import type { Identity } from "../host/identities.ts";
import type { ErrnoName } from "../kernel/errno.ts";

export type NodeRow = {
  readonly inode: number;
  readonly nodeId: bigint;
  readonly type: FileType;
  readonly lookups: number;
  readonly parent: number | null;
  readonly name: string;
  readonly anchor: Path;
  readonly names: readonly (readonly [parent: number, name: string])[];
  readonly isUnlinked: boolean;
};

/** `content` is the bytes, or the name of their file in the spool. */
export type SavedScratch = { readonly content: Uint8Array | string; readonly lengthBytes: number };

export type SavedLease = DetachedFile & { readonly holder: Identity };

export type Range = { readonly start: number; readonly end: number };
/** Bytes of a file. `position` is that of the first one in their source. */
export type ExtentOf<Source> = Range & { readonly source: Source; readonly position: number };

export type SavedBuffer = {
  readonly scratch: SavedScratch;
  readonly pages: ReadonlyMap<number, number>;
  readonly ranges: readonly Range[];
  readonly truncatedBytes: number;
  readonly lengthMinBytes: number;
};

export type SavedDraft = {
  readonly author: Identity;
  readonly modified: Instant;
  readonly isSequential: boolean;
  readonly isAppendOnly: boolean;
  readonly hasOverwritten: boolean;
  readonly fence: bigint | undefined;
  readonly buffer: SavedBuffer;
  /** Read only: a lease with the first bytes of the file, in place of `extents`. */
  readonly base?: SavedLease | "creation" | undefined;
  /** The lease of a new file, which holds its name. */
  readonly creation?: SavedLease | undefined;
  /** The leased bytes. */
  readonly extents?: readonly ExtentOf<SavedLease>[];
  readonly attributes?: NewAttributes;
  /** The user who has set them, if it is not the author. */
  readonly setter?: Identity;
};

export type FileRow = {
  readonly status: FileStatus;
  readonly isRemoved: boolean;
  readonly awaitsStore: boolean;
  readonly wasEmptied: boolean;
  /** The user who writes its first content, until that is synced, or others write. */
  readonly creator: Identity | null;
  /** "volatile": there are changes that end with the process. */
  readonly draft: SavedDraft | "volatile" | null;
  /** Read only: these two take the place of a `draft` that is "volatile". */
  readonly leasedDraft?: SavedDraft | undefined;
  readonly extentDraft?: SavedDraft | undefined;
  /** The last append request that `status` or a saved draft contains. */
  readonly lastWrite: number;
  /** The bytes of a removed file. */
  readonly kept: SavedScratch | null;
  /** The kernel's id of the file that it reads in this one's place. */
  readonly backingId?: number | undefined;
};

export type HandleRow = {
  readonly node: number;
  readonly identity: Identity;
  readonly pid: number;
  readonly reads: boolean;
  readonly writes: boolean;
  readonly isDirect: boolean;
  readonly isExclusive: boolean;
  readonly isReleased: boolean;
  readonly request?: number | undefined;
  readonly change: "none" | "opened" | "mapped" | "written";
  readonly failure: { readonly code: ErrnoName; readonly isFinal: boolean } | null;
};

export type LockRow = Pick<LockRange, "owner" | "family"> & {
  readonly handle: number;
  readonly identity: Identity;
  readonly sessionId: bigint;
  readonly nodeId: bigint;
  readonly locks: readonly FileLock[];
};

/** The kernel may continue anywhere in the last answer: child `first + i` follows `names[i]`. */
export type Cursor = { readonly first: number; readonly names: readonly string[] };

/** Unanswered requests are among `pending`, or near `newest`. */
export type RequestsRow = { readonly newest: number; readonly pending: readonly number[] };

/** A request that has got ESTALE, so the kernel repeats its system call (names/retries.ts). */
export type FailedCall = {
  readonly kind: string;
  readonly name: string;
  readonly isWalked: boolean;
};
export type SavedRetry = readonly [pid: number, failed: FailedCall];

export type Rows = {
  /** `id` is random, and a part of each operation id. */
  readonly mount: {
    readonly id: bigint;
    readonly root: FileStatus;
    readonly retries?: readonly SavedRetry[];
  };
  readonly session: bigint;
  readonly requests: RequestsRow;
  readonly nodes: NodeRow;
  /** By node. */
  readonly files: FileRow;
  readonly handles: HandleRow;
  readonly locks: LockRow;
  readonly listings: { readonly node: number; readonly cursor: Cursor };
};

export type TableName = keyof Rows;

/** The key in a table with one row. */
export const ONLY = 0;

/** Reads rows from the live objects that they describe. */
export type RowSource<Row> = {
  keys(): Iterable<number>;
  /** Undefined for a deleted row. */
  rowOf(key: number): Row | undefined;
};

export function sourceOf<T, Row>(
  items: MapView<number, T>,
  rowOf: (item: T) => Row,
): RowSource<Row> {
  return {
    keys: () => items.keys(),
    rowOf(key) {
      const item = items.get(key);
      return item === undefined ? undefined : rowOf(item);
    },
  };
}

export function singleRow<Row>(rowOf: () => Row | undefined): RowSource<Row> {
  return { keys: () => [ONLY], rowOf };
}

/** `lastKey` counts deleted rows too, so that no number is given out twice. */
export type SavedTable<Row> = { readonly rows: Map<number, Row>; lastKey: number };
export type SavedState = { readonly [Name in TableName]: SavedTable<Rows[Name]> };

export interface Recorder {
  register<Name extends TableName>(table: Name, source: RowSource<Rows[Name]>): void;
  /** A row has changed. */
  touch(table: TableName, key: number): void;
  /** Writes the changed rows. Must precede whatever lets others rely on them. */
  flush(): void;
}

/** For a mount that ends with its process. */
export const NO_RECORDER: Recorder = { register() {}, touch() {}, flush() {} };
