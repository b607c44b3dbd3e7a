/**
 * Objects and buckets as one user sees them: files and directories of the cluster.
 *
 * An object whose key ends with a slash is a directory. Directories that exist only because of the
 * objects below them are *implied*: S3 does not show them, and they go with their last object. All
 * others, such as those of `fs mkdir`, are shown as empty objects.
 * @module
 */

import { ignoring, isRockpoolError, withStatus } from "../../base/common/errors.ts";
import { BYPASS_GOVERNANCE, lockState } from "../../base/common/object_lock.ts";
import { retry, retryPrepared } from "../../base/world/waiting.ts";
import type { FileStatus } from "../../client/file_status.ts";
import type { FileSystem, SeenPath } from "../../client/file_system.ts";
import {
  AS_KNOWN,
  type ListPagesOptions,
  STAYS,
  type StatusOptions,
} from "../../client/options.ts";
import type { OpenedFile } from "../../client/read/opened_file.ts";
import {
  ATTRIBUTE,
  decodeAttributes,
  encodeAttributes,
  etagOf,
  NO_ATTRIBUTES,
  type ObjectAttributes,
  type Xattr,
} from "./attributes.ts";
import { BucketLayout, type BucketLayouts, layoutForgottenByAll } from "./bucket_layout.ts";
import { checkWrite, type Version, type WriteCondition } from "./conditions.ts";
import { S3Error } from "./errors.ts";
import type { Tree } from "./key_order.ts";
import type { KnownLocks } from "./known_locks.ts";
import type { LeasedFiles } from "./leased_files.ts";
import { type BucketLocks, newLock, ttlOutlasting } from "./locks.ts";
import { HIDDEN, isDirectoryKey } from "./names.ts";
import {
  CHANGED_TRIES,
  CREATE_TRIES,
  hasNoObjects,
  isChanged,
  makeParents,
  type Publication,
  publish,
  removeImplied,
  removeUnseen,
} from "./publish.ts";
import { keptAttributes } from "./stored_headers.ts";

/** Age from which a complete file with a hidden name is a leftover. Upgraded buckets have some. */
const LEFT_AFTER_MS = 3_600_000;
/** Tries to remove what the store shows only after a first removal. */
const STORE_TRIES = 5;

/** How fresh the masters' knowledge of the under store must be. */
type Freshness = Pick<StatusOptions, "loadMetadata"> & {
  /** A directory lease may answer; the value says what the caller goes on to read. */
  readonly leasedFor?: "status" | "bytes";
};
/**
 * For the look before a change that depends on what the object is, since other programs may have
 * written another one into the under store. It fails when the store does not answer.
 */
export const COMPARED: Freshness = { loadMetadata: "ALWAYS" };
/** A listing that does not ask the under store, and is seldom read beyond its first entry. */
const KNOWN: ListPagesOptions = { ...AS_KNOWN, pageEntries: 4, isStrict: false };

export type StoredObject = Version & {
  readonly key: string;
  readonly status: FileStatus;
  readonly attributes: ObjectAttributes;
  readonly lengthBytes: number;
  /** Null for a directory. */
  readonly file: OpenedFile | null;
};

/**
 * The answer to a write. It is not read from the key, where others may have written since: with
 * their ETag, the client's next `If-Match` would replace an object that it has never seen.
 */
export type Written = { readonly etag: string; readonly checksum: ObjectAttributes["checksum"] };

/** The object that a status describes. */
export function objectOf(
  key: string,
  status: FileStatus,
  file: OpenedFile | null = null,
): StoredObject {
  const attributes = decodeAttributes(status.xattr);
  return {
    key,
    status,
    attributes,
    etag: etagOf(status, attributes),
    modifiedMs: status.modifiedMs,
    lengthBytes: status.isDirectory ? 0 : status.lengthBytes,
    file,
  };
}

const isMissing = (error: unknown) =>
  isRockpoolError(error, "NOT_FOUND") || isRockpoolError(error, "INVALID_ARGUMENT");

const nullIfMissing = ignoring("NOT_FOUND", "INVALID_ARGUMENT");

