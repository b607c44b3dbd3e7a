/**
 * Requests about names and attributes: everything but open files and listings.
 * @module
 */

import type { FileStatus } from "../client/file_status.ts";
import type { FileSystem, SeenPath } from "../client/file_system.ts";
import type { Attributes as AttributeUpdate } from "../client/master_client.ts";
import { STAYS } from "../client/options.ts";
import { allAclEntries } from "../common/acl.ts";
import { isCrossMount } from "../common/cross_mount_error.ts";
import { isRockpoolError } from "../common/errors.ts";
import { orNull } from "../common/or_null.ts";
import { childOf, nameOf, type Path, parentOf, parsePath } from "../common/path.ts";
import { WRITE } from "./access.ts";
import type { Attributes, Statistics } from "./answer.ts";
import { setDespiteMode } from "./despite_mode.ts";
import { answering, FuseError, fuseErrorOf } from "./errno.ts";
import { isHidden, newHiddenName, replacedName } from "./hidden_files.ts";
import type { Node } from "./nodes.ts";
import type { OpenFiles } from "./open_files.ts";
import { FILE_TYPE, RENAME_FLAG } from "./protocol.ts";
import type { AttributeChange, Caller, Instant, Operation } from "./request.ts";
import { LINK_ATTRIBUTE, linkTargetOf } from "./symbolic_links.ts";
import { encodeTimes, instantOf, TIMES_ATTRIBUTE, timesOf } from "./times.ts";
import type { UnfinishedFile } from "./unfinished.ts";
import type { View } from "./view.ts";

/** How long the figures of `df` are used. */
const STATISTICS_MS = 5000;

const WRITE_AND_SEARCH = 3;

type Rename = Extract<Operation, { kind: "rename" }>;

export class Tree {
  readonly #view: View;
  readonly #files: OpenFiles;
  #statistics: { readonly value: Promise<Statistics>; readonly askedMs: number } | null = null;

  constructor(view: View, files: OpenFiles) {
    this.#view = view;
    this.#files = files;
  }

  async attributes(node: Node, caller: Caller): Promise<Attributes> {
    return this.#view.attributesOf(node, await this.#view.statusOf(node, caller));
  }

  async setAttributes(
    node: Node,
    change: AttributeChange,
    handle: number | null,
    caller: Caller,
  ): Promise<Attributes> {
    const set = () => this.#setAttributes(node, change, handle, caller);
    const opens = change.sizeBytes !== undefined && handle === null;
    return opens ? this.#files.moves.opening(node, set) : set();
  }

