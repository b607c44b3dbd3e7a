/**
 * The changes of an open file since its last commit, and the client call that they become:
 *
 * | kind           | call            | if others have rewritten the file meanwhile |
 * |----------------|-----------------|---------------------------------------------|
 * | new or rewrite | a whole version | the last commit wins                        |
 * | append         | `appendFile`    | the bytes go to the end of the new version  |
 * | patch          | `patchFile`     | ESTALE                                      |
 *
 * A long whole version is streamed while it is written. Writes into the part that is sent already
 * amend it before its publication. A stream that cannot go on or be amended is detached: its bytes
 * stay under its lease, and are sent again with the rest.
 * @module
 */

import { ignoring, isRockpoolError } from "../../../base/common/errors.ts";
import { invariant } from "../../../base/common/invariant.ts";
import { mark } from "../../../base/common/marks.ts";
import { instantOf, type NewAttributes, type PosixAttributes } from "../../../base/common/posix.ts";
import type { FileStatus } from "../../../client/file_status.ts";
import type { EditOptions, FileSystem } from "../../../client/file_system.ts";
import type { CreateFileOptions } from "../../../client/options.ts";
import type { Identity } from "../host/identities.ts";
import { isSameVersion, type Node } from "../names/nodes.ts";
import type { View } from "../names/view.ts";
import type { SavedDraft, SavedLease } from "../recovery/rows.ts";
import { readDraft, writeDraft } from "../recovery/saved_draft.ts";
import { changedMsOf, merged, withDeferred } from "./deferred_attributes.ts";
import { type Bytes, Extents, NO_BYTES } from "./extents.ts";
import { LeasedBytes } from "./leased_bytes.ts";
import type { Order } from "./publication.ts";
import type { ReadBudgets } from "./read_budget.ts";
import { mayBeRefusal } from "./refusals.ts";
import type { Spool } from "./scratch.ts";
import { isMarkedUnfinished } from "./unfinished.ts";
import { Upload } from "./upload.ts";
import { type Committed, Versions } from "./versions.ts";

/** How often others may have replaced the file again before a commit reaches it. */
const ATTEMPTS_MAX = 50;

export type DraftParts = {
  readonly view: View;
  readonly spool: Spool;
  readonly readBudgets: ReadBudgets;
};

type New = { readonly kind: "new"; order: Order };
type Placed = Exclude<Order, "appended">;

/** The name of a new file is held by its first upload, or by the `creation` detached from that. */
export type DraftState =
  | (New & { readonly creation: null; readonly upload: Upload })
  | (New & { readonly creation: LeasedBytes; upload: Upload | null })
  | { readonly kind: "rewrite"; order: Placed; upload: Upload | null }
  | { readonly kind: "append"; readonly order: "appended" }
  | { readonly kind: "patch"; order: Placed };

export const APPEND: DraftState = { kind: "append", order: "appended" };

function isOvertaken(error: unknown): boolean {
  return isRockpoolError(error, "NOT_FOUND") || isRockpoolError(error, "ABORTED");
}

export class Draft {
  modified = instantOf(Date.now());
  /** The time of the last write, or change of `attributes`. */
  changed = this.modified;
  overwriteCount = 0;
  /** What the commit sets: times, and for a new file also mode and owner. */
  attributes: NewAttributes | undefined;
  /** The user who has set `attributes`, unless that is the author, who may lack the right. */
  #setter: Identity | undefined;
  #state: DraftState;
  readonly author: Identity;
  readonly extents: Extents;
  /** Without the creation. Each is released with its last extent. */
  readonly #leases = new Set<LeasedBytes>();
  readonly #parts: DraftParts;
  readonly #node: Node;
  readonly #versions: Versions;

  constructor(parts: DraftParts, node: Node, author: Identity, state: DraftState) {
    this.#parts = parts;
    this.#node = node;
    this.author = author;
    this.#versions = new Versions(parts.view, node, author);
    this.extents = new Extents(parts.spool);
    this.#state = state;
  }

  get state(): Readonly<DraftState> {
    return this.#state;
  }

