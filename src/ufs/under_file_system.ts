/**
 * Interface to under file systems, which store data permanently.
 *
 * Local directories, HDFS and stores of objects implement it, and all pass the same contract test.
 * Paths are absolute within the store, and begin with the root of the mount.
 * @module
 */

import type { ServerEncryption } from "../base/common/encryption.ts";
import { RockpoolError } from "../base/common/errors.ts";
import type { NewHeaders, ObjectHeaders } from "../base/common/object_headers.ts";
import type { StagedObject, StagedUpload, StagingWriter } from "../base/common/staging.ts";
import type { DeleteCondition, FoundFile, Precondition, StoreVersion } from "./version.ts";

export type UfsStatus = {
  /** Last component of the path. */
  readonly name: string;
  readonly isDirectory: boolean;
  readonly lengthBytes: number;
  /** 0 when the store does not tell, as for directories in buckets. */
  readonly lastModifiedMs: number;
  readonly owner: string;
  readonly group: string;
  /** Posix bits, 0 to 0o777, and the sticky bit of a directory. */
  readonly mode: number;
  /**
   * Changes whenever the content may have changed. An etag, or time of change, length and inode.
   */
  readonly fingerprint: string;
  /** See `Ctimes`. */
  readonly ctimeUs?: number;
  /** Set for a symbolic link that is not shown as its target. */
  readonly linkTarget?: Uint8Array;
  /** A hint, from a store whose lookup of a directory shows its first children. */
  readonly beginsWithDirectories?: true;
};

/**
 * Names of unfinished files begin so. Stores do not list them, so clients may not create such
 * names.
 */
export const TEMPORARY_PREFIX = ".rockpool.tmp.";

/** The name of a block that a worker had no room for, in the root of its mount. */
export function overflowName(key: string, blockId: bigint): string {
  return `${TEMPORARY_PREFIX}${key}.block-${blockId}`;
}

/** Unfinished files end with the name that a user has chosen. Ids of blocks begin at 2^24. */
const OVERFLOWED = /^[^.]+\.block-[1-9]\d{7,}$/;

/**
 * Whether a file may go with its directory without being known. An overflowed block may not: it is
 * the only copy of a cluster that has mounted this directory.
 */
export function isDisposable(name: string): boolean {
  return name.startsWith(TEMPORARY_PREFIX) && !OVERFLOWED.test(name.slice(TEMPORARY_PREFIX.length));
}

/** The hosts that have a piece of a file. */
export type UfsPlace = {
  readonly offsetBytes: number;
  readonly lengthBytes: number;
  readonly hosts: readonly string[];
};

export type UfsCreateOptions = {
  readonly owner: string;
  readonly group: string;
  readonly mode: number;
};

/**
 * Whether an existing file of the same name is replaced. Default: false, since another program may
 * have made it.
 */
export type UfsReplacing = { readonly replaces?: boolean };

/**
 * Whether missing parents of a new file are made, except the root of the store. Default: true. A
 * directory that was renamed meanwhile must not be made again by a temporary file.
 */
export type UfsFounding = {
  readonly makesParents?: boolean;
  /** The name is temporary: it need not be durable, and may follow a rename of its directory. */
  readonly isStaging?: boolean;
};

export type UfsStaging = {
  /** Stored with the object, so that a repeated `publish` recognizes it. */
  readonly key: string;
  /** The file's final path as of now. */
  readonly target: () => Promise<string>;
  /** Called after `target`. */
  readonly headers?: () => NewHeaders | undefined;
  readonly encryption?: UfsEncryption | undefined;
  /** An object up to this size stays in memory, for a single PUT. */
  readonly heldBytesMax: number;
  /** A writer waits for it, so its requests are repeated while the store is away. */
  readonly outlastsOutage?: boolean | undefined;
  /** For an upload that is bound to its target. */
  readonly begin?: BeginUpload | undefined;
  /** Fails an upload that is bound to its target, and no other. */
  readonly obsolete?: AbortSignal | undefined;
};

/** The first request of a multipart upload. */
export type UploadOrder = Pick<UfsStaging, "key"> & {
  readonly path: string;
  readonly headers: ObjectHeaders;
  readonly encryption?: ServerEncryption | undefined;
};

/** Has another process send that request. @returns the upload's id; null: it cannot */
export type BeginUpload = (order: UploadOrder, signal: AbortSignal) => Promise<string | null>;

