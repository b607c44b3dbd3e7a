/**
 * Open files: reads from the cluster, and writes into drafts.
 * @module
 */

import type { FileStatus } from "../client/file_status.ts";
import type { FileSystem } from "../client/file_system.ts";
import type { HeldClient } from "../client/user_clients.ts";
import type { FileOutStream } from "../client/write/file_out_stream.ts";
import { RockpoolError } from "../common/errors.ts";
import { orNull } from "../common/or_null.ts";
import { nameOf, type Path } from "../common/path.ts";
import { type Access, isAllowedByMode, READ, WRITE } from "./access.ts";
import { COMPARED, Draft } from "./draft.ts";
import { untilDurable } from "./durability.ts";
import { Emptyings } from "./emptyings.ts";
import { answering, FuseError } from "./errno.ts";
import { type Handle, isPending, isSameProcess, mayMap } from "./handle.ts";
import { Moves } from "./moves.ts";
import type { Node } from "./nodes.ts";
import { OPEN_FLAG, OPEN_MODE } from "./protocol.ts";
import type { AttributeChange, Caller } from "./request.ts";
import { type Change, Rewriters } from "./rewriters.ts";
import type { Spool } from "./scratch.ts";
import { overwritesUnseen } from "./stale_reads.ts";
import type { UnfinishedFiles } from "./unfinished.ts";
import { VersionReader, WHOLE_BYTES_MAX } from "./version_reader.ts";
import { isGrowing, type View, versionOf } from "./view.ts";

export type MountEvent =
  /**
   * A program was told that a file was written, or never asked, and the cluster does not have it.
   */
  | { readonly kind: "writeLost"; readonly path: string; readonly error: unknown }
  | { readonly kind: "requestFailed"; readonly operation: string; readonly error: unknown };

/** Notes which files a killed process would leave behind. */
export type UnfinishedNotes = Pick<UnfinishedFiles, "begin" | "beginDurably" | "end">;

/** The file behind a descriptor is gone, or this version of it. */
const GONE = { NOT_FOUND: "ESTALE" } as const;

/** Whether no worker has the beginning of a file. */
function isOnlyInStore({ isPersisted, blocks }: FileStatus): boolean {
  return isPersisted && blocks[0]?.locations.length === 0;
}

export class OpenFiles {
  readonly #view: View;
  readonly #spool: Spool;
  readonly unfinished: UnfinishedNotes;
  readonly #onEvent: (event: MountEvent) => void;
  readonly #handles = new Map<number, Handle>();
  /** Nodes with a draft, also while the last commit after a close is under way. */
  readonly #written = new Set<Node>();
  readonly #rewriters = new Rewriters();
  /** The open with whose rights a draft acts: the one that has begun its changes. */
  readonly #authors = new WeakMap<Node, Handle>();
  readonly #emptyings = new Emptyings();
  #lastHandle = 0;
  readonly moves = new Moves(this.#written, this.#rewriters);

  constructor(
    view: View,
    { spool, unfinished }: { readonly spool: Spool; readonly unfinished: UnfinishedNotes },
    onEvent: (event: MountEvent) => void,
  ) {
    this.#view = view;
    this.#spool = spool;
    this.unfinished = unfinished;
    this.#onEvent = onEvent;
  }

  #get(handle: number): Handle {
    const found = this.#handles.get(handle);
    if (found === undefined) throw new FuseError("EBADF");
    this.#emptyings.end(found);
    return found;
  }