const attributeOf = ({ xattr }: FileStatus) => xattr.get(ATTRIBUTE) ?? new Uint8Array(0);

/** Others have changed or replaced the object that a write was made from. */
export class Overtaken extends S3Error {
  constructor() {
    super("OperationAborted");
  }
}

const isAsSeen = (now: FileStatus, before: FileStatus) =>
  now.id === before.id &&
  now.revision === before.revision &&
  Buffer.compare(attributeOf(now), attributeOf(before)) === 0;

export type ObjectsOptions = {
  /** Whose permissions `files` has. */
  readonly user: string;
  /** Whether the user wants to pass over locks that the bucket's owner may pass over. */
  readonly overridesLocks: boolean;
  readonly nowMs: () => number;
  /** Those of the gateway; left out: each write asks the masters. */
  readonly knownLocks?: KnownLocks;
  /** Told how the store has encrypted an object that asked for it; null: not at all. */
  readonly onEncrypted?: (algorithm: string | null) => void;
  /** Those of the gateway; left out: buckets are directories only. */
  readonly layouts?: BucketLayouts | undefined;
  /** Those of the gateway; left out: each read asks the masters. */
  readonly leases?: LeasedFiles;
  /** Fires when the client is gone. Its change would then meet what it has written since. */
  readonly signal?: AbortSignal;
};

type NewAttributes = () => Promise<Partial<ObjectAttributes>> | Partial<ObjectAttributes>;

export class Objects {
  readonly files: FileSystem;
  readonly #options: ObjectsOptions;
  readonly #nowMs: () => number;
  readonly #whileAwaited: { readonly signal?: AbortSignal };

  constructor(files: FileSystem, options: ObjectsOptions) {
    this.files = files;
    this.#options = options;
    this.#nowMs = options.nowMs;
    this.#whileAwaited = options.signal === undefined ? {} : { signal: options.signal };
  }

  /** What decides whether an object may be changed: which one it is, and its attributes. */
  #seen(status: FileStatus): SeenPath {
    const { path, id, revision } = status;
    const xattr = new Map([[ATTRIBUTE, attributeOf(status)]]);
    if (this.#options.overridesLocks) xattr.set(BYPASS_GOVERNANCE, new Uint8Array());
    return { path, id, revision, xattr };
  }

  async layout(bucket: string): Promise<BucketLayout> {
    return this.#options.layouts?.of(this.files, bucket) ?? BucketLayout.ofDirectory(bucket);
  }

  /** @param key see {@link BucketLayout.directory} @throws S3Error NoSuchBucket */
  async bucket(bucket: string, key = ""): Promise<FileStatus> {
    const directory = (await this.layout(bucket)).directory(key);
    const status = await this.files.getStatus(directory).catch(nullIfMissing);
    if (status?.isDirectory === true) return status;
    throw new S3Error("NoSuchBucket", null, { BucketName: bucket });
  }

  async hasBucket(bucket: string): Promise<boolean> {
    try {
      await this.bucket(bucket);
      return true;
    } catch (error) {
      if (error instanceof S3Error && error.code === "NoSuchBucket") return false;
      throw error;
    }
  }

  /** Null: objects of the bucket cannot be locked. @throws S3Error NoSuchBucket */
  async locksOf(bucket: string, key = ""): Promise<BucketLocks | null> {
    return decodeAttributes((await this.bucket(bucket, key)).xattr).locks;
  }

  /** @throws S3Error AccessDenied when a lock keeps this user from a change */
  async requireRight(
    bucket: string,
    key: string,
    state: ReturnType<typeof lockState>,
  ): Promise<void> {
    const { user, overridesLocks } = this.#options;
    if (state === "free") return;
    const isAllowed = state === "owner" && overridesLocks;
    if (isAllowed && (await this.bucket(bucket, key)).owner === user) return;
    throw new S3Error("AccessDenied", "Access Denied because object protected by object lock.");
  }

