/**
 * An under store in a bucket of S3, or of a store that speaks its protocol (s3_dialect.ts).
 *
 * - A directory is an empty object whose key ends in "/", as in Alluxio. A key with objects below
 *   it is a directory, too, even without such an object; it then vanishes with the last object
 *   below it. It hides an empty object of its name, and an object with bytes hides it.
 * - A rename copies and then removes. A file appears at its new name in one step. The rename of a
 *   directory is noted in `.rockpool.tmp.rename.<digest of both names>` beside the new name until
 *   it is done, so that repeating the call continues it.
 * - S3 keeps no owners and modes: all files have those of the options. The fingerprint is the etag.
 * - A reader sees one version of a file, or fails.
 * @module
 */

import { BACKUP_NAME } from "../../base/common/backup_name.ts";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import { META, NO_HEADERS } from "../../base/common/object_headers.ts";
import type { StagedUpload } from "../../base/common/staging.ts";
import { forEachLimited } from "../../base/world/concurrency.ts";
import type { HeaderCache } from "../../base/world/header_cache.ts";
import { ahead } from "../attempts.ts";
import { SequentialReader } from "../sequential_reader.ts";
import { isFinal } from "../store_error.ts";
import {
  type Capabilities,
  directoryStays,
  isDisposable,
  joinPieces,
  type KnownDirectory,
  othersStay,
  type PageValidator,
  type Publishable,
  type PutOrder,
  type ReadListener,
  rootStays,
  type TakePiece,
  TEMPORARY_PREFIX,
  type UfsChange,
  type UfsConfirming,
  type UfsCreateOptions,
  type UfsMaking,
  type UfsMoving,
  type UfsPublishing,
  type UfsReader,
  type UfsRemoval,
  type UfsReplacing,
  type UfsStaging,
  type UfsStagingWriter,
  type UfsStatus,
  type UfsTree,
  type UfsWriter,
  type UnderFileSystem,
  type UploadOrder,
} from "../under_file_system.ts";
import { mayDelete, permits, type StoreVersion, soleVersionOf } from "../version.ts";
import { BucketChildren, type Child, FOLDER_SUFFIX, isEmrMarker } from "./s3_children.ts";
import { isUnknownCall, type ObjectBucket, REMOVED_AT_ONCE_MAX, S3Bucket } from "./s3_client.ts";
import { S3Conditions } from "./s3_conditions.ts";
import { readRange, S3Copier } from "./s3_copy.ts";
import { PART_BYTES_MIN } from "./s3_copy_notes.ts";
import { S3DirectoryRename } from "./s3_directory_rename.ts";
import { isThrottling } from "./s3_errors.ts";
import { FolderMarkers } from "./s3_folder_markers.ts";
import type { RawHeaders } from "./s3_header_fields.ts";
import { S3Headers } from "./s3_headers.ts";
import {
  exists,
  IN_THE_WAY,
  isWithin,
  keyOf,
  nameOf,
  prefixOf,
  requireFitting,
} from "./s3_keys.ts";
import { fileOf, findUnknownBelow, removeKnownBelow } from "./s3_known.ts";
import { isLinkOfS3fs, isNoFile } from "./s3_links.ts";
import type { ListedKey, S3ListedObject } from "./s3_listing.ts";
import { LongListings, PAGES_AHEAD } from "./s3_long_listings.ts";
import { type Move, S3Mover } from "./s3_move.ts";
import { NameOrder } from "./s3_name_order.ts";
import { S3Parents } from "./s3_parents.ts";
import { S3Remover } from "./s3_remover.ts";
import { conditionFor, conditionIn, InlineWriter, Publication } from "./s3_staging.ts";
import type { ConditionKind } from "./s3_traits.ts";
import { S3TreeLister } from "./s3_tree_listing.ts";
import type { S3Object, S3Options } from "./s3_types.ts";
import { beginUpload, type Finish, S3Writer } from "./s3_upload.ts";
import type { Versions } from "./s3_versions.ts";
import { UploadBudget } from "./upload_budget.ts";

export type S3UfsOptions = S3Options & {
  readonly owner?: string;
  readonly group?: string;
  readonly mode?: number;
  /** Left out: the store has a budget of its own. */
  readonly uploads?: UploadBudget | undefined;
  readonly headerCache?: HeaderCache | undefined;
  /** False for gateways whose empty folders have no key, so that flat listings miss them. */
  readonly listsFlat?: boolean;
  /** See s3_folder_markers.ts. Default: a slash. */
  readonly directorySuffix?: "/" | typeof FOLDER_SUFFIX;
  /** Whether to probe for conditions that can replace checks. Default: false. */
  readonly probesConditions?: boolean | undefined;
};

/** A store of objects that speaks another protocol, and copies objects of any size. */
export type OtherStore = { readonly type: string; readonly bucket: RenamingBucket };