export type UfsEncryption = {
  readonly asked: ServerEncryption;
  /** Called with the algorithm, if the store confirms one. */
  readonly onConfirmed: (algorithm: string) => void;
};

/** The first bytes of the object at a staging's target, with which the new one begins. */
export type UfsPrefix = { readonly version: StoreVersion; readonly lengthBytes: number };

export interface UfsStagingWriter extends StagingWriter {
  /** Copies them within the store, before the first write. @returns false when it cannot */
  reuse?(prefix: UfsPrefix): Promise<boolean>;
}

export type UfsPublishing = UfsChange &
  Pick<UfsStaging, "key"> & {
    readonly replaces: Precondition;
    /** An upload in parts has got them when it began. */
    readonly headers?: NewHeaders | undefined;
  };

/**
 * Looking at what is there may take long. So this is called right before a store is changed; when
 * it rejects, nothing is changed.
 */
// biome-ignore lint/suspicious/noConfusingVoidType: it is a result, which callers may leave out
export type Confirm = () => Promise<Retract | void> | void;
/** Says that no change was sent, or will be, on one confirmation. A driver may leave it out. */
export type Retract = () => void;
export type UfsConfirming = { readonly confirm?: Confirm | undefined };

/** The circumstances of a change, which let a driver save requests. */
export type UfsChange = UfsConfirming & {
  /** Whether this is the first attempt at it. Left out: unknown. */
  readonly isFirst?: boolean | undefined;
  /** Whether the caller knows its parent as a directory, and has looked for its name there. */
  readonly isPlaceKnown?: boolean | undefined;
};

export type UfsMaking = UfsCreateOptions & UfsChange;

/** The file that a rename has moved by a copy, and the fingerprint that the copy got. */
export type UfsCopy = { readonly original: FoundFile; readonly fingerprint: string };

export type UfsMoving = UfsChange & {
  /**
   * A directory, or a file with its known versions; another version is moved, too. A directory in
   * the place of a file is refused, and an object of a directory's name stays. Left out: either.
   */
  readonly source?: "directory" | readonly StoreVersion[];
  /** Default: false. */
  readonly replaces?: Precondition;
  /** Whether any failure deletes the partial copy of a directory. Default: false. */
  readonly rollsBack?: boolean | undefined;
  /** Gets each file that was moved by a copy, by its path within the source; "" for that itself. */
  readonly onCopiedBelow?: ((path: string, copy: UfsCopy) => void) | undefined;
};

export type UfsRemoval = UfsChange &
  DeleteCondition & {
    /** Whether such a version is also deleted while others hold it open. Default: false. */
    readonly takesOpen?: boolean;
    /** Whether a path that leads through a symbolic link is refused. Default: false. */
    readonly refusesLinks?: boolean;
  };

/**
 * A file being written. Nothing is visible under its name before `commit`, which is atomic and
 * durable.
 */
export interface UfsWriter {
  /** Appends. The buffer may be reused when the promise resolves. */
  write(bytes: Uint8Array): Promise<void>;
  /**
   * Makes the file visible, with its parents; resolves when it is durable. @throws RockpoolError
   * ALREADY_EXISTS when the name is taken
   */
  commit(): Promise<UfsStatus>;
  /** Gives the file up, and removes all traces of it. */
  abort(): Promise<void>;
}

/**
 * The error for a removal that met a file which others have put there.
 * @param rest what became of the other files
 */
export function othersStay(path: string, rest = "nothing else was removed"): RockpoolError {
  return new RockpoolError(
    "FAILED_PRECONDITION",
    `${path} stays in the under store, which others put there; ${rest}`,
    "It is listed again. Remove it by itself, or all that is there with `fs rm -R -U`",
    { reason: "EXTERNAL_CHANGE" },
  );
}

/** The error for the rename of a file in whose place others have put a directory. */
export function directoryStays(path: string): RockpoolError {
  return new RockpoolError(
    "FAILED_PRECONDITION",
    `${path} is not renamed: others have put a directory in its place in the under store`,
    "Look at it with `fs ls -f`",
  );
}

export function rootStays(path: string): RockpoolError {
  return new RockpoolError("INVALID_ARGUMENT", `${path} is the root of the under store`, "");
}

export function nameTaken(path: string, what = "exists in the under store"): RockpoolError {
  return new RockpoolError(
    "ALREADY_EXISTS",
    `${path} ${what}`,
    "Choose another name, or remove it first",
  );
}

