/**
 * A file that programs of this host are writing.
 *
 * The cluster's files are written once, from front to back. A draft gives programs a file that they
 * may write in any order, and turns it into a new version when they close or sync it:
 *
 *     stored ──── append to a large file, or write a new one ────▶ upload
 *       │  ▲                                                       │  │
 *       │  └───────────────────── commit ──────────────────────────┘  │
 *       │                                                             │ read, or write elsewhere
 *       └──────── any other write ────▶ scratch ◀─────────────────────┘
 *                                       commit: uploads it, and keeps it
 *
 * Readers see the old version until the new one is whole: that is uploaded under a hidden name, and
 * renamed. Only the first version of a new file is written in its place, where there is nothing to
 * lose. If it has to be fetched from there, it gets a hidden name first, and an incomplete file
 * keeps its own one.
 *
 * Others may move the file and its hidden versions at any time, so each step asks for their places.
 *
 * All calls run one after the other.
 * @module
 */

import { type FileStatus, storesInUfs } from "../client/file_status.ts";
import type { StatusOptions } from "../client/options.ts";
import type { OpenedFile } from "../client/read/opened_file.ts";
import type { FileOutStream } from "../client/write/file_out_stream.ts";
import { isRockpoolError } from "../common/errors.ts";
import { nameOf, type Path, parentOf, parsePath } from "../common/path.ts";
import { Semaphore } from "../common/semaphore.ts";
import { following, isOvertaken } from "./by_id.ts";
import { type DraftParts, despiteDirectory, makerIn, type State } from "./draft_parts.ts";
import {
  beginBeside,
  bringAlong,
  canFollow,
  fill,
  keepUnfinished,
  uploadTo,
} from "./draft_uploads.ts";
import { FuseError } from "./errno.ts";
import { hiddenIn, isHidden } from "./hidden_files.ts";
import { copyRules, inherit } from "./inheritance.ts";
import { lineageOf, lineageXattr } from "./lineage.ts";
import { OwnVersions } from "./own_versions.ts";
import type { Place } from "./places.ts";
import type { Instant } from "./request.ts";
import { MEMORY_BYTES_MAX, Scratch } from "./scratch.ts";
import { encodeTimes, instantOf, type ShownTimes, TIMES_ATTRIBUTE, type Times } from "./times.ts";
import type { Upload } from "./upload.ts";

/** Finds what others have written past the cluster. */
export const COMPARED: StatusOptions = { syncIntervalMs: 0 };
/** The same, but it fails when the store does not answer. */
const SURELY_COMPARED: StatusOptions = { ...COMPARED, loadMetadata: "ALWAYS" };
/** For so long, a new version is begun beside the place at which its file was opened. */
const JUST_OPENED_MS = 20;

export class Draft {
  readonly #parts: DraftParts;
  readonly #turns = new Semaphore(1);
  #turnCount = 0;
  readonly #mode: number;
  #lineage: string;
  #state: State;
  /** The status when the file was opened; null after a commit or a rename. */
  #opened: { readonly status: FileStatus; readonly atMs: number } | null;
  /** An incomplete file that has the name until the first version is complete. */
  #created: FileOutStream | null;
  readonly #own: OwnVersions;
  /** Nothing of that version is kept: the file is new, or a program has emptied it. */
  #isAnew: boolean;
  /** A place for the next version, which has no bytes yet. */
  #prepared: Upload | null = null;
  /** Nothing leads to the file any more, so that nothing is uploaded. */
  #isRemoved = false;
  #modified: Instant | null;
  /** Set by a program after its last write. */
  #times: Times | null = null;
  /** Descriptors that may write. */
  writerCount = 0;

