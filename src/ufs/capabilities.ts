/**
 * Capabilities of under stores beyond `UnderFileSystem`. A driver has a capability whole, or not.
 *
 * | | `paging` | `clock` | `objects` | `root` | `disks` | `writeBack` | `blocks` |
 * |---|---|---|---|---|---|---|---|
 * | local | ✓ | ✓ | | ✓ | ✓ | ✓ | |
 * | HDFS | ✓ | ✓ | | ✓ | | | ✓ |
 * | buckets (s3/s3_traits.ts) | ✓ | ✓ | ✓ | | | | |
 * | web server | ✓ | | | | | | |
 * @module
 */

import type { ObjectHeaders } from "../common/object_headers.ts";
import type { StagedObject, StagedUpload } from "../common/staging.ts";
import type {
  Confirm,
  PageValidator,
  TakePiece,
  UfsPlace,
  UfsPublishing,
  UfsReader,
  UfsStaging,
  UfsStagingWriter,
  UfsSyncing,
  UfsTree,
} from "./under_file_system.ts";
import type { StoreVersion } from "./version.ts";

export type Capabilities = {
  readonly paging?: Paging;
  readonly clock?: OwnClock;
  readonly objects?: Objects;
  /** Buckets that speak S3's protocol. */
  readonly headers?: Headers;
  readonly root?: RootFolder;
  readonly disks?: Disks;
  readonly writeBack?: WriteBack;
  readonly blocks?: Blocks;
};

export interface Paging {
  /**
   * Like `list`, for directories of any size: passes the children in pieces, in any order, and
   * waits for `take` before it reads the next. If a file and a directory have the same name, the
   * file comes first.
   * @returns false when the path is not a directory, or no longer after some pieces
   */
  listInPieces(path: string, take: TakePiece): Promise<boolean>;
}

export interface OwnClock {
  /** How far the store's clock is ahead of this host's. */
  clockOffsetMs(): Promise<number>;
}

export type PutOrder = {
  readonly path: string;
  /** The only version that may be replaced; "" for none. Undefined: any. */
  readonly replacedEtag: string | undefined;
  readonly headers: ObjectHeaders;
};

/** A small object in the memory of another process, which sends it on behalf of `publish`. */
export type HeldObject = {
  readonly kind: "held";
  /** @throws RockpoolError the store's; with the reason RESEND once the holder is gone */
  readonly put: (order: PutOrder, confirm?: Confirm) => Promise<string>;
  readonly release: () => void;
};

export type Publishable = StagedObject | HeldObject;

/** A bucket: flat keys, conditional requests, and no native rename. */
export interface Objects {
  /**
   * Lists a bounded part of the tree below `top` in few requests: the directory `first` and those
   * that follow it, depth first. Any directory may be left out.
   */
  listTree(place: { readonly top: string; readonly first: string }): Promise<UfsTree>;
  /**
   * Lists a directory again without parsing it, several pages at a time.
   * @param pages of all pieces of one listing
   * @returns true only if nothing has changed
   */
  isListedAs(path: string, pages: readonly PageValidator[]): Promise<boolean>;
  /**
   * Called before the store is mounted for writing.
   * @throws RockpoolError FAILED_PRECONDITION when it lacks calls that safe changes need
   */
  requireSafeChanges(): Promise<void>;
  /** Stages an object so that `publish` need not copy it. */
  stage(stagingPath: string, options: UfsStaging): UfsStagingWriter;
  /**
   * Gives staged bytes their name. Can be repeated.
   * @param staged null: only looks whether an earlier call has done it
   * @returns the fingerprint; null when there is nothing to publish
   * @throws RockpoolError ALREADY_EXISTS when the precondition fails
   */
  publish(staged: Publishable | null, path: string, options: UfsPublishing): Promise<string | null>;
  /** Sends the request of a `HeldObject`, once. @returns the etag; "" if the store tells none */
  put(order: PutOrder, bytes: Uint8Array, key: string, signal: AbortSignal): Promise<string>;
  discard(upload: StagedUpload): Promise<void>;
  /**
   * Like `open`, without a request: each read has the version as its condition, and fails unless
   * the answer confirms it.
   * @param onThrottled called when the store asks for fewer requests
   */
  openVersion(path: string, version: StoreVersion, onThrottled: () => void): Promise<UfsReader>;
}

export type ObjectVersion = {
  readonly path: string;
  /** "": any version. */
  readonly fingerprint: string;
  readonly modifiedMs: number;
};

/** Objects have headers, user metadata and perhaps tags. */
export interface Headers {
  /** Those that an earlier read or `fetch` has seen. */
  known(version: ObjectVersion): ObjectHeaders | undefined;
  /** None when the store has another version. */
  fetch(version: ObjectVersion, withTags: boolean): Promise<ObjectHeaders>;
  /** Does nothing when the store has another version, or refuses tags. */
  setTags(version: ObjectVersion, tags: ReadonlyMap<string, string>): Promise<void>;
}

/** The store is a real folder. That can be missing, and must not look empty then. */
export interface RootFolder {
  /**
   * Mount point of the disk on which the store's files were seen, or the location of a folder in
   * HDFS that was seen; null before. Looks at no disk.
   */
  knownDisk(): Promise<string | null>;
  /** Notes what the leader calls its `knownDisk`, unless files were seen here. */
  expectDisk(mountPoint: string | null): Promise<void>;
  /**
   * Called before a path counts as free.
   * @throws RockpoolError UNAVAILABLE while the folder is missing
   */
  requireFolder(): Promise<void>;
  /** Makes the folder for a new cluster, if it had files of an earlier one and is gone. */
  beginAnew(): Promise<void>;
  /**
   * Looks for what was moved to or below a path, whatever its time of modification.
   * @param sinceMs by the store's clock
   * @returns its path; null when there is none
   */
  findArrived(path: string, sinceMs: number): Promise<string | null>;
}

/** The store lies on file systems that this host has mounted. */
export interface Disks {
  /** Mount point of a disk that held the path and is not mounted now; null when there is none. */
  missingDisk(path: string): Promise<string | null>;
  /** The folder of a known disk within the store that holds a path, or null. Looks at no disk. */
  innerDiskOf(path: string): Promise<string | null>;
  /** The store's folder without symbolic links; null when it is gone. */
  realRoot(): Promise<string | null>;
  /** Whether a path below the root is a symbolic link. */
  isLink(path: string): Promise<boolean>;
}

/** The store shows changes before they are durable. */
export interface WriteBack {
  /** Makes durable what can be seen at a path, or that nothing is there. */
  sync(path: string, how?: UfsSyncing): Promise<void>;
}

/** Files consist of blocks on hosts. */
export interface Blocks {
  /** The hosts that have a file, piece by piece from its start. */
  placesOf(path: string): Promise<readonly UfsPlace[]>;
  /** Whether others hold a file open, whose version then does not show all its bytes. */
  isBeingWritten(path: string): Promise<boolean>;
}
