/**
 * Changes of names and attributes. Each is one call to the masters, which apply the rules of POSIX.
 * @module
 */

import { hasReason } from "../../base/common/errors.ts";
import type { FileType, PosixAttributes } from "../../base/common/posix.ts";
import type { FileStatus } from "../../client/file_status.ts";
import type { FileSystem } from "../../client/file_system.ts";
import { Deferrals } from "./files/deferred_attributes.ts";
import type { OpenFiles } from "./files/open_files.ts";
import type { Entry } from "./kernel/answer.ts";
import { answering, FuseError } from "./kernel/errno.ts";
import { FILE_TYPE, FILE_TYPE_MASK, RENAME_FLAG } from "./kernel/protocol.ts";
import type { OperationOf } from "./kernel/request.ts";
import { type Actor, childPath, type PathCall } from "./names/addressing.ts";
import type { Directories } from "./names/directories.ts";
import type { Node } from "./names/nodes.ts";
import { checkStorable } from "./names/storable_names.ts";
import { type Known, type View, WRITE } from "./names/view.ts";

const TYPES = Object.keys(FILE_TYPE) as FileType[];

/**
 * The nodes that the names of a removal or rename must still lead to. In a retry the kernel has
 * just looked them up, and what has taken a name since is as good.
 */
function expected({ isRetry }: Actor, ...nodes: readonly (Node | undefined)[]): Node[] {
  return isRetry ? [] : nodes.filter((node) => node !== undefined);
}

export class Tree {
  readonly #view: View;
  readonly #files: OpenFiles;
  readonly #directories: Directories;
  readonly #deferrals = new Deferrals();

  constructor(view: View, files: OpenFiles, directories: Directories) {
    this.#view = view;
    this.#files = files;
    this.#directories = directories;
  }

  /** Null for a missing name. */
  async lookup(actor: Actor, parent: Node, name: string): Promise<Entry | null> {
    const view = this.#view;
    let known = await view.leased(actor, parent, name);
    if (known === null && !(await view.lacks(actor, parent, name)))
      known = await view.lookup(actor, parent, name);
    if (known === null) {
      parent.children.delete(name);
      return null;
    }
    const node = known.status.isDirectory ? view.nodes.find(known.status) : undefined;
    if (node !== undefined && node.path !== known.status.path) view.retries.noteMoved(actor);
    if (node !== undefined && view.mayBeRenamedTo(node, parent, name)) this.#separate(actor, node);
    return view.entryOf(view.nodeAt(parent, name, known), known);
  }

