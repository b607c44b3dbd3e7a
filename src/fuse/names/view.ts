/**
 * The statuses of nodes: fetched, cached, and shown to the kernel.
 *
 * Attributes may be `validMs` old. An open uses a cached status only while the session proves it
 * current, which makes the mount close-to-open consistent.
 * @module
 */

import type { FileStatus } from "../../client/file_status.ts";
import type { FileSystem } from "../../client/file_system.ts";
import type { StatusOptions } from "../../client/options.ts";
import { DirectoryCache } from "../../client/session/directory_cache.ts";
import type { Watch } from "../../client/session/session.ts";
import { BoundedMap } from "../../common/bounded_map.ts";
import { mark } from "../../common/marks.ts";
import { type Path, parentOf } from "../../common/path.ts";
import type { Cluster } from "../cluster.ts";
import type { Accounts } from "../host/accounts.ts";
import type { Identity } from "../host/identities.ts";
import type { Attributes, Entry } from "../kernel/answer.ts";
import type { KernelCache } from "../kernel/device.ts";
import { FuseError, hasCode } from "../kernel/errno.ts";
import { FILE_TYPE } from "../kernel/protocol.ts";
import { type Actor, Addressing, childPath } from "./addressing.ts";
import { type Node, type Nodes, versionOf } from "./nodes.ts";
import { THREADS_MAX } from "./retries.ts";

export const READ = 4;
export const WRITE = 2;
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

/**
 * A lease has a status in a tenth of the memory, and outside the heap. That a file was shown as
 * empty must outlast the lease (external_writes.ts).
 */
function isKeptByLease({ status, watch }: Known): boolean {
  const hasBytes = status.type === "file" && status.lengthBytes > 0;
  return hasBytes && status.isLeased === true && watch === undefined;
}

export class View {
  readonly cluster: Cluster;
  readonly nodes: Nodes;
  readonly accounts: Accounts;
  readonly address: Addressing;
  readonly #validMs: number;
  readonly #known = new BoundedMap<Node, Known>(STATUSES_MAX);
  readonly #leases: DirectoryCache<Identity>;
  readonly #revalidations = new Map<string, Promise<Known>>();
  /** Threads whose first attempt of a system call has found a directory under a new name. */
  readonly #hasFoundMoved = new BoundedMap<number, true>(THREADS_MAX);
  readonly #kernel: KernelCache;
  /** Until when the kernel may have cached the attributes of a node, by its id. */
  readonly #shownUntilMs = new BoundedMap<number, number>(STATUSES_MAX);
  /** The tick of the last `acquired`. */
  #acquiredAt = 0;

