/**
 * Reads the namespace on the leader: status of a path, listings, walks of a tree, the mount table.
 *
 * Steps of a read: check that this master serves → read barrier → load metadata of the path from
 * the under store → answer from the replicated state. Changes walk trees in the same way.
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import type { InodeId } from "../../base/common/ids.ts";
import { LIST_BATCH } from "../../base/common/limits.ts";
import { replacedWhileListed } from "../../base/common/listing_error.ts";
import type { Path } from "../../base/common/path.ts";
import { orTimeout } from "../../base/world/waiting.ts";
import { type CheckContext, notFound, walkToExisting } from "../commands/context.ts";
import { checkNodes } from "../commands/session.ts";
import type { CallParts } from "../leader/call_parts.ts";
import type { PersistWaits } from "../leader/durability/persist_waits.ts";
import type { LeaderParts } from "../leader/leader_parts.ts";
import { storeIfUsable } from "../leader/mounts/mounted_stores.ts";
import type { CacheRoom, FileAt } from "../leader/quotas/cache_room.ts";
import type { Sessions } from "../leader/sessions/sessions.ts";
import { Evictions } from "../leader/sync/evictions.ts";
import type { ShownVersions } from "../leader/sync/shown_versions.ts";
import { recursiveWalk, type TreeWalk } from "../leader/sync/tree_walks.ts";
import { type Freshness, freshnessFor, type UfsLoader } from "../leader/sync/ufs_loader.ts";
import type {
  Call,
  FileInfo,
  ListOffset,
  ListOptions,
  ListPage,
  ListPageOptions,
  LoadMetadata,
  MountedStore,
  MountPoint,
  StatusOptions,
} from "../model/api.ts";
import { type DirectoryInode, type Inode, isSetAside } from "../model/inode.ts";
import { lastOf, targetOf } from "../model/inode_tree.ts";
import { leaseOf } from "../model/lease.ts";
import {
  descendants,
  type Frame,
  framesAfter,
  type Listed,
  type ListingParts,
  walkTree,
} from "../model/listing.ts";
import { propertiesOf, shownProperties } from "../model/mount_table.ts";
import {
  checkAccessTo,
  checkTraversal,
  EXECUTE,
  mayAccess,
  mayFind,
  READ,
} from "../model/permissions.ts";
import { SetAsideError } from "../model/set_aside_error.ts";
import { BlockPlaces } from "./block_places.ts";
import { type BlockFinder, fileInfoOf } from "./file_info.ts";
import { ListingGaps } from "./listing_gaps.ts";
import { ListingRefusals } from "./listing_refusals.ts";
import { type FollowingParts, followLink, followLinks } from "./posix/followed_links.ts";

/** Timeout for the free space of a store; the mount table is then shown without it. */
const SPACE_WAIT_MS = 3000;
/** Directories that may be replaced during one listing. */
const REPLACED_MAX = 100;
const NOWHERE: BlockFinder = { locationsOf: () => [] };

type NamespaceReaderParts = LeaderParts & {
  readonly loader: UfsLoader;
  readonly shown: ShownVersions;
  readonly sessions: Pick<Sessions, "watch">;
  /** Host name of this machine, as its worker reports it; it has the data of local folders. */
  readonly localHost: string | null;
};

type EntryPage = Omit<ListPage, "fileInfos"> & { readonly entries: readonly Listed[] };

export type NamespaceParts = CallParts & {
  readonly reader: NamespaceReader;
  readonly waits: PersistWaits;
  readonly room: CacheRoom;
};

export class NamespaceReader {
  readonly #parts: NamespaceReaderParts;
  readonly #places: BlockPlaces;

  constructor(parts: NamespaceReaderParts) {
    this.#parts = parts;
    this.#places = new BlockPlaces(parts, parts.localHost);
  }

