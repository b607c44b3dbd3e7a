/**
 * The statuses of nodes: fetched, cached, and shown to the kernel.
 *
 * Attributes may be `validMs` old. An open uses a cached status only while the session proves it
 * current, which makes the mount close-to-open consistent.
 * @module
 */

import { BoundedMap } from "../../../base/common/bounded_map.ts";
import { ignoring, RockpoolError } from "../../../base/common/errors.ts";
import type { Path } from "../../../base/common/path.ts";
import type { Instant } from "../../../base/common/posix.ts";
import type { FileStatus } from "../../../client/file_status.ts";
import type { FileSystem } from "../../../client/file_system.ts";
import type { StatusOptions } from "../../../client/options.ts";
import { type Hint, NO_HINT } from "../../../client/read/read_patterns.ts";
import { DirectoryCache } from "../../../client/session/directory_cache.ts";
import type { Watch } from "../../../client/session/session.ts";
import type { Cluster } from "../cluster.ts";
import type { Accounts } from "../host/accounts.ts";
import type { Identity } from "../host/identities.ts";
import type { Attributes, Entry } from "../kernel/answer.ts";
import type { KernelCache } from "../kernel/device.ts";
import { FuseError, hasCode } from "../kernel/errno.ts";
import { FILE_TYPE } from "../kernel/protocol.ts";
import { type Actor, Addressing, childPath } from "./addressing.ts";
import { type Node, type Nodes, versionOf } from "./nodes.ts";
import type { Retries } from "./retries.ts";
import { Walks } from "./walks.ts";

export const READ = 4;
export const WRITE = 2;
/** Has the masters compare a file with its under store. */
export const SYNCED = { syncIntervalMs: 0 } as const;
const STATUSES_MAX = 100_000;
/** A watch outlasts its name, which a listing may renew without one. */
const WATCH_EXTRA_MS = 20_000;
/** The kernel counts the time of a name from when the program that asked runs again. */
const NAME_LATE_MS = 1000;

/** A request to the masters. */
export type Asked = {
  readonly identity: Identity;
  readonly askedAt: number;
  readonly askedMs: number;
};

/** Its answer. */
export type Known = Asked & {
  readonly status: FileStatus;
  readonly watch?: Watch | undefined;
  /** The permissions that the masters have confirmed. */
  readonly accessBits?: number | undefined;
  /** It answers a change of attributes, which is seldom the last. */
  readonly isOfChange?: boolean;
};

/** `nextAfter` is null on the last page of a listing. */
export type Page = { readonly children: readonly Known[]; readonly nextAfter: string | null };

/** Whether the mode alone gives a user these rights, whatever groups the user is in. */
export function isAllowedByMode(
  { owner, mode, acl }: FileStatus,
  user: string,
  bits: number,
): boolean {
  const has = (shift: number) => ((mode >> shift) & bits) === bits;
  return user === owner ? has(6) : acl.length === 0 && has(3) && has(0);
}

/** A lease has a status in a tenth of the memory, and outside the heap. */
function isKeptByLease({ status, watch }: Known): boolean {
  return status.type === "file" && status.isLeased === true && watch === undefined;
}

/**
 * For a node that is found under a new name. The kernel would take its old and new name for hard
 * links, and report a rename between them as done without a request. An open file keeps its node,
 * since its programs must share their pages.
 */
function needsNewNode(node: Node, { status, askedAt }: Known): boolean {
  const isCurrent = askedAt > Math.max(node.askedAt, node.changedAt);
  const isClosed = (node.type === "file" || node.type === "symlink") && node.openCount === 0;
  return status.linkCount === 1 && isCurrent && isClosed;
}

function later(one: Instant, other: Instant): Instant {
  return (one.seconds - other.seconds || one.nanoseconds - other.nanoseconds) > 0 ? one : other;
}

/** Each new file begins with a missing name, and an error would be thrown anew at every `await`. */
const nullIfMissing = ignoring("NOT_FOUND");

export class View {
  readonly cluster: Cluster;
  readonly nodes: Nodes;
  readonly retries: Retries;
  readonly accounts: Accounts;
  readonly address: Addressing;
  readonly #validMs: number;
  /** The statuses last sent to the kernel. Only `#leases` proves a status current. */
  readonly #known = new BoundedMap<Node, Known>(STATUSES_MAX);
  readonly #leases: DirectoryCache<Identity, Known>;
  readonly #walks: Walks;
  readonly #kernel: KernelCache;
  /** Until when the kernel may have cached the attributes of a node, by its id. */
  readonly #shownUntilMs = new BoundedMap<number, number>(STATUSES_MAX);
  readonly #renaming = new Set<Node>();
  /** The tick of the last `acquired`. */
  #acquiredAt = 0;