  async #setAttributes(
    node: Node,
    change: AttributeChange,
    handle: number | null,
    caller: Caller,
  ): Promise<Attributes> {
    if (change.sizeBytes !== undefined) await this.#files.truncate(node, change, caller, handle);
    await node.betweenCommits(() => this.#update(node, change, caller));
    return this.attributes(node, caller);
  }

  async #update(node: Node, change: AttributeChange, caller: Caller): Promise<void> {
    const status = await this.#view.statusOf(node, caller);
    const update = await this.#updateOf(node, change, status, caller);
    if (Object.keys(update).length === 0) return;
    await this.#change(caller, (files) => {
      const set = (one: AttributeUpdate) => this.#view.places.setAttribute(node, files, one);
      const look = () => {
        this.#view.changed(node); // the known mode may be old
        return this.#view.statusOf(node, caller);
      };
      return setDespiteMode({ set, look }, update);
    });
    this.#view.changed(node);
  }

  /** Only an owner may change attributes; programs expect EPERM of others, not EACCES. */
  async #change(caller: Caller, call: (files: FileSystem) => Promise<void>): Promise<void> {
    const user = await this.#view.accounts.users.nameOf(caller.uid);
    await answering(this.#view.clients.use(user, call), { PERMISSION_DENIED: "EPERM" });
  }

  /** Changes that the masters have to make. */
  async #updateOf(
    node: Node,
    { mode, uid, gid, accessed, modified }: AttributeChange,
    status: FileStatus,
    caller: Caller,
  ): Promise<AttributeUpdate> {
    const { users, groups } = this.#view.accounts;
    const owner = uid === undefined ? status.owner : await users.nameOf(uid);
    const group = gid === undefined ? status.group : await groups.nameOf(gid);
    const setsTimes = accessed !== undefined || modified !== undefined;
    // A draft keeps the times, so the masters do not see who sets them.
    const isUnchecked = setsTimes && node.isBeingWritten && caller.uid !== 0;
    if (isUnchecked && (await users.nameOf(caller.uid)) !== status.owner)
      await this.#checkMayWrite(node, caller);
    const xattr = setsTimes ? this.#setTimes(node, status, accessed, modified) : null;
    return {
      ...(mode === undefined || (mode & 0o777) === status.mode ? {} : { mode: mode & 0o777 }),
      ...(owner === status.owner ? {} : { owner }),
      ...(group === status.group ? {} : { group }),
      ...(xattr === null ? {} : { xattr }),
    };
  }

  /** Asks for an open file, which others may have moved. @throws FuseError EACCES */
  #checkMayWrite(node: Node, caller: Caller): Promise<void> {
    const { places } = this.#view;
    return this.#view.as(caller, async (files) => {
      const now = (await places.locate(node, files)) ?? (await places.named(node, files));
      if (now !== null) await files.getStatus(now.path, { accessBits: WRITE });
    });
  }

  /** Null when the draft keeps the times until its version is stored. */
  #setTimes(
    node: Node,
    status: FileStatus,
    accessed: Instant | "now" | undefined,
    modified: Instant | "now" | undefined,
  ): ReadonlyMap<string, Uint8Array> | null {
    const old = node.draft?.times ?? timesOf(status);
    const now = instantOf(Date.now());
    const resolved = (time: Instant | "now" | undefined, before: Instant) =>
      time === "now" ? now : (time ?? before);
    const times = {
      accessed: resolved(accessed, old.accessed),
      modified: resolved(modified, old.modified),
    };
    if (node.draft?.hasChanges) {
      node.draft.times = times;
      return null;
    }
    const of = status.isDirectory ? status.modifiedMs : null;
    return new Map([[TIMES_ATTRIBUTE, encodeTimes(times, of)]]);
  }

  async makeDirectory(parent: Node, name: string, mode: number, caller: Caller): Promise<Node> {
    const path = this.#view.childPath(parent, name);
    await this.#view.as(caller, (files) =>
      files.createDirectory(path, { ...STAYS, isRecursive: false, mode: mode & 0o777 }),
    );
    this.#view.changed(parent);
    return this.#view.lookup(parent, name, caller);
  }

  /** Makes an empty file. @throws FuseError EPERM for devices, pipes and sockets */
  async makeFile(parent: Node, name: string, mode: number, caller: Caller): Promise<Node> {
    const type = mode & FILE_TYPE.MASK;
    if (type !== 0 && type !== FILE_TYPE.REGULAR) throw new FuseError("EPERM");
    return this.#files.moves.opening(parent, async () => {
      const made = await this.#files.create(parent, name, { mode, flags: 0o200 }, caller);
      await this.#files.release(made.handle);
      return this.#view.lookup(parent, name, caller);
    });
  }

  async makeSymbolicLink(
    parent: Node,
    name: string,
    target: string,
    caller: Caller,
  ): Promise<Node> {
    const path = this.#view.childPath(parent, name);
    const xattr = new Map([[LINK_ATTRIBUTE, Buffer.from(target)]]);
    await this.#view.as(caller, (files) =>
      files.writeFile(path, target, { isRecursive: false, xattr }),
    );
    this.#view.changed(parent);
    return this.#view.lookup(parent, name, caller);
  }

  /** @throws FuseError EINVAL for what is no link */
  async readSymbolicLink(node: Node, caller: Caller): Promise<Uint8Array> {
    const target = linkTargetOf(await this.#view.statusOf(node, caller));
    if (target === null) throw new FuseError("EINVAL");
    return target;
  }

  async unlink(parent: Node, name: string, caller: Caller): Promise<void> {
    const node = parent.children.get(name) ?? null;
    const { staleReads, lostNames } = this.#view;
    lostNames.check(this.#view.childPath(parent, name), node);
    staleReads.noteIfEmpty(node);
    await staleReads.check(node, caller);
    const path = this.#view.childPath(parent, name);
    await this.#checkNamed(node, caller);
    if (node?.isBeingWritten === true) await this.#checkMayChange([parent], caller);
    await this.#files.removing(node, async (hasName) => {
      if (!hasName || (node !== null && (await this.#setAside(parent, node, caller, null)))) return;
      await this.#view.as(caller, (files) =>
        staleReads.guard(node, path, (ifUnchanged) => files.delete(path, { ifUnchanged })),
      );
    });
    if (node !== null) {
      node.fate = "removed";
      this.#view.nodes.detach(node);
    }
    this.#view.changed(parent);
  }

  /**
   * Keeps what is meant for a name from an open file that others have moved away.
   * @throws FuseError ESTALE; then the kernel looks the name up again
   */
  async #checkNamed(node: Node | null, caller: Caller): Promise<void> {
    if (node?.isUsedFile !== true) return;
    if (await this.#view.as(caller, (files) => this.#view.places.hasLeft(node, files)))
      throw new FuseError("ESTALE");
  }

  /**
   * Asks before a rename or a removal completes a file that programs still write.
   * @throws FuseError EACCES when the caller may not change the names in these directories
   */
  async #checkMayChange(directories: readonly Node[], caller: Caller): Promise<void> {
    for (const directory of new Set(directories))
      await this.access(directory, WRITE_AND_SEARCH, caller);
  }

  /**
   * Moves a file that programs have open out of the way of its removal.
   * @param back where it returns to if this process is killed before another one is there
   * @returns true when its name is free then
   */
  async #setAside(parent: Node, node: Node, caller: Caller, back: Path | null): Promise<boolean> {
    if (node.openCount === 0) return false;
    // Its attributes can no longer be asked for by name.
    if (!node.isHere || node.known === null) await this.#view.statusOf(node, caller);
    if (node.isHere) return false;
    const name = newHiddenName();
    const isNoted = await this.#note(node, caller, { hidden: name, back });
    const seen = { path: this.#view.childPath(parent, node.name), id: node.fileId };
    try {
      node.hiddenPath = await (back === null || isNoted
        ? this.#hide(seen, name, caller)
        : this.#moveInSight(seen, caller));
    } catch (error) {
      if (!(error instanceof FuseError && isRockpoolError(error.cause, "ABORTED"))) throw error;
      // Others have replaced the file, perhaps by a directory.
      this.#files.unfinished.end(seen.id);
      return false;
    }
    // The last program may have closed it meanwhile.
    if (node.openCount === 0)
      await this.#view.as(caller, (files) => this.#files.removeHidden(node, files));
    return true;
  }

  /** @returns whether the next mount is sure to learn of a way back */
  async #note(
    { fileId: id, parent }: Node,
    { uid }: Caller,
    place: Pick<UnfinishedFile, "hidden" | "back">,
  ): Promise<boolean> {
    const user = await this.#view.accounts.users.nameOf(uid);
    const file = { id, user, ...place, directoryId: parent?.fileId };
    if (place.back !== null) return this.#files.unfinished.beginDurably(file);
    this.#files.unfinished.begin(file);
    return false;
  }

  /** Gives a file a name beside its own that users see, and that no mount removes. */
  async #moveInSight(seen: SeenPath, caller: Caller): Promise<Path> {
    const path = parsePath(seen.path);
    const to = childOf(parentOf(path), replacedName(nameOf(path), seen.id));
    await this.#view.as(caller, async (files) => {
      try {
        await files.rename(path, to, { persists: false, ifUnchanged: seen });
      } catch (error) {
        // The masters may have moved it, and only the store is late.
        const there = await files.getStatus(to).catch(() => null);
        if (there?.id !== seen.id) throw error;
      }
    });
    return to;
  }

  /** Hides and notes a file that was set aside, once another one has its name. */
  async #giveUp(node: Node, caller: Caller): Promise<void> {
    const { hiddenPath: path, fileId: id } = node;
    if (path === null) return;
    const hidden = isHidden(nameOf(path)) ? nameOf(path) : newHiddenName();
    await this.#note(node, caller, { hidden, back: null });
    // If this fails, the file is still removed at its last close.
    if (hidden !== nameOf(path))
      node.hiddenPath = await this.#hide({ path, id }, hidden, caller).catch(() => path);
  }

  /** Below the mounted directory, so that the file's own one can be removed; else beside it. */
  async #hide(seen: SeenPath, name: string, caller: Caller): Promise<Path> {
    const path = parsePath(seen.path);
    const options = { persists: false, ifUnchanged: seen };
    const { nodes } = this.#view;
    const root = nodes.pathOf(nodes.root);
    const places = [childOf(root, name), childOf(parentOf(path), name)] as const;
    return this.#view.as(caller, async (files) => {
      try {
        await files.rename(path, places[0], options);
        return places[0];
      } catch (error) {
        // The masters have moved it, and only the store is late. Nobody else has this name.
        if (await files.exists(places[0]).catch(() => false)) return places[0];
        // This user may not write there, or it is in another under store.
        const isRefused = ["PERMISSION_DENIED", "INVALID_ARGUMENT"] as const;
        if (!isRefused.some((status) => isRockpoolError(error, status))) throw error;
        await files.rename(path, places[1], options);
        return places[1];
      }
    });
  }

  async removeDirectory(parent: Node, name: string, caller: Caller): Promise<void> {
    const path = this.#view.childPath(parent, name);
    const user = await this.#view.accounts.users.nameOf(caller.uid);
    const node = parent.children.get(name) ?? (await this.#view.lookup(parent, name, caller));
    if (!node.isDirectory) throw new FuseError("ENOTDIR");
    try {
      await this.#view.clients.use(user, (files) => removeEmpty(files, { path, id: node.fileId }));
    } catch (error) {
      // After ESTALE, the kernel looks the name up again.
      if (isRockpoolError(error, "ABORTED")) this.#view.changed(node);
      throw fuseErrorOf(error, { FAILED_PRECONDITION: "ENOTEMPTY", ABORTED: "ESTALE" });
    }
    this.#view.nodes.detach(node);
    this.#view.changed(parent);
  }

  async rename(
    parent: Node,
    { name, toNode, toName, flags }: Rename,
    caller: Caller,
  ): Promise<void> {
    if ((flags & ~RENAME_FLAG.NO_REPLACE) !== 0) throw new FuseError("EINVAL");
    const { nodes, lostNames } = this.#view;
    const toParent = nodes.get(toNode);
    const node = parent.children.get(name) ?? (await this.#view.lookup(parent, name, caller));
    const mayReplace = (flags & RENAME_FLAG.NO_REPLACE) === 0;
    const replaced = mayReplace ? (toParent.children.get(toName) ?? null) : null;
    if (replaced !== null) lostNames.check(this.#view.childPath(toParent, toName), replaced);
    const user = await this.#view.accounts.users.nameOf(caller.uid);
    await this.#view.staleReads.check(replaced, caller);
    for (const named of [node, replaced]) await this.#checkNamed(named, caller);
    if (this.#files.moves.isWritten(node) || replaced?.isBeingWritten === true)
      await this.#checkMayChange([parent, toParent], caller);
    const move = async () => {
      const from = this.#view.childPath(parent, name);
      const to = this.#view.childPath(toParent, toName);
      // The kernel may not know yet of the file that has won a lost name.
      const isOverwrite = mayReplace && (replaced !== null || !lostNames.has(to));
      try {
        await this.#view.clients.use(user, (files) =>
          this.#view.staleReads.guard(replaced, to, (ifUnchanged) =>
            files.rename(from, to, { isOverwrite, ifUnchanged }),
          ),
        );
      } catch (error) {
        // After EXDEV programs copy, and remove the original. A copy under a name that the store
        // refuses would only be in the cache.
        if (!isCrossMount(error)) throw fuseErrorOf(error);
        if (node.isDirectory) this.#view.copiedTrees.note(node, caller);
        throw new FuseError("EXDEV", error);
      }
      if (node.isDirectory) nodes.moveHidden(from, to);
    };
    const target = { into: nodes.pathOf(toParent), replaced };
    await this.#files.moves.run(node, target, caller, async () => {
      if (replaced === null) await move();
      else if (replaced.isDirectory) await this.#inPlaceOfEmpty(replaced, toParent, caller, move);
      else await this.#inPlaceOf(replaced, toParent, caller, move);
      if (replaced !== null) replaced.fate = "removed";
      nodes.move(node, toParent, toName);
      for (const changed of [node, parent, toParent]) this.#view.changed(changed);
    });
  }

  /**
   * Moves a directory to the place of an empty one, as POSIX allows. The masters replace files
   * only, so that one is removed when they refuse for its sake, and made anew if the move then
   * fails.
   */
  async #inPlaceOfEmpty(
    replaced: Node,
    parent: Node,
    caller: Caller,
    move: () => Promise<void>,
  ): Promise<void> {
    try {
      return await move();
    } catch (error) {
      if (!(error instanceof FuseError && error.code === "EEXIST")) throw error;
    }
    const path = this.#view.childPath(parent, replaced.name);
    const old = await this.#view.statusOf(replaced, caller);
    const { mode, owner, group, xattr } = old;
    await this.removeDirectory(parent, replaced.name, caller);
    try {
      await move();
    } catch (error) {
      const remake = async (files: FileSystem) => {
        await files.createDirectory(path, { ...STAYS, isRecursive: false, mode });
        await files.setAttribute(path, { mode, xattr });
        // It has inherited the default list of its parent.
        await files.setAcl(path, { action: "REMOVE_DEFAULT" });
        await files.setAcl(path, { action: "REPLACE", entries: allAclEntries(old) });
        await files.setAttribute(path, { owner, group });
      };
      // The program is to hear why the move failed.
      await this.#view.as(caller, remake).catch(() => undefined);
      this.#view.changed(parent);
      throw error;
    }
  }

  /** Moves another file to the place of this one, which stays if that fails. */
  async #inPlaceOf(
    replaced: Node,
    parent: Node,
    caller: Caller,
    move: () => Promise<void>,
  ): Promise<void> {
    if (!replaced.isUsedFile) return move();
    const path = this.#view.childPath(parent, replaced.name);
    const isOpen = replaced.openCount > 0;
    // Otherwise the last program to close it would remove it before the move is done.
    this.#view.nodes.open(replaced);
    try {
      // Then it never leaves its name. If there is no room, it is moved away first.
      if (isOpen) await this.#files.fetch(replaced, caller).catch(() => undefined);
      await this.#files.removing(replaced, async (hasName) => {
        try {
          if (hasName) await this.#setAside(parent, replaced, caller, path);
          await move();
        } catch (error) {
          await this.#view.as(caller, (files) => this.#files.putBack(replaced, path, files));
          throw error;
        }
      });
      await this.#giveUp(replaced, caller);
    } finally {
      this.#view.nodes.close(replaced);
      await this.#view.as(caller, (files) => this.#files.dropClosed(replaced, files));
    }
  }

  /** Whether the caller may do something. @throws FuseError EACCES */
  async access(node: Node, bits: number, caller: Caller): Promise<void> {
    if (node.isGone) return;
    const path = this.#view.nodes.pathOf(node);
    await this.#view.as(caller, (files) =>
      bits === 0 ? files.getStatus(path) : files.getStatus(path, { accessBits: bits }),
    );
  }

  /**
   * What `df` shows: the under store of the mounted directory if it tells its size, otherwise the
   * workers; and the quota that leaves the least room, if there is less.
   */
  statistics(caller: Caller): Promise<Statistics> {
    const nowMs = performance.now();
    if (this.#statistics === null || nowMs - this.#statistics.askedMs > STATISTICS_MS) {
      const value = this.#view.as(caller, async (files) =>
        this.#withinQuotas(files, await this.#measure(files)),
      );
      value.catch(() => {
        this.#statistics = null;
      });
      this.#statistics = { value, askedMs: nowMs };
    }
    return this.#statistics.value;
  }

  async #withinQuotas(files: FileSystem, whole: Statistics): Promise<Statistics> {
    const path = this.#view.nodes.pathOf(this.#view.nodes.root);
    const { quotas } = await files.quotas.at(path).catch((error: unknown) => {
      // Masters of an older version know no quotas, and some users may not see the directory.
      if (isRockpoolError(error)) return { quotas: [] };
      throw error;
    });
    const ofFolders = quotas.filter((one) => one.path !== undefined);
    return ofFolders.reduce((least, { bytesMax, bytes }) => {
      const freeBytes = Math.max(0, (bytesMax ?? Infinity) - bytes);
      if (freeBytes >= least.freeBytes) return least;
      return { capacityBytes: bytes + freeBytes, freeBytes, unusedBytes: freeBytes };
    }, whole);
  }

  async #measure(files: FileSystem): Promise<Statistics> {
    const root = `${this.#view.nodes.pathOf(this.#view.nodes.root)}/`;
    const [store] = (await mountTable(files))
      .filter(({ path }) => root.startsWith(path === "/" ? path : `${path}/`))
      .sort((a, b) => b.path.length - a.path.length);
    if (store !== undefined && store.ufsCapacityBytes > 0) {
      const { ufsCapacityBytes: capacityBytes, ufsUsedBytes, ufsFreeBytes } = store;
      const unusedBytes = Math.max(0, capacityBytes - Math.max(0, ufsUsedBytes));
      return {
        capacityBytes,
        unusedBytes,
        freeBytes: ufsFreeBytes < 0 ? unusedBytes : ufsFreeBytes,
      };
    }
    const workers = await files.workers();
    const capacityBytes = workers.reduce((sum, worker) => sum + worker.capacityBytes, 0);
    // Copies are evicted when room is needed.
    return { capacityBytes, freeBytes: capacityBytes, unusedBytes: capacityBytes };
  }
}