  async #begin(): Promise<void> {
    await this.#parts.begin();
    await this.#parts.journal.readBarrier();
  }

  infoOf(inode: Inode, path: Path): FileInfo {
    const { view } = this.#parts.state;
    return fileInfoOf(inode, path, { view, mounts: view.mounts(), blocks: this.#parts.blocks });
  }

  #infosOf(call: Call, listed: readonly Listed[], blocks: BlockFinder = this.#parts.blocks) {
    const { view } = this.#parts.state;
    const parts = { view, mounts: view.mounts(), blocks };
    const infos = listed.map(({ inode, path }) => fileInfoOf(inode, path, parts));
    return followLinks(this.#linkParts(call), call, infos);
  }

  #linkParts(call: Call): FollowingParts {
    return {
      view: this.#parts.state.view,
      load: (path) => this.#parts.loader.ensureLoaded(path, freshnessFor(call)),
      infoOf: (inode, path) => this.infoOf(inode, path),
    };
  }

  /** @throws RockpoolError with the reason NODE_MOVED */
  contextOf(call: Call): CheckContext {
    const { view } = this.#parts.state;
    if (call.principal.guard !== undefined) checkNodes(view, call.principal.guard);
    return { view, mounts: view.mounts(), principal: call.principal };
  }

  async getStatus(call: Call, path: Path, options: StatusOptions): Promise<FileInfo> {
    await this.#begin();
    await this.#parts.loader.ensureLoaded(path, freshnessFor(call, options.loadMetadata));
    const isOpened = (options.accessBits & READ) !== 0 && options.loadMetadata !== "never";
    if (isOpened) await this.#parts.loader.ensureNotGrown(path);
    const walk = walkToExisting(this.contextOf(call), path);
    const inode = lastOf(walk);
    if (options.accessBits !== 0) checkAccessTo(call.principal, walk, inode, options.accessBits);
    if (options.isOverwrite === true) this.#parts.shown.requireForOpen(call, path);
    const { watch } = options;
    if (watch !== undefined)
      this.#parts.sessions.watch(watch.sessionId, walk.inodes, watch.durationMs);
    const own = this.infoOf(inode, path);
    const reads = (options.accessBits & READ) !== 0;
    if (showsContent(inode, reads)) this.#parts.shown.noteRead(inode);
    const info =
      own.posix === undefined ? own : await followLink(this.#linkParts(call), call, own, reads);
    return (await this.#places.addTo([info]))[0] ?? info;
  }

  async exists(
    call: Call,
    path: Path,
    options: Pick<StatusOptions, "loadMetadata">,
  ): Promise<boolean> {
    await this.#begin();
    await this.#parts.loader.ensureLoaded(path, freshnessFor(call, options.loadMetadata));
    const walk = this.#parts.state.view.walk(path);
    checkTraversal(call.principal, walk);
    return targetOf(walk) !== null;
  }

  async checkAccess(call: Call, path: Path, bits: number): Promise<void> {
    await this.#begin();
    await this.#parts.loader.ensureLoaded(path, freshnessFor(call));
    const walk = walkToExisting(this.contextOf(call), path);
    checkAccessTo(call.principal, walk, lastOf(walk), bits);
  }

  async *listStatus(
    call: Call,
    path: Path,
    { isRecursive, loadMetadata, isStrict = true, isShown = true }: ListOptions,
  ): AsyncGenerator<readonly FileInfo[]> {
    const inode = await this.beginListing(call, path, loadMetadata);
    if (inode.kind === "file") {
      yield this.#places.addTo(await this.#infosOf(call, [{ inode, path }]));
      return;
    }
    const frames = [{ directoryId: inode.id, path, afterName: null }];
    const options = { isRecursive, batchSize: LIST_BATCH };
    const onRemoved = this.#replacements(call, path, loadMetadata);
    const evictions = this.#evictionsIn(call, path, loadMetadata);
    const walk = isRecursive ? recursiveWalk(path) : undefined;
    const { prepare, ...listing } = this.#followingParts(call, loadMetadata, walk);
    const refusals = new ListingRefusals(this.#parts.state.view);
    const prepareOrNote = (id: InodeId) =>
      id === inode.id ? prepare(id) : refusals.prepare(id, () => prepare(id));
    const { shown } = this.#parts;
    const onLeft = (id: InodeId) => void (isShown && shown.noteListedToEnd(id));
    const { reload } = evictions;
    const parts = { ...listing, prepare: prepareOrNote, reload, onRemoved, onLeft };
    const gaps = new ListingGaps(this.#parts.state.view);
    try {
      for await (const batch of walkTree(gaps.watch(parts), frames, options)) {
        if (isShown) shown.noteListed(batch);
        yield this.#places.addTo(await this.#infosOf(call, batch));
      }
    } finally {
      evictions.end();
    }
    refusals.end();
    if (isStrict) gaps.requireNone(path);
  }

  async beginListing(call: Call, path: Path, loadMetadata: LoadMetadata): Promise<Inode> {
    await this.#begin();
    const freshness = freshnessFor(call, loadMetadata);
    await this.#parts.loader.ensureLoadedForListing(path, freshness);
    try {
      const walk = walkToExisting(this.contextOf(call), path);
      const inode = lastOf(walk);
      checkAccessTo(call.principal, walk, inode, READ);
      if (inode.kind === "file") this.#parts.shown.noteRead(inode);
      return inode;
    } catch (error) {
      if (isRockpoolError(error, "NOT_FOUND"))
        await this.#parts.loader.confirmMissing(path, freshness);
      throw error;
    }
  }

  listingParts(call: Call, loadMetadata: LoadMetadata, walk?: TreeWalk): ListingParts {
    return {
      view: this.#parts.state.view,
      prepare: (id: InodeId) =>
        this.#parts.loader.ensureListed(id, freshnessFor(call, loadMetadata, walk)),
      mayEnter: (directory: DirectoryInode) => mayAccess(call.principal, directory, READ | EXECUTE),
      pause: this.#parts.pause,
    };
  }

  /** The files at and below a path, as far as the caller may list them. */
  async *filesAt(call: Call, path: Path): AsyncGenerator<FileAt> {
    await this.#begin();
    await this.#parts.loader.ensureLoaded(path, freshnessFor(call));
    const inode = lastOf(walkToExisting(this.contextOf(call), path));
    const parts = this.listingParts(call, "once", recursiveWalk(path));
    if (inode.kind === "file") yield { path, file: inode };
    else if (parts.mayEnter(inode))
      for await (const batch of descendants(parts, { path, inode }))
        for (const { path, inode: file } of batch) if (file.kind === "file") yield { path, file };
  }

  #evictionsIn(call: Call, top: Path, loadMetadata: LoadMetadata): Evictions {
    const freshness = freshnessFor(call, loadMetadata);
    return new Evictions(this.#parts.state, top, (path) =>
      this.#parts.loader.ensureLoaded(path, freshness),
    );
  }

  /** As `listingParts`; the walk goes through a directory while it is being loaded. */
  #followingParts(
    call: Call,
    loadMetadata: LoadMetadata,
    walk: TreeWalk | undefined,
  ): ListingParts {
    const freshness = freshnessFor(call, loadMetadata, walk);
    const prepare = (id: InodeId) => this.#parts.loader.follow(id, freshness);
    return { ...this.listingParts(call, loadMetadata), prepare };
  }

  /**
   * Jobs replace a directory by another one, whose files would be missing in the listing.
   * @returns for `walkTree`; throws NOT_FOUND when the listed directory is gone, and UNAVAILABLE,
   * after which clients list again, when a part was listed already
   */
  #replacements(
    call: Call,
    top: Path,
    loadMetadata: LoadMetadata,
  ): (frame: Frame) => Promise<InodeId | null> {
    let left = REPLACED_MAX;
    return async ({ path, afterName }) => {
      const isTop = path === top;
      const inode = isTop
        ? await this.beginListing(call, top, loadMetadata)
        : targetOf(this.#parts.state.view.walk(path));
      const isDirectory = inode?.kind === "directory";
      if (!isDirectory && !isTop) return null;
      left -= 1;
      if (!isDirectory || afterName !== null || left === 0) throw replacedWhileListed(path);
      return isTop || mayAccess(call.principal, inode, READ | EXECUTE) ? inode.id : null;
    };
  }

  async listStatusPartial(call: Call, path: Path, options: ListPageOptions): Promise<ListPage> {
    const { entries, ...page } = await this.#entries(call, path, options);
    if (page.directoryId === undefined)
      return { fileInfos: await this.#infosOf(call, entries), ...page };
    const infos =
      options.hasPlaces === false
        ? await this.#infosOf(call, entries, NOWHERE)
        : await this.#places.addTo(await this.#infosOf(call, entries));
    const fileInfos = options.hasEntryIds === true ? withEntryIds(infos, entries) : infos;
    return { fileInfos, ...page };
  }

  /** A page of a listing whose sync has begun. */
  entriesAfter(call: Call, path: Path, name: string, batchSize: number): Promise<EntryPage> {
    return this.#entries(call, path, {
      offset: { kind: "afterName", name },
      batchSize,
      prefix: "",
      isRecursive: false,
      loadMetadata: "once",
      withoutCount: true,
    });
  }

  #entries(call: Call, path: Path, options: ListPageOptions): Promise<EntryPage> {
    const evictions = this.#evictionsIn(call, path, options.loadMetadata);
    return this.#page(call, path, options, evictions).finally(evictions.end);
  }

  /** S3 shows a file, or a path below one, as an empty listing. A bucket may have keys there. */
  async #beginAsPrefix(call: Call, path: Path, load: LoadMetadata, begin: () => Promise<Inode>) {
    const { loader, state } = this.#parts;
    const requireNoKeys = async () => {
      const file = await loader.fileOverKeys(path, freshnessFor(call, load));
      const gaps = new ListingGaps(state.view);
      if (file !== null) gaps.noteHiddenBy(file);
      gaps.requireNone(path);
    };
    const inode = await begin().catch(async (error: unknown) => {
      if (isRockpoolError(error, "NOT_FOUND") || isRockpoolError(error, "INVALID_ARGUMENT"))
        await requireNoKeys();
      throw error;
    });
    if (inode.kind === "file") await requireNoKeys();
    return inode;
  }

  async #page(
    caller: Call,
    path: Path,
    options: ListPageOptions,
    { reload }: Evictions,
  ): Promise<EntryPage> {
    const { isRecursive, prefix } = options;
    // The first page synchronizes metadata as the caller requests; later pages use the result.
    const isFirst = options.offset.kind === "start";
    const call = isFirst ? caller : { ...caller, syncIntervalMs: -1 };
    const isAskedAgain = options.loadMetadata === "always" && !isFirst;
    const loadMetadata = isAskedAgain ? "once" : options.loadMetadata;
    const begin = () => this.beginListing(call, path, loadMetadata);
    const inode = await (options.isPrefix === true
      ? this.#beginAsPrefix(caller, path, loadMetadata, begin)
      : begin());
    if (inode.kind === "file")
      return { entries: [{ inode, path }], isTruncated: false, fileCount: 1 };
    const walk = isRecursive ? recursiveWalk(path) : undefined;
    const freshness = freshnessFor(call, loadMetadata, walk);
    // A position in a tree is looked up in the directory, which must be complete for that.
    let first =
      options.withoutCount === true && !isRecursive
        ? this.#parts.loader.follow(inode.id, freshness)
        : this.#parts.loader.ensureListed(inode.id, freshness);
    const loading = await first;
    const after = this.#startOf(path, options.offset);
    const { prepare, ...listing } = this.#followingParts(call, loadMetadata, walk);
    const find = () => framesAfter(listing, inode.id, path, { after, isRecursive });
    const frames = await this.#loadedFrames(find, freshness);
    let toSkip = options.offset.kind === "skip" ? options.offset.count : 0;
    const batchSize = Math.max(1, Math.min(options.batchSize || LIST_BATCH, LIST_BATCH * 10));
    const found: Listed[] = [];
    // Directories that earlier pages have not reached are synchronized as the caller requests. With
    // a numeric offset, all directories count as reached.
    const begun = new Set(frames.map(({ directoryId }) => directoryId));
    const isCounted = options.offset.kind === "skip";
    const { prepare: prepareNew } = isCounted
      ? { prepare }
      : this.#followingParts(caller, options.loadMetadata, walk);
    const gaps = new ListingGaps(this.#parts.state.view);
    const parts = gaps.watch({
      ...listing,
      reload,
      onRemoved: this.#replacements(call, path, loadMetadata),
      prepare: (id: InodeId) => {
        if (id === inode.id && first !== undefined) {
          first = undefined;
          return Promise.resolve(loading ?? undefined);
        }
        return begun.has(id) ? prepare(id) : prepareNew(id);
      },
    });
    const namesFrom = path === "/" ? 1 : path.length + 1;
    for await (const batch of walkTree(parts, frames, { isRecursive, batchSize: LIST_BATCH })) {
      for (const entry of batch) {
        if (!entry.path.startsWith(prefix, namesFrom)) continue;
        if (toSkip > 0) toSkip -= 1;
        else found.push(entry);
        // One entry more than requested shows that there is another page.
        if (found.length > batchSize) break;
      }
      if (found.length > batchSize) break;
    }
    if (options.isStrict !== false) gaps.requireNone(path);
    this.#parts.shown.noteListed(found.slice(0, batchSize));
    if (found.length <= batchSize && prefix === "") this.#parts.shown.noteListedToEnd(inode.id);
    const now = this.#parts.state.view.inode(inode.id);
    const isKnown = now?.kind === "directory" && (loading === undefined || now.isListed);
    return {
      entries: found.slice(0, batchSize),
      isTruncated: found.length > batchSize,
      fileCount: isKnown && !isRecursive ? now.childCount : -1,
      directoryId: inode.id,
    };
  }

  /** A position in a tree may be below directories that only the under store has. */
  async #loadedFrames(find: () => Frame[], freshness: Freshness): Promise<Frame[]> {
    for (let loadedCount = 1; ;) {
      const frames = find();
      const { directoryId, afterName } = frames.at(-1) as Frame; // the top is always there
      if (frames.length <= loadedCount || afterName === null) return frames;
      if (this.#parts.state.view.childId(directoryId, afterName) !== null) return frames;
      loadedCount = frames.length;
      await this.#parts.loader.ensureListed(directoryId, freshness);
    }
  }

  /** The name, or path below the directory, after which a page begins. */
  #startOf(directory: Path, offset: ListOffset): string | null {
    if (offset.kind === "afterName") return offset.name;
    if (offset.kind !== "afterId") return null;
    const path = this.#parts.state.view.pathOf(offset.id);
    const prefix = directory === "/" ? "/" : `${directory}/`;
    if (path === null || !path.startsWith(prefix))
      throw notFound(`inode ${offset.id} in ${directory}`);
    return path.slice(prefix.length);
  }

  async getFilePath({ principal }: Call, id: InodeId): Promise<Path> {
    await this.#begin();
    const { view } = this.#parts.state;
    const path = view.pathOf(id);
    if (path !== null && mayFind(principal, view.walk(path))) return path;
    const inode = view.inode(id);
    if (inode?.kind === "file" && isSetAside(inode) && leaseOf(view, id) === null)
      throw new SetAsideError(id);
    throw new RockpoolError("NOT_FOUND", `inodeId ${id} does not exist`, "Check the id");
  }

  async mountPoints(_call: Call, hasSpace = true): Promise<readonly MountPoint[]> {
    await this.#begin();
    const { rows } = this.#parts.state.view.mounts();
    return Promise.all(
      rows.map(async (row) => {
        const { path, mountId, ufsUri, isReadOnly, isShared } = row;
        const store = storeIfUsable(this.#parts.ufs, ufsUri);
        const space =
          store === null || !hasSpace
            ? null
            : await orTimeout(store.space(), SPACE_WAIT_MS, this.#parts.world).catch(() => null);
        return {
          path: path as Path, // a row's path was checked when it was mounted
          mountId: BigInt(mountId),
          ufsUri,
          ufsType: store?.type ?? "unknown",
          ufsCapacityBytes: space?.capacityBytes ?? -1,
          ufsUsedBytes: space?.usedBytes ?? -1,
          ufsFreeBytes: space?.freeBytes ?? -1,
          isReadOnly,
          isShared,
          properties: shownProperties(row),
        };
      }),
    );
  }

  async mountedStore(mountId: bigint): Promise<MountedStore> {
    await this.#begin();
    const row = this.#parts.state.view.mounts().rows.find((one) => BigInt(one.mountId) === mountId);
    if (row === undefined)
      throw new RockpoolError("NOT_FOUND", `Mount ${mountId} does not exist`, "It was unmounted");
    const { ufsUri, isReadOnly, isShared } = row;
    const disk =
      (await storeIfUsable(this.#parts.ufs, ufsUri)?.capabilities.root?.knownDisk()) ?? null;
    return { ufsUri, isReadOnly, isShared, properties: propertiesOf(row) ?? new Map(), disk };
  }

  async reverseResolve(_call: Call, ufsUri: string): Promise<Path> {
    await this.#begin();
    return this.#parts.state.view.mounts().reverse(ufsUri).path;
  }
}

/** The status of an empty file tells all its bytes. */
function showsContent(inode: Inode, reads: boolean): boolean {
  if (inode.kind !== "file" || !inode.isCompleted) return false;
  return reads || inode.lengthBytes === 0;
}

/** Links share the id of their file, which therefore is no position in a listing. */
function withEntryIds(infos: readonly FileInfo[], entries: readonly Listed[]): FileInfo[] {
  return infos.map((info, at) => {
    const { id } = (entries[at] as Listed).inode; // one info per entry
    return id === info.id ? info : { ...info, id };
  });
}
