/**
 * Open directories. They are listed in pages while a program reads them.
 * @module
 */
import type { FileStatus } from "../client/file_status.ts";
import type { FileSystem } from "../client/file_system.ts";
import { BoundedMap } from "../common/bounded_map.ts";
import { RockpoolError } from "../common/errors.ts";
import { DirectoryAnswer } from "./answer.ts";
import { FuseError } from "./errno.ts";
import { isHidden, isLeftBehind } from "./hidden_files.ts";
import { inodeOf, type Node } from "./nodes.ts";
import { FILE_TYPE } from "./protocol.ts";
import type { Caller, Operation } from "./request.ts";
import { typeOf } from "./symbolic_links.ts";
import type { Page, View } from "./view.ts";

type ReadDirectory = Extract<Operation, { kind: "readDirectory" }>;

/** The kernel continues a listing at a position: 0 is ".", 1 is "..", and 2 the first child. */
const FIRST_CHILD = 2;
/**
 * With more nodes in memory, a listing tells the kernel only the names of files that are new to it.
 * Otherwise `find` in a large tree would fill the memory of both.
 */
const LISTED_NODES_MAX = 200_000;

/** Listings that are kept for a moment, and the names in each. */
const RECENT_MAX = 64;
const SMALL_NAMES_MAX = 1000;
const FAILED_MAX = 10_000;

/** A listing, and when it began. */
type Run = {
  readonly listing: Listing;
  readonly uid: number;
  /** `View.changeCount` before. */
  readonly askedAt: number;
  readonly beganMs: number;
};

type OpenDirectory = {
  readonly node: Node;
  run: Run | null;
};

/** A child, and when the masters told of it. */
type Child = { readonly status: FileStatus } & Pick<Page, "askedAt" | "toldMs">;

/** One run through a directory. */
class Listing {
  readonly #page: (after: string) => Promise<Page>;
  readonly #onLeftBehind: (status: FileStatus) => void;
  readonly #read: Child[] = [];
  #last = "";
  #isComplete = false;

  constructor(page: (after: string) => Promise<Page>, onLeftBehind: (status: FileStatus) => void) {
    this.#page = page;
    this.#onLeftBehind = onLeftBehind;
  }

  /** Whether all of a directory is known that is not large. */
  get isSmall(): boolean {
    return this.#isComplete && this.#read.length <= SMALL_NAMES_MAX;
  }

  /** Whether `child` answers without asking the masters. */
  isKnown(index: number): boolean {
    return index < this.#read.length || this.#isComplete;
  }

  async child(index: number): Promise<Child | null> {
    while (index >= this.#read.length && !this.#isComplete) {
      const { statuses, askedAt, toldMs, isLast } = await this.#page(this.#last);
      this.#last = statuses.at(-1)?.name ?? "";
      this.#isComplete = isLast;
      for (const status of statuses) {
        if (!isHidden(status.name)) this.#read.push({ status, askedAt, toldMs });
        else if (isLeftBehind(status, Date.now())) this.#onLeftBehind(status);
      }
    }
    return this.#read[index] ?? null;
  }
}

function listedInPart(path: string): FuseError {
  const reason = new RockpoolError(
    "ABORTED",
    `A program opens ${path} again after its listing has failed`,
    "Repeat the command: it may have missed files",
  );
  return new FuseError("EIO", reason);
}

export class Directories {
  readonly #view: View;
  readonly #open = new Map<number, OpenDirectory>();
  readonly #recent = new BoundedMap<Node, Run>(RECENT_MAX);
  /**
   * By thread and path: listings that have failed. BusyBox's `mv` takes a failed readdir(3) for the
   * end, and then opens the directory again to remove all of it. So that open fails, too.
   */
  readonly #failed = new BoundedMap<string, true>(FAILED_MAX);
  #lastHandle = 0;

  constructor(view: View) {
    this.#view = view;
  }

  /** @throws FuseError EACCES; EIO after a failed listing, or comparison for a move */
  async open(node: Node, caller: Caller): Promise<number> {
    const key = this.#keyOf(node, caller);
    if (this.#failed.get(key) === true) {
      this.#failed.delete(key);
      throw listedInPart(this.#view.nodes.pathOf(node));
    }
    await this.#view.copiedTrees.compare(node, caller);
    if (this.#recentOf(node, caller) === null) {
      const path = this.#view.nodes.pathOf(node);
      const askedAt = this.#view.changeCount;
      const asked = (files: FileSystem) => files.getStatus(path, { accessBits: 4 });
      this.#view.learn(node, await this.#view.as(caller, asked), caller, askedAt);
    }
    this.#lastHandle += 1;
    this.#open.set(this.#lastHandle, { node, run: null });
    return this.#lastHandle;
  }

  #keyOf(node: Node, { pid }: Caller): string {
    return `${pid} ${this.#view.nodes.pathOrNull(node)}`;
  }