  async #requireUnlocked(bucket: string, key: string, { xattr }: FileStatus): Promise<void> {
    await this.requireRight(bucket, key, lockState(decodeAttributes(xattr).lock, this.#nowMs()));
  }

  /** Encodes the attributes of a new object, with the lock that its bucket gives it. */
  #encodeNew(locks: BucketLocks | null, attributes: Partial<ObjectAttributes>): Xattr {
    if (locks === null) return encodeAttributes(attributes);
    const { lock = NO_ATTRIBUTES.lock } = attributes;
    return encodeAttributes({ ...attributes, lock: newLock(lock, locks, this.#nowMs()) });
  }

  /** @throws S3Error NoSuchBucket, NoSuchKey */
  async get(bucket: string, key: string, freshness: Freshness = {}): Promise<StoredObject> {
    const found = await this.find(bucket, key, freshness);
    if (found !== null) return found;
    await this.bucket(bucket);
    throw new S3Error("NoSuchKey", null, { Key: key });
  }

  /** Null: there is no such object. The file of the object is open for reading. */
  async find(bucket: string, key: string, freshness: Freshness = {}): Promise<StoredObject | null> {
    const layout = await this.layout(bucket);
    if (layout.isMountPoint(key)) return objectOf(key, await this.bucket(bucket, key));
    if (layout.isAboveObjects(key)) return null;
    const { path } = layout.place(key);
    try {
      if (!isDirectoryKey(key)) {
        const file =
          (await this.#leased(path, freshness)) ?? (await this.files.openFile(path, freshness));
        return objectOf(key, file.status, file);
      }
      const object = objectOf(key, await this.files.getStatus(path, freshness));
      return object.status.isDirectory && !object.attributes.isImplied ? object : null;
    } catch (error) {
      // A directory, or a file that is being written, is no object under this key.
      if (isMissing(error) || isRockpoolError(error, "FAILED_PRECONDITION")) return null;
      throw error;
    }
  }

  #leased(path: string, { leasedFor }: Freshness): Promise<OpenedFile | null> | undefined {
    const { leases, user } = this.#options;
    return leasedFor && leases?.open({ key: user, files: this.files }, path, leasedFor === "bytes");
  }

  /**
   * Writes an object, whole or not at all.
   * @throws Overtaken; S3Error NoSuchBucket, and as `publish`
   */
  async put(
    bucket: string,
    key: string,
    object: Pick<Publication, "source" | "lengthBytes" | "signal" | "isPrivate" | "encryption"> & {
      /** The part of the attributes that goes to the under store. */
      readonly described?: Pick<ObjectAttributes, "headers" | "meta" | "tags">;
      readonly attributes: NewAttributes;
      readonly condition: WriteCondition;
      /** The object of this key that the new one is made from. No other one is replaced. */
      readonly original?: FileStatus | undefined;
      /** Looks for the upload that the object is made from, and fails when that has ended. */
      readonly upload?: () => Promise<SeenPath>;
    },
  ): Promise<void> {
    const layout = await this.layout(bucket);
    const { root, path } = layout.place(key);
    const { source, signal, attributes, condition, original, upload, isPrivate = false } = object;
    const { headers, meta, tags } = object.described ?? NO_ATTRIBUTES;
    const ask = () => this.locksOf(bucket, key);
    const { knownLocks, user } = this.#options;
    const locks = knownLocks?.of(user, root, ask) ?? ask(); // while the bytes arrive
    locks.catch(() => undefined); // `xattr` reports it
    const lookAtKey = async (wasFree: boolean) => {
      if (condition.kind === "matches" || original !== undefined)
        return this.#seen(await this.#matching(bucket, key, condition, original));
      if ((await locks) === null && !layout.isMounted) return undefined;
      return wasFree ? null : this.#unlocked(bucket, key);
    };
    try {
      const { encryption } = await publish(this.files, {
        encryption: object.encryption,
        source,
        lengthBytes: object.lengthBytes,
        signal,
        path,
        root,
        isPrivate,
        firstXattr: encodeAttributes({ headers, meta, tags }),
        xattr: async () => this.#encodeNew(await locks, await attributes()),
        isNew: condition.kind === "absent",
        look: async (wasFree) =>
          [await lookAtKey(wasFree), await upload?.()].filter((one) => one !== undefined),
      });
      if (object.encryption !== undefined) this.#options.onEncrypted?.(encryption);
    } catch (error) {
      if (isRockpoolError(error, "NOT_FOUND")) await this.bucket(bucket);
      throw error;
    }
  }

  /**
   * The object that a write may replace.
   * @throws Overtaken; S3Error PreconditionFailed, NoSuchKey
   */
  async #matching(
    bucket: string,
    key: string,
    condition: WriteCondition,
    original: FileStatus | undefined,
  ): Promise<FileStatus> {
    const object = await this.get(bucket, key, COMPARED);
    if (original !== undefined && !isAsSeen(object.status, original)) throw new Overtaken();
    checkWrite(condition, object);
    await this.#requireUnlocked(bucket, key, object.status);
    return object.status;
  }

  /** The file or directory where a key's object is or would be, which the user may not read. */
  async placeOf(bucket: string, key: string): Promise<FileStatus | null> {
    const { path } = (await this.layout(bucket)).place(key);
    return this.files.getStatus(path).catch(nullIfMissing);
  }

  /** Null: nothing is there. @throws S3Error AccessDenied when a lock protects it */
  async #unlocked(bucket: string, key: string): Promise<SeenPath | null> {
    const status = await this.placeOf(bucket, key);
    if (status === null) return null;
    await this.#requireUnlocked(bucket, key, status);
    return this.#seen(status);
  }

  /**
   * Makes a directory an object. One that exists keeps what is in it, and its mode, which
   * also decides who reaches the objects below it.
   * @param original as in `put`
   * @throws Overtaken; S3Error NoSuchBucket, ObjectParentIsFile, PreconditionFailed, AccessDenied
   */
  async putDirectory(
    bucket: string,
    key: string,
    attributes: Partial<ObjectAttributes>,
    condition: WriteCondition,
    original?: FileStatus,
  ): Promise<void> {
    const layout = await this.layout(bucket);
    if (layout.isAboveObjects(key)) return;
    const { root, path } = layout.place(key);
    const xattr = this.#encodeNew(await this.locksOf(bucket, key), attributes);
    if (condition.kind === "matches" || original !== undefined) {
      const look = () => this.#matching(bucket, key, condition, original);
      return this.#change(look, async () => xattr);
    }
    await retry({ attemptsMax: CREATE_TRIES, retryIf: withStatus("NOT_FOUND") }, async () => {
      try {
        await makeParents(this.files, root, path);
        await this.#makeDirectory(bucket, key, xattr, condition);
      } catch (error) {
        if (isRockpoolError(error, "NOT_FOUND")) await this.bucket(bucket);
        throw error;
      }
    });
  }

  /** @throws RockpoolError NOT_FOUND when others have just removed it or its parent */
  async #makeDirectory(
    bucket: string,
    key: string,
    xattr: Xattr,
    condition: WriteCondition,
  ): Promise<void> {
    const { path } = (await this.layout(bucket)).place(key);
    try {
      await this.files.createDirectory(path, { ...STAYS, isRecursive: false, xattr });
    } catch (error) {
      if (!isRockpoolError(error, "ALREADY_EXISTS")) throw error;
      const look = () => this.files.getStatus(path);
      await this.#change(look, async (status) => {
        if (!status.isDirectory) throw new S3Error("ObjectParentIsFile", null, {}, error);
        const object = objectOf(key, status);
        checkWrite(condition, object.attributes.isImplied ? null : object);
        await this.#requireUnlocked(bucket, key, status);
        return xattr;
      });
    }
  }

  /**
   * Changes extended attributes of a file or directory. Of several changes at once, none undoes
   * another.
   * @param xattrOf is asked again when others have changed or replaced it meanwhile
   */
  async #change(
    look: () => Promise<FileStatus>,
    xattrOf: (status: FileStatus) => Promise<Xattr>,
  ): Promise<void> {
    const prepare = async () => {
      const status = await look();
      const xattr = await xattrOf(status);
      return { status, change: { xattr, ...ttlOutlasting(decodeAttributes(xattr).lock, status) } };
    };
    const retries = { attemptsMax: CHANGED_TRIES, retryIf: isChanged };
    await retryPrepared(retries, prepare, ({ status, change }) => {
      const target = { fileId: status.id, ifUnchanged: this.#seen(status), ...this.#whileAwaited };
      return this.files.setAttribute(status.path, change, target);
    });
  }

  /**
   * Changes attributes of an object; its bytes stay.
   * @param changeOf is asked again when others have replaced the object meanwhile
   * @throws S3Error NoSuchBucket, NoSuchKey, and what `changeOf` throws
   */
  async describe(
    bucket: string,
    key: string,
    changeOf: (
      attributes: ObjectAttributes,
      status: FileStatus,
    ) => Promise<Partial<ObjectAttributes>>,
  ): Promise<void> {
    const look = async () => (await this.get(bucket, key)).status;
    await this.#change(look, async (status) => {
      const { etag } = objectOf(key, status);
      const attributes = await keptAttributes(this.files, status);
      return encodeAttributes({ ...attributes, etag, ...(await changeOf(attributes, status)) });
    });
  }

  /** Changes attributes of a bucket. @throws S3Error NoSuchBucket */
  async describeBucket(bucket: string, change: Partial<ObjectAttributes>): Promise<void> {
    const changed = async ({ xattr }: FileStatus) =>
      encodeAttributes({ ...decodeAttributes(xattr), ...change });
    // Objects take their locks from the directory that they are in.
    const others = "locks" in change ? (await this.layout(bucket)).directories.slice(1) : [];
    for (const path of others) await this.#change(() => this.files.getStatus(path), changed);
    await this.#change(() => this.bucket(bucket), changed);
  }

  /** Removes an object. An absent one counts as removed. @throws S3Error NoSuchBucket */
  async remove(
    bucket: string,
    key: string,
    check: (object: StoredObject) => void,
    freshness: Freshness = {},
  ): Promise<void> {
    const layout = await this.layout(bucket);
    if (layout.isAboveObjects(key)) return;
    const { root, path } = layout.place(key);
    for (let tries = 1; ; tries++)
      try {
        const object = objectOf(key, await this.files.getStatus(path, freshness));
        if (object.status.isDirectory !== isDirectoryKey(key) || object.attributes.isImplied)
          return;
        check(object);
        await this.#requireUnlocked(bucket, key, object.status);
        await this.#remove(object.status);
        // The store may have the bytes of an incomplete one, which would appear in its place.
        if (object.status.isCompleted || tries === CHANGED_TRIES) break;
      } catch (error) {
        if (isRockpoolError(error, "ABORTED") && tries < CHANGED_TRIES) continue;
        if (isRockpoolError(error) && error.reason === "UNSHOWN_VERSION") throw error;
        // The store has another file there, which is listed after that.
        if (isRockpoolError(error, "FAILED_PRECONDITION") && tries < STORE_TRIES) continue;
        if (!isMissing(error)) throw error;
        if (tries > 1) break;
        await this.bucket(bucket);
        return; // Empty directories above it stay: an upload may have just made them.
      }
    // A directory that had children when it was removed has become an implied one.
    const from = isDirectoryKey(key) ? `${path}/` : path;
    await removeImplied(this.files, root, from);
  }

  /** @throws RockpoolError ABORTED when others have changed or replaced it since */
  async #remove(status: FileStatus): Promise<void> {
    const { path, isDirectory } = status;
    // The removal is bound to an object seen while the client waited, so it may outlast that.
    this.#options.signal?.throwIfAborted();
    const ifUnchanged = this.#seen(status);
    try {
      await this.files.delete(path, { ifUnchanged });
    } catch (error) {
      if (!isDirectory || !isRockpoolError(error, "FAILED_PRECONDITION")) throw error;
      // Objects below it remain, so the directory does, too.
      const xattr = encodeAttributes({ isImplied: true });
      await this.files.setAttribute(path, { xattr }, { ifUnchanged });
    }
  }

  /** The directories of the root that S3 shows as buckets, by name. */
  async *buckets(startAfter: string): AsyncGenerator<FileStatus> {
    for await (const status of this.files.listStatus("/", { startAfter, isStrict: false }))
      if (status.isDirectory && !status.name.startsWith(".")) yield status;
  }

  /** Removes a bucket's directory, if that has no objects. @throws S3Error BucketNotEmpty */
  async removeBucket(bucket: string): Promise<void> {
    const layout = await this.layout(bucket);
    if (!layout.hasDirectory)
      throw new S3Error("AccessDenied", "This bucket is mounted: use fs unmount.");
    const path = layout.directory();
    const notEmpty = (cause?: unknown) =>
      new S3Error("BucketNotEmpty", null, { BucketName: bucket }, cause);
    const prepare = async () => {
      if (!(await hasNoObjects(this.files, path))) throw notEmpty();
      this.#options.signal?.throwIfAborted();
      await removeUnseen(this.files, path);
    };
    // The store may have had bytes of what was removed, which are listed after that.
    const retries = { attemptsMax: STORE_TRIES, retryIf: withStatus("FAILED_PRECONDITION") };
    await retryPrepared(retries, prepare, async (_, attempt) => {
      await this.files.delete(path, this.#whileAwaited).catch((error: unknown) => {
        throw attempt === STORE_TRIES && retries.retryIf(error) ? notEmpty(error) : error;
      });
      if (layout.isMounted) await layoutForgottenByAll();
    });
  }

  /**
   * The tree that listings read.
   * @param root the directory in which the listing begins, which the user must be allowed to list
   * @param isContinued whether an earlier request has begun the listing
   */
  tree(root: string, isContinued = false): Tree {
    return {
      children: (path, startAfter) =>
        isContinued || startAfter === ""
          ? this.#children(root, path, { startAfter })
          : this.#childrenFromWithin(root, path, startAfter),
      knownChildren: (path) => this.#children(root, path, KNOWN),
      child: (path, name) =>
        this.files.getStatus(`${path === "/" ? "" : path}/${name}`).catch(nullIfMissing),
      isObject: (directory) => !decodeAttributes(directory.xattr).isImplied,
    };
  }

  /**
   * The masters apply the sync interval only to a page that begins with the first name, so such a
   * page is asked for first.
   */
  async *#childrenFromWithin(
    root: string,
    path: string,
    startAfter: string,
  ): AsyncGenerator<readonly FileStatus[]> {
    for await (const _ of this.#children(root, path, { pageEntries: 1 })) break;
    yield* this.#children(root, path, { startAfter });
  }

  async *#children(
    root: string,
    path: string,
    options: ListPagesOptions,
  ): AsyncGenerator<readonly FileStatus[]> {
    try {
      const wanted = { ...options, hasBlocks: false, isPrefix: path === root };
      const pages = this.files.listPages(path || "/", wanted);
      for await (const page of pages) {
        if (page[0]?.path === path) return; // a file, which has no children
        for (const status of page) if (status.name.startsWith(HIDDEN)) this.#removeLeft(status);
        yield page;
      }
    } catch (error) {
      if (!(await this.#isLeftOut(root, path, error))) throw error;
    }
  }

  /**
   * Whether a path that cannot be listed is no directory. Any other refusal fails the listing, or
   * clients would take the directory's objects for removed.
   */
  async #isLeftOut(root: string, path: string, error: unknown): Promise<boolean> {
    const isRefused = isRockpoolError(error, "PERMISSION_DENIED");
    if (!isMissing(error) && (!isRefused || path === root)) return false;
    if (isRockpoolError(error, "NOT_FOUND")) return true;
    try {
      return !(await this.files.getStatus(path, AS_KNOWN)).isDirectory;
    } catch (reason) {
      if (isMissing(reason)) return !isRefused;
      throw reason;
    }
  }

  #removeLeft({ path, isDirectory, isCompleted, modifiedMs }: FileStatus): void {
    if (isDirectory || !isCompleted || this.#nowMs() - modifiedMs < LEFT_AFTER_MS) return;
    void this.files.delete(path).catch(() => undefined); // else the next listing does it
  }
}
