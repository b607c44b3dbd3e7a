/**
 * Changes attributes, extended attributes and access control lists on the leader, for one path or a
 * whole tree.
 * @module
 */
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import type { InodeId } from "../../base/common/ids.ts";
import { type Path, ROOT_PATH } from "../../base/common/path.ts";
import { notTheWrittenFile } from "../../base/common/written_file_error.ts";
import { NO_ATTRIBUTES } from "../commands/change.ts";
import { checkMayChangeEntries, walkToExisting } from "../commands/context.ts";
import { aclCommands } from "../commands/set_acl.ts";
import { recursiveWalk } from "../leader/sync/tree_walks.ts";
import { freshnessFor } from "../leader/sync/ufs_loader.ts";
import type { Call, SetAclOptions, SetAttributeOptions } from "../model/api.ts";
import type { Command } from "../model/command.ts";
import type { DirectoryInode, Inode } from "../model/inode.ts";
import { lastOf, targetOf } from "../model/inode_tree.ts";
import { descendants, type Listed, type ListingParts } from "../model/listing.ts";
import { primaryOf } from "../model/posix/hard_links.ts";
import { checkNumbers } from "../model/replication_index.ts";
import type { NamespaceParts } from "./namespace_reader.ts";
import { checkMayRemoveTree } from "./removal_check.ts";

type Run = (call: Call, command: Command) => unknown;
type Tree = Pick<ListingParts, "endsAt"> & { readonly path: Path; readonly target: DirectoryInode };
type Ttl = Pick<SetAttributeOptions, "ttlMs" | "ttlAction">;

/** Whether a change can leave an inode with a TTL that removes it, and that it had not before. */
function mayRemove({ ttlMs, ttlAction }: Ttl): boolean {
  return ttlAction !== "FREE" && (ttlMs === null ? ttlAction !== null : ttlMs >= 0);
}

export class AttributeChanger {
  readonly #parts: NamespaceParts;

  constructor(parts: NamespaceParts) {
    this.#parts = parts;
  }

  set(call: Call, path: Path, options: SetAttributeOptions): Promise<void> {
    return this.#onCurrent(call, path, (target) => this.#set(call, path, target, options));
  }

  async #set(call: Call, path: Path, target: Inode, options: SetAttributeOptions): Promise<void> {
    const { isRecursive, xattr = null, media: wanted = [], ...given } = options;
    const media = [...new Set(wanted)].sort();
    // Unpinning also removes the minimum number of copies.
    const replicationMin = given.replicationMin ?? (given.isPinned === false ? 0 : null);
    // Only the store's own answer makes a path persisted.
    const isPersisted = given.isPersisted === false ? false : null;
    const attributes = { ...given, replicationMin, isPersisted };
    const { change, proposer, loader } = this.#parts;
    if (
      call.writtenFileId !== undefined &&
      call.writtenFileId !== primaryOf(this.#parts.state.view, target).id
    )
      throw notTheWrittenFile(path);
    checkNumbers(target, attributes);
    await this.#checkMayEnd(call, path, target, attributes);
    if (given.isPersisted === true) await this.#persist(call, { path, inode: target }, isRecursive);
    const hasOthers = Object.values(attributes).some((value) => value !== null);
    const commandsFor = (ids: readonly InodeId[], others: typeof attributes): Command[] => [
      ...(xattr === null || hasOthers ? [{ kind: "setAttribute" as const, ids, ...others }] : []),
      ...(media.length === 0 ? [] : [{ kind: "setMedia" as const, ids, media }]),
      ...(xattr === null ? [] : [{ kind: "setXattr" as const, ids, ...xattr }]),
    ];
    // A pin applies to all current and future files below; numbers of copies apply to the current
    // files.
    const { isPinned, replicationMax } = attributes;
    const asksForCopies = isPinned !== null || replicationMin !== null || replicationMax !== null;
    const copies = { ...NO_ATTRIBUTES, isPinned, replicationMin, replicationMax };
    const commandsBelow = (inodes: readonly Inode[]): Command[] => {
      const ids = inodes.map(({ id }) => id);
      if (isRecursive) return commandsFor(ids, attributes);
      const pinned = { kind: "setAttribute" as const, ids, ...copies };
      return media.length === 0 ? [pinned] : [pinned, { kind: "setMedia", ids, media }];
    };
    // Like `rm`, a TTL takes a symbolic link, not the files behind it.
    const setsTtl = isRecursive && (attributes.ttlMs ?? -1) >= 0;
    const endsAt = setsTtl ? loader.isLink.bind(loader) : undefined;
    const forAll = async (run: Run) => {
      for (const command of commandsFor([target.id], attributes)) await run(call, command);
      if (target.kind === "file" || (!isRecursive && !asksForCopies)) return;
      if (await endsAt?.({ path, inode: target })) return;
      await this.#runBelow(call, { path, target, endsAt }, commandsBelow, run);
    };
    // The TTL of a directory takes everything below it, also what the call is refused for.
    if (isRecursive && target.kind === "directory" && mayRemove(attributes))
      await forAll(({ principal }, command) => proposer.check(principal, command));
    if (isPinned !== true && (replicationMin ?? 0) === 0) return forAll(change);
    proposer.check(call.principal, { kind: "setAttribute", ids: [target.id], ...copies });
    await this.#parts.room.admitPin(call, path, copies, () => forAll(change));
  }