  /** Half of the time that the masters' word counts is left for the kernel. */
  #recentOf(node: Node, { uid }: Caller): Run | null {
    const recent = this.#recent.get(node);
    const isFresh =
      recent !== undefined &&
      recent.uid === uid &&
      recent.askedAt === this.#view.changeCount &&
      performance.now() - recent.beganMs < this.#view.validMs / 2;
    return isFresh ? recent : null;
  }

  async read(unique: number, request: ReadDirectory, caller: Caller): Promise<Uint8Array> {
    const opened = this.#open.get(request.handle);
    if (opened === undefined) throw new FuseError("EBADF");
    try {
      return await this.#read(opened, unique, request, caller);
    } catch (error) {
      const isGone = error instanceof FuseError && error.code === "ENOENT";
      if (!isGone) this.#failed.set(this.#keyOf(opened.node, caller), true);
      throw error;
    }
  }

  async #read(opened: OpenDirectory, unique: number, request: ReadDirectory, caller: Caller) {
    const { node } = opened;
    // A program that begins anew wants to see what has changed.
    if (opened.run === null) opened.run = this.#recentOf(node, caller) ?? this.#begin(node, caller);
    else if (request.offset === 0) opened.run = this.#begin(node, caller);
    const { listing } = opened.run;
    const answer = new DirectoryAnswer(unique, request.lengthBytes, request.isPlus);
    for (let at = request.offset; ; at++) {
      if (at < FIRST_CHILD) {
        const { inode } = at === 0 ? node : (node.parent ?? node);
        const name = at === 0 ? "." : "..";
        if (!answer.add({ name, inode, type: FILE_TYPE.DIRECTORY, next: at + 1 }, null)) break;
        continue;
      }
      // The statuses in this answer must not get old while the next page is fetched.
      const isBegun = at > Math.max(request.offset, FIRST_CHILD);
      if (isBegun && !listing.isKnown(at - FIRST_CHILD)) break;
      const child = await listing.child(at - FIRST_CHILD);
      if (child === null) break;
      const place = { ...child, directory: node, next: at + 1 };
      if (!(await this.#add(answer, place, request.isPlus, caller))) break;
    }
    return answer.end();
  }

  #begin(node: Node, caller: Caller): Run {
    let listedId: bigint | undefined;
    const page = async (after: string) => {
      const found = await this.#view.page(node, after, caller, listedId);
      listedId = found.directoryId;
      return found;
    };
    const listing = new Listing(page, ({ id, path: left }) => {
      if (this.#view.nodes.openOf(id) !== null) return;
      // When this fails, the next listing tries again.
      this.#view.as(caller, (files) => files.delete(left)).catch(() => undefined);
    });
    const { uid } = caller;
    return { listing, uid, askedAt: this.#view.changeCount, beganMs: performance.now() };
  }

  async #add(
    answer: DirectoryAnswer,
    child: Child & { readonly directory: Node; readonly next: number },
    isPlus: boolean,
    caller: Caller,
  ): Promise<boolean> {
    const { directory, status, next, askedAt, toldMs } = child;
    const { nodes, validMs } = this.#view;
    const { name } = status;
    const type = typeOf(status);
    const known = directory.children.get(name);
    // With an old length, the kernel would write what is appended over the end of the file.
    const nowMs = performance.now();
    const isOld =
      nowMs - toldMs > validMs ||
      // A name without a node may have been removed or renamed since.
      (known ?? directory).changedAt > askedAt ||
      (known?.known?.askedMs ?? 0) > toldMs;
    const isTooMany = known === undefined && nodes.count >= LISTED_NODES_MAX;
    // A lookup tells whether others have moved the file that is being written.
    const isInDoubt = known?.isBeingWritten === true && known.fileId !== status.id;
    if (!isPlus || isOld || isTooMany || isInDoubt)
      return answer.add({ name, inode: known?.inode ?? inodeOf(status), type, next }, null);
    const node = this.#view.nodeAt(directory, name, status, askedAt);
    if (node.draft === null) this.#view.learn(node, status, caller, askedAt, toldMs);
    const attributes = await this.#view.attributesOf(node, status);
    const entry = { node: node.id, attributes, ...this.#view.validityOf(node) };
    const isAdded = answer.add({ name, inode: node.inode, type, next }, entry);
    node.namedMs = nowMs;
    // The kernel counts only what it was told.
    if (isAdded) node.lookups += 1;
    else nodes.forget(node.id, 0);
    return isAdded;
  }

  release(handle: number): void {
    const opened = this.#open.get(handle);
    if (opened?.run?.listing.isSmall === true) this.#recent.set(opened.node, opened.run);
    this.#open.delete(handle);
  }
}
