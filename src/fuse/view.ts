/**
 * The namespace as the kernel sees it: asks the masters as the user that calls, and turns their
 * answers into nodes and attributes.
 *
 * What the masters have said counts for as long as the kernel may use it, about a second.
 * @module
 */
import type { FileStatus } from "../client/file_status.ts";
import type { FileSystem } from "../client/file_system.ts";
import type { HeldClient, UserClients } from "../client/user_clients.ts";
import { NAME_BYTES_MAX } from "../common/limits.ts";
import { childOf, type Path } from "../common/path.ts";
import type { Accounts } from "./accounts.ts";
import type { Attributes, Entry } from "./answer.ts";
import { CopiedTrees } from "./copied_trees.ts";
import { answering, FuseError } from "./errno.ts";
import { lineageOf } from "./lineage.ts";
import { LostNames } from "./lost_names.ts";
import type { Node, Nodes } from "./nodes.ts";
import { type Names, PAGE_NAMES, pageOf } from "./pages.ts";
import { Places } from "./places.ts";
import { FILE_TYPE } from "./protocol.ts";
import type { Caller } from "./request.ts";
import { StaleReads } from "./stale_reads.ts";
import { linkTargetOf, typeOf } from "./symbolic_links.ts";
import { instantOf, timesOf } from "./times.ts";

/**
 * Old answers are dropped when there are so many of them, and twice as many as were young before.
 */
const TOLD_MIN = 10_000;

/** Names that are asked for in their order until a page of the listing is fetched. */
const LOOKUPS_IN_A_ROW = 8;

/** The kernel counts the time of a name from when the program that asked runs again. */
const NAME_LATE_MS = 100;

/** Some children of a directory, as the masters told of them. */
export type Page = Names & {
  /** `View.changeCount` before they were asked. */
  readonly askedAt: number;
  readonly toldMs: number;
  readonly isLast: boolean;
};

export type ViewParts = {
  readonly nodes: Nodes;
  readonly clients: UserClients;
  readonly accounts: Accounts;
  /** The user that runs the mount. */
  readonly ownUser: string;
  /** How long the kernel may use attributes and names without asking. */
  readonly validMs: number;
};

/**
 * Whether another client writes the first version of a file. Its length may change at any moment,
 * and the kernel would append at the old one.
 */
export function isGrowing({ known, draft }: Pick<Node, "known" | "draft">): boolean {
  return draft === null && known?.status.isDirectory === false && !known.status.isCompleted;
}

/** Names the bytes of a version. */
export function versionOf(fileId: bigint, lengthBytes: number): string {
  return `${fileId}:${lengthBytes}`;
}

export class View {
  readonly nodes: Nodes;
  readonly places: Places;
  readonly staleReads = new StaleReads(this);
  readonly lostNames: LostNames;
  readonly copiedTrees = new CopiedTrees(this);
  readonly accounts: Accounts;
  readonly clients: UserClients;
  readonly validMs: number;
  readonly #ownUser: string;
  #own: Promise<HeldClient> | null = null;
  /** Nodes in the order in which the masters told of them, to drop what is too old to be used. */
  #told: Node[] = [];
  #dropAt = TOLD_MIN;
  #changeCount = 0;

  constructor(parts: ViewParts) {
    this.nodes = parts.nodes;
    this.lostNames = new LostNames(parts.nodes, this.staleReads);
    this.places = new Places(parts.nodes, () => this.ownFiles());
    this.accounts = parts.accounts;
    this.clients = parts.clients;
    this.validMs = parts.validMs;
    this.#ownUser = parts.ownUser;
  }