  /** It owes nothing to the committed version. */
  get isWhole(): boolean {
    return "upload" in this.#state;
  }

  get #upload(): Upload | null {
    return "upload" in this.#state ? this.#state.upload : null;
  }

  get #creation(): LeasedBytes | null {
    return this.#state.kind === "new" ? this.#state.creation : null;
  }

  /** The upload, once it has bytes. */
  get stream(): Upload | null {
    return this.#upload?.lengthBytes ? this.#upload : null;
  }

  get isLeased(): boolean {
    return this.#isBound || this.#leases.size > 0;
  }

  /** Some of its bytes end with its upload, or with the name of a new file. */
  get #isBound(): boolean {
    return this.stream !== null || (this.#creation !== null && this.extents.uses(this.#creation));
  }

  /** For a handover. A new log that has sent nothing starts over as appends instead. */
  get needsLeases(): boolean {
    return this.isLeased || (this.#state.kind === "new" && this.#state.order !== "appended");
  }

  lengthOver(base: FileStatus): number {
    return this.extents.lengthOver(this.isWhole ? 0 : base.lengthBytes);
  }

  /** The file as its writer sees it. */
  over(base: Bytes): Bytes {
    return this.extents.over(this.isWhole ? NO_BYTES : base);
  }

  touch(writer: Identity): void {
    this.modified = instantOf(Date.now());
    this.changed = this.modified;
    if (this.attributes?.mtime) this.attributes = { ...this.attributes, mtime: undefined };
    this.#versions.fence ??= this.#parts.view.cluster.fenceOf(writer);
  }

  #setOrder(order: Placed): void {
    if (this.#state.kind === "append") this.#state = { kind: "patch", order };
    else this.#state.order = order;
  }

  /** The program has left the end of the file without a write. */
  noteSeek(): void {
    if (this.#state.order !== "overwriting") this.#setOrder("random");
  }

  /** Precedes a write. @param where "end" is the end of the file, without O_APPEND */
  noteWrite(start: number, end: number, where: "appended" | "end" | "elsewhere"): void {
    const { order } = this.#state;
    if (where === "elsewhere" && this.extents.within({ start, end }).length > 0) {
      this.overwriteCount += 1;
      this.#setOrder("overwriting");
    } else if (where === "elsewhere" || order === "overwriting") this.#setOrder("random");
    else if (where === "end" && order === "appended") this.#setOrder("sequential");
    this.stream?.noteChange(start);
  }

  /** The stream that a write continues. After a seek, further ones are cheaper in the spool. */
  streamAt(offsetBytes: number): Upload | null {
    return this.isInOrder && this.stream?.lengthBytes === offsetBytes ? this.stream : null;
  }

  get isInOrder(): boolean {
    return this.#state.order === "appended" || this.#state.order === "sequential";
  }

  /** @throws RockpoolError RESOURCE_EXHAUSTED when the spool is full */
  async writeLocally(offsetBytes: number, bytes: Uint8Array): Promise<void> {
    await this.extents.write(offsetBytes, bytes);
    this.#releaseUnused();
  }

  /** @param bytes are copied before this returns its promise */
  writeToStream(stream: Upload, bytes: Uint8Array): Promise<void> {
    this.#noteSent(stream, stream.lengthBytes, stream.lengthBytes + bytes.length);
    return stream.append(bytes);
  }

  #noteSent(source: Upload, start: number, sentEnd: number): void {
    const end = Math.min(sentEnd, source.retainedBytes);
    if (start < end) this.extents.put({ start, end, source, position: start });
  }

  #releaseUnused(): void {
    for (const lease of this.#leases)
      if (!this.extents.uses(lease) && this.#leases.delete(lease)) void lease.release();
  }

  async truncate(lengthBytes: number): Promise<void> {
    this.stream?.noteChange(lengthBytes);
    this.extents.truncate(lengthBytes);
    this.#releaseUnused();
    const [state, upload, order] = [this.#state, this.#upload, "sequential" as const];
    if (lengthBytes > 0 || this.stream?.isNamed) return this.noteSeek();
    if (state.kind !== "new") this.#state = { kind: "rewrite", order, upload: null };
    else this.#state = state.creation ? { ...state, order, upload: null } : { ...state, order };
    await Promise.all([upload?.isNamed || upload?.discard(), this.extents.compact()]);
  }

  extend(lengthBytes: number): void {
    this.extents.extend(lengthBytes);
    this.noteSeek();
  }

  /** Whether `streamTail` would free local bytes. */
  get hasTail(): boolean {
    // Only a sequential writer is unlikely to need its stream detached, and sent, once more.
    if (this.stream === null && this.isLeased) return this.isInOrder;
    return this.extents.writtenEndBytes > (this.stream?.lengthBytes ?? 0);
  }

  get #staging(): CreateFileOptions {
    // The leased bytes must not take the space of the version that is made of them.
    return this.isLeased ? { mayOverflow: true } : {};
  }

  /** Sends the bytes behind the end of the stream, or begins one. A patch becomes a rewrite. */
  async streamTail(endBytes = this.extents.writtenEndBytes): Promise<void> {
    const state = this.#state;
    invariant(state.kind !== "append", "appends never replace the version of others");
    const bytes = this.over(NO_BYTES);
    const upload = this.#upload ?? (await this.#versions.stage(bytes, this.#staging));
    if (state.kind === "patch") this.#state = { kind: "rewrite", order: state.order, upload };
    else if (state.kind === "rewrite" || state.creation !== null) state.upload = upload;
    const sentBytes = upload.lengthBytes;
    if (sentBytes === 0) await upload.retain();
    await upload.fill(bytes, endBytes);
    this.#noteSent(upload, sentBytes, endBytes);
    this.#releaseUnused();
    await this.extents.compact();
  }

  async #hold(saved: SavedLease): Promise<LeasedBytes> {
    const { view, readBudgets } = this.#parts;
    return new LeasedBytes(await view.cluster.hold(saved.holder), saved, readBudgets);
  }

  /** Moves the local bytes, or those of a lease, under a new lease. */
  spill(from: LeasedBytes | null = null): Promise<void> {
    return this.extents.move(from, async (bytes) => {
      const upload = await this.#versions.stageSpill();
      const send = () => upload.fill(bytes).then(() => upload.detach());
      const lease = await this.#hold(await send().finally(() => upload.discard()));
      mark("mount.pagesSpilled");
      this.#leases.add(lease);
      this.#upload?.allowOverflow();
      return lease;
    });
  }

  /** Ends the upload unpublished. Its bytes can be read then, also by the next process. */
  async detach(): Promise<void> {
    const [state, upload] = [this.#state, this.#upload];
    if (!("upload" in state) || upload === null) return;
    const lease = await this.#hold(await upload.detach());
    mark("mount.streamDetached");
    if (!upload.isNamed) this.#leases.add(lease);
    this.#state =
      state.kind === "new"
        ? { ...state, creation: state.creation ?? lease, upload: null }
        : { ...state, upload: null };
    for (const extent of this.extents.of(upload)) this.extents.put({ ...extent, source: lease });
    this.#releaseUnused();
  }

  /** Commits a new file without its bytes, which become a patch of it. */
  async commitEmpty(base: FileStatus, options: EditOptions): Promise<Committed> {
    if (this.stream !== null) await this.detach();
    if (this.#isBound) await this.spill(this.#creation);
    const empty = new Draft(this.#parts, this.#node, this.author, this.#state);
    empty.#versions.fence = this.#versions.fence;
    empty.attributes = this.attributes;
    empty.#setter = this.#setter;
    return empty.commit(base, options).finally(() => {
      this.#state = { kind: "patch", order: "random" };
      this.attributes = undefined;
      this.extents.forgetTruncation();
      return empty.close();
    });
  }

  /** See deferred_attributes.ts. @param known the latest status @returns false unless it can */
  defer(change: PosixAttributes, known: FileStatus): boolean {
    const state = this.#state;
    if (state.kind !== "new" || state.creation !== null) return false;
    const leaderMs = Math.max(state.upload.leaderMs, changedMsOf(known));
    this.attributes = withDeferred(this.attributes, change, leaderMs);
    this.#setter = undefined;
    this.changed = instantOf(Date.now());
    return true;
  }

  setTimes(caller: Identity, times: PosixAttributes, known: FileStatus): void {
    const isTouch = times.atime === "now" && times.mtime === "now";
    this.changed = instantOf(Date.now());
    // Only the owner's commit may set instants, and any commit moves the mtime.
    if (isTouch && this.author.user !== known.owner) {
      this.modified = this.changed;
      this.attributes &&= { ...this.attributes, atime: undefined, mtime: undefined };
    } else if (!this.defer(times, known)) this.attributes = merged(times, this.attributes);
    this.#setter = isTouch || caller.key === this.author.key ? undefined : caller;
  }

  get defersRights(): boolean {
    const { mode, owner, group } = this.attributes ?? {};
    return (mode ?? owner ?? group) !== undefined;
  }

  /**
   * Sets the deferred mode and owner now. A time would outlast later writes.
   * @returns the file's status then
   */
  async sendRights(status: FileStatus): Promise<FileStatus> {
    const { atime, mtime, madeMs, ...rights } = this.attributes ?? {};
    const now = await this.#versions.setAttributes(status, { madeMs, ...rights });
    this.attributes = (atime ?? mtime) && { atime, mtime, madeMs };
    return now;
  }

  /** @throws FuseError ESTALE when the file is removed, or rewritten under a patch */
  async commit(base: FileStatus, options: EditOptions): Promise<Committed> {
    const [{ attributes }, setter] = [this, this.#setter];
    const first = this.#upload?.isNamed ? this.#upload : null;
    // Its publication takes none, and the masters order only those that reach an open file.
    if (first?.isStoredFirst)
      await this.#versions.setAttributes(base, attributes, setter).catch(ignoring());
    if (this.stream !== null) await this.#finishStream(this.stream);
    const committed = await this.#commitContent(base, options);
    if (first?.isReplaced) return committed; // they are not for the next version
    return {
      ...committed,
      status: await this.#versions.setAttributes(committed.status, attributes, setter),
    };
  }

  /** Gives the stream all bytes, or else detaches it. */
  async #finishStream(stream: Upload): Promise<void> {
    if (stream.isOutdated && stream.isStreamed) return this.detach();
    await this.streamTail(this.extents.lengthOver(0));
    if (!stream.isOutdated) return;
    if (await stream.amend(this.extents.asAmendmentOf(stream))) mark("mount.streamAmended");
    else await this.detach();
  }

  async #commitContent(base: FileStatus, options: EditOptions): Promise<Committed> {
    const isUnchanged =
      base.lengthBytes === 0 && this.lengthOver(base) === 0 && !isMarkedUnfinished(base);
    if (this.#state.kind !== "new" && this.extents.changesNothing && !this.isWhole)
      return { status: base, isMerged: false };
    if (this.#state.kind !== "new" && isUnchanged) return this.#versions.touch(base);
    // Neither may replace a version that others have written meanwhile.
    const replaced = isUnchanged || this.#state.order === "appended" ? base : undefined;
    const isRepeatable = !this.#isBound;
    const current = () => this.#versions.current(base, this.#state.kind !== "patch");
    // An edit of an outdated version could never be persisted.
    let target = base.isPersisted && !this.isWhole ? await current() : base;
    for (let attempt = 1; ; attempt++) {
      try {
        const editing = { isAppend: this.#state.kind === "append", staging: this.#staging };
        const committed = await (this.isWhole
          ? this.#commitWhole(replaced, options.writeType === "ASYNC_THROUGH")
          : this.#versions.edit(target, this.extents, { ...options, ...editing }));
        return { ...committed, isMerged: committed.isMerged || !isSameVersion(target, base) };
      } catch (error) {
        if (!isOvertaken(error) || !isRepeatable || attempt === ATTEMPTS_MAX) throw error;
      }
      await this.#yieldCreation();
      target = await current();
      if (isUnchanged) return { status: target, isMerged: true };
    }
  }

  async #commitWhole(replaced: FileStatus | undefined, isEarly: boolean): Promise<Committed> {
    const [upload, versions, bytes] = [this.#upload, this.#versions, this.over(NO_BYTES)];
    try {
      if (upload === null) return await versions.write(bytes, this.#staging, { replaced, isEarly });
      if (upload.lengthBytes === 0) await upload.fill(bytes);
      const attributes = this.#setter === undefined ? this.attributes : undefined;
      return await versions.publish(upload, { replaced, isEarly, attributes });
    } catch (refusal) {
      // NOT_FOUND means that others have replaced the file.
      if (!mayBeRefusal(refusal) || isOvertaken(refusal) || upload?.isStreamed === false)
        throw refusal;
      return { ...(await this.#queue(replaced).catch(() => Promise.reject(refusal))), refusal };
    }
  }

  /** Writes a version again as write-back, after the store has refused its stream. */
  async #queue(replaced: FileStatus | undefined): Promise<Committed> {
    if (this.#upload !== null && this.extents.uses(this.#upload)) await this.detach();
    const queued = { writeType: "ASYNC_THROUGH", persistWaitMs: 0, mayOverflow: true } as const;
    return this.#versions.write(this.over(NO_BYTES), { ...this.#staging, ...queued }, { replaced });
  }

  /** Others have replaced the new file, so the draft now changes theirs. */
  async #yieldCreation(): Promise<void> {
    const { kind, order } = this.#state;
    if (kind !== "new") return;
    await Promise.all([this.#upload?.discard(), this.#creation?.release()]);
    this.#state = order === "appended" ? APPEND : { kind: "rewrite", order, upload: null };
  }

  /** Saves the bytes as another file. A stream goes without its patches. */
  async saveAs(files: FileSystem, path: string, base: Bytes, mode: number): Promise<void> {
    if (this.stream !== null && this.hasTail) await this.streamTail();
    if (this.stream !== null)
      return void (await this.stream.publish({}, { path, isOverwrite: false, mode }));
    await this.#upload?.discard();
    const copy = await Upload.begin(files, path, { mode }, this.author);
    const send = () => copy.fill(this.over(base)).then(() => copy.publish({}));
    await send().finally(() => copy.discard());
  }

  /** It holds no bytes: the file was only created or truncated. */
  get isBlank(): boolean {
    return this.stream === null && this.extents.all.length === 0;
  }

  save(): SavedDraft {
    invariant(this.stream === null, "a stream ends with its process");
    const leased = this.extents.all.flatMap(({ source, ...extent }) =>
      source instanceof LeasedBytes ? [{ ...extent, source: source.saved }] : [],
    );
    const { author, fence } = this.#versions;
    const parts = { buffer: this.extents.save(), leased, creation: this.#creation?.saved };
    const [{ modified, attributes }, setter] = [this, this.#setter];
    return writeDraft({ ...this.#state, ...parts, author, fence, modified, attributes, setter });
  }

  async restore(saved: SavedDraft): Promise<void> {
    const { kind, order, extents, creation, leases } = await readDraft(saved, (one) =>
      this.#hold(one),
    );
    for (const lease of leases) this.#leases.add(lease);
    await this.extents.restore(saved.buffer, extents);
    if (creation !== undefined) this.#state = { kind: "new", order, creation, upload: null };
    else if (order === "appended") this.#state = APPEND;
    else this.#state = kind === "rewrite" ? { kind, order, upload: null } : { kind, order };
    this.modified = saved.modified;
    this.changed = saved.modified;
    this.attributes = saved.attributes;
    this.#setter = saved.setter;
    this.#versions.fence = saved.fence;
  }

  async close(): Promise<void> {
    const leases = [...this.#leases, this.#creation].map((lease) => lease?.release());
    await Promise.all([this.#upload?.discard(), ...leases]);
    await this.extents.close();
  }
}