  constructor(
    cluster: Cluster,
    nodes: Nodes,
    accounts: Accounts,
    kernel: KernelCache,
    { validMs, isConfined = false }: { readonly validMs: number; readonly isConfined?: boolean },
  ) {
    this.#kernel = kernel;
    this.cluster = cluster;
    this.nodes = nodes;
    this.accounts = accounts;
    this.address = new Addressing(cluster, nodes, isConfined);
    this.#leases = new DirectoryCache(cluster);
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
    // As long as an earlier watch is not recalled, a later status is current, too.
    const inherits =
      known.watch === undefined &&
      last?.status.path === known.status.path &&
      last.status.id === known.status.id &&
      last.askedAt > node.changedAt &&
      last.identity.key === known.identity.key;
    this.#known.set(node, inherits ? Object.assign({}, known, { watch: last?.watch }) : known);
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

  async #fetch(
    identity: Identity,
    files: FileSystem,
    path: Path,
    options: StatusOptions,
  ): Promise<Known> {
    const { accessBits } = options;
    // A writer would only wait for the recall of its own watch.
    const isWatched = this.#validMs > 0 && ((accessBits ?? 0) & WRITE) === 0;
    const watch = isWatched
      ? (await this.cluster.session()).watch(this.#validMs + WATCH_EXTRA_MS)
      : undefined;
    const asked = this.asking(identity);
    const status = await files.getStatus(path, { watch, ...options });
    // The lease of a million files takes a minute to arrive. Until then, the watch stands for it.
    const isPlain = status.type === "file" && status.isCompleted && status.linkCount === 1;
    if (isWatched && isPlain && this.#leases.isDataset(identity, parentOf(path))) {
      mark("mount.datasetWithoutLease");
      Object.assign(status, { isLeased: true });
    }
    return { status, watch, accessBits, ...asked };
  }

  /** Missing names are not cached, so that a file is found as soon as another host has made it. */
  lookup(actor: Actor, parent: Node, name: string): Promise<Known> {
    const ask = () =>
      this.address.byName(actor, [parent], (files) =>
        this.#fetch(actor.identity, files, childPath(parent.path, name), {}),
      );
    const node = parent.children.get(name);
    const mayShare = node?.type === "directory" && this.#validMs > 0 && !actor.isRetry;
    return mayShare ? this.#revalidate(actor, node, ask) : ask();
  }

  /**
   * When a directory's name expires, all programs below it look it up at once. They share the first
   * one's answer if its watch proves that the name has not changed since.
   */
  async #revalidate({ identity }: Actor, node: Node, ask: () => Promise<Known>): Promise<Known> {
    const key = `${identity.key}\0${node.id}\0${node.path}`;
    const running = this.#revalidations.get(key);
    if (running === undefined) {
      const own = ask().finally(() => this.#revalidations.delete(key));
      this.#revalidations.set(key, own);
      return own;
    }
    const shared = await running.catch(() => null);
    if (shared?.watch === undefined || shared.status.nodeId !== node.nodeId) return ask();
    mark("mount.sharedLookup");
    const session = await this.cluster.session();
    return (await session.isCurrent(shared.status.path, shared.watch)) ? shared : ask();
  }

  /** The cached status, if it is current and shows that the caller has these rights. */
  async current(actor: Actor, node: Node, bits: number): Promise<FileStatus | null> {
    const leased = (bits & ~READ) === 0 ? await this.#leasedNode(actor, node) : null;
    return leased?.status ?? this.#watched(actor, node, bits);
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

  /** A page of a listing, under its directory's lease; null if there is none. */
  async leasedPage(identity: Identity, node: Node, after: string): Promise<Page | null> {
    if (this.#validMs === 0) return null;
    const { askedAt, askedMs } = this.asking(identity);
    const page = await this.#leases.list(identity, node.path, after);
    if (page?.nodeId !== node.nodeId) return null;
    const children = page.all().map((status) => {
      const isCurrent = status.isLeased === true || page.sentMs >= askedMs;
      return { status, identity, askedAt, askedMs: isCurrent ? askedMs : -Infinity };
    });
    return { children, nextAfter: page.nextAfter };
  }

  /** A file's bytes are about to be fetched. @returns the files to prefetch with it */
  noteRead(identity: Identity, { parent, name }: Node): FileStatus[] {
    return parent === null ? [] : this.#leases.noteRead(identity, parent.path, name);
  }

  async #watched({ identity }: Actor, node: Node, bits: number): Promise<FileStatus | null> {
    const known = this.#known.get(node);
    if (known?.watch === undefined || known.identity.key !== identity.key) return null;
    const { status, watch, accessBits = 0 } = known;
    const isAllowed = (accessBits & bits) === bits || isAllowedByMode(status, identity.user, bits);
    // The content of a hard link belongs to an inode that may not be watched.
    if (!isAllowed || status.linkCount > 1 || status.path !== node.path || this.#isAliased(node))
      return null;
    return (await (await this.cluster.session()).isCurrent(status.path, watch)) ? status : null;
  }

  /** The kernel keeps one name of a directory, and any number of a file. */
  #isAliased(node: Node): boolean {
    return node.type !== "directory" && performance.now() < node.aliasedUntilMs;
  }

  /** Precedes `nodeAt`. The kernel repeats a call only once, and then uses no cached name. */
  noteLookup({ pid, mayBeRetry }: Actor, status: FileStatus | null): void {
    const node = status?.isDirectory === true ? this.nodes.find(status) : undefined;
    if (mayBeRetry) this.#hasFoundMoved.delete(pid);
    else if (node !== undefined && node.path !== status?.path) this.#hasFoundMoved.set(pid, true);
  }

  /**
   * For a system call with two paths. The walk of the second one may find a directory of the first
   * one under a new name, after which its guard would pass.
   * @throws FuseError ESTALE, so that the kernel walks both again
   */
  confirmAncestors({ pid }: Actor, directory: Node | null): void {
    if (this.#hasFoundMoved.get(pid) === undefined) return;
    this.#hasFoundMoved.delete(pid);
    for (let at = directory; at !== null; at = at.parent)
      if (performance.now() < at.aliasedUntilMs) throw new FuseError("ESTALE");
  }

  /**
   * The status of a node that a program has named by a path.
   * @throws FuseError ESTALE unless that path still leads to it
   */
  async confirm(actor: Actor, node: Node, options: StatusOptions): Promise<FileStatus> {
    const { identity, mayBeRetry } = actor;
    if (!mayBeRetry && this.#isAliased(node)) throw new FuseError("ESTALE");
    try {
      const fetch = (files: FileSystem) => this.#fetch(identity, files, node.path, options);
      return this.learn(node, await this.address.byName(actor, [node], fetch)).status;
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
    const attributes: Attributes = {
      inode: node.inode,
      sizeBytes:
        type === "directory" ? 4096 : (linkTarget?.length ?? (open ?? content).lengthBytes),
      accessed: deferred?.atime ?? content.atime,
      modified: deferred?.mtime ?? modified ?? content.mtime,
      changed: modified ?? content.ctime,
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

  /** The node of a name, which the kernel is about to be told. */
  nodeAt(parent: Node, name: string, known: Known): Node {
    const node = this.nodes.of(known.status, known.askedAt);
    if (node.lookups > 0 && (node.parent !== parent || node.name !== name))
      node.aliasedUntilMs = Math.ceil(performance.now() + this.#validMs + NAME_LATE_MS);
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
