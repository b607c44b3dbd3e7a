/**
 * Open directories. They are listed in pages while a program reads them, and follow renames.
 * @module
 */

import { childOf, type Path } from "../../../base/common/path.ts";
import type { FileStatus } from "../../../client/file_status.ts";
import type { FileSystem } from "../../../client/file_system.ts";
import { DirectoryAnswer } from "../kernel/answer.ts";
import { FuseError, hasCode } from "../kernel/errno.ts";
import { FILE_TYPE } from "../kernel/protocol.ts";
import type { OperationOf } from "../kernel/request.ts";
import { type Cursor, type Recorder, type SavedState, sourceOf } from "../recovery/rows.ts";
import type { Actor } from "./addressing.ts";
import { inodeOf, type Node } from "./nodes.ts";
import { type Known, type Page, READ, type View } from "./view.ts";

/** The kernel continues a listing at a position: 0 is ".", 1 is "..", and 2 the first child. */
const FIRST_CHILD = 2;
const PAGE_NAMES = 1000;
/** With more nodes, a listing tells only names, or `find` would fill the memory. */
const LISTED_NODES_MAX = 200_000;
/** A listing forgets the children that were read once it holds so many. */
const HELD_CHILDREN_MAX = 20_000;

type Listing = {
  readonly node: Node;
  children: Known[];
  /** The index of the first of those, and the name before it. */
  start: { readonly index: number; readonly after: string };
  cursor: Cursor;
  /** The name after which the next page begins; null at the end. */
  after: string | null;
};

const BEGINNING: Cursor = { first: 0, names: [] };

function listingOf(node: Node, cursor: Cursor): Listing {
  return { node, children: [], start: { index: 0, after: "" }, after: "", cursor };
}

/** Continues by name where possible, since removed children have shifted the indexes. */
function restart(listing: Listing, index: number): void {
  const { first, names } = listing.cursor;
  const after = names[index - first];
  listing.start = after === undefined ? { index: 0, after: "" } : { index, after };
  listing.children = [];
  listing.after = listing.start.after;
}

function forgetRead(listing: Listing, after: string): void {
  listing.start = { index: listing.start.index + listing.children.length, after };
  listing.children = [];
}

async function firstPage(
  files: FileSystem,
  path: Path,
  startAfter: string,
): Promise<readonly FileStatus[]> {
  for await (const page of files.listPages(path, { startAfter, pageEntries: PAGE_NAMES }))
    return page;
  return [];
}

export class Directories {
  readonly #view: View;
  readonly #recorder: Recorder;
  readonly #open = new Map<number, Listing>();
  /**
   * By thread: a directory whose listing has failed. BusyBox's `mv` takes that for the end, and
   * then opens it again to remove all of it. So that open fails, too.
   */
  readonly #failed = new WeakMap<Node, number>();
  readonly #toSync = new WeakSet<Node>();
  #lastHandle = 0;