  /** @returns the number of the handle, and `OPEN_FLAG`s */
  async open(node: Node, flags: number, caller: Caller): Promise<readonly [number, number]> {
    if (overwritesUnseen(flags)) await this.#view.staleReads.check(node, caller);
    await node.leaving;
    const mode = flags & OPEN_MODE.ACCESS_MASK;
    const isWriter = mode !== OPEN_MODE.READ_ONLY;
    const truncates = (flags & OPEN_MODE.TRUNCATE) !== 0;
    const bits = (mode === OPEN_MODE.WRITE_ONLY ? 0 : READ) | (isWriter || truncates ? WRITE : 0);
    const user = await this.#view.accounts.users.nameOf(caller.uid);
    const found = await this.#permitted(node, caller, { user, bits, truncates });
    const isOfOthers = !found.isCompleted && node.draft === null; // they write it, or have ended
    if (isOfOthers && !truncates) throw new FuseError("EBUSY");
    const client = await answering(this.#view.clients.hold(user));
    const created = isOfOthers ? await this.#createInstead(node, found, { user, client }) : null;
    const status = created?.status ?? found;
    this.#view.nodes.open(node);
    const handle: Handle = {
      ...{ node, caller, user, client, hasChanged: false, hasEmptied: truncates },
      ...{ isWriter: isWriter || truncates, mayMap: mayMap(flags), syncCount: 0 },
    };
    const openFlags = this.#openFlags(handle, status);
    try {
      const isCached = (openFlags & OPEN_FLAG.KEEP_CACHE) !== 0 && !node.isCacheWritten;
      if (!(handle.isWriter || isCached || node.isHere)) await this.#prefetch(handle, status);
      if (handle.isWriter) this.#draftOf(handle, status, created);
      if (truncates) this.#changing(handle, "other");
      if (truncates) this.#emptyings.begin(handle);
      if (truncates) await answering(node.draft?.truncate(0) ?? Promise.resolve());
    } catch (error) {
      this.#emptyings.end(handle);
      await this.#close(handle);
      throw error;
    }
    if (!handle.isWriter) this.#view.staleReads.note(status.id);
    const { isCacheWrong } = node;
    node.isCacheWrong = false;
    return [this.#add(handle), isCacheWrong ? openFlags & ~OPEN_FLAG.KEEP_CACHE : openFlags];
  }

  /**
   * Creates a file in place of an incomplete one. The masters allow it when its writer has ended.
   * @throws FuseError EBUSY
   */
  async #createInstead(
    node: Node,
    { mode }: FileStatus,
    { user, client }: Pick<Handle, "user" | "client">,
  ): Promise<FileOutStream> {
    const path = this.#view.nodes.pathOf(node);
    try {
      const out = await answering(client.files.createFile(path, { isRecursive: false, mode }), {
        ALREADY_EXISTS: "EBUSY",
      });
      this.unfinished.begin({ id: out.status.id, user, hidden: null, back: null });
      this.#view.nodes.setVersion(node, out.status.id);
      this.#view.changed(node);
      return out;
    } catch (error) {
      client.release();
      throw error;
    }
  }

  /**
   * The status of a file that the user may use so. A writer learns what others have written until
   * now, also in the under store: a later discovery would end its write with ESTALE.
   * @throws FuseError EACCES
   */
  async #permitted(node: Node, caller: Caller, access: Access): Promise<FileStatus> {
    const { user, bits, truncates } = access;
    const writes = (bits & WRITE) !== 0;
    const isKept = node.draft?.isRemoved === true || node.reader?.isKept === true;
    const isReplaced = node.isGone && node.hiddenPath === null && !isKept;
    if (isReplaced) throw this.#stale(node);
    const fresh = this.#view.freshOf(node);
    // For a large file, the question whether it is still there costs nothing beside its bytes.
    // A writer always asks: it would follow a file that others have moved away from the name.
    // An empty file may have grown in its store, and no worker would notice.
    // After a change of its directory, the program may hold a lock file that another host had.
    const isKnown =
      fresh?.isCompleted === true &&
      !writes &&
      fresh.lengthBytes > 0 &&
      fresh.lengthBytes <= WHOLE_BYTES_MAX &&
      node.known?.uid === caller.uid &&
      node.known.askedAt >= (node.parent?.changedAt ?? 0);
    if (isKnown && isAllowedByMode(fresh, user, bits)) return fresh;
    if (node.isGone && node.hiddenPath === null) {
      const last = await this.#view.statusOf(node, caller);
      if (isAllowedByMode(last, user, bits)) return last;
      throw new FuseError("EACCES");
    }
    const path = this.#view.nodes.pathOf(node);
    const askedAt = this.#view.changeCount;
    const hasGrown = isGrowing(node);
    const renames = node.renameStamp;
    const status = await this.#view
      .as(caller, (files) =>
        files.getStatus(path, { accessBits: bits, ...(writes ? COMPARED : {}) }),
      )
      .catch((error: unknown) => {
        // Removed since the kernel looked it up. Who wants to make it then can do so. Or this mount
        // has moved it, or a directory above it: then all its programs keep one node.
        if (!(error instanceof FuseError && error.code === "ENOENT")) throw error;
        const isKept = node.isGone || renames === null || renames !== node.renameStamp;
        throw isKept ? new FuseError("ESTALE") : this.#stale(node);
      });
    const isOld = node.changedAt > askedAt || (node.isGone && node.hiddenPath === null);
    if (isOld) return this.#permitted(node, caller, access);
    if (truncates && this.#view.advance(node, status, caller)) return status;
    // Another file has taken the name since the kernel looked it up, unless it is the draft's.
    const hasLeft = () => this.#view.as(caller, (files) => this.#view.places.hasLeft(node, files));
    if (!node.shows(status) || (status.id !== node.fileId && (await hasLeft())))
      throw this.#stale(node);
    if (hasGrown && status.isCompleted && node.draft === null) throw this.#stale(node);
    this.#view.learn(node, status, caller, askedAt);
    return status;
  }

  #add(handle: Handle): number {
    this.#lastHandle += 1;
    this.#handles.set(this.#lastHandle, handle);
    return this.#lastHandle;
  }