  /** The client of the user that runs the mount, which may do more than others. */
  async ownFiles(): Promise<FileSystem> {
    this.#own ??= this.clients.hold(this.#ownUser);
    return (await this.#own).files;
  }

  /** Calls the cluster as the user that the request comes from. @throws FuseError */
  async as<T>({ uid }: Pick<Caller, "uid">, call: (files: FileSystem) => Promise<T>): Promise<T> {
    return answering(this.clients.use(await this.accounts.users.nameOf(uid), call));
  }

  /** The place of a child. @throws FuseError ENAMETOOLONG, ENOENT */
  childPath(parent: Node, name: string): Path {
    if (Buffer.byteLength(name) > NAME_BYTES_MAX) throw new FuseError("ENAMETOOLONG");
    return childOf(this.nodes.pathOf(parent), name);
  }

  /** The number of changes so far. Taken before a question, it tells whether the answer is old. */
  get changeCount(): number {
    return this.#changeCount;
  }

  /** This mount has changed a node, so that what is known of it no longer counts. */
  changed(node: Node): void {
    this.#changeCount += 1;
    node.changedAt = this.#changeCount;
    node.known = null;
  }

  /**
   * Notes what the masters said of a node.
   * @param askedAt `changeCount` before they were asked
   * @param askedMs when they said it
   */
  learn(
    node: Node,
    status: FileStatus,
    { uid }: Pick<Caller, "uid">,
    askedAt: number,
    askedMs = performance.now(),
  ): void {
    if (node.changedAt > askedAt || (node.known?.askedMs ?? 0) > askedMs) return;
    node.known = { status, uid, askedMs, askedAt };
    this.#told.push(node);
    if (this.#told.length < this.#dropAt) return;
    const isOld = ({ known }: Node) => known === null || askedMs - known.askedMs > this.validMs;
    for (const one of this.#told) if (isOld(one) && one.openCount === 0) one.known = null;
    this.#told = this.#told.filter(({ known }) => known !== null);
    this.#dropAt = Math.max(TOLD_MIN, this.#told.length * 2);
  }

  /**
   * Lets an unused node show a later version of its file, for a program that empties it. The kernel
   * repeats an open only once after ESTALE, and another host may write the file more often.
   * @returns false when the status is of no such version
   */
  advance(node: Node, status: FileStatus, caller: Caller): boolean {
    const last = node.known?.status;
    if (last === undefined || node.isUsedFile || status.id === node.fileId) return false;
    if (!status.isCompleted || lineageOf(status) !== lineageOf(last)) return false;
    this.nodes.setVersion(node, status.id);
    this.changed(node);
    this.learn(node, status, caller, this.#changeCount);
    return true;
  }

  /** The known status of a node, if it is young enough to count. */
  freshOf(node: Node): FileStatus | null {
    const { known } = node;
    const isFresh = known !== null && performance.now() - known.askedMs <= this.validMs;
    return isFresh && !isGrowing(node) ? known.status : null;
  }

  /** For how long the kernel may use what is known of a node. */
  validMsOf(node: Node): number {
    const { known } = node;
    if (isGrowing(node)) return 0;
    const ageMs = known === null ? 0 : performance.now() - known.askedMs;
    return Math.max(0, this.validMs - ageMs);
  }

  /** The same for name and attributes. The commit of a draft brings the times of the masters. */
  validityOf(node: Node): Pick<Entry, "validMs" | "attributesValidMs"> {
    const validMs = this.validMsOf(node);
    return { validMs, attributesValidMs: node.isBeingWritten ? 0 : validMs };
  }

  /** The node that a name leads to now. @throws FuseError ENOENT */
  async lookup(parent: Node, name: string, caller: Caller): Promise<Node> {
    const path = this.childPath(parent, name);
    const child = parent.children.get(name);
    if (child !== undefined) {
      await this.#lookAhead(parent, name, caller);
      const isKnown = this.freshOf(child) !== null && child.known?.uid === caller.uid;
      const isOnlyNode = (this.nodes.openOf(child.fileId) ?? child) === child;
      if (isKnown && isOnlyNode && child.parent === parent) return child;
    }
    const askedAt = this.#changeCount;
    const status = await this.as(caller, (files) => files.getStatus(path));
    // A file that is being written keeps its name against others, unless they have moved it.
    if (child?.isBeingWritten === true && child.fileId !== status.id)
      await this.as(caller, (files) => this.places.locate(child, files));
    const node = this.nodeAt(parent, name, status, askedAt);
    this.learn(node, status, caller, askedAt);
    return node;
  }

  /** As `Nodes.at`. An open file that others have moved to this name keeps its node. */
  nodeAt(parent: Node, name: string, status: FileStatus, askedAt: number): Node {
    const open = this.nodes.openOf(status.id);
    const isMovedHere =
      open !== null &&
      parent.children.get(name)?.isUsedFile !== true &&
      open.changedAt <= askedAt &&
      open.renameStamp !== null &&
      open.fate !== "removed" &&
      open.hiddenPath === null &&
      // While the kernel uses the old name, a program that empties that would empty this file.
      performance.now() - open.namedMs > this.validMs + NAME_LATE_MS;
    if (isMovedHere) this.nodes.move(open, parent, name);
    return this.nodes.at(parent, name, status, askedAt);
  }

  /**
   * Programs such as `ls -l` ask for one name after the other, long after they have listed the
   * directory. Then a page of the listing answers the next questions, too.
   */
  async #lookAhead(parent: Node, name: string, caller: Caller): Promise<void> {
    const child = parent.children.get(name);
    if (child === undefined || this.freshOf(child) !== null) return;
    const { name: last, count } = parent.lookedUp;
    parent.lookedUp = { name, count: name > last ? count + 1 : 0 };
    if (parent.lookedUp.count < LOOKUPS_IN_A_ROW) return;
    const { statuses, askedAt } = await this.page(parent, last, caller);
    for (const status of statuses) {
      const known = parent.children.get(status.name);
      const isSame = known?.fileId === status.id && status.path === this.nodes.pathOrNull(known);
      if (isSame && known.draft === null) this.learn(known, status, caller, askedAt);
    }
  }

  /**
   * Asks for the next children of a directory.
   * @param after the name before them; "" for the first
   * @param listedId the directory of the page before
   */
  async page(directory: Node, after: string, caller: Caller, listedId?: bigint): Promise<Page> {
    const askedAt = this.#changeCount;
    const path = this.nodes.pathOf(directory);
    const known = { path, id: listedId ?? directory.fileId, isBegun: listedId !== undefined };
    const { places } = this;
    const names = await this.as(caller, (files) => pageOf({ files, places }, known, after));
    const toldMs = performance.now();
    return { ...names, askedAt, toldMs, isLast: names.statuses.length < PAGE_NAMES };
  }

  /**
   * The status of a node. A file that others have removed or replaced keeps the last one while
   * programs have it open.
   */
  async statusOf(node: Node, caller: Caller): Promise<FileStatus> {
    const isLost = node.isGone && node.isUsedFile && node.hiddenPath === null;
    const fresh = isLost && node.fate === null ? null : this.freshOf(node);
    if (fresh !== null) return fresh;
    const last = node.known?.status ?? null;
    if (node.isGone && last !== null && !(isLost && node.fate !== "removed")) return last;
    const askedAt = this.#changeCount;
    const status = await this.as(caller, (files) =>
      node.isUsedFile ? this.#statusOfUsed(node, files) : files.getStatus(this.nodes.pathOf(node)),
    );
    // With the length of before the change, the kernel would append at a wrong place.
    if (!node.isDirectory && node.changedAt > askedAt) return this.statusOf(node, caller);
    const isOther = status !== null && !node.shows(status) && node !== this.nodes.root;
    if (status === null || isOther) {
      if (status !== null) this.nodes.detach(node);
      if (node.isGone && !node.isBeingWritten) node.fate = "removed";
      if (last !== null && node.openCount > 0) return last;
      throw new FuseError("ESTALE");
    }
    this.learn(node, status, caller, askedAt);
    return status;
  }

  /** The status of a file wherever it is; if it is gone, that of what has its name. */
  async #statusOfUsed(node: Node, files: FileSystem): Promise<FileStatus | null> {
    const named = await this.places.named(node, files);
    if (named?.id === node.fileId) return named;
    return (await this.places.locate(node, files)) ?? named;
  }

  async attributesOf(node: Node, status: FileStatus): Promise<Attributes> {
    const { users, groups } = this.accounts;
    const uid = users.idOf(status.owner);
    const gid = groups.idOf(status.group);
    return this.#attributes(node, status, {
      uid: typeof uid === "number" ? uid : await uid,
      gid: typeof gid === "number" ? gid : await gid,
    });
  }

  #attributes(
    node: Node,
    status: FileStatus,
    owner: { readonly uid: number; readonly gid: number },
  ): Attributes {
    const { isDirectory, mode } = status;
    const written = node.draft?.times;
    const { modified, accessed } = written ?? timesOf(status);
    const target = isDirectory ? null : linkTargetOf(status);
    return {
      uid: owner.uid,
      gid: owner.gid,
      inode: node.inode,
      sizeBytes: isDirectory ? 4096 : (target?.length ?? (node.draft ?? status).lengthBytes),
      accessed,
      modified,
      changed: written?.changed ?? instantOf(status.modifiedMs),
      mode: target === null ? mode | typeOf(status) : 0o777 | FILE_TYPE.SYMBOLIC_LINK,
      // For a directory: nobody has counted.
      linkCount: node.isGone && node.fate !== "moved" ? 0 : 1,
    };
  }

  /** An entry for the kernel, which counts that it was told of the node. */
  async entryOf(node: Node, status: FileStatus): Promise<Entry> {
    const attributes = await this.attributesOf(node, status);
    node.lookups += 1;
    node.namedMs = performance.now();
    return { node: node.id, attributes, ...this.validityOf(node) };
  }
}