/** Reads one version of a file. Once the file has changed, reads fail with FAILED_PRECONDITION. */
export interface UfsReader {
  readonly version: FoundFile & { readonly formerFingerprints: readonly string[] };
  /**
   * Reads at a position, until `into` is full or the file ends.
   * @returns bytes read; fewer than asked only at the end of the file
   * @param signal ends a read that waits for the network
   */
  read(into: Uint8Array, positionBytes: number, signal?: AbortSignal): Promise<number>;
  close(): Promise<void>;
}

/**
 * @param before promises that no later piece has a name that comes before it, in the order of UTF-8
 * or of UTF-16. Left out by stores that list in no order, and for the last piece.
 * @param validator for `Objects.isListedAs`
 */
export type TakePiece = (
  children: readonly UfsStatus[],
  before?: string,
  validator?: PageValidator,
) => Promise<void>;

/**
 * The key after which a page of a listing begins, and the digest of its unparsed rows. The digest
 * is keyed for this process, and must not be stored or logged.
 */
export type PageValidator = { readonly after: string; readonly digest: string };

/** Joins a list that comes in pieces, and sorts it; null when the path is not a directory. */
export async function joinPieces(
  list: (take: TakePiece) => Promise<boolean>,
): Promise<readonly UfsStatus[] | null> {
  const found = new Map<string, UfsStatus>();
  const isThere = await list(async (children) => {
    for (const status of children) if (!found.has(status.name)) found.set(status.name, status);
  });
  if (!isThere) return null;
  return [...found.values()]
    .map((status) => ({ status, bytes: Buffer.from(status.name) }))
    .sort((left, right) => Buffer.compare(left.bytes, right.bytes))
    .map(({ status }) => status);
}

/** All children of some directories, by path. Null marks one that is best listed by itself. */
export type UfsTree = Map<string, readonly UfsStatus[] | null>;

/**
 * The content of a store's directory that the namespace knows. `confirm` is called of the topmost
 * one, before each removal.
 */
export interface KnownDirectory extends UfsConfirming {
  /** The known child of this name; null when there is none. */
  child(name: string): KnownDirectory | "file" | null;
  /** For the delete of a known file. Left out: every version is known. */
  readonly conditionOf?: ((name: string) => DeleteCondition) | undefined;
}

export type UfsSpace = {
  readonly capacityBytes: number;
  readonly usedBytes: number;
  /** Room for new files. May be less than the unused room, if the store keeps a reserve. */
  readonly freeBytes?: number;
};

export type UfsSyncing = {
  /**
   * Before a repeated rename or removal. Leaves out bytes, owner and mode: a file that cannot be
   * synced can be renamed or removed. A file that a rename has left aside gets its name back.
   */
  readonly isNameOnly?: boolean;
};

/**
 * Errors: RockpoolError NOT_FOUND, ALREADY_EXISTS, PERMISSION_DENIED, RESOURCE_EXHAUSTED (full),
 * UNAVAILABLE (try later).
 */
export interface UnderFileSystem {
  /** Alluxio's name for the kind of store: "local", "hdfs", "s3", "gcs" … */
  readonly type: string;
  readonly capabilities: Capabilities;
  /**
   * Status of a file or directory; null when there is none.
   * @param expectsFile false: a store that needs a request for each kind sends both at once
   */
  status(path: string, expectsFile?: boolean): Promise<UfsStatus | null>;
  /**
   * Direct children in byte order of their names; null when the path is not a directory. Temporary
   * files are not shown.
   */
  list(path: string): Promise<readonly UfsStatus[] | null>;
  /** Makes a directory with its parents. No error when it exists. */
  createDirectory(path: string, options: UfsMaking): Promise<void>;
  /** `confirm` is called right before the file gets its name. It must not ask this store. */
  create(
    path: string,
    options: UfsCreateOptions & UfsReplacing & UfsFounding & UfsConfirming,
  ): Promise<UfsWriter>;
  open(path: string): Promise<UfsReader>;
  /**
   * Renames a file or directory, and makes the parents of `to`. A file appears at `to` in one step.
   * Fails with ALREADY_EXISTS when `to` exists; with `replaces` a file may replace a file. A rename
   * that was cut off can be repeated.
   */
  rename(from: string, to: string, options?: UfsMoving): Promise<void>;
  /**
   * Removes a file or directory. False when there was none. A directory that is not empty needs
   * `isRecursive`; then everything in it is removed, including files of other programs.
   * @throws RockpoolError FAILED_PRECONDITION when there is another file than the one that is meant
   */
  remove(path: string, isRecursive: boolean, removal?: UfsRemoval): Promise<boolean>;
  /**
   * Looks for an entry of a directory that is not known, also among those that `list` does not
   * show, except temporary files.
   * @returns its path; null when all entries are known, or there is no directory
   */
  findUnknown(path: string, known: KnownDirectory): Promise<string | null>;
  /**
   * Removes the known content of a directory, and the directory if it is empty then. @returns the
   * path of an unknown entry that stays; null when there is none
   */
  removeKnown(path: string, known: KnownDirectory): Promise<string | null>;
  setMode(path: string, mode: number): Promise<void>;
  /**
   * Changes owner and group; "" leaves one as it is. Stores that cannot change them ignore the
   * call.
   */
  setOwner(path: string, owner: string, group: string): Promise<void>;
  /** Space as `df` counts it; null when the store does not tell. */
  space(): Promise<UfsSpace | null>;
}