  /** Begins to read, and tells whether the kernel's pages are those of the current version. */
  #openFlags({ node, client, isWriter }: Handle, status: FileStatus): number {
    const mayKeepQuiet = isWriter ? 0 : OPEN_FLAG.NO_FLUSH;
    // Whatever is written through this mount passes through the kernel's cache.
    if (node.draft !== null) return mayKeepQuiet | OPEN_FLAG.KEEP_CACHE;
    const version = versionOf(status.id, status.lengthBytes);
    const isCached = node.cachedVersion === version;
    node.cachedVersion = version;
    if (!isWriter) this.#readerOf(node, client, status);
    return mayKeepQuiet | (isCached ? OPEN_FLAG.KEEP_CACHE : 0);
  }

  /**
   * Fetches a small file, or a byte of one that only the under store has. If others have replaced
   * it since the kernel looked, its bytes may be gone: then the kernel looks again.
   */
  async #prefetch({ node, caller, client }: Handle, status: FileStatus): Promise<void> {
    try {
      await node.reader?.prefetch();
      if (status.lengthBytes > WHOLE_BYTES_MAX && isOnlyInStore(status))
        await client.files.openKnown(status, "NO_CACHE").readAt(0, 1);
      node.isCacheWritten = false;
    } catch {
      if (node.isGone && node.hiddenPath === null) throw this.#stale(node);
      const path = this.#view.nodes.pathOf(node);
      const now = await this.#view.as(caller, (files) => files.getStatus(path));
      if (!node.shows(now)) throw this.#stale(node);
    }
  }

  /** Makes the kernel look the name up again. Programs that have the file open keep the node. */
  #stale(node: Node): FuseError {
    this.#view.nodes.detach(node);
    return new FuseError("ESTALE");
  }

  #readerOf(node: Node, client: HeldClient, status: FileStatus): VersionReader {
    const version = versionOf(status.id, status.lengthBytes);
    if (node.reader?.version === version) return node.reader;
    node.reader?.close();
    node.reader = new VersionReader(version, client.files.openKnown(status));
    return node.reader;
  }

  /** Makes sure that the file of a writer has a draft. */
  #draftOf(handle: Handle, status: FileStatus, created: FileOutStream | null): Draft {
    const { node } = handle;
    const { nodes, places } = this.#view;
    if (node.draft === null) this.#authors.set(node, handle);
    const author = () => this.#authors.get(node) ?? handle;
    node.draft ??= new Draft(
      {
        get files() {
          return author().client.files;
        },
        ownFiles: () => this.#view.ownFiles(),
        place: (own, options) => places.of(node, author().client.files, own, options),
        byId: (id) => places.byId(author().client.files, id),
        spool: this.#spool,
        unfinished: {
          begin: (id, hidden, place) => {
            const [{ user }, directoryId] = [author(), node.parent?.fileId];
            this.unfinished.begin({ id, user, hidden, back: place ?? null, directoryId });
          },
          end: (id) => this.unfinished.end(id),
        },
        onCreated: (fileId) => nodes.setVersion(node, fileId),
        onStored: (fileId, lengthBytes) => {
          nodes.setVersion(node, fileId);
          this.#view.changed(node);
          node.reader?.close();
          node.reader = null;
          node.cachedVersion = versionOf(fileId, lengthBytes);
          node.isCacheWritten = true;
        },
      },
      status,
      created,
    );
    node.draft.writerCount += 1;
    this.#written.add(node);
    return node.draft;
  }

  /** Makes a file and opens it. */
  async create(
    parent: Node,
    name: string,
    { mode, flags }: { readonly mode: number; readonly flags: number },
    caller: Caller,
  ): Promise<{ readonly node: Node; readonly status: FileStatus; readonly handle: number }> {
    const path = this.#view.childPath(parent, name);
    const askedAt = this.#view.changeCount;
    const user = await this.#view.accounts.users.nameOf(caller.uid);
    const client = await answering(this.#view.clients.hold(user));
    let out: FileOutStream;
    try {
      out = await answering(
        client.files.createFile(path, { isRecursive: false, mode: mode & 0o777 }),
        { ABORTED: "ESTALE" }, // removed at once: the kernel repeats the open
      );
    } catch (error) {
      client.release();
      const isThere = error instanceof FuseError && error.code === "EEXIST";
      if (!isThere || (flags & OPEN_MODE.EXCLUSIVE) !== 0) throw error;
      // Somebody has made it since the kernel looked.
      const node = await this.#view.lookup(parent, name, caller);
      const [handle] = await this.open(node, flags, caller);
      return { node, status: await this.#view.statusOf(node, caller), handle };
    }
    const { status } = out;
    this.unfinished.begin({ id: status.id, user, hidden: null, back: null });
    const node = this.#view.nodes.made(parent, name, status);
    this.#view.learn(node, status, caller, askedAt);
    this.#view.changed(parent);
    this.#view.nodes.open(node);
    const handle: Handle = {
      ...{ node, caller, user, client, syncCount: 0 },
      ...{ isWriter: true, mayMap: mayMap(flags), hasChanged: false, hasEmptied: false },
    };
    this.#draftOf(handle, status, out);
    if ((flags & OPEN_MODE.APPEND) === 0) this.#rewriters.changing(handle, "other");
    return { node, status, handle: this.#add(handle) };
  }

  async read(
    handle: number,
    offsetBytes: number,
    lengthBytes: number,
  ): Promise<readonly Uint8Array[]> {
    const { node, caller, client } = this.#get(handle);
    const written = await answering(
      node.draft?.read(offsetBytes, lengthBytes) ?? Promise.resolve(null),
      GONE,
    );
    if (written !== null) return [written];
    const reader =
      node.reader ?? this.#readerOf(node, client, await this.#view.statusOf(node, caller));
    return answering(reader.read(offsetBytes, lengthBytes), GONE);
  }

  /** @param data is copied before this returns its promise */
  async write(
    handle: number,
    offsetBytes: number,
    data: Uint8Array,
    { isAppended = false, isMapped = false } = {},
  ): Promise<void> {
    const found = this.#get(handle);
    const { draft } = found.node;
    if (draft === null || !found.isWriter) throw new FuseError("EBADF");
    const writers = isMapped ? this.#mappersOf(found.node) : [found];
    const change = isAppended ? "append" : "other";
    for (const writer of writers) {
      writer.hasChanged = true;
      writer.hasEmptied = false;
      this.#changing(writer, isMapped ? "mapped" : change);
    }
    const endBytes = offsetBytes + data.length;
    const isDoubted = this.#emptyings.writing(found.node) && isAppended;
    try {
      await this.#yielding(found.node, draft.write(offsetBytes, data, { isDoubted }));
      if (isDoubted && draft.lengthBytes === endBytes) this.#emptyings.agreed(found.node);
      else if (isDoubted) found.node.isCacheWrong = true;
    } catch (error) {
      found.node.isCacheWrong = true; // the kernel fills its pages before it sends them
      if (isMapped) for (const writer of writers) writer.refusal = error;
      throw error;
    }
  }

  /** Notes an open that is about to change its file. */
  #changing(handle: Handle, change: Change): void {
    if (!handle.node.isBeingWritten) this.#authors.set(handle.node, handle);
    this.#rewriters.changing(handle, change);
  }

  /** The kernel sends the pages of all mappings by one descriptor, which need not be theirs. */
  #mappersOf(node: Node): readonly Handle[] {
    return [...this.#handles.values()].filter((one) => one.node === node && one.mayMap);
  }

  /** Others have the name of a file that they have written meanwhile: it leads to theirs then. */
  async #yielding(node: Node, change: Promise<void>): Promise<void> {
    try {
      await answering(change, GONE);
    } catch (error) {
      this.#view.lostNames.note(node, error);
      if (error instanceof FuseError && error.code === "ESTALE") this.#stale(node);
      throw error;
    }
  }

  /** A program closes a descriptor, and learns whether everything was written. */
  async flush(handle: number, { pid }: Caller): Promise<void> {
    const found = this.#get(handle);
    this.#rewriters.flushed(found);
    if (found.refusal !== undefined && isSameProcess(found.caller.pid, pid)) throw found.refusal;
    if (!(isPending(found) || found.syncCount > 0) || !isSameProcess(found.caller.pid, pid)) return;
    if (!found.hasEmptied) return this.sync(handle);
    // A shell closes a copy of the descriptor before its command writes. Readers keep the old bytes
    // until then, but the program learns now if there can be no new version.
    found.hasEmptied = false;
    found.hasChanged = true;
    await this.#yielding(found.node, found.node.draft?.prepare() ?? Promise.resolve());
  }

  /** Commits the file, and waits until it is durable, whichever descriptor has written it. */
  async fsync(handle: number): Promise<void> {
    const { node, client } = this.#get(handle);
    await this.sync(handle);
    const wait = () => untilDurable(node, client.files, this.#view.places);
    // Later commits would replace the version before it is persisted, perhaps again and again.
    await (node.draft?.inTurn(wait) ?? wait());
  }

  /** Commits the file, which is then as durable as its write type makes it. */
  async sync(handle: number): Promise<void> {
    const found = this.#get(handle);
    found.hasChanged = false;
    found.syncCount += 1;
    try {
      await this.#yielding(found.node, found.node.draft?.commit() ?? Promise.resolve());
    } catch (error) {
      found.hasChanged = true;
      throw error;
    } finally {
      found.syncCount -= 1;
    }
  }

  /** Changes the length of a file, which may be open or not. */
  async truncate(
    node: Node,
    { sizeBytes = 0 }: AttributeChange,
    caller: Caller,
    handle: number | null,
  ): Promise<void> {
    const opened = handle ?? (await this.open(node, OPEN_MODE.WRITE_ONLY, caller))[0];
    try {
      const found = this.#get(opened);
      found.hasChanged = true;
      found.hasEmptied = false;
      this.#changing(found, "other");
      this.#emptyings.writing(node);
      await this.#yielding(found.node, found.node.draft?.truncate(sizeBytes) ?? Promise.resolve());
      if (handle === null) await this.sync(opened);
    } finally {
      if (handle === null) await this.release(opened);
    }
  }

  /** The last descriptor of an open is closed. Nobody waits for this. */
  async release(handle: number): Promise<void> {
    const found = this.#get(handle);
    this.#handles.delete(handle);
    this.#rewriters.released(found);
    const isOfOthers =
      found.isWriter &&
      (this.#rewriters.isEmptying(found.node) ||
        [...this.#handles.values()].some((one) => one.node === found.node && isPending(one)));
    const { draft } = found.node;
    // Its close has returned without a commit, so others may have written the file after that.
    if (isPending(found) && !isOfOthers && draft?.lengthBytes === 0) draft.giveWay();
    await this.#close(found, { commits: isPending(found) || !isOfOthers });
  }

  /** @param commits false: the changes are those of other opens, whose end commits them */
  async #close(handle: Handle, { commits = true } = {}): Promise<void> {
    const { node, client, isWriter } = handle;
    this.#rewriters.released(handle);
    this.#view.nodes.close(node);
    const { draft } = node;
    if (isWriter && draft !== null) {
      if (commits) await draft.commit().catch((error: unknown) => this.#lost(node, error));
      await this.#leaveDraft(node, draft);
    }
    await this.dropClosed(node, client.files);
    client.release();
  }

  /** Gives up what a node keeps for programs, if none has it open. */
  async dropClosed(node: Node, files: FileSystem): Promise<void> {
    if (node.openCount === 0) {
      await this.#dropDraft(node);
      node.reader?.close();
      node.reader = null;
      await this.removeHidden(node, files);
    }
    this.#view.nodes.dropUnused(node);
  }

  #lost(node: Node, error: unknown): void {
    const path = this.#view.nodes.pathOrNull(node) ?? node.name;
    this.#onEvent({ kind: "writeLost", path, error });
  }

  async #leaveDraft(node: Node, draft: Draft): Promise<void> {
    draft.writerCount -= 1;
    if (node.draft === draft) await this.#dropDraft(node);
  }

  /** Gives up a draft that nobody writes, unless it has the only bytes of a removed file. */
  async #dropDraft(node: Node): Promise<void> {
    const { draft } = node;
    if (draft === null || draft.writerCount > 0) return;
    if (draft.isRemoved && draft.hasBytes && node.openCount > 0) return;
    const isLost = draft.hasChanges && !draft.isRemoved;
    node.draft = null;
    if (isLost) {
      // The kernel has pages and a length that the cluster did not get, and would append there.
      node.cachedVersion = "";
      this.#view.nodes.detach(node);
    }
    this.#written.delete(node);
    const closing = draft.close();
    const leaving = closing.catch(() => undefined); // whoever gives the draft up reports it
    node.leaving = leaving;
    await leaving;
    if (node.leaving === leaving) node.leaving = null;
    if (isLost) this.#view.changed(node);
    await closing;
  }

  /** Keeps the draft of a file until its removal has ended; see `Draft.remove`. */
  async removing(node: Node | null, removal: (hasName: boolean) => Promise<void>): Promise<void> {
    const draft = node?.draft ?? null;
    if (node === null || draft === null) return removal(true);
    draft.writerCount += 1;
    try {
      await answering(draft.remove(removal));
    } finally {
      await this.#leaveDraft(node, draft);
    }
  }

  /** Brings the bytes of an open file to this host. @throws the reason why they stay elsewhere */
  async fetch(node: Node, caller: Caller): Promise<void> {
    const status = await this.#view.statusOf(node, caller); // later it has no name
    if (node.draft !== null) return node.draft.fetch();
    // A program that opened it while it was written, and has not read since, has no reader.
    const handle = [...this.#handles.values()].find((one) => one.node === node);
    if (node.reader === null && handle !== undefined) this.#readerOf(node, handle.client, status);
    await node.reader?.keep(this.#spool);
  }

  /** Removes a file that had only been kept for programs that had it open. */
  async removeHidden(node: Node, files: FileSystem): Promise<void> {
    const { hiddenPath } = node;
    if (hiddenPath === null) return;
    node.hiddenPath = null;
    try {
      if ((await orNull(files.delete(hiddenPath))) === null) {
        const moved = await this.#view.places.byId(files, node.fileId); // with its directory
        if (moved?.name === nameOf(hiddenPath)) await files.delete(moved.path);
      }
      this.unfinished.end(node.fileId);
    } catch (error) {
      this.#onEvent({ kind: "requestFailed", operation: "removing a closed file", error });
    }
  }

  /** Gives a file its name again that was moved out of the way in vain. */
  async putBack(node: Node, path: Path, files: FileSystem): Promise<void> {
    const { hiddenPath } = node;
    if (hiddenPath === null) return;
    node.hiddenPath = null; // it is not to be removed, whatever comes of this
    try {
      await files.rename(hiddenPath, path, { persists: false });
      this.unfinished.end(node.fileId);
    } catch (error) {
      this.#onEvent({ kind: "requestFailed", operation: `moving ${hiddenPath} to ${path}`, error });
    }
  }

  /** The processes whose files a stop may leave half written. */
  get rewriterPids(): ReadonlySet<number> {
    return this.#rewriters.pids;
  }

  /**
   * Ends all opens, when the mount ends. Commits that programs have asked for are finished.
   * @param areClosed programs have closed all files; the kernel drops releases at an unmount
   */
  async close({ areClosed }: { readonly areClosed: boolean }): Promise<void> {
    const abandoned = this.#rewriters.cutOff(areClosed).map((one) => this.#abandon(one));
    // Files that are being closed already are waited for by their drafts.
    const closing = [...this.#written].map(({ draft }) => draft?.commit());
    const released = [...this.#handles.keys()].map((handle) => this.release(handle));
    await Promise.allSettled(closing); // whoever closes them reports errors
    await Promise.all([...abandoned, ...released]);
  }

  /** Leaves a file as it was at its last commit. Later commits of its draft do nothing. */
  async #abandon(node: Node): Promise<void> {
    try {
      const kept = (await node.draft?.abandon()) ?? null;
      if (kept === null) return;
      const rest = kept === "empty" ? "" : `. The new bytes are in ${kept}`;
      const message = `The mount was stopped while a program was writing the file${rest}`;
      this.#lost(node, new RockpoolError("CANCELLED", message));
    } catch (error) {
      this.#lost(node, error);
    }
  }
}