type RenamingBucket = ObjectBucket & {
  /** Renames a directory atomically. @returns false where the store cannot */
  renameDirectory?(from: string, to: string, confirm: UfsConfirming["confirm"]): Promise<boolean>;
};

/** Default mode, as in Alluxio. */
const MODE = 0o700;
/** The metadata of an object that no HEAD has shown. */
const UNSEEN = { lastModifiedMs: 0, maker: null, formerEtags: [], notedEtags: [] };
/** An empty name, "." or "..". */
const ODD_NAME = /(?:^|\/)\.{0,2}(?:\/|$)/;
/** Comes last in the order of keys. */
const LAST_CHARACTER = "\u{10fffd}";

export class S3UnderFileSystem implements UnderFileSystem {
  readonly type: string;
  readonly capabilities: Capabilities;
  readonly requestsMax: number | undefined;
  readonly #headers: S3Headers | null = null;
  readonly #bucket: RenamingBucket;
  readonly #mover: S3Mover;
  readonly #remover: S3Remover;
  readonly #parents: S3Parents;
  readonly #conditions: S3Conditions;
  readonly #listings: LongListings;
  readonly #trees: S3TreeLister;
  readonly #markers: FolderMarkers | null;
  readonly #uploads: UploadBudget;
  readonly #root: string;
  readonly #options: S3UfsOptions;
  /** See S3DirectoryRename. */
  readonly #renames = { halfDone: new Set<string>(), created: new Map<string, Versions>() };
  /** Whether the store has kept the word by which a writer recognizes its object. */
  #keepsWords = false;
  /** Whether the store is known to take a key that ends in a slash for a directory. */
  #keepsMarkers: boolean;