/** Removes a directory that has at most hidden files. */
async function removeEmpty(files: FileSystem, seen: SeenPath): Promise<void> {
  const path = parsePath(seen.path);
  try {
    await files.delete(path, { ifUnchanged: seen });
  } catch (error) {
    if (!isRockpoolError(error, "FAILED_PRECONDITION")) throw error;
    if (!(await clearHidden(files, path))) throw error;
    await files.delete(path, { ifUnchanged: seen });
  }
}

/** @returns false when the directory has other files, or the user may not see or remove them */
async function clearHidden(files: FileSystem, path: Path): Promise<boolean> {
  try {
    const left: FileStatus[] = [];
    for await (const child of files.listStatus(path)) {
      if (!isHidden(child.name)) return false;
      left.push(child);
    }
    for (const { name, isCompleted } of left) {
      const [from, above] = [childOf(path, name), childOf(parentOf(path), name)];
      const remove = () => orNull(files.delete(from));
      // An incomplete one may be the new version of a file that has moved. Its writer follows it.
      await (isCompleted ? remove() : files.rename(from, above, { persists: false }).catch(remove));
    }
    return true;
  } catch (error) {
    if (isRockpoolError(error, "PERMISSION_DENIED")) return false;
    throw error;
  }
}

/** Empty for users who may not see it. */
async function mountTable(files: FileSystem) {
  try {
    return await files.getMountTable();
  } catch (error) {
    if (isRockpoolError(error, "PERMISSION_DENIED")) return [];
    throw error;
  }
}
