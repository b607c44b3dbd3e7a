/**
 * Opens and closes files, and decides which close commits.
 * @module
 */

import { constants } from "node:fs";
import { ignoring, isRockpoolError } from "../../../base/common/errors.ts";
import { invariant } from "../../../base/common/invariant.ts";
import { SMALL_FILE_BYTES } from "../../../base/common/limits.ts";
import { isWithin } from "../../../base/common/path.ts";
import { type PosixAttributes, privilegesOf } from "../../../base/common/posix.ts";
import { TransientMap } from "../../../base/common/transient_map.ts";
import type { FileStatus } from "../../../client/file_status.ts";
import { AS_KNOWN } from "../../../client/options.ts";
import { isLargeAndCold, LargeFilePatterns } from "../../../client/read/read_patterns.ts";
import type { Session } from "../../../client/session/session.ts";
import type { Identity } from "../host/identities.ts";
import { isSameProcess, writesFile } from "../host/processes.ts";
import type { Entry } from "../kernel/answer.ts";
import { answering, FuseError, hasCode } from "../kernel/errno.ts";
import { ALLOCATE_KEEP_SIZE, OPEN_FLAG, OPEN_MODE } from "../kernel/protocol.ts";
import type { OperationOf } from "../kernel/request.ts";
import { type Actor, childPath } from "../names/addressing.ts";
import { type Node, versionOf } from "../names/nodes.ts";
import { checkStorable } from "../names/storable_names.ts";
import { READ, SYNCED, type View, WRITE } from "../names/view.ts";
import { type SavedState, sourceOf } from "../recovery/rows.ts";
import { handleOfRow, rowOfHandle } from "../recovery/saved_handle.ts";
import { type Handle, hasLostWrites, reportFailure } from "./handle.ts";
import { Locks } from "./locks.ts";
import { OpenFile, type OpenFileParts } from "./open_file.ts";
import { isMarkedUnfinished, requireFinished } from "./unfinished.ts";
import { Upload } from "./upload.ts";

/** Shorter files are worth their place in the page cache. */
const STREAMED_BYTES_MIN = 64 * 1024 * 1024;

const PERSISTED = { awaitsPersist: true, ...AS_KNOWN } as const;

export type Opened = {
  readonly handle: number;
  readonly flags: number;
  readonly backingId?: number;
};
type Mode = ReturnType<typeof modeOf>;
type Shared = { readonly file: OpenFile; readonly handles: Set<Handle> };

function modeOf(flags: number) {
  const access = flags & OPEN_MODE.ACCESS_MASK;
  const truncates = (flags & OPEN_MODE.TRUNCATE) !== 0;
  return {
    reads: access !== OPEN_MODE.WRITE_ONLY,
    writes: access !== OPEN_MODE.READ_ONLY || truncates,
    truncates,
    appends: (flags & OPEN_MODE.APPEND) !== 0,
    isExclusive: (flags & OPEN_MODE.EXCLUSIVE) !== 0,
  };
}

export class OpenFiles {
  readonly locks: Locks;
  readonly #parts: OpenFileParts;
  readonly #view: View;
  readonly #patterns = new LargeFilePatterns();
  readonly #byNode = new TransientMap<number, Shared>();
  readonly #handles = new TransientMap<number, Handle>();
  /** The last commit that a release has begun, while it runs. No program waits for a release. */
  readonly #releaseCommits = new TransientMap<OpenFile, Promise<void>>();
  /** Truncations that the previous process may have made, by their requests. */
  readonly #interrupted = new Set<number>();
  #lastHandle = 0;