  /** @param created the stream of a new file; null: `status` is that of a stored one */
  constructor(parts: DraftParts, status: FileStatus, created: FileOutStream | null) {
    this.#parts = parts;
    this.#mode = status.mode;
    this.#lineage = lineageOf(status);
    this.#opened = { status, atMs: performance.now() };
    this.#modified = created === null ? null : instantOf(status.modifiedMs);
    this.#created = created;
    this.#own = new OwnVersions(status, parts.byId);
    this.#isAnew = created !== null;
    created?.on("error", () => undefined); // whoever writes to it reports it
    this.#state =
      created === null
        ? { kind: "stored", fileId: status.id, lengthBytes: status.lengthBytes }
        : { kind: "scratch", scratch: new Scratch(parts.spool), isChanged: true };
  }

  get lengthBytes(): number {
    const state = this.#state;
    if (state.kind === "stored") return state.lengthBytes;
    return state.kind === "upload" ? state.upload.lengthBytes : state.scratch.lengthBytes;
  }

  /** Null when everything is in the cluster, which then knows the times. */
  get times(): ShownTimes | null {
    const changed = this.hasChanges ? this.#modified : null;
    return changed && { modified: changed, accessed: changed, ...this.#times, changed };
  }

  /** They become those of the version that is being written. */
  set times(times: Times) {
    this.#times = times;
  }

  #touch(): void {
    this.#modified = instantOf(Date.now());
    this.#times = null;
  }

  get hasChanges(): boolean {
    const state = this.#state;
    return state.kind === "upload" || (state.kind === "scratch" && state.isChanged);
  }

  /** Bytes of others give way only to a program that has emptied that very file. */
  mayReplace(status: FileStatus): boolean {
    if (!this.hasChanges) return this.#own.isReloaded(status);
    return this.#own.has(status) || (this.#isAnew && lineageOf(status) === this.#lineage);
  }

  /** An emptied file no longer replaces what others write, also in a commit that is under way. */
  giveWay(): void {
    this.#isAnew = false;
  }

  /** Programs that had it open at its removal go on using it. */
  get isRemoved(): boolean {
    return this.#isRemoved;
  }