  /**
   * The lookup may be that of a rename's target, which the kernel would take for the source itself,
   * and report as done without a request. ESTALE has it look both names up again. Since it does so
   * only once, a call that may be repeated already gets a new node instead.
   */
  #separate(actor: Actor, directory: Node): void {
    if (!actor.mayBeRetry) this.#view.retries.refuseMoved(actor);
    if (!actor.isRetry) this.#view.nodes.retire(directory);
  }

  /** @param others further nodes whose paths `make` uses */
  async #make(
    actor: Actor,
    parent: Node,
    name: string,
    make: PathCall<FileStatus>,
    ...others: readonly Node[]
  ): Promise<Entry> {
    const view = this.#view;
    await checkStorable(view, actor, parent, name);
    const maker = await view.announcing(actor, parent, name);
    const status = await view.address.byName(maker, [parent, ...others], (files) =>
      make(files, childPath(parent.path, name)),
    );
    view.changed(parent);
    view.acquired();
    const known = { status, ...view.asking(actor.identity) };
    return view.entryOf(view.nodeAt(parent, name, known), known);
  }

  makeDirectory(actor: Actor, parent: Node, { name, mode }: OperationOf<"makeDirectory">) {
    return this.#make(actor, parent, name, async (files, path) => {
      const cachesAbsence = await files.cachesAbsenceAt(path);
      const status = await files.posix.mkdir(path, { mode: mode & 0o7777 });
      if (cachesAbsence) this.#view.noteCreated(actor, path);
      return status;
    });
  }

  makeFile(actor: Actor, parent: Node, { name, mode: bits, device }: OperationOf<"makeFile">) {
    const type = TYPES.find((one) => FILE_TYPE[one] === (bits & FILE_TYPE_MASK)) ?? "file";
    const mode = bits & 0o7777;
    return this.#make(actor, parent, name, async (files, path) => {
      if (type === "directory" || type === "symlink") throw new FuseError("EINVAL");
      if (type !== "file") return files.posix.mknod(path, { type, mode, device });
      await files.writeFile(path, "", { isRecursive: false, mode });
      return files.getStatus(path);
    });
  }

  makeSymbolicLink(actor: Actor, parent: Node, { name, target }: OperationOf<"makeSymbolicLink">) {
    return this.#make(actor, parent, name, (files, path) => files.posix.symlink(target, path));
  }

  async link(actor: Actor, parent: Node, { name, existingNode }: OperationOf<"link">) {
    const existing = this.#view.nodes.get(existingNode);
    this.#view.retries.confirmAncestors(actor, existing.parent);
    await this.#files.commit(existing);
    await this.#files.requireFinished(actor.identity, existing);
    return this.#make(
      actor,
      parent,
      name,
      (files, path) => files.posix.link(existing.path, path),
      existing,
    );
  }

  /** Like an open, it sees a link that another host has replaced. */
  async readSymbolicLink(actor: Actor, node: Node): Promise<Uint8Array> {
    const { linkTarget } =
      (await this.#view.current(actor, node, 0)) ?? (await this.#view.confirm(actor, node, {}));
    if (linkTarget === null) throw new FuseError("EINVAL");
    return linkTarget;
  }

  async remove(
    actor: Actor,
    parent: Node,
    { kind, name }: OperationOf<"unlink" | "removeDirectory">,
  ): Promise<void> {
    const node = this.#view.nodes.child(parent, name);
    const path = () => childPath(parent.path, name);
    const remove = () =>
      this.#view.address.byName(actor, [parent, ...expected(actor, node)], (files) =>
        files.delete(path(), { waitsForStore: true }),
      );
    await answering(this.#files.removing(actor, node, remove), {
      FAILED_PRECONDITION: kind === "unlink" ? "EBUSY" : "ENOTEMPTY",
      ABORTED: "ESTALE",
    });
    this.#view.nodes.unlink(parent, name);
    this.#changed(parent, node);
  }

  async rename(
    actor: Actor,
    parent: Node,
    { name, toNode, toName, flags }: OperationOf<"rename">,
  ): Promise<void> {
    if ((flags & ~RENAME_FLAG.NO_REPLACE) !== 0) throw new FuseError("EINVAL");
    this.#view.retries.confirmAncestors(actor, parent);
    const { nodes, address } = this.#view;
    const toParent = nodes.get(toNode);
    const node = nodes.child(parent, name);
    const replaced = nodes.child(toParent, toName);
    const to = () => childPath(toParent.path, toName);
    await checkStorable(this.#view, actor, toParent, toName);
    // POSIX asks for this since ".." changes. Other clients do not need it.
    if (node?.type === "directory" && toParent !== parent) await this.access(actor, node, WRITE);
    if (node !== undefined) await this.#files.beforeRename(actor, node);
    const options = {
      isOverwrite: flags === 0,
      replacesEmptyDirectory: flags === 0,
      waitsForStore: true,
    };
    const rename = (files: FileSystem) => files.rename(childPath(parent.path, name), to(), options);
    const guarded = [parent, toParent, ...expected(actor, node, replaced)];
    const mover = await this.#view.announcing(actor, toParent, toName);
    const move = () =>
      address.byName(mover, guarded, rename).catch((error: unknown) => {
        if (hasReason(error, "CROSS_MOUNT") && node !== undefined)
          this.#directories.syncAtOpen(node);
        throw error;
      });
    const moving = this.#view.renaming(node, this.#files.removing(actor, replaced, move));
    await answering(moving, { ABORTED: "ESTALE" });
    nodes.unlink(toParent, toName);
    parent.children.delete(name);
    if (node !== undefined) nodes.name(node, toParent, toName);
    this.#changed(parent, toParent, node, replaced);
  }

  #changed(...nodes: readonly (Node | undefined)[]): void {
    for (const node of nodes) if (node !== undefined) this.#view.changed(node);
  }

  async setAttributes(
    actor: Actor,
    node: Node,
    { change, handle }: OperationOf<"setAttributes">,
  ): Promise<Known> {
    const view = this.#view;
    const { mode, uid, gid, sizeBytes } = change;
    if (sizeBytes !== undefined) await this.#files.truncate(actor, node, sizeBytes, handle);
    const attributes = {
      mode: mode === undefined ? undefined : mode & 0o7777,
      owner: uid === undefined ? undefined : await view.accounts.users.nameOf(uid),
      group: gid === undefined ? undefined : await view.accounts.groups.nameOf(gid),
      atime: change.accessed,
      mtime: sizeBytes === undefined ? change.modified : undefined, // else the commit sets it
    };
    const isEmpty = Object.values(attributes).every((value) => value === undefined);
    if (isEmpty || node.open?.isRemoved === true) return view.recent(actor, node);
    const created = node.open?.status.isCompleted === false ? node.open.status : null;
    const mayDefer =
      created !== null && this.#deferrals.allows(actor.identity, created, attributes);
    if (mayDefer && (await this.#files.defer(actor, node, attributes)))
      return view.recent(actor, node);
    await this.#files.sendDeferred(node);
    // A later commit would clear setuid and setgid.
    if (((mode ?? 0) & 0o6000) !== 0 && !this.#files.isWrittenByOthers(actor, node))
      await this.#files.commit(node);
    const known =
      (attributes.mtime ?? attributes.atime) !== undefined && node.open?.modified
        ? await this.#setOnDraft(actor, node, attributes)
        : await this.#set(actor, node, attributes);
    if (created !== null) this.#deferrals.noteAccepted(actor.identity, created, attributes);
    return known;
  }

  async #set(actor: Actor, node: Node, attributes: PosixAttributes): Promise<Known> {
    const view = this.#view;
    const asked = view.asking(actor.identity);
    const status = await view.address.byEither(actor, node, (files, path) =>
      files.posix.setAttributes(path, attributes),
    );
    node.open?.observe(status, asked.askedAt);
    view.changed(node);
    return view.learn(node, { status, isOfChange: true, ...view.asking(actor.identity) });
  }

  /**
   * The time of uncommitted bytes must not reach the old ones. The masters check the right to set
   * it by the atime, to which the same rule applies. A touch takes only the right to write.
   */
  async #setOnDraft(actor: Actor, node: Node, attributes: PosixAttributes): Promise<Known> {
    const { status } = await this.#view.recent(actor, node);
    const { mtime, atime = node.open?.deferred?.atime ?? status.atime, ...rights } = attributes;
    if (atime === "now" && mtime === "now" && actor.identity.user !== status.owner)
      await this.access(actor, node, WRITE);
    else await this.#set(actor, node, { atime, ...rights });
    const isKept = await this.#files.setTimes(actor, node, { atime, mtime });
    return isKept ? this.#view.recent(actor, node) : this.#set(actor, node, attributes);
  }

  /** @throws FuseError EACCES */
  async access(actor: Actor, node: Node, accessBits: number): Promise<void> {
    await this.#files.sendDeferred(node);
    if ((await this.#view.current(actor, node, accessBits)) !== null) return;
    await this.#view.address.byEither(actor, node, (files, path) =>
      files.getStatus(path, accessBits === 0 ? {} : { accessBits }),
    );
  }
}