  /**
   * Alluxio's flag `persisted` claims that the store has a path. This waits until that is true, and
   * refuses a file that nobody has asked to persist: the store may have other bytes under its name.
   */
  async #persist(call: Call, { path, inode }: Listed, isRecursive: boolean): Promise<void> {
    const { state, proposer, barrier, change } = this.#parts;
    const ids = [inode.id];
    proposer.check(call.principal, {
      kind: "setAttribute",
      ids,
      ...NO_ATTRIBUTES,
      isPersisted: true,
    });
    const remedy = `Run \`rockpool fs persist ${path}\``;
    const refusal = new RockpoolError(
      "FAILED_PRECONDITION",
      `Cannot mark ${path} as persisted: the under store is not known to have it. ${remedy}`,
      remedy,
    );
    if (inode.kind === "directory" && isRecursive) throw refusal;
    if (inode.kind === "file") await barrier.sync(call, inode.id);
    else await change({ ...call, operationId: null }, { kind: "schedulePersist", path });
    const now = state.view.inode(state.view.currentId(inode.id));
    if (now?.kind === "file" && now.persistence !== "PERSISTED") throw refusal;
  }

  /**
   * Checks that the caller may set a TTL that removes the path, since the leader will then remove
   * it with everything below: only owners, and users who may remove it themselves.
   */
  async #checkMayEnd(
    call: Call,
    path: Path,
    target: Inode,
    { ttlMs, ttlAction }: Ttl,
  ): Promise<void> {
    const { principal } = call;
    if (principal.isSuperuser || principal.user === target.owner) return;
    const isLeft = ttlMs === null && ttlAction === null;
    const removes = (ttlMs ?? target.ttlMs) >= 0 && (ttlAction ?? target.ttlAction) !== "FREE";
    if (isLeft || !removes || path === ROOT_PATH) return;
    const context = this.#parts.reader.contextOf(call);
    checkMayChangeEntries(context, walkToExisting(context, path));
    if (target.kind === "directory") await checkMayRemoveTree(this.#parts, call, target, "once");
  }

  setAcl(call: Call, path: Path, { isRecursive, ...change }: SetAclOptions): Promise<void> {
    return this.#onCurrent(call, path, async (target) => {
      await this.#parts.change(call, { kind: "setAcl", ids: [target.id], ...change });
      if (!isRecursive || target.kind !== "directory") return;
      const commandsFor = (inodes: readonly Inode[]) => aclCommands(inodes, change);
      await this.#runBelow(call, { path, target }, commandsFor, this.#parts.change);
    });
  }

  /** Commands name inodes, so a change starts over when its path's inode is replaced before it. */
  async #onCurrent(call: Call, path: Path, work: (target: Inode) => Promise<void>): Promise<void> {
    for (;;) {
      const target = await this.#existing(call, path);
      try {
        return await work(target);
      } catch (error) {
        const isGone = this.#parts.state.view.pathOf(target.id) === null;
        if (!isGone || !isRockpoolError(error, "NOT_FOUND")) throw error;
      }
    }
  }

  /** The inode whose attributes are to be changed. */
  async #existing(call: Call, path: Path): Promise<Inode> {
    const { journal, state, loader, reader, begin } = this.#parts;
    await begin();
    await loader.ensureLoaded(path, freshnessFor(call));
    const target = targetOf(state.view.walk(path));
    if (target !== null) return target;
    await journal.readBarrier();
    return lastOf(walkToExisting(reader.contextOf(call), path));
  }

  async #runBelow(
    call: Call,
    { path, target, endsAt }: Tree,
    commandsFor: (inodes: readonly Inode[]) => readonly Command[],
    run: Run,
  ): Promise<void> {
    const listing = this.#parts.reader.listingParts(call, "once", recursiveWalk(path));
    const parts = { ...listing, mayEnter: () => true, endsAt };
    for await (const batch of descendants(parts, { path, inode: target })) {
      for (const command of commandsFor(batch.map(({ inode }) => inode)))
        try {
          await run(call, command);
        } catch (error) {
          // All of these inodes were removed meanwhile.
          if (!isRockpoolError(error, "NOT_FOUND")) throw error;
        }
    }
  }
}