  /**
   * @param bytes are copied before this returns its promise
   * @param isDoubted they are appended, and `at` is a length that the kernel may have wrong
   */
  write(at: number, bytes: Uint8Array, { isDoubted = false } = {}): Promise<void> {
    const state = this.#state;
    const isAtEnd = at === this.lengthBytes;
    if (state.kind === "upload" && isAtEnd && !state.upload.isEnded && this.#turnCount === 0)
      return this.inTurn(() => {
        this.#touch();
        return state.upload.append(bytes);
      });
    const own = Buffer.from(bytes);
    return this.inTurn(async () => {
      this.#touch();
      const offsetBytes = isDoubted ? await this.#endFor(at) : at;
      if (await this.#append(offsetBytes, own)) return;
      const scratch = await this.#toScratch(this.lengthBytes);
      await scratch.write(offsetBytes, own);
    });
  }

  /**
   * Where bytes are appended after an open has emptied the file. The kernel goes on with the old
   * length until that open ends, and then with 0: what was appended in between is emptied, too.
   */
  async #endFor(kernelBytes: number): Promise<number> {
    if (kernelBytes === 0 && this.lengthBytes > 0) await (await this.#toScratch(0)).truncate(0);
    return this.lengthBytes;
  }

  /** Runs a call after those before it; at once if there are none. */
  async inTurn<T>(call: () => Promise<T>): Promise<T> {
    this.#turnCount += 1;
    try {
      return await this.#turns.run(call);
    } finally {
      this.#turnCount -= 1;
    }
  }

  /** Sends bytes that continue the file on their way. False: they must go to the scratch. */
  async #append(offsetBytes: number, bytes: Uint8Array): Promise<boolean> {
    const state = this.#state;
    if (offsetBytes !== this.lengthBytes) return false;
    // A removed file has no place to which new bytes could go.
    if (state.kind === "scratch" && this.#isRemoved) return false;
    // It was complete, but could not take the file's place.
    if (state.kind === "upload" && state.upload.isEnded) return false;
    if (state.kind !== "upload") {
      const isSmall = offsetBytes + bytes.length <= MEMORY_BYTES_MAX;
      if (isSmall || (state.kind === "scratch" && !state.scratch.isInMemory)) return false;
      const chunks =
        state.kind === "scratch" ? state.scratch.chunks() : await this.#storedChunks(state.fileId);
      const upload = await this.#begin();
      await fill(this.#parts, upload, chunks, () => this.#place());
      this.#state = { kind: "upload", upload };
      if (state.kind === "scratch") await state.scratch.close();
    }
    if (this.#state.kind === "upload") await this.#state.upload.append(bytes);
    return true;
  }

  /**
   * Opens the version that the program knows. Its bytes are not mixed with those of another one.
   * @throws FuseError ESTALE when others have written the file since
   */
  async #openStored(fileId: bigint): Promise<OpenedFile> {
    const { status } = await this.#place();
    const isKnown = status !== null && (status.id === fileId || this.#own.isReloaded(status));
    if (!isKnown) throw new FuseError("ESTALE");
    // Programs that have it open may read it, whatever its mode.
    return this.#parts.files.openKnown(status);
  }

  async #place(options: StatusOptions = {}): Promise<Place> {
    const place = await this.#parts.place(this.#own, options);
    this.#own.note(place.status);
    return place;
  }

  async #storedChunks(fileId: bigint): Promise<AsyncIterable<Uint8Array>> {
    const file = await this.#openStored(fileId);
    return file.chunks({ lengthBytes: file.lengthBytes }); // of this version only
  }

  /** Null: the cluster has the bytes. */
  read(offsetBytes: number, lengthBytes: number): Promise<Uint8Array | null> {
    return this.inTurn(async () => {
      const state = this.#state;
      if (state.kind === "stored") return null;
      const scratch =
        state.kind === "scratch" ? state.scratch : await this.#toScratch(this.lengthBytes);
      return scratch.read(offsetBytes, lengthBytes);
    });
  }

  truncate(lengthBytes: number): Promise<void> {
    return this.inTurn(async () => {
      this.#isAnew ||= lengthBytes === 0;
      if (lengthBytes === this.lengthBytes) return;
      this.#touch();
      const scratch = await this.#toScratch(lengthBytes);
      await scratch.truncate(lengthBytes);
    });
  }

  /**
   * Brings the bytes to where they can be changed.
   * @param neededBytes how many from the front will be kept
   */
  async #toScratch(neededBytes: number): Promise<Scratch> {
    const state = this.#state;
    if (state.kind === "scratch") {
      if (!state.isChanged) this.#state = { ...state, isChanged: true };
      return state.scratch;
    }
    const scratch = new Scratch(this.#parts.spool);
    try {
      if (state.kind === "upload") {
        await scratch.truncate(neededBytes); // without room for it, the upload goes on
        await this.#recall(state.upload, scratch, neededBytes);
      } else if (neededBytes > 0)
        await scratch.load(await this.#openStored(state.fileId), neededBytes);
    } catch (error) {
      await scratch.close();
      throw error;
    }
    this.#state = { kind: "scratch", scratch, isChanged: true };
    return scratch;
  }

  /** Fetches what has been uploaded. A hidden upload is removed then. */
  async #recall(upload: Upload, scratch: Scratch, neededBytes: number): Promise<void> {
    if (upload.isInPlace || neededBytes > 0) await upload.checkCanFinish();
    if (upload.isInPlace) await this.#hide(upload);
    else if (neededBytes > 0) await upload.complete();
    const isRenamed = await this.#hasItsName(upload);
    if (neededBytes > 0)
      await scratch.load(upload.files.openKnown(await upload.look()), neededBytes);
    if (isRenamed) this.#stored(upload);
    else await upload.discard();
  }

  /**
   * Moves what there is of a new file out of its place, or others would take it for the whole. An
   * incomplete file keeps the name.
   */
  async #hide(upload: Upload): Promise<void> {
    const { status } = upload;
    const directory = parentOf(parsePath((await upload.look()).path));
    const files = await makerIn(this.#parts, directory);
    const hidden = hiddenIn(directory);
    this.#parts.unfinished.begin(status.id, nameOf(hidden));
    const place = await upload.completeAt(hidden, files);
    try {
      const options = { isRecursive: false, mode: status.mode, ...copyRules(status) };
      const xattr = lineageXattr(this.#lineage);
      this.#created = await files.createFile(place, { ...options, xattr });
    } catch (error) {
      if (!isRockpoolError(error, "ALREADY_EXISTS")) throw error;
      return; // others have taken the name, which the commit reports
    }
    this.#parts.unfinished.begin(this.#created.status.id, null);
    this.#own.knownId = this.#created.status.id;
    this.#parts.onCreated(this.#own.knownId);
    await inherit(uploadTo(this.#parts, files, this.#created, true), await upload.look());
  }

  /**
   * Makes what was written the file's version in the cluster.
   * @param then runs before anything else happens to the file
   * @throws the reason it cannot; FuseError ESTALE when others have written the file since
   */
  commit(then: () => Promise<void> = async () => {}): Promise<void> {
    return this.inTurn(() => this.#commitChanges().then(then));
  }

  /**
   * Keeps the file as it is during a move. Commits only what could not follow that.
   * @param into where a directory above the file goes; null: the file itself moves
   */
  hold(move: () => Promise<void>, into: Path | null): Promise<void> {
    return this.inTurn(async () => {
      const upload = this.#state.kind === "upload" ? this.#state.upload : null;
      const follows = upload === null || (await canFollow(upload, into));
      this.#opened = null;
      if (this.#created !== null || !follows) await this.#commitChanges();
      await this.#dropPrepared();
      await move();
      if (upload?.mayStayOpen && into === null)
        await bringAlong(this.#parts, upload, () => this.#place());
    });
  }

  async #commitChanges(): Promise<void> {
    const opened = this.#opened;
    this.#opened = null;
    const isFresh =
      opened?.status.id === this.#own.knownId && performance.now() - opened.atMs < JUST_OPENED_MS;
    try {
      if (!this.#isRemoved && this.hasChanges)
        await this.#commit(this.#state, isFresh ? opened.status : null);
    } finally {
      // Also without a new version: others may write the file once its close has returned.
      this.#isAnew = false;
    }
  }

  /** @param fresh the file's status of a moment ago, which saves asking for its place */
  async #commit(state: State, fresh: FileStatus | null): Promise<void> {
    if (state.kind === "upload") {
      await state.upload.checkCanFinish();
      await state.upload.completeWhole();
      await this.#publish(state.upload);
      const { status, lengthBytes } = state.upload;
      this.#state = { kind: "stored", fileId: status.id, lengthBytes };
    } else if (state.kind === "scratch") {
      const created = this.#created;
      const upload = await this.#begin(fresh);
      try {
        for await (const chunk of state.scratch.chunks()) await upload.appendOwned(chunk);
        await upload.completeWhole();
      } catch (error) {
        const hasMoved = await upload.hasMovedAway();
        // The incomplete file keeps the name until a hidden version takes that.
        if (hasMoved && upload.isInPlace) this.#created = created?.destroy() ?? null;
        else await upload.discard();
        if (!hasMoved) throw error;
        return this.#commit(state, null);
      }
      await this.#publish(upload);
      this.#state = { ...state, isChanged: false };
    }
  }

  /** Makes sure that the cluster takes a new version. @throws the reason it does not */
  prepare(): Promise<void> {
    return this.inTurn(async () => {
      if (this.#isRemoved || this.#state.kind !== "scratch" || this.#prepared !== null) return;
      if (this.#created === null) this.#prepared = await this.#begin();
    });
  }

  async #begin(fresh: FileStatus | null = null): Promise<Upload> {
    const prepared = this.#prepared;
    if (prepared !== null) {
      const canFinish = await prepared.canFinish();
      this.#prepared = null;
      if (canFinish) return prepared;
      await prepared.discard();
    }
    if (this.#created?.destroyed === false) {
      const upload = uploadTo(this.#parts, this.#parts.files, this.#created, true);
      // Otherwise it keeps the name until a hidden version takes that.
      if (await upload.canFinish()) {
        this.#created = null;
        return upload;
      }
    }
    let place =
      fresh === null ? await this.#place() : { path: parsePath(fresh.path), status: fresh };
    return following(
      () => beginBeside(this.#parts, place, { mode: this.#mode, lineage: this.#lineage }),
      async () => {
        const before = place;
        place = await this.#place();
        return place.path !== before.path;
      },
    );
  }

  /** Makes a complete upload the file's version. */
  async #publish(upload: Upload): Promise<void> {
    if (!(await this.#keepsItsName(upload))) {
      if (this.#times !== null) {
        const xattr = new Map([[TIMES_ATTRIBUTE, encodeTimes(this.#times, null)]]);
        await upload.at(() => upload.setAttribute({ xattr }));
      }
      if (!upload.isInPlace) await this.#replace(upload);
    }
    this.#stored(upload);
  }

  /** Whether an earlier attempt, of which no answer came, has renamed the upload. */
  async #hasItsName(upload: Upload): Promise<boolean> {
    return upload.status.id === this.#own.triedId && !isHidden((await upload.look()).name);
  }

  /** The same, after the store's answer: the masters take a rename back if it refuses that. */
  async #keepsItsName(upload: Upload): Promise<boolean> {
    if (!(await this.#hasItsName(upload))) return false;
    if (storesInUfs(upload.writeType)) await this.#place(SURELY_COMPARED);
    return this.#hasItsName(upload);
  }

  #stored({ status, lengthBytes }: Upload): void {
    this.#own.watch(status.id);
    this.#isAnew = false;
    void this.#leaveName(); // nobody waits for the end of a file that is replaced
    this.#parts.unfinished.end(status.id);
    this.#parts.onStored(status.id, lengthBytes);
  }

  async #replace(upload: Upload): Promise<void> {
    // A file that is persisted later replaces only the version that is known now.
    const isLater = upload.writeType === "ASYNC_THROUGH";
    const find = () => this.#place(isLater || this.#isAnew ? COMPARED : SURELY_COMPARED);
    try {
      let place = await find();
      await following(
        () => despiteDirectory(this.#parts, upload, place, () => this.#putAt(place, upload)),
        async () => {
          const before = place;
          place = await find();
          if (place.status?.id === upload.status.id) return false; // the under store has failed
          const isSame = place.path === before.path && place.status?.id === before.status?.id;
          return (await upload.locate()) || !isSame;
        },
      );
    } catch (error) {
      // Only the cluster has the bytes of an upload, and the program may sync again.
      if (this.#state.kind !== "upload") await upload.discard();
      throw isOvertaken(error) ? new FuseError("ESTALE", error) : error;
    }
  }

  async #putAt({ path, status: old }: Place, upload: Upload): Promise<void> {
    if (old === null) await this.#beginLineage(upload);
    else {
      if (!this.mayReplace(old)) throw new FuseError("ESTALE");
      // This attempt may fail without an effect after an earlier one has had its own.
      if (this.#own.has(old)) this.#own.knownId = old.id;
      await inherit(upload, old);
    }
    this.#own.triedId = upload.status.id;
    await upload.files.rename(upload.path, path, {
      isOverwrite: old !== null,
      persists: upload.writeType === "ASYNC_THROUGH",
      ifUnchanged: old === null ? undefined : { path, id: old.id },
    });
  }

  /** A file that comes to a free name is a new one: a version of the old one may be elsewhere. */
  async #beginLineage(upload: Upload): Promise<void> {
    this.#lineage = lineageOf({ id: upload.status.id, xattr: new Map() });
    await upload.setAttribute({ xattr: lineageXattr(this.#lineage) });
  }

  /** Brings the bytes to this host, so that the cluster's file can be replaced. */
  fetch(): Promise<void> {
    return this.inTurn(async () => {
      if (this.#state.kind !== "stored") return;
      const scratch = await this.#toScratch(this.lengthBytes);
      this.#state = { kind: "scratch", scratch, isChanged: false };
    });
  }

  /**
   * Removes the file, and programs go on using it. Other calls wait for the outcome.
   * @param removal frees the name, if the cluster's file still has it. If it fails, the file stays
   */
  remove(removal: (hasName: boolean) => Promise<void>): Promise<void> {
    return this.inTurn(async () => {
      this.#isRemoved = true;
      const state = this.#state;
      try {
        if (state.kind === "upload" && state.upload.isInPlace)
          if (!(await this.#endInPlace(state.upload))) return await removal(false);
        if (state.kind === "upload" && (await this.#keepsItsName(state.upload)))
          this.#keepStored(state.upload);
        await removal(true);
      } catch (error) {
        this.#isRemoved = false;
        throw error;
      }
    });
  }

  /** Completes an upload in its place. @returns false when that has failed, and nothing is there */
  async #endInPlace(upload: Upload): Promise<boolean> {
    try {
      await upload.complete();
    } catch {
      await upload.discard(); // programs that go on using it get the error
      return upload.isLeftInPlace();
    }
    this.#keepStored(upload);
    return true;
  }

  /** The cluster's file has all bytes of an upload. */
  #keepStored(upload: Upload): void {
    this.#stored(upload);
    this.#state = { kind: "stored", fileId: upload.status.id, lengthBytes: upload.lengthBytes };
  }

  /** True when the bytes are here, so that the cluster's file is no longer needed. */
  get hasBytes(): boolean {
    return this.#state.kind !== "stored";
  }

  /**
   * Ends the draft without a commit. Its bytes stay beside the file, under another name.
   * @returns where; "empty": there are none; null: the draft had no changes
   */
  abandon(): Promise<Path | "empty" | null> {
    return this.inTurn(async () => {
      const state = this.#state;
      try {
        if (this.#isRemoved || state.kind === "stored" || !this.hasChanges) return null;
        if (state.kind === "upload" && (await this.#hasItsName(state.upload))) return null;
        if (this.lengthBytes === 0) return "empty";
        const { path } = await this.#place();
        if (state.kind === "upload") return await keepUnfinished(this.#parts, state.upload, path);
        const upload = await this.#begin();
        this.#prepared = upload; // `#close` removes it, unless it is kept
        for await (const chunk of state.scratch.chunks()) await upload.appendOwned(chunk);
        return await keepUnfinished(this.#parts, upload, path);
      } finally {
        await this.#close();
      }
    });
  }

  /** Gives up what was not committed. */
  close(): Promise<void> {
    return this.inTurn(() => this.#close());
  }

  async #close(): Promise<void> {
    const state = this.#state;
    this.#own.close();
    // No file has this id: nothing is written any more.
    this.#state = { kind: "stored", fileId: -1n, lengthBytes: this.lengthBytes };
    if (state.kind === "scratch") await state.scratch.close();
    if (state.kind === "upload") await state.upload.discard();
    await this.#dropPrepared();
    await this.#leaveName();
  }

  async #dropPrepared(): Promise<void> {
    const prepared = this.#prepared;
    this.#prepared = null;
    await prepared?.discard();
  }

  /** Gives up the incomplete file that has the name. A version that has replaced it stays. */
  async #leaveName(): Promise<void> {
    const created = this.#created;
    this.#created = null;
    if (created !== null) await uploadTo(this.#parts, this.#parts.files, created, true).discard();
  }
}