  constructor(view: View, recorder: Recorder) {
    this.#view = view;
    this.#recorder = recorder;
    recorder.register(
      "listings",
      sourceOf(this.#open, ({ node, cursor }) => ({ node: node.id, cursor })),
    );
  }

  restore({ listings }: SavedState): void {
    this.#lastHandle = listings.lastKey;
    this.#recorder.touch("listings", listings.lastKey);
    for (const [handle, row] of listings.rows) {
      const node = this.#view.nodes.get(row.node);
      node.openCount += 1;
      this.#open.set(handle, listingOf(node, row.cursor));
    }
  }

  /**
   * A program is about to copy a tree and remove it, so it must see all that the store has. The
   * sync waits for the next open, since the kernel blocks other renames during this one.
   */
  syncAtOpen(node: Node): void {
    this.#toSync.add(node);
  }

  async open(actor: Actor, node: Node): Promise<number> {
    if (this.#failed.get(node) === actor.pid) {
      this.#failed.delete(node);
      throw new FuseError("EIO", new Error(`The last listing of ${node.path} has failed`));
    }
    const isPermitted =
      (await this.#view.isListedAhead(actor, node)) ||
      (await this.#view.current(actor, node, READ)) !== null;
    if (!isPermitted) await this.#view.confirm(actor, node, { accessBits: READ });
    if (this.#toSync.has(node))
      await this.#sync(actor, node).finally(() => this.#toSync.delete(node));
    // The kernel may have forgotten the node, if a signal has ended the open.
    this.#view.nodes.get(node.id).openCount += 1;
    this.#open.set(++this.#lastHandle, listingOf(node, BEGINNING));
    this.#recorder.touch("listings", this.#lastHandle);
    return this.#lastHandle;
  }

  #sync({ identity }: Actor, node: Node): Promise<void> {
    return this.#view.address.byIdentity(identity, node, async (files, path) => {
      const options = { isRecursive: true, isStrict: false, loadMetadata: "ALWAYS" } as const;
      for await (const _ of files.listStatus(path, options));
    });
  }

  async #page({ identity }: Actor, node: Node, after: string): Promise<Page> {
    const leased = await this.#view.leasedPage(identity, node, after);
    if (leased !== null) return leased;
    const asked = this.#view.asking(identity);
    const page = await this.#view.address.byIdentity(identity, node, (files, path) =>
      firstPage(files, path, after),
    );
    const children = page.map((status) => ({ status, ...asked }));
    return { children, nextAfter: page[PAGE_NAMES - 1]?.name ?? null };
  }

  async #extend(actor: Actor, listing: Listing, after: string): Promise<void> {
    try {
      const page = await this.#page(actor, listing.node, after);
      listing.children.push(...page.children);
      listing.after = page.nextAfter;
    } catch (error) {
      // readdir(3) takes ENOENT for the end, which is right only before the first name.
      if (hasCode(error, "ESTALE") && after === "") throw new FuseError("ENOENT");
      this.#failed.set(listing.node, actor.pid);
      throw error;
    }
  }

  async read(
    actor: Actor,
    unique: number,
    { handle, offset, lengthBytes, isPlus }: OperationOf<"readDirectory">,
  ): Promise<Uint8Array> {
    const listing = this.#open.get(handle);
    if (listing === undefined) throw new FuseError("EBADF");
    const first = Math.max(0, offset - FIRST_CHILD);
    if (offset === 0 || listing.after === "" || first < listing.start.index)
      restart(listing, first);
    while (first >= listing.start.index + listing.children.length && listing.after !== null) {
      if (listing.children.length >= HELD_CHILDREN_MAX) forgetRead(listing, listing.after);
      await this.#extend(actor, listing, listing.after);
    }
    const from = first - listing.start.index;
    const { node, children } = listing;
    const answer = new DirectoryAnswer(unique, lengthBytes, isPlus);
    const type = FILE_TYPE.directory;
    if (offset < 1) answer.add({ name: ".", inode: node.inode, type, next: 1 }, null);
    if (offset < 2)
      answer.add({ name: "..", inode: (node.parent ?? node).inode, type, next: 2 }, null);
    const names = [
      children[Math.min(from, children.length) - 1]?.status.name ?? listing.start.after,
    ];
    for (let at = from; at < children.length; at++) {
      const child = children[at] as Known;
      if (!(await this.#add(answer, node, child, listing.start.index + at, isPlus))) break;
      names.push(child.status.name);
    }
    listing.cursor = { first, names };
    this.#recorder.touch("listings", handle);
    return answer.end();
  }

  async #add(
    answer: DirectoryAnswer,
    parent: Node,
    child: Known,
    index: number,
    isPlus: boolean,
  ): Promise<boolean> {
    const view = this.#view;
    const { status } = child;
    const { name } = status;
    const known = view.nodes.find(status);
    const hasCapacity = known !== undefined || view.nodes.count < LISTED_NODES_MAX;
    const node =
      isPlus && hasCapacity && this.#isRecent(parent, child)
        ? view.nodeAt(parent, name, child)
        : null;
    const inode = (node ?? known)?.inode ?? inodeOf(status.nodeId);
    const named = { name, inode, type: FILE_TYPE[status.type], next: FIRST_CHILD + index + 1 };
    const isAdded = answer.add(named, node && (await view.entryOf(node, child)));
    if (node !== null && !isAdded) view.nodes.forget(node.id, 1);
    return isAdded;
  }

  /** Whether a listed child may stand for a lookup. */
  #isRecent(parent: Node, child: Known): boolean {
    const view = this.#view;
    const node = view.nodes.find(child.status) ?? parent;
    return (
      child.status.path === childOf(parent.path, child.status.name) &&
      view.remainingMs(parent, child) > 0 &&
      view.remainingMs(node, child) > 0 &&
      (node === parent || node.askedAt <= child.askedAt)
    );
  }

  release(handle: number): void {
    const node = this.#open.get(handle)?.node;
    this.#open.delete(handle);
    this.#recorder.touch("listings", handle);
    if (node === undefined) return;
    node.openCount -= 1;
    this.#view.nodes.forget(node.id, 0);
  }
}