  constructor(
    cluster: Cluster,
    nodes: Nodes,
    retries: Retries,
    accounts: Accounts,
    kernel: KernelCache,
    { validMs, isConfined = false }: { readonly validMs: number; readonly isConfined?: boolean },
  ) {
    this.#kernel = kernel;
    this.cluster = cluster;
    this.nodes = nodes;
    this.retries = retries;
    this.accounts = accounts;
    this.address = new Addressing(cluster, nodes, isConfined, (node) => this.#noteAlias(node));
    this.#leases = new DirectoryCache(cluster);
    this.#walks = new Walks(cluster, this.#leases);
    this.#validMs = validMs;
  }

  /** To be called before the request is sent. */
  asking(identity: Identity): Asked {
    return { identity, askedAt: this.nodes.tick(), askedMs: performance.now() };
  }

  /** This mount has changed a node. */
  changed(node: Node): void {
    node.changedAt = this.nodes.tick();
  }

  /** A lookup can overtake the answer to this mount's own rename, which must keep its node. */
  renaming<T>(node: Node | undefined, rename: Promise<T>): Promise<T> {
    if (node === undefined) return rename;
    this.#renaming.add(node);
    return rename.finally(() => this.#renaming.delete(node));
  }

  /** A name was created exclusively. If it is a lock, stat(2) must show all earlier writes. */
  acquired(): void {
    this.#acquiredAt = this.nodes.tick();
    for (const [id, untilMs] of this.#shownUntilMs.entries())
      if (untilMs > performance.now()) this.#kernel.dropAttributes(id);
    this.#shownUntilMs.clear();
  }

  learn(node: Node, known: Known): Known {
    if (known.askedAt <= node.askedAt) return known;
    node.askedAt = known.askedAt;
    const last = this.#known.get(node);
    // Among so many nodes it would be evicted before its next use.
    if (last === undefined && this.nodes.count > STATUSES_MAX && isKeptByLease(known)) return known;
    this.#known.set(node, known);
    return known;
  }

  lastKnown(node: Node): Known | undefined {
    return this.#known.get(node);
  }

  /** For how much longer an answer about a node may be shown. */
  remainingMs(node: Node, { askedAt, askedMs }: Asked): number {
    return askedAt < node.changedAt ? 0 : Math.max(0, askedMs + this.#validMs - performance.now());
  }

  #attributesValidMs(node: Node, asked: Asked): number {
    return asked.askedAt < this.#acquiredAt ? 0 : this.remainingMs(node, asked);
  }

  /** Null for a missing path. For `sharedId`, see `DirectoryCache.lookUp`. */
  #fetch(
    identity: Identity,
    files: FileSystem,
    path: Path,
    given: StatusOptions,
    { sharedId, isChanging }: { sharedId?: bigint | undefined; isChanging?: boolean },
  ) {
    const { accessBits = 0 } = given;
    const ask = async (watch?: Watch): Promise<Known | null> => {
      const asked = this.asking(identity);
      const status = await files.getStatus(path, { watch, ...given }).catch(nullIfMissing);
      return status && { status, watch, accessBits, ...asked };
    };
    // A writer would only wait for the recall of its own watch.
    if (this.#validMs === 0 || isChanging || (accessBits & WRITE) !== 0) return ask();
    const watchMs = this.#validMs + WATCH_EXTRA_MS;
    const watched = async () => ask((await this.cluster.session()).watch(watchMs));
    return this.#leases.lookUp(identity, path, watched, sharedId);
  }

  /** Only a lease proves a name missing, so a file is found as soon as another host has made it. */
  lacks({ identity, isRetry }: Actor, parent: Node, name: string): Promise<boolean> | false {
    childPath(parent.path, name); // a name that is too long is another error
    return !isRetry && this.#leases.lacks(identity, parent.path, parent.nodeId, name);
  }

  /** The actor for a call that creates a name. */
  async announcing(actor: Actor, parent: Node, name: string): Promise<Actor> {
    const announcement = await this.#leases.announce(actor.identity, parent.path, name);
    return announcement === undefined ? actor : { announcement, ...actor };
  }

  /** A program has made a directory in which absence is cached, and is likely to fill it. */
  noteCreated({ identity }: Actor, path: Path): void {
    this.#leases.noteCreated(identity, path);
  }

  /** Null for a missing name. */
  lookup(actor: Actor, parent: Node, name: string): Promise<Known | null> {
    // When a directory's name expires, all programs below it look it up at once.
    const node = parent.children.get(name);
    const sharedId = node?.type === "directory" && !actor.isRetry ? node.nodeId : undefined;
    return this.address.byName(actor, [parent], (files) =>
      this.#fetch(actor.identity, files, childPath(parent.path, name), {}, { sharedId }),
    );
  }

  /**
   * The cached status, if it is current and shows that the caller has these rights.
   * @param options `isRead`: the leader must know of the read, to guard the next version
   */
  async current(
    actor: Actor,
    node: Node,
    bits: number,
    { isRead = false } = {},
  ): Promise<FileStatus | null> {
    const leased = (bits & ~READ) === 0 ? await this.#leasedNode(actor, node) : null;
    if (leased !== null) return leased.status;
    const known = await this.#leases.lookedUp(actor.identity, node.path);
    if (known?.status.nodeId !== node.nodeId || this.#isAliased(node)) return null;
    const { status, identity, accessBits = 0 } = known;
    if ((accessBits & bits) === bits) return status;
    return !isRead && isAllowedByMode(status, identity.user, bits) ? status : null;
  }

  async #leasedNode(actor: Actor, node: Node): Promise<Known | null> {
    if (node.parent === null || this.#isAliased(node)) return null;
    const known = await this.leased(actor, node.parent, node.name);
    return known?.status.nodeId === node.nodeId ? known : null;
  }

  /** A child from its directory's lease. The caller may read it. */
  async leased({ identity, isRetry }: Actor, parent: Node, name: string): Promise<Known | null> {
    if (this.#validMs === 0 || isRetry) return null;
    const { askedAt, askedMs } = this.asking(identity);
    const found = await this.#leases.find(identity, parent.path, name);
    if (found?.parentNodeId !== parent.nodeId) return null;
    return { status: found.status, identity, askedAt, askedMs };
  }

  /** Whether a directory is leased ahead of a walk, which proves that the caller may list it. */
  async isListedAhead({ identity, isRetry }: Actor, node: Node): Promise<boolean> {
    return !isRetry && (await this.#walks.ahead(identity, node.path))?.nodeId === node.nodeId;
  }

  /** A page of a listing, under its directory's lease; null if there is none. */
  async leasedPage(identity: Identity, node: Node, after: string): Promise<Page | null> {
    if (this.#validMs === 0) return null;
    const { askedAt, askedMs } = this.asking(identity);
    const listed = await this.#walks.list(identity, node.path, after);
    if (listed?.page.nodeId !== node.nodeId) return null;
    const { page } = listed;
    const children = listed.children.map((status) => {
      const isCurrent = status.isLeased === true || page.sentMs >= askedMs;
      return { status, identity, askedAt, askedMs: isCurrent ? askedMs : -Infinity };
    });
    return { children, nextAfter: page.nextAfter };
  }

  /** A file's bytes are about to be fetched. @returns the files to prefetch with it */
  noteRead(identity: Identity, { parent, name }: Node): Hint {
    return parent === null ? NO_HINT : this.#leases.noteRead(identity, parent.path, name);
  }

  /** A file's footer is read. @returns the files whose footers to prefetch */
  async noteFooterRead(identity: Identity, { parent, name }: Node): Promise<Hint> {
    return parent === null ? NO_HINT : this.#leases.noteFooterRead(identity, parent.path, name);
  }

  #noteAlias(node: Node): void {
    node.aliasedUntilMs = Math.ceil(performance.now() + this.#validMs + NAME_LATE_MS);
  }

  /** The kernel keeps one name of a directory, and any number of a file. */
  #isAliased(node: Node): boolean {
    return node.type !== "directory" && performance.now() < node.aliasedUntilMs;
  }

  /**
   * The status of a node that a program has named by a path.
   * @throws FuseError ESTALE unless that path still leads to it
   */
  async confirm(actor: Actor, node: Node, options: StatusOptions): Promise<FileStatus> {
    const { identity, mayBeRetry } = actor;
    if (!mayBeRetry && this.#isAliased(node)) throw new FuseError("ESTALE");
    try {
      const isChanging = this.#known.get(node)?.isOfChange === true;
      const fetch = (files: FileSystem) =>
        this.#fetch(identity, files, node.path, options, { isChanging });
      const known = await this.address.byName(actor, [node], fetch);
      if (known === null) throw new RockpoolError("NOT_FOUND", `${node.path} does not exist`);
      return this.learn(node, known).status;
    } catch (error) {
      // It was removed after this call's lookup, or is reached through /proc/PID/fd.
      const last = node.open?.status ?? this.#known.get(node)?.status;
      if (!hasCode(error, "ENOENT") || last === undefined) throw error;
      if (identity.uid === 0 || isAllowedByMode(last, identity.user, options.accessBits ?? 0))
        return last;
      throw error;
    }
  }

  /** The status of an open node now; null if it was removed. */
  async refresh(opener: Identity, node: Node, options: StatusOptions = {}): Promise<Known | null> {
    try {
      return await this.cluster.asOpener(opener, async (identity) => {
        const asked = this.asking(identity);
        const status = await this.address.byIdentity(identity, node, (files, path) =>
          files.getStatus(path, options),
        );
        return this.learn(node, { status, ...asked });
      });
    } catch (error) {
      if (hasCode(error, "ESTALE")) return null;
      throw error;
    }
  }

  /** A status that is recent enough for stat(2). */
  async recent(actor: Actor, node: Node): Promise<Known> {
    const known = this.#known.get(node);
    if (known !== undefined && this.#attributesValidMs(node, known) > 0) return known;
    const leased = await this.#leasedNode(actor, node);
    if (leased !== null) {
      node.open?.observe(leased.status, leased.askedAt);
      return this.learn(node, leased);
    }
    const asked = this.asking(actor.identity);
    if (node.openCount === 0 && !node.isUnlinked) {
      const status = await this.address.byName(actor, [node], (files) =>
        files.getStatus(node.path),
      );
      return this.learn(node, { status, ...asked });
    }
    const now = node.open?.isRemoved === true ? null : await this.refresh(actor.identity, node);
    if (now !== null) node.open?.observe(now.status, now.askedAt);
    const last = node.open?.status ?? known?.status;
    if (now !== null) return now;
    if (last === undefined) throw new FuseError("ESTALE");
    return this.learn(node, { status: { ...last, linkCount: 0 }, ...asked });
  }

  async attributesOf(
    node: Node,
    known: Known,
  ): Promise<Pick<Entry, "attributes" | "attributesValidMs">> {
    const { owner, group, type, mode, specialBits, linkCount, linkTarget, device } = known.status;
    const deferred = node.open?.deferred;
    const uid = await this.accounts.users.idOf(deferred?.owner ?? owner);
    const gid = await this.accounts.groups.idOf(deferred?.group ?? group);
    const { open } = node;
    const content = open?.status ?? known.status;
    const modified = open?.modified ?? null;
    node.lengthVersion = versionOf(content);
    const lengthBytes = linkTarget?.length ?? (open ?? content).lengthBytes;
    node.kernelLength.tell(lengthBytes);
    const attributes: Attributes = {
      inode: node.inode,
      sizeBytes: type === "directory" ? 4096 : lengthBytes,
      accessed: deferred?.atime ?? content.atime,
      modified: deferred?.mtime ?? modified ?? content.mtime,
      // An open file takes no other status during its commit or rewrite.
      changed: later(later(content.ctime, known.status.ctime), open?.changed ?? content.ctime),
      mode: FILE_TYPE[type] | (type === "symlink" ? 0o777 : specialBits | (deferred?.mode ?? mode)),
      linkCount,
      uid,
      gid,
      device,
    };
    // A commit changes the times, which tar would report if the kernel showed that late.
    const isSettled = modified === null && content.isCompleted;
    const attributesValidMs = isSettled ? this.#attributesValidMs(node, known) : 0;
    if (attributesValidMs > 0)
      this.#shownUntilMs.set(node.id, performance.now() + attributesValidMs + NAME_LATE_MS);
    return { attributes, attributesValidMs };
  }

  /**
   * Whether others have given a directory this name, while the kernel may still use its old one in
   * the same parent. It refuses by itself to move a directory between parents during a rename.
   */
  mayBeRenamedTo(directory: Node, parent: Node, name: string): boolean {
    const hasOldName = directory.name !== name && parent.children.get(directory.name) === directory;
    const shownMs = this.#known.get(directory)?.askedMs ?? Number.POSITIVE_INFINITY;
    const isCached = performance.now() < shownMs + this.#validMs + NAME_LATE_MS;
    return hasOldName && isCached && !this.#renaming.has(directory);
  }

  /** The node of a name, which the kernel is about to be told. */
  nodeAt(parent: Node, name: string, known: Known): Node {
    let node = this.nodes.of(known.status, known.askedAt);
    if (node.lookups > 0 && (node.parent !== parent || node.name !== name)) {
      this.#noteAlias(node);
      const isMovedByOthers = parent.children.get(name) !== node && !this.#renaming.has(node);
      if (isMovedByOthers && needsNewNode(node, known)) {
        this.nodes.retire(node);
        node = this.nodes.of(known.status, known.askedAt);
      }
    }
    this.nodes.name(node, parent, name);
    this.learn(node, known);
    node.lookups += 1;
    return node;
  }

  async entryOf(node: Node, known: Known): Promise<Entry> {
    const validMs = this.remainingMs(node, known);
    return { node: node.id, validMs, ...(await this.attributesOf(node, known)) };
  }
}