/**
 * Capabilities of under stores beyond `UnderFileSystem`. A driver has a capability whole, or not.
 *
 * | | `paging` | `clock` | `objects` | `root` | `disks` | `writeBack` | `blocks` |
 * |---|---|---|---|---|---|---|---|
 * | local | ✓ | ✓ | | ✓ | ✓ | ✓ | |
 * | HDFS | ✓ | ✓ | | ✓ | | | ✓ |
 * | buckets (s3/s3_traits.ts) | ✓ | ✓ | ✓ | | | | |
 * | web server | ✓ | | | | | | |
 */
export type Capabilities = {
  readonly paging?: Paging;
  readonly clock?: OwnClock;
  readonly ctimes?: Ctimes;
  readonly objects?: Objects;
  /** Buckets that speak S3's protocol. */
  readonly headers?: Headers;
  readonly root?: RootFolder;
  readonly disks?: Disks;
  readonly access?: Access;
  readonly writeBack?: WriteBack;
  readonly blocks?: Blocks;
};

export interface Paging {
  /**
   * Like `list`, for directories of any size: passes the children in pieces, in any order, and
   * waits for `take` before it reads the next. What no path can reach comes under a name with a
   * slash.
   * @returns false when the path is not a directory, or no longer after some pieces
   */
  listInPieces(path: string, take: TakePiece): Promise<boolean>;
}

export interface OwnClock {
  /** How far the store's clock is ahead of this host's. */
  clockOffsetMs(): Promise<number>;
}

/** Lookups and listings tell the ctime of a file with bytes, which no writer can set back. */
export interface Ctimes {
  /** Undefined when there is no such file. */
  ctimeUsOf(path: string): Promise<number | undefined>;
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
  /** How many small requests it sends at once, if users can set that. */
  readonly requestsMax?: number | undefined;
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
  /** Whether a key begins with a path and a slash, also if an object has that path. */
  hasKeysBelow(path: string): Promise<boolean>;
  /**
   * Called before the store is mounted for writing.
   * @throws RockpoolError FAILED_PRECONDITION when it lacks calls that safe changes need
   */
  requireSafeChanges(): Promise<void>;
  /** Whether the store is known to refuse a PUT that must not replace an object. */
  refusesTakenNames(): Promise<boolean>;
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
  /** Serves a `BeginUpload`. */
  begin(order: UploadOrder): Promise<string>;
  discard(upload: StagedUpload): Promise<void>;
  /**
   * Like `open`, without a request: each read has the version as its condition, and fails unless
   * the answer confirms it.
   */
  openVersion(path: string, version: StoreVersion, listener: ReadListener): Promise<UfsReader>;
}

export type ReadListener = {
  /** Called when the store asks for fewer requests. */
  readonly onThrottled: () => void;
  /** Gets the page checksums of a whole read, if the thread that received it has computed them. */
  readonly onCrcs?: (crcs: Uint32Array) => void;
};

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
  /** Does nothing when the store has another version, or is of a kind that has no tags. */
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
  /** Whether a path is a symbolic link whose target is missing, or outside of a directory. */
  isLinkOutOf(path: string, directory: string): Promise<boolean>;
  /** Whether a directory has a symbolic link at any depth. */
  holdsLink(path: string): Promise<boolean>;
}

/** `closedBits`: the permissions of `mode` that the folders above the root deny. */
export type RootMode = { readonly mode: number; readonly closedBits: number };

/** Folders outside of the store decide who may reach it. */
export interface Access {
  /** Null when the store's folder is gone. */
  rootMode(): Promise<RootMode | null>;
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