  /**
   * @param root absolute path of the mount's root within the bucket
   * @param store of another kind, with Alluxio's name for it; left out: S3
   */
  constructor(root: string, options: S3UfsOptions, store: OtherStore | null = null) {
    this.#options = options;
    if (store === null) {
      const bucket = new S3Bucket(options);
      this.#bucket = bucket;
      this.#headers = new S3Headers(bucket, options.headerCache);
      this.#mover = new S3Mover(
        bucket,
        new S3Copier(bucket, options.copyPartBytes, options.onModeChange),
      );
    } else {
      const { bucket } = store;
      this.#bucket = bucket;
      this.#mover = new S3Mover(bucket, { copy: (...words) => bucket.copyWhole(...words) });
    }
    const headers = this.#headers && { headers: this.#headers };
    this.capabilities = { paging: this, clock: this, objects: this, ...headers };
    this.type = store?.type ?? options.dialect?.type ?? "s3";
    this.requestsMax = this.type === "s3" ? options.socketsMax : undefined;
    this.#remover = new S3Remover(this.#bucket, options.removesInBulk, options.onModeChange);
    this.#keepsMarkers = this.type !== "s3" || !options.endpoint;
    this.#root = keyOf(root);
    this.#parents = new S3Parents({ head: (key) => this.#fileAt(key) }, this.#root);
    this.#conditions = new S3Conditions(
      this.#bucket,
      options.probesConditions ? prefixOf(this.#root) : null,
    );
    this.#listings = new LongListings(this.#bucket);
    this.#trees = new S3TreeLister(this.#bucket);
    const hasMarkers = options.directorySuffix === FOLDER_SUFFIX;
    this.#markers = hasMarkers ? new FolderMarkers(this.#bucket) : null;
    this.#uploads = options.uploads ?? new UploadBudget();
  }

  /** Checks a path and returns its key; "" is the whole bucket. */
  #check(path: string): string {
    const key = keyOf(path);
    const isInside = this.#root === "" || key === this.#root || key.startsWith(`${this.#root}/`);
    const isPlain = key === "" || !ODD_NAME.test(key);
    if (!path.startsWith("/") || !isInside || !isPlain)
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `${path} is not in the under store ${this.#bucket.uri}/${this.#root}`,
        "Use a path below the root of the mount",
      );
    // Checked here, since S3 would answer HEAD only with "400", without a reason.
    requireFitting(key, this.#bucket.uri);
    return key;
  }

  #fileStatus(name: string, object: S3ListedObject): UfsStatus {
    const { lengthBytes, lastModifiedMs, etag } = object;
    const { owner = "", group = "", mode = MODE } = this.#options;
    return {
      name,
      isDirectory: false,
      lengthBytes,
      lastModifiedMs,
      owner,
      group,
      // A backup was written for its owner alone, which a bucket does not record.
      mode: BACKUP_NAME.test(name) ? mode & MODE : mode,
      fingerprint: etag,
    };
  }

  #directoryStatus(name: string): UfsStatus {
    const { owner = "", group = "", mode = MODE } = this.#options;
    return {
      name,
      isDirectory: true,
      lengthBytes: 0,
      lastModifiedMs: 0,
      owner,
      group,
      mode,
      fingerprint: "",
    };
  }

  async status(path: string, expectsFile = true): Promise<UfsStatus | null> {
    const key = this.#check(path);
    const found = key === this.#root ? null : await this.#bucket.lookUp?.(key, !expectsFile);
    if (found === null || found === undefined) return this.#statusByParts(key, expectsFile);
    if (typeof found === "object") return this.#statusOfObject(key, found);
    if (found === "tree")
      return { ...this.#directoryStatus(nameOf(key)), beginsWithDirectories: true };
    const isDirectory =
      found === "noObject"
        ? await this.#isDirectory(key)
        : found === "directory" || (await this.#markers?.has(key));
    return isDirectory ? this.#directoryStatus(nameOf(key)) : null;
  }

  async #statusByParts(key: string, expectsFile: boolean): Promise<UfsStatus | null> {
    const isRoot = key === this.#root;
    if (isRoot && (await this.#hasAny(prefixOf(key), () => false)))
      return this.#directoryStatus(nameOf(key));
    const listed = expectsFile || isRoot ? null : ahead(this.#isDirectory(key));
    const object = await this.#objectAt(key);
    const mayBeDirectory = object === null || object.lengthBytes === 0;
    if (mayBeDirectory && (isRoot || (await (listed ?? this.#isDirectory(key)))))
      return this.#directoryStatus(nameOf(key));
    return object && this.#statusOfObject(key, object);
  }

  async #statusOfObject(key: string, object: S3Object): Promise<UfsStatus> {
    const status = this.#fileStatus(nameOf(key), object);
    if (object.isLink !== true) return status;
    const range = { first: 0, last: object.lengthBytes - 1 };
    return { ...status, linkTarget: await readRange(this.#bucket, key, range, object.etag) };
  }

  /** Some tools leave an empty object `d` for the directory `d/`. */
  async #marksDirectory(key: string, { lengthBytes }: S3ListedObject): Promise<boolean> {
    return lengthBytes === 0 && this.#isDirectory(key);
  }

  async #fileAt(key: string): Promise<S3Object | null> {
    const object = await this.#objectAt(key);
    return object === null || (await this.#marksDirectory(key, object)) ? null : object;
  }

  async clockOffsetMs(): Promise<number> {
    if ((await this.#bucket.clockOffsetMs()) === null) await this.isEmpty();
    return (await this.#bucket.clockOffsetMs()) ?? 0;
  }

  async isEmpty(): Promise<boolean> {
    return !(await this.#hasAny(prefixOf(this.#root), () => false));
  }

  async #objectAt(key: string): Promise<S3Object | null> {
    try {
      return key === "" ? null : await this.#bucket.head(key);
    } catch (error) {
      // A policy for the mounted folder grants `folder/*`, which leaves out the key `folder`.
      if (key === this.#root && isRockpoolError(error, "PERMISSION_DENIED")) return null;
      throw error;
    }
  }

  /** Renames and removals of directories rely on sorted listings that can begin at any key. */
  async requireSafeChanges(): Promise<void> {
    const prefix = `${prefixOf(this.#root)}${TEMPORARY_PREFIX}`;
    try {
      await this.#bucket.list(prefix, { after: prefix, atOnce: 1 }).next();
    } catch (error) {
      if (!isUnknownCall(error)) throw error;
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `${this.#bucket.uri} cannot list from a given key, like a directory bucket (S3 Express), so renames and removals would stop half way`,
        "Mount it with --readonly, or use a general purpose bucket",
        { cause: error, reason: "UNSUITABLE_STORE" },
      );
    }
  }

  /** The root is a directory even if it is empty; but the bucket must exist. */
  async #isDirectory(key: string): Promise<boolean> {
    const hasAny = await this.#hasAny(prefixOf(key), (name) => name.startsWith(TEMPORARY_PREFIX));
    return hasAny || key === this.#root || (await this.#markers?.has(key)) === true;
  }

  async #hasAny(
    prefix: string,
    isIgnored: (name: string, object: ListedKey) => boolean,
  ): Promise<boolean> {
    for await (const { objects } of this.#bucket.list(prefix, { isFlat: true, atOnce: 2 }))
      if (objects.some((one) => !isIgnored(one.key.slice(prefix.length), one))) return true;
    return false;
  }

  async list(path: string): Promise<readonly UfsStatus[] | null> {
    const children = await joinPieces((take) => this.listInPieces(path, take));
    return children?.filter(({ name }) => !name.includes("/")) ?? null;
  }

  async listInPieces(path: string, take: TakePiece): Promise<boolean> {
    const key = this.#check(path);
    const file = key === this.#root ? null : ahead(this.#bucket.head(key));
    const prefix = prefixOf(key);
    let isThere = key === this.#root;
    const order = new NameOrder(prefix, (name) => this.#isListed(prefix + name));
    const children = new BucketChildren(prefix);
    const withMarked = this.#markers?.listing(prefix);
    for await (const page of this.#listings.list(prefix)) {
      if ((await file)?.lengthBytes) return false;
      const { objects, prefixes, digest, startAfter: after } = page;
      const { directories, before, open, isAsListed } = await order.take(page);
      isThere ||= objects.length > 0 || prefixes.length > 0;
      const piece = children.take(objects, directories, open);
      const validator = isAsListed && after !== null && digest !== undefined && { after, digest };
      // A marker can come pages after the place of its name, so no name is complete before the end.
      if (withMarked) await take(this.#statusesOf(withMarked(piece, objects)), undefined);
      else await take(this.#statusesOf(piece), before, validator || undefined);
    }
    return isThere || (await this.#markers?.has(key)) === true;
  }

  async isListedAs(path: string, pages: readonly PageValidator[]): Promise<boolean> {
    const key = this.#check(path);
    const file = key === this.#root ? null : ahead(this.#bucket.head(key));
    let isSame = true;
    await forEachLimited(pages, PAGES_AHEAD, async ({ after, digest }) => {
      if (isSame && (await this.#bucket.pageDigest?.(prefixOf(key), after)) !== digest)
        isSame = false;
    });
    return isSame && !(await file)?.lengthBytes;
  }

  async listTree(place: { readonly top: string; readonly first: string }): Promise<UfsTree> {
    const top = prefixOf(this.#check(place.top));
    const first = prefixOf(this.#check(place.first));
    const tree: UfsTree = new Map();
    if (this.#options.listsFlat === false || this.#markers !== null) return tree;
    for (const [prefix, children] of await this.#trees.list({ top, first })) {
      const hasEmptyName = `/${prefix}`.includes("//");
      if (hasEmptyName) continue;
      const shown =
        children && new BucketChildren(prefix).take(children.objects, children.directories, []);
      tree.set(`/${keyOf(prefix)}`, shown && this.#statusesOf(shown));
    }
    return tree;
  }

  #statusesOf(children: readonly Child[]): readonly UfsStatus[] {
    return children.map(({ name, object }) =>
      object === null ? this.#directoryStatus(name) : this.#fileStatus(name, object),
    );
  }

  async hasKeysBelow(path: string): Promise<boolean> {
    return this.#hasKeys(prefixOf(this.#check(path)));
  }

  async #hasKeys(prefix: string): Promise<boolean> {
    for await (const { objects, prefixes } of this.#bucket.list(prefix, { atOnce: 2 }))
      if (objects.length > 0 || prefixes.length > 0) return true;
    return false;
  }

  /** Whether the listing of its parent would show a directory. */
  async #isListed(key: string): Promise<boolean> {
    const prefix = prefixOf(key);
    if (await this.#hasKeys(prefix)) return true;
    // An empty folder behind a gateway has no key, and only shows from above. One page is read,
    // since some stores ignore `after`.
    const after = `${key}.${LAST_CHARACTER}`;
    const { done, value } = await this.#bucket.list(key, { after, atOnce: 2 }).next();
    return done !== true && value.prefixes.includes(prefix);
  }

  async createDirectory(path: string, { confirm, isPlaceKnown }: UfsMaking): Promise<void> {
    const key = this.#check(path);
    if (key === "") return;
    const marker = ahead(this.#bucket.head(`${key}/`));
    if ((await this.#fileAt(key)) !== null) throw exists(path, "is a file");
    if ((await marker) !== null) return;
    if (isPlaceKnown !== true) await this.#parents.requireNoFileAbove(key);
    if (this.#markers !== null && key !== this.#root) return this.#markers.create(key, confirm);
    await confirm?.();
    await this.#bucket.put(`${key}/`, new Uint8Array());
    if (!this.#keepsMarkers) await this.#requireMarker(key, confirm);
  }

  /** `rclone serve s3` drops the slash, and leaves a file in the way of the directory. */
  async #requireMarker(key: string, confirm: UfsConfirming["confirm"]): Promise<void> {
    const file = await this.#fileAt(key);
    this.#keepsMarkers = file === null;
    if (file === null) return;
    if (file.lengthBytes > 0) throw exists(`/${key}`, "is a file");
    await this.#bucket.removeSeen(key, file.etag, confirm);
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `Cannot make ${this.#bucket.uri}/${key}/: this server stores a directory as a file`,
      "Mount it with --readonly, or mount the store behind it",
    );
  }

  async create(
    path: string,
    options: UfsCreateOptions & UfsReplacing & UfsConfirming,
  ): Promise<UfsWriter> {
    const key = this.#check(path);
    const { confirm, replaces = false } = options;
    // Checked now as well as at `commit`, to save a useless write, and since some stores ignore
    // conditions.
    const requireNoFile = replaces ? null : this.#requireNoFile(path, key);
    await Promise.all([this.#requirePlace(path, key), requireNoFile]);
    const finish = { ...this.#finishAt(path, replaces), confirm };
    return new S3Writer(this.#bucket, key, this.#uploads, finish);
  }

  #finishAt(path: string, replaces: boolean): Finish {
    const key = this.#check(path);
    return {
      replaces,
      refusal: () => exists(path, IN_THE_WAY),
      status: async (maker, etag) => {
        const object = await this.#bucket.head(key);
        if (object === null)
          throw new RockpoolError("NOT_FOUND", `${path} was removed while it was written`, "");
        const hasOtherEtag = etag !== "" && object.etag !== etag;
        if (object.maker === maker) this.#keepsWords = true;
        // Others may have replaced it: theirs must not count as the version that was written.
        else if (!replaces && (object.maker !== null || this.#keepsWords || hasOtherEtag))
          throw exists(path, "was replaced as soon as it was written");
        return this.#fileStatus(nameOf(key), object);
      },
    };
  }

  refusesTakenNames(): Promise<boolean> {
    return this.#conditions.enforces("create");
  }

  stage(stagingPath: string, staging: UfsStaging): UfsStagingWriter {
    const {
      key: maker,
      target,
      encryption,
      heldBytesMax,
      obsolete,
      begin,
      outlastsOutage,
    } = staging;
    // An upload that cannot be completed under a condition becomes a temporary object.
    const isDirect = this.#bucket.traits.completesInPlace;
    // Encryption is set when an upload begins. A receipt's bytes, or a copy, would go without.
    const encrypts = isDirect && encryption !== undefined;
    return new InlineWriter(encrypts ? null : heldBytesMax, async () => {
      const final = await target();
      const headers =
        (await this.#headers?.forNew(this.#check(final), staging.headers?.())) ?? NO_HEADERS;
      const path = isDirect ? final : stagingPath;
      const direct = { ...(encrypts && { encryption }), ...(isDirect && { begin }) };
      const finish = { ...this.#finishAt(path, true), headers, outlastsOutage, ...direct };
      const writer = new S3Writer(this.#bucket, this.#check(path), this.#uploads, finish, maker);
      if (isDirect && obsolete !== undefined) writer.failOn(obsolete);
      return {
        reuse: async (prefix) => isDirect && writer.reuse(prefix),
        write: (bytes, crcs) => writer.write(bytes, crcs),
        finish: async () =>
          isDirect
            ? writer.stage()
            : { kind: "file", fingerprint: (await writer.commit()).fingerprint },
        abort: () => writer.abort(),
      };
    });
  }

  async publish(
    staged: Publishable | null,
    path: string,
    options: UfsPublishing,
  ): Promise<string | null> {
    const key = this.#check(path);
    if (staged !== null && (staged.kind !== "upload" || staged.path === path))
      return this.#publishAt(key, staged, options);
    const there = await this.#lookBefore(key, options);
    if (staged === null) return there?.maker === options.key ? there.etag : null;
    if (there?.maker !== options.key) {
      if (there !== null && !permits(options.replaces, fileOf(there)))
        throw exists(path, IN_THE_WAY);
      return this.#publishRenamed(staged, path, options);
    }
    await this.#removeOwn(staged.path, options);
    return there.etag;
  }

  async #publishAt(key: string, staged: Publishable, options: UfsPublishing): Promise<string> {
    const headers =
      staged.kind === "upload" ? null : await this.#headers?.forNew(key, options.headers);
    const publication = new Publication(
      this.#bucket,
      this.#conditions,
      staged,
      key,
      options,
      headers ?? NO_HEADERS,
    );
    const kind = staged.kind === "upload" ? "completion" : "create";
    const condition = conditionFor(options.replaces);
    const needed: ConditionKind[] = condition === "nothing" ? [kind] : [kind, "version"];
    if (condition !== null && (await this.#needsNoCheck(options, ...needed)))
      return publication.under(condition);
    const support = await this.#conditions.support("create");
    return publication.over(await this.#lookBefore(key, options), support);
  }

  /** A retry always checks, since it must find out what the earlier attempt has done. */
  async #needsNoCheck(
    { isFirst, isPlaceKnown }: UfsChange,
    ...kinds: ConditionKind[]
  ): Promise<boolean> {
    if (isFirst !== true || isPlaceKnown !== true) return false;
    for (const kind of kinds) if (!(await this.#conditions.enforces(kind))) return false;
    return true;
  }

  /** The object at a key that a file is about to get. */
  async #lookBefore(key: string, { isPlaceKnown }: UfsChange): Promise<S3Object | null> {
    const isTrusted = isPlaceKnown === true && this.#options.probesConditions === true;
    const [there] = await Promise.all([
      this.#bucket.head(key),
      isTrusted || this.#requirePlace(`/${key}`, key),
    ]);
    return there;
  }

  /** An upload can only be completed where it began, so a file that was renamed since is moved. */
  async #publishRenamed(upload: StagedUpload, path: string, options: UfsPublishing) {
    const { replaces, confirm } = options;
    await this.publish(upload, upload.path, { ...options, replaces: false, isPlaceKnown: false });
    try {
      await this.rename(upload.path, path, { source: [], replaces, confirm });
    } catch (error) {
      if (isFinal(error)) await this.#removeOwn(upload.path, options);
      throw error;
    }
    return (await this.#bucket.head(this.#check(path)))?.etag ?? "";
  }

  async #removeOwn(path: string, { key: maker, confirm }: UfsPublishing): Promise<void> {
    const key = this.#check(path);
    const object = await this.#bucket.head(key);
    if (object?.maker === maker) await this.#bucket.removeSeen(key, object.etag, confirm);
  }

  async put(order: PutOrder, bytes: Uint8Array, key: string, signal: AbortSignal): Promise<string> {
    return this.#bucket.putNew(
      this.#check(order.path),
      bytes,
      key,
      conditionIn(order),
      order.headers,
      { signal },
    );
  }

  begin(order: UploadOrder): Promise<string> {
    return beginUpload(this.#bucket, this.#check(order.path), order);
  }

  async discard({ path, uploadId }: StagedUpload): Promise<void> {
    await this.#bucket.abandon(this.#check(path), uploadId);
  }

  async #requireNoFile(path: string, key: string): Promise<void> {
    if ((await this.#bucket.head(key)) !== null) throw exists(path, IN_THE_WAY);
  }

  /** Refuses a new name that is a directory, or lies below a file. */
  async #requirePlace(path: string, key: string, isParentKnown = false): Promise<void> {
    const [isDirectory] = await Promise.all([
      this.#isDirectory(key),
      isParentKnown || this.#parents.requireNoFileAbove(key),
    ]);
    if (isDirectory) throw exists(path, "is a directory");
  }

  async open(path: string): Promise<UfsReader> {
    const key = this.#check(path);
    const object = key === "" ? null : await this.#bucket.head(key);
    if (object === null) {
      // An answer to HEAD is the same when the bucket is gone. A listing fails then.
      await this.#bucket.list(key, { atOnce: 1 }).next();
      throw new RockpoolError(
        "NOT_FOUND",
        `${path} is not a file in the under store ${this.#bucket.uri}`,
        "It may have been removed there",
      );
    }
    if (object.isRecoded === true)
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `Cannot read ${this.#bucket.uri}/${key}: the store does not give it as it is stored`,
        "Remove its Content-Encoding there, or give it Cache-Control: no-transform. Mount Google's buckets as gs://",
      );
    return new SequentialReader({
      lengthBytes: object.lengthBytes,
      fingerprint: object.etag,
      formerFingerprints: object.formerEtags,
      lastModifiedMs: object.lastModifiedMs,
      open: async (first, end) => {
        // Not before, since a sync opens a file only to learn its version.
        if (object.isLink === true) throw isNoFile(`${this.#bucket.uri}/${key}`);
        return this.#bucket.get(key, { first, last: end - 1 }, object.etag);
      },
      errorOf: (error) => this.#bucket.readError(key, error),
    });
  }

  async openVersion(
    path: string,
    { ufsFingerprint: fingerprint, lengthBytes }: StoreVersion,
    { onThrottled, onCrcs }: ReadListener,
  ): Promise<UfsReader> {
    const key = this.#check(path);
    const onHeaders = (answer: RawHeaders) => {
      const all = new Map(answer);
      if (isLinkOfS3fs((name) => all.get(META + name), lengthBytes))
        throw isNoFile(`${this.#bucket.uri}/${key}`);
      this.#headers?.note(path, fingerprint, all);
    };
    const open = async (first: number, end: number, signal?: AbortSignal) => {
      try {
        const pin = { lengthBytes, signal, onRetried: onThrottled, onHeaders };
        return await this.#bucket.get(key, { first, last: end - 1 }, fingerprint, pin);
      } catch (error) {
        if (isThrottling(error)) onThrottled();
        throw error;
      }
    };
    const errorOf = (error: unknown) => this.#bucket.readError(key, error);
    const readInPlace = async (into: Uint8Array, first: number, signal?: AbortSignal) => {
      // A reader begins with a short range or the first one. Others would repeat the same headers.
      const isLater = first > 0 && into.length > CHUNK_BYTES;
      const pin = {
        lengthBytes,
        signal,
        onRetried: onThrottled,
        onCrcs,
        ...(!isLater && { onHeaders }),
      };
      return this.#bucket.getInto?.(key, { into, first, etag: fingerprint }, pin) ?? 0;
    };
    return new SequentialReader({ lengthBytes, fingerprint, open, readInPlace, errorOf });
  }

  async rename(from: string, to: string, options: UfsMoving = {}): Promise<void> {
    const source = this.#check(from);
    const target = this.#check(to);
    if (source === target) return;
    if (await this.#renameUnchecked(source, target, options)) return;
    const { confirm, onCopiedBelow } = options;
    const [bucket, mover, remover] = [this.#bucket, this.#mover, this.#remover];
    const parts = {
      bucket,
      mover,
      remover,
      conditions: this.#conditions,
      ...this.#renames,
      confirm,
      onCopiedBelow,
    };
    const directory = new S3DirectoryRename(parts, source, target);
    const isRepeated = options.source === "directory" && options.isFirst === false;
    await directory.attempt(() => this.#rename(source, target, options, directory), isRepeated);
  }

  async #rename(
    source: string,
    target: string,
    options: UfsMoving,
    directory: S3DirectoryRename,
  ): Promise<void> {
    const kind = typeof options.source === "object" ? "file" : options.source;
    const there = kind === "file" ? ahead(this.#lookBefore(target, options)) : null;
    const file = source === "" || kind === "directory" ? null : await this.#bucket.head(source);
    if (file !== null)
      return this.#renameFile(
        source,
        target,
        file,
        await (there ?? this.#lookBefore(target, options)),
        options,
      );
    if (kind === "file" && (await this.#isDirectory(source))) throw directoryStays(`/${source}`);
    if (isWithin(source, target))
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `/${source} cannot be moved into itself, to /${target}`,
        "",
      );
    await this.#renameDirectory(source, target, directory, options);
  }

  /** Moves a file whose version is known. @returns false when both names must be checked first */
  async #renameUnchecked(from: string, to: string, options: UfsMoving): Promise<boolean> {
    const { source } = options;
    const version = typeof source === "object" ? soleVersionOf(source) : null;
    const replaces = conditionFor(options.replaces ?? false);
    if (version === null || replaces === null || version.lengthBytes > PART_BYTES_MIN) return false;
    if (!(await this.#needsNoCheck(options, "version"))) return false;
    const file = { ...UNSEEN, etag: version.ufsFingerprint, lengthBytes: version.lengthBytes };
    try {
      await this.#move([from, to], file, { copy: null, replaces, isEnforced: true }, options);
      return true;
    } catch (error) {
      // The target may be gone, or be the expected version under another etag.
      if (isRockpoolError(error, "ALREADY_EXISTS") || isRockpoolError(error, "NOT_FOUND"))
        return false;
      throw error;
    }
  }

  async #renameFile(
    source: string,
    target: string,
    file: S3Object,
    there: S3Object | null,
    options: UfsMoving,
  ): Promise<void> {
    const { replaces = false, isFirst = false } = options;
    // An earlier attempt may have been cut off after the copy, before the removal.
    const copy = there === null || permits(replaces, fileOf(there)) ? null : there;
    const isOwn = async (one: S3Object) =>
      !isFirst && this.#mover.isCopyOf({ ...one, key: target }, { ...file, key: source });
    if (copy !== null && !(await isOwn(copy))) throw exists(`/${target}`, IN_THE_WAY);
    const seen = there === null ? "nothing" : { etag: there.etag };
    await this.#move(
      [source, target],
      file,
      { copy: copy?.etag ?? null, replaces: replaces === true ? "anything" : seen },
      options,
    );
  }

  async #move(
    [from, to]: [string, string],
    file: S3Object,
    how: Move,
    { confirm, onCopiedBelow }: UfsMoving,
  ): Promise<void> {
    await confirm?.();
    const { moved, made } = await this.#mover.move(from, to, file, { ...how, confirm });
    if (made !== "") onCopiedBelow?.("", { original: fileOf(moved), fingerprint: made });
  }

  async #renameDirectory(
    from: string,
    to: string,
    rename: S3DirectoryRename,
    { isFirst = false, rollsBack = false, isPlaceKnown, confirm }: UfsMoving,
  ): Promise<void> {
    const hasSource = ahead(this.#isDirectory(from));
    const hasNoFile = ahead(this.#requireNoFile(`/${to}`, to));
    const hasPlace = ahead(this.#requirePlace(`/${to}`, to, isPlaceKnown));
    const isBegun = await rename.isBegun();
    if (!(await hasSource)) {
      if (isBegun) return rename.forget();
      throw new RockpoolError(
        "NOT_FOUND",
        `/${from} does not exist in the under store ${this.#bucket.uri}`,
        "",
      );
    }
    await hasNoFile;
    if (!isBegun) await hasPlace;
    await this.#markers?.moveInside(from, confirm);
    if (!isBegun && (await this.#bucket.renameDirectory?.(from, to, confirm))) return;
    // A rename that removes its originals has made the new directory.
    await rename.run(isFirst || (isBegun && !(await this.#isDirectory(to))), rollsBack);
  }

  /**
   * @param isEmpty the directory had only temporary files; objects that were added since then stay
   */
  async #removeBelow(
    prefix: string,
    isEmpty: boolean,
    confirm: UfsConfirming["confirm"],
  ): Promise<void> {
    const folders: string[] = [];
    let batch: ListedKey[] = [];
    for await (const { objects } of this.#bucket.list(prefix, { isFlat: true }))
      for (const object of objects) {
        const { key } = object;
        if (isEmpty && !isDebris(key.slice(prefix.length), object)) continue;
        if (key.endsWith("/")) folders.push(key);
        else batch.push(object);
        if (batch.length < REMOVED_AT_ONCE_MAX) continue;
        await this.#remover.removeVersions(batch, confirm);
        batch = [];
      }
    await this.#remover.removeVersions(batch, confirm);
    // Directories last, the deepest first: some stores keep real ones.
    await this.#remover.removeKeys(folders.reverse(), confirm);
  }

  async remove(path: string, isRecursive: boolean, removal: UfsRemoval = {}): Promise<boolean> {
    const key = this.#check(path);
    if (key === this.#root) throw rootStays(path);
    const { confirm } = removal;
    if (!isRecursive && (await this.#removeExpected(key, removal))) return true;
    const object = await this.#bucket.head(key);
    const isFileMeant = object !== null && mayDelete(removal, fileOf(object));
    if (object !== null && (isFileMeant || !(await this.#marksDirectory(key, object)))) {
      if (!isFileMeant) throw othersStay(path);
      // One that takes its place at this moment belongs to somebody else, and stays.
      await this.#bucket.removeSeen(key, object.etag, confirm);
      return true;
    }
    if (!(await this.#isDirectory(key))) return false;
    const prefix = prefixOf(key);
    const isIgnored = (name: string, one: ListedKey) =>
      isDebris(name, one) && (this.#markers === null || !isEmrMarker(name, one));
    if (!isRecursive && (await this.#hasAny(prefix, isIgnored)))
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `${path} is a directory of the under store ${this.#bucket.uri} that is not empty`,
        "Remove it with what is in it",
      );
    await this.#removeBelow(prefix, !isRecursive, confirm);
    if (object !== null) await this.#bucket.removeSeen(key, object.etag, confirm);
    await this.#markers?.remove(key, confirm);
    return true;
  }

  /** Deletes a known version, or an empty directory. @returns false when it must be examined */
  async #removeExpected(key: string, removal: UfsRemoval): Promise<boolean> {
    const { versions, unmodifiedSinceMs, isPlaceKnown, confirm } = removal;
    if (versions?.length === 0)
      return isPlaceKnown === true && !this.#markers && this.#removeMarker(prefixOf(key), confirm);
    const version = unmodifiedSinceMs === undefined ? soleVersionOf(versions ?? true) : null;
    if (version === null || removal.isFirst !== true || isPlaceKnown !== true) return false;
    const { ufsFingerprint: etag, lengthBytes } = version;
    if (await this.#conditions.enforces("version"))
      return this.#bucket.removeOnce(key, etag, confirm);
    return this.#bucket.removeIfUnchanged?.(key, { etag, lengthBytes }, confirm) ?? false;
  }

  /** @returns false unless a directory consists of its marker alone */
  async #removeMarker(prefix: string, confirm: UfsConfirming["confirm"]): Promise<boolean> {
    let hasMarker = false;
    for await (const { objects } of this.#bucket.list(prefix, { isFlat: true, atOnce: 2 })) {
      if (objects.some(({ key, lengthBytes }) => key !== prefix || lengthBytes > 0)) return false;
      hasMarker ||= objects.length > 0;
    }
    if (hasMarker) await this.#bucket.remove(prefix, confirm);
    return hasMarker;
  }

  async findUnknown(path: string, known: KnownDirectory): Promise<string | null> {
    const key = this.#check(path);
    return pathOf(await findUnknownBelow(this.#bucket, prefixOf(key), known));
  }

  async removeKnown(path: string, known: KnownDirectory): Promise<string | null> {
    const key = this.#check(path);
    if (key === this.#root) throw rootStays(path);
    const parts = { bucket: this.#bucket, remover: this.#remover };
    const object = await this.#bucket.head(key);
    const marker = object !== null && (await this.#marksDirectory(key, object)) ? object : null;
    const left = await removeKnownBelow(parts, prefixOf(key), known);
    if (left === null && marker !== null)
      await this.#bucket.removeSeen(key, marker.etag, known.confirm);
    if (left === null) await this.#markers?.remove(key, known.confirm);
    return pathOf(left);
  }

  /** Does nothing: S3 keeps no modes. */
  async setMode(path: string, _mode: number): Promise<void> {
    this.#check(path);
  }

  /** Does nothing: S3 has no owners that could be set. */
  async setOwner(path: string, _owner: string, _group: string): Promise<void> {
    this.#check(path);
  }

  async space(): Promise<null> {
    return null; // a bucket has no size limit
  }
}

/** Whether a key leaves its directory empty: a marker, or a temporary file. */
function isDebris(name: string, object: ListedKey): boolean {
  if (name === "") return object.lengthBytes === 0;
  return isDisposable(name) || (isEmrMarker(name, object) && !name.includes("/"));
}

function pathOf(key: string | null): string | null {
  return key === null ? null : `/${key}`;
}