  constructor(
    parts: Omit<OpenFileParts, "onLost">,
    onLost: (path: string, error: unknown) => void,
  ) {
    this.#parts = {
      onLost: ({ node }, error, isFinal) => {
        for (const handle of this.#handlesOf(node))
          if (handle.change !== "none") {
            handle.failure = { error, isFinal };
            parts.recorder.touch("handles", handle.number);
          }
        onLost(node.path, error.cause ?? error);
      },
      ...parts,
    };
    this.#view = parts.view;
    this.locks = new Locks(parts.view.cluster, parts.recorder);
    parts.recorder.register(
      "files",
      sourceOf(this.#byNode, ({ file }) => file.save()),
    );
    parts.recorder.register("handles", sourceOf(this.#handles, rowOfHandle));
  }

  /** @param resumeSession is called once the files are back whose blocks the session keeps */
  async restore(
    { files, handles, locks }: SavedState,
    resumeSession: () => Promise<(id: bigint) => Session>,
  ): Promise<void> {
    const sharedOf = (node: number) => this.#byNode.get(node) as Shared;
    for (const [id, { status }] of files.rows)
      this.#fileOf(this.#view.nodes.get(id), status).node.openCount += 1; // until it is resumed
    this.#lastHandle = handles.lastKey;
    this.#parts.recorder.touch("handles", handles.lastKey);
    for (const [number, row] of handles.rows) {
      const { file } = sharedOf(row.node);
      file.node.openCount += 1;
      if (row.request !== undefined) this.#interrupted.add(row.request);
      const isReleased = row.isReleased || row.request !== undefined;
      this.#register(await handleOfRow(number, file, { ...row, isReleased }));
    }
    for (const [id, row] of files.rows) await sharedOf(id).file.restore(row);
    await this.#parts.spool.sweep();
    this.locks.restore(locks, this.#handles, await resumeSession());
  }

  /** Continues what the previous process had begun. */
  async resume(): Promise<void> {
    const files = [...this.#byNode.values()].map(({ file }) => file);
    const released = [...this.#handles.values()].filter(({ isReleased }) => isReleased);
    await Promise.all([
      ...files.map((file) => file.resume().finally(() => this.#leave(file.node))),
      ...released.map((handle) => this.#release(handle)),
    ]);
  }

  /** See `OpenFile.suspend`. */
  suspend(): Promise<(() => void)[]> {
    return Promise.all([...this.#byNode.values()].map(({ file }) => file.suspend()));
  }

  #register(handle: Handle): void {
    this.#byNode.get(handle.file.node.id)?.handles.add(handle);
    this.#handles.set(handle.number, handle);
    this.#parts.recorder.touch("handles", handle.number);
  }

  #setChange(handle: Handle, change: Handle["change"]): void {
    if (handle.change !== change) this.#parts.recorder.touch("handles", handle.number);
    handle.change = change;
  }

  /** The versions that are open. */
  statuses(): FileStatus[] {
    return [...this.#byNode.values()].map(({ file }) => file.status);
  }

  get(handle: number): Handle {
    const found = this.#handles.get(handle);
    if (found === undefined || found.isReleased) throw new FuseError("EBADF");
    return found;
  }

  hasLostWrites(node: Node): boolean {
    return node.open !== null && this.#handlesOf(node).some(hasLostWrites);
  }

  /** The kernel answers a read behind the end from the length alone. @throws FuseError EIO */
  checkLength(number: number | undefined): void {
    const handle = number === undefined ? undefined : this.#handles.get(number);
    if (handle !== undefined && hasLostWrites(handle)) reportFailure(handle);
  }

  #handlesOf(node: Node): Handle[] {
    return [...(this.#byNode.get(node.id)?.handles ?? [])];
  }

  async open(actor: Actor, node: Node, flags: number): Promise<Opened> {
    const mode = modeOf(flags);
    // A RAM disk may refuse O_DIRECT, which the kernel would pass on to a backing file.
    if (mode.writes || (flags & constants.O_DIRECT) !== 0) this.#admitServed(node);
    node.openCount += 1;
    try {
      const file = await this.#currentFile(actor, node, mode);
      if (!mode.writes && file.lengthBytes === 0) requireFinished(file.status);
      if (mode.reads && !mode.truncates) await this.#showLength(actor, file);
      if (!mode.writes)
        await file.passThrough(actor.identity, () => this.#handlesOf(node).length === 0);
      // Nobody waits for this open, and its truncation would hit what has been written since.
      if (this.#parts.kernel.isAwaited?.(actor.unique) === false) throw new FuseError("EINTR");
      return await this.#addHandle(actor, file, mode, null);
    } catch (error) {
      if (hasCode(error, "ESTALE")) node.kernelLength.beginProbe();
      await this.#leave(node);
      throw error;
    }
  }

  /** @throws FuseError ESTALE if the node has a backing file. The repeated open gets a new node */
  #admitServed(node: Node): void {
    node.servedOpen = "seen";
    const file = this.#byNode.get(node.id)?.file;
    if (file?.backingId === undefined) return;
    const { nodes } = this.#view;
    nodes.retire(node);
    if (nodes.find(file.status) === undefined) nodes.of(file.status, 0).servedOpen = "expected";
    throw new FuseError("ESTALE");
  }

  /**
   * sendfile(2), splice(2) and copy_file_range(2) go by the kernel's length without asking. No
   * notification lowers it, but the lookup of a repeated open does.
   */
  async #showLength({ identity, pid, mayBeRetry }: Actor, file: OpenFile): Promise<void> {
    const { kernelLength } = file.node;
    // All callers from another PID namespace have pid 0, so each of their opens may be the repeat.
    // They get one ESTALE for a doubt, and later lookups must end it.
    if (pid === 0 && kernelLength.isProbed) kernelLength.renewProbe(file.lengthBytes);
    else if (mayBeRetry) kernelLength.endProbe();
    else if (kernelLength.mayBeAbove(file.lengthBytes)) throw new FuseError("ESTALE");
    await file.showGrowth(identity);
  }

  /** The file with all that any host has committed so far. */
  async #currentFile(actor: Actor, node: Node, mode: Mode): Promise<OpenFile> {
    const open = this.#byNode.get(node.id)?.file;
    if (open?.hasOnlyAppends === true && mode.reads)
      await open.publishFor("read").catch(() => undefined);
    await this.sendDeferred(node);
    let isOvertaken = false;
    const find = async () => {
      const askedAt = this.#view.nodes.tick();
      const status = await this.#permitted(actor, node, mode);
      if (status.type !== node.type) throw new FuseError("ESTALE");
      const file = this.#fileOf(node, status);
      // The next lookup gives the new version a node of its own.
      if (!file.observe(status, askedAt) && !actor.isRetry) throw new FuseError("ESTALE");
      isOvertaken = status.isCompleted && !file.status.isCompleted && file.lengthBytes === 0;
      return file;
    };
    const file = await (open?.inTurn(find) ?? find());
    // Others have written the file that a program here has only created.
    if (isOvertaken) await file.commit();
    if (mode.writes || node.openCount > 1) return file;
    if (node.pagesVersion !== versionOf(file.status)) await this.#prefetch(actor, file);
    else if (isLargeAndCold(file.status) && this.#patterns.noteReopen(file, file.status))
      file.readerOf(await file.clientOf(actor.identity)).expectScan();
    return file;
  }

  async #permitted(
    actor: Actor,
    node: Node,
    { reads, writes, truncates, appends }: Mode,
  ): Promise<FileStatus> {
    if (writes) {
      const accessBits = WRITE | (reads ? READ : 0);
      const isOverwrite = truncates || !(reads || appends);
      return this.#view.confirm(actor, node, { accessBits, isOverwrite, ...SYNCED });
    }
    const cached = await this.#view.current(actor, node, READ, { isRead: true });
    if (cached !== null && !this.#needsNewStatus(cached)) return cached;
    return this.#view.confirm(actor, node, { accessBits: READ });
  }

  /** An empty file may have grown in its store, and a long read is worth fresh block locations. */
  #needsNewStatus(status: FileStatus): boolean {
    if (status.lengthBytes <= SMALL_FILE_BYTES) return status.lengthBytes === 0;
    return !(isLargeAndCold(status) && this.#patterns.isSampled(status));
  }

  /** Reading shows when the store has another version. Before the first byte, that is no error. */
  async #prefetch({ identity, isRetry }: Actor, file: OpenFile): Promise<void> {
    const { node, status } = file;
    if (!status.isPersisted) return;
    const client = await file.clientOf(identity);
    client.files.prefetch(this.#view.noteRead(identity, node));
    try {
      const reader = file.readerOf(client);
      await reader.prefetch();
      if (isLargeAndCold(status)) {
        const prediction = this.#patterns.noteOpen(file, status);
        if (prediction === null || !(await reader.prefetchPredicted(prediction)))
          await client.files.openKnown(status, "NO_CACHE").readAt(0, 1);
      }
    } catch {
      const now = await this.#view.refresh(identity, node, { accessBits: READ });
      // A version that was written after a rename has never had the name that is being opened.
      if (now === null || (now.status.path !== status.path && !isRetry))
        throw new FuseError("ESTALE");
      if (node.openCount === 1) file.adopt(now.status, now.askedAt);
    }
  }

  #fileOf(node: Node, status: FileStatus): OpenFile {
    const shared = this.#byNode.get(node.id) ?? {
      file: new OpenFile(this.#parts, node, status),
      handles: new Set(),
    };
    this.#byNode.set(node.id, shared);
    node.open = shared.file;
    return shared.file;
  }

  async #addHandle(
    { identity, pid }: Actor,
    file: OpenFile,
    mode: Mode,
    created: Upload | null,
  ): Promise<Opened> {
    const { node } = file;
    const { reads, truncates } = mode;
    const writes = mode.writes || created !== null;
    if (writes) node.servedOpen = "seen";
    if (truncates) node.kernelLength.set(0);
    // The lookup has not helped, as for an open without a name. Pages would be filled with zeros.
    const isShorter = reads && created === null && node.kernelLength.mayBeAbove(file.lengthBytes);
    const change = truncates || created !== null ? "opened" : "none";
    const client = await file.clientOf(identity);
    const handle: Handle = {
      number: ++this.#lastHandle,
      file,
      identity,
      client,
      pid,
      reads,
      writes,
      change,
      failure: null,
      isDirect: (mode.appends && !reads) || isShorter,
      isExclusive: mode.isExclusive,
      isReleased: false,
    };
    if (created !== null) file.created(handle, created, mode.appends && !truncates);
    else if (writes) file.noteLaterWriter();
    if (truncates && created === null) await file.empty(handle);
    this.#register(handle);
    const version = versionOf(file.status);
    if (node.lengthVersion !== version && created === null)
      this.#parts.kernel.dropAttributes(node.id);
    const { backingId } = file;
    if (backingId !== undefined) {
      invariant(!writes, "no writer reaches the file of a block");
      node.pagesVersion = ""; // the kernel drops them
      return {
        handle: handle.number,
        flags: OPEN_FLAG.PASSTHROUGH | OPEN_FLAG.NO_FLUSH,
        backingId,
      };
    }
    const keepsPages = node.pagesVersion === version;
    node.pagesVersion = version;
    node.hasPages &&= keepsPages;
    const isLarge = file.status.lengthBytes >= STREAMED_BYTES_MIN;
    // Linux drops a file's pages at each mmap of a direct descriptor, also those that others map.
    const isStreamed = this.#parts.streams && isLarge && !writes && !node.hasPages;
    const flags =
      (keepsPages ? OPEN_FLAG.KEEP_CACHE : 0) |
      (writes ? 0 : OPEN_FLAG.NO_FLUSH) |
      (handle.isDirect || isStreamed ? OPEN_FLAG.DIRECT_IO : 0);
    return { handle: handle.number, flags };
  }

  async create(
    actor: Actor,
    parent: Node,
    request: OperationOf<"create">,
  ): Promise<Opened & { readonly entry: Entry }> {
    const view = this.#view;
    const { name, mode, flags } = request;
    await checkStorable(view, actor, parent, name);
    const upload = await view.address
      .byName(await view.announcing(actor, parent, name), [parent], (files) =>
        Upload.begin(files, childPath(parent.path, name), { mode: mode & 0o7777 }, actor.identity),
      )
      .catch((error: unknown) => {
        if (isRockpoolError(error, "ALREADY_EXISTS") && (flags & OPEN_MODE.EXCLUSIVE) === 0)
          return null;
        throw isRockpoolError(error, "ABORTED") ? new FuseError("ESTALE", error) : error;
      });
    view.changed(parent);
    if (upload === null) return this.#openInstead(actor, parent, request);
    if ((flags & OPEN_MODE.EXCLUSIVE) !== 0) view.acquired();
    const known = { status: upload.status, ...view.asking(actor.identity) };
    const node = view.nodeAt(parent, name, known);
    node.openCount += 1;
    const opened = await this.#addHandle(
      actor,
      this.#fileOf(node, known.status),
      modeOf(flags),
      upload,
    );
    return { entry: await view.entryOf(node, known), ...opened };
  }

  /** Another host has made the file since the kernel looked for it. */
  async #openInstead(actor: Actor, parent: Node, { name, flags }: OperationOf<"create">) {
    const view = this.#view;
    const known = await view.lookup(actor, parent, name);
    if (known?.status.type !== "file") throw new FuseError("ESTALE");
    const node = view.nodeAt(parent, name, known);
    try {
      const opened = await this.open({ ...actor, isRetry: true, mayBeRetry: true }, node, flags);
      return { entry: await view.entryOf(node, known), ...opened };
    } catch (error) {
      view.nodes.forget(node.id, 1);
      throw error;
    }
  }

  read({ handle: number, offsetBytes, lengthBytes, isPaged }: OperationOf<"read">) {
    const handle = this.get(number);
    const { file } = handle;
    if (hasLostWrites(handle)) reportFailure(handle);
    file.node.kernelLength.allow(file.lengthBytes);
    file.node.hasPages ||= isPaged === true;
    const footerBytes = this.#patterns.noteRead(file, offsetBytes, lengthBytes);
    if (footerBytes !== null) this.#prefetchFooters(handle, footerBytes);
    return file.read(handle, offsetBytes, lengthBytes, isPaged);
  }

  #prefetchFooters({ file, identity, client }: Handle, footerBytes: number): void {
    void this.#view
      .noteFooterRead(identity, file.node)
      .then((hint) => client.files.prefetch({ ...hint, footerBytes }), ignoring());
  }

  /** Copies the data before it returns its promise. */
  async write(request: OperationOf<"write">, unique: number): Promise<void> {
    const { handle, offsetBytes, data, isAppended, isMapped } = request;
    const writer = this.get(handle);
    const { file } = writer;
    reportFailure(writer);
    if (!isMapped) this.#setChange(writer, "written");
    // The kernel sends the pages of all mappings by one descriptor, which need not be theirs.
    else
      for (const one of this.#handlesOf(file.node))
        if (one.reads && one.writes && one.change !== "written") this.#setChange(one, "mapped");
    file.node.kernelLength.expect(offsetBytes + data.length);
    await file
      .write(writer, offsetBytes, data, isAppended && !isMapped, unique)
      .then(() => file.node.kernelLength.raise(offsetBytes + data.length))
      .catch((error: unknown) => {
        file.node.kernelLength.allow(0); // the kernel has not raised it
        throw error;
      })
      .finally(() => reportFailure(writer));
    await this.#clearPrivileges(writer);
    if (!writer.isDirect || request.isPaged) return;
    await this.#dropPages(file.node);
    // Linux sends no FSYNC after a write that the mount has made direct.
    if (request.isSynchronous) await this.fsync(handle);
  }

  /** The masters do that only at the commit. */
  async #clearPrivileges({ file, identity }: Handle): Promise<void> {
    const { mode, specialBits, isCompleted } = file.status;
    const cleared = specialBits & privilegesOf(mode);
    if (cleared === 0 || identity.uid === 0 || !isCompleted || file.isRemoved) return;
    const [view, { node }] = [this.#view, file];
    const askedAt = view.nodes.tick();
    const status = await view.cluster.asOpener(identity, (writer) =>
      view.address.byIdentity(writer, node, (files, path) =>
        files.posix.setAttributes(path, { mode: mode | (specialBits & ~cleared) }),
      ),
    );
    file.observe(status, askedAt);
    view.changed(node);
    this.#parts.kernel.dropAttributes(node.id);
  }

  /** Before Linux 6.6, a direct write leaves the cached pages as they were. */
  async #dropPages(node: Node): Promise<void> {
    node.pagesVersion = "";
    if (this.#handlesOf(node).some(({ reads }) => reads))
      await this.#parts.kernel.dropPages(node.id);
  }

  async truncate(
    actor: Actor,
    node: Node,
    lengthBytes: number,
    given: number | null,
  ): Promise<void> {
    if (this.#interrupted.delete(-actor.unique)) throw new FuseError("EIO");
    const number = given ?? (await this.open(actor, node, OPEN_MODE.WRITE_ONLY)).handle;
    if (given === null) this.get(number).request = Math.abs(actor.unique);
    try {
      const handle = this.get(number);
      reportFailure(handle);
      this.#setChange(handle, "written");
      await handle.file.truncate(handle, lengthBytes);
      if (given === null) await this.#commit(handle);
      node.kernelLength.set(lengthBytes);
    } finally {
      if (given === null) {
        node.pagesVersion = ""; // the kernel has not seen this open
        await this.release(number);
      }
    }
  }

  /** The cluster reserves no space, so only the length changes. */
  async allocate({ handle: number, endBytes, mode }: OperationOf<"allocate">): Promise<void> {
    const handle = this.get(number);
    reportFailure(handle);
    if (mode === ALLOCATE_KEEP_SIZE) return;
    // Programs do without after this error, and a file beyond the spool's size can be streamed.
    if (mode !== 0 || endBytes - handle.file.lengthBytes > this.#parts.spool.limitBytes)
      throw new FuseError("EOPNOTSUPP");
    this.#setChange(handle, "written");
    await handle.file.allocate(handle, endBytes).finally(() => reportFailure(handle));
    handle.file.node.kernelLength.raise(endBytes);
  }

  /**
   * The kernel flushes at each close of any copy of a descriptor. A shell closes one before its
   * command writes, and each child closes those that it has inherited. Neither commits, as long as
   * the opener's own close is still to come.
   */
  async flush({ handle: number, lockOwner }: OperationOf<"flush">, pid: number): Promise<void> {
    const handle = this.get(number);
    const { file, change } = handle;
    await this.locks.flush(handle, lockOwner);
    // The close of another descriptor may have taken this one for its copy, and left it the commit.
    const left = change === "none" && handle.writes ? this.#releaseCommits.get(file) : undefined;
    if (left !== undefined) await left.then(() => this.#awaitEarlyCommits(handle));
    if (change === "none") return reportFailure(handle);
    const isOwn = change !== "opened" && isSameProcess(handle.pid, pid);
    if (!isOwn && !file.isUnfinished && writesFile(handle.pid, file.node.inode)) return;
    await this.#commit(handle, () => this.#awaitEarlyCommits(handle));
  }

  async #awaitEarlyCommits(handle: Handle): Promise<void> {
    const { file, client } = handle;
    if (!file.awaitsStore) return;
    await this.#persist(handle, (await client.files.writeTypeAt(file.status.path)) === "DEFAULT");
  }

  /** @param after until it has ended, a close of a copy of the descriptor commits, too */
  async #commit(handle: Handle, after?: () => Promise<void>): Promise<void> {
    try {
      await handle.file.commit({ isMidway: true });
      if (handle.failure === null) await after?.();
    } finally {
      // Another thread may have written meanwhile.
      if (handle.file.isSettled && !handle.file.awaitsStore) this.#setChange(handle, "none");
      reportFailure(handle);
    }
  }

  /** Commits the file, and waits until it is durable, whichever descriptor has written it. */
  async fsync(number: number): Promise<void> {
    const handle = this.get(number);
    await handle.file.commit();
    reportFailure(handle);
    // A descriptor that has written nothing syncs the writes of others.
    if (!handle.writes && this.hasLostWrites(handle.file.node)) throw new FuseError("EIO");
    await this.#persist(handle);
  }

  /** With write-back, waits until the store has the closed files below a directory. */
  async fsyncDirectory({ identity }: Actor, node: Node): Promise<void> {
    const commits = [...this.#releaseCommits.entries()].filter(
      ([file]) => file.status.linkCount > 1 || isWithin(node.path, file.node.path),
    );
    await Promise.allSettled(commits.map(([, commit]) => commit));
    const writeType = await this.#view.cluster.as(identity, (files) =>
      files.writeTypeAt(node.path),
    );
    const options = { ...PERSISTED, isWriteBack: writeType === "ASYNC_THROUGH" };
    await answering(this.#view.refresh(identity, node, options), { FAILED_PRECONDITION: "EIO" });
  }

  /** @param unlessWriteBack leaves the file to the queue in a job's staging directory */
  #persist({ file, identity }: Handle, unlessWriteBack = false): Promise<void> {
    const options = { ...PERSISTED, unlessWriteBack };
    return file.whileStoring(async () => {
      // A version that has replaced the committed one may contain its bytes.
      for (let { id } = file.status; !file.isRemoved;) {
        const now = await answering(this.#view.refresh(identity, file.node, options), {
          FAILED_PRECONDITION: "EIO",
        });
        if (now !== null) file.observe(now.status, now.askedAt);
        if (now?.status.persistence !== "TO_BE_PERSISTED" || now.status.id === id) return;
        id = now.status.id;
      }
    });
  }

  /** The last descriptor of an open is closed. No program waits for this. */
  release(number: number): Promise<void> {
    return this.#release(this.get(number));
  }

  /** A signal has ended the open before its answer, so the kernel will not release it. */
  async cancelOpen(number: number): Promise<void> {
    const handle = this.get(number);
    const changers = this.#handlesOf(handle.file.node).filter(({ change }) => change !== "none");
    if (changers.length === 1 && changers[0] === handle) await handle.file.discardBlankDraft();
    await this.#release(handle);
  }

  async #release(handle: Handle): Promise<void> {
    const { file, number } = handle;
    handle.isReleased = true;
    this.#parts.recorder.touch("handles", number);
    this.#byNode.get(file.node.id)?.handles.delete(handle);
    try {
      const commit = handle.change === "none" ? null : this.#commitReleased(file);
      await this.locks.release(handle);
      await commit;
      const hasWriter = () => this.#handlesOf(file.node).some(({ writes }) => writes);
      if (hasLostWrites(handle) && !this.hasLostWrites(file.node))
        await file.closeLost(handle.identity, handle.isExclusive, hasWriter);
    } finally {
      this.#handles.delete(number);
      this.#parts.recorder.touch("handles", number);
      await this.#leave(file.node);
    }
  }

  #commitReleased(file: OpenFile): Promise<void> {
    const end = () => {
      if (this.#releaseCommits.get(file) === commit) this.#releaseCommits.delete(file);
    };
    const commit = file.commit();
    this.#releaseCommits.set(file, commit);
    return commit.then(end, end); // a failure is logged
  }

  async #leave(node: Node): Promise<void> {
    invariant(node.openCount > 0, "a file is closed as often as it is opened");
    node.openCount -= 1;
    if (node.openCount > 0) return;
    invariant(this.#handlesOf(node).length === 0, "a closed file has no handles");
    const file = this.#byNode.get(node.id)?.file;
    if (file !== undefined) this.#patterns.noteEnd(file);
    this.#byNode.delete(node.id);
    node.open = null;
    if (node.servedOpen === "seen") node.servedOpen = "none";
    this.#parts.recorder.touch("files", node.id);
    this.#view.nodes.forget(node.id, 0);
    await file?.close();
  }

  async commit(node: Node): Promise<void> {
    await this.#byNode.get(node.id)?.file.commit();
  }

  /** See deferred_attributes.ts. Only for a caller whose own close is going to commit. */
  async defer({ identity, pid }: Actor, node: Node, change: PosixAttributes): Promise<boolean> {
    const own = this.#handlesOf(node).find(
      (one) => one.change !== "none" && isSameProcess(one.pid, pid),
    );
    return own?.file.defer(identity, change) ?? false;
  }

  async sendDeferred(node: Node): Promise<void> {
    if (node.open?.deferred !== undefined) await this.#byNode.get(node.id)?.file.sendDeferred();
  }

  /** See `OpenFile.setTimes`. */
  async setTimes({ identity }: Actor, node: Node, times: PosixAttributes): Promise<boolean> {
    return (await this.#byNode.get(node.id)?.file.setTimes(identity, times)) ?? false;
  }

  /** Whether another process than the caller is in the middle of writing a file. */
  isWrittenByOthers({ pid }: Actor, node: Node): boolean {
    return this.#handlesOf(node).some(
      (one) => one.change !== "none" && !isSameProcess(one.pid, pid),
    );
  }

  /** A rename publishes what its caller has written, and never puts an incomplete file in place. */
  async beforeRename(actor: Actor, node: Node): Promise<void> {
    const isMidway = this.isWrittenByOthers(actor, node);
    const file = this.#byNode.get(node.id)?.file;
    if (file && (!isMidway || !file.status.isCompleted || file.isUnfinished)) await file.commit();
    await this.requireFinished(actor.identity, node);
  }

  /**
   * Precedes a new name. Asks the masters only about a file that was last seen marked, or never.
   */
  async requireFinished(identity: Identity, node: Node): Promise<void> {
    const seen = this.#view.lastKnown(node)?.status;
    if (node.type !== "file" || (seen !== undefined && !isMarkedUnfinished(seen))) return;
    const now = await this.#view.refresh(identity, node);
    if (now !== null) requireFinished(now.status);
  }

  /** See `OpenFile.removing`. */
  async removing(
    { identity }: Actor,
    node: Node | undefined,
    removal: () => Promise<void>,
  ): Promise<void> {
    const file = node && this.#byNode.get(node.id)?.file;
    if (file === undefined) return removal();
    const reader = this.#handlesOf(file.node).find(({ reads }) => reads);
    file.node.openCount += 1;
    await file.removing(identity, reader, removal).finally(() => this.#leave(file.node));
  }

  /** The mount ends. Commits all files but those that programs are in the middle of rewriting. */
  async close(): Promise<void> {
    const end = async ({ file, handles }: Shared) => {
      const isMidway = [...handles].some(
        ({ change }) => change === "opened" || change === "written",
      );
      await (isMidway ? file.publishFor("stop") : file.commit());
    };
    await Promise.allSettled([...this.#byNode.values()].map(end)); // failures are logged
  }
}
