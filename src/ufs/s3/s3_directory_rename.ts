/**
 * Moves the objects of a directory to another one in the same bucket: copies all, then removes the
 * old ones.
 *
 * - `.rockpool.tmp.rename.<digest of both names>` beside the new directory notes the rename until
 *   it is done, so that a repeated call continues one that was cut off.
 * - This note, and others with the same key and a random ending, list the versions that are copied
 *   (s3_versions.ts). By them an older copy is recognised after its original was written again, and
 *   is replaced. Every other object at a new name belongs to somebody else, and stays.
 * - The first note also tells when all is copied, and originals are being removed. What a repeated
 *   call then finds in the old directory, and no note lists, is new there, and stays. The versions
 *   that were noted before had copies then, so others who replace one do not stop the rename.
 * - When the store refuses a part, the copies are undone, as long as no original was removed. After
 *   that only going on keeps all files together.
 * - Equal bytes only let a rename go on. An undo deletes a copy only if the store has acknowledged
 *   its creation to this process.
 * @module
 */

import { createHash, randomBytes } from "node:crypto";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { forEachLimited } from "../../base/world/concurrency.ts";
import { isFinal } from "../store_error.ts";
import { TEMPORARY_PREFIX, type UfsConfirming, type UfsMoving } from "../under_file_system.ts";
import type { ObjectBucket } from "./s3_client.ts";
import type { S3Conditions } from "./s3_conditions.ts";
import { PART_BYTES_MIN } from "./s3_copy_notes.ts";
import { exists, folderOf, IN_THE_WAY, nameOf, prefixOf, requireFitting } from "./s3_keys.ts";
import { fileOf } from "./s3_known.ts";
import { isAfter, type ListedKey, OrderedKeys } from "./s3_listing.ts";
import { lacksMarkOf, MOVES_MAX, type S3Mover } from "./s3_move.ts";
import type { S3Remover } from "./s3_remover.ts";
import { OriginalChanged } from "./s3_repeats.ts";
import type { S3Object } from "./s3_types.ts";
import {
  anyVersionOf,
  LastVersions,
  noteFor,
  REMOVING,
  tellsOfRemoval,
  Versions,
} from "./s3_versions.ts";

const COPIES_AT_ONCE = 16;
/** Small objects that are copied at once, after one check of their new names. */
const BATCH_MAX = 200;
/** Ends the keys of further notes that precede the removal of originals. */
const EARLY = "-early";

type Parts = Pick<UfsMoving, "confirm" | "onCopiedBelow"> & {
  readonly bucket: ObjectBucket;
  readonly mover: S3Mover;
  readonly remover: S3Remover;
  readonly conditions: S3Conditions;
  /** Notes of the renames that this process knows to be half done. */
  readonly halfDone: Set<string>;
  /** The copies that this process has created for unfinished renames, by their notes. */
  readonly created: Map<string, Versions>;
};
type Source = { readonly object: ListedKey; readonly mayHaveCopy: boolean };

/** The rename of one directory. */
export class S3DirectoryRename {
  readonly #bucket: ObjectBucket;
  readonly #mover: S3Mover;
  readonly #remover: S3Remover;
  readonly #conditions: S3Conditions;
  readonly #halfDone: Set<string>;
  readonly #created: Map<string, Versions>;
  /** Called before each copy and removal: others may have new files at the old names by then. */
  readonly #confirm: NonNullable<UfsConfirming["confirm"]>;
  readonly #onCopied: UfsMoving["onCopiedBelow"];
  readonly #from: string;
  readonly #to: string;
  readonly #note: string;
  /** Notes that this attempt has written. */
  readonly #notes: string[] = [];
  readonly #copied = new Versions();
  /** Those that the new directory has now. An original may get its former bytes again. */
  readonly #lastCopied = new LastVersions();
  /** Versions that earlier attempts may have copied. */
  #noted: Promise<Versions> | null = null;
  #notedEarly: Promise<Versions> | null = null;
  /** The last key, in the order of listings, that has a copy. */
  #lastKey = "";
  #isBegun = false;
  /** The note that tells of the rename, as it is without a mark. */
  #firstNote = "";
  /** Whether objects that no note lists stay in the old directory. */
  #sparesNew = false;
  /** Whether the note says that originals are being removed. */
  #isMarked = false;
  /** False where a listing is not in the order of bytes: SeaweedFS gives `a/b` before `a-b`. */
  #isSorted = true;
  /** Whether an earlier attempt may have removed originals. */
  #mayBeHalfDone = false;

  /** @param from key of the directory, as `to` */
  constructor(
    { bucket, mover, remover, conditions, halfDone, created, confirm, onCopiedBelow }: Parts,
    from: string,
    to: string,
  ) {
    const digest = createHash("sha256").update(`${from}\0${to}`).digest("hex").slice(0, 32);
    this.#bucket = bucket;
    this.#mover = mover;
    this.#remover = remover;
    this.#conditions = conditions;
    this.#halfDone = halfDone;
    this.#created = created;
    this.#confirm = confirm ?? (() => {});
    this.#onCopied = onCopiedBelow;
    this.#from = prefixOf(from);
    this.#to = prefixOf(to);
    this.#note = `${folderOf(to)}${TEMPORARY_PREFIX}rename.${digest}`;
  }

  /**
   * Makes an attempt. While the directory is half moved, a refusal must not end the rename: a store
   * whose keys were revoked refuses every call.
   * @param isRepeated whether it may have been begun, also by a former leader
   */
  async attempt(work: () => Promise<void>, isRepeated: boolean): Promise<void> {
    this.#mayBeHalfDone = isRepeated;
    try {
      await work();
    } catch (error) {
      if (isRefusal(error) && this.#halfDone.has(this.#note)) throw this.#halfMoved(error);
      if (!this.#mayBeHalfDone || !isRefusal(error)) throw error;
      if (!this.#isMarked && error.status !== "PERMISSION_DENIED") throw error;
      throw new RockpoolError(
        "UNAVAILABLE",
        `/${this.#from} may be half moved to /${this.#to}, so keep both: ${error.message}`,
        error.remedy,
      );
    }
  }

  /** Whether an earlier attempt was cut off. Must be called before `run`. */
  async isBegun(): Promise<boolean> {
    this.#isBegun = (await this.#bucket.head(this.#note)) !== null;
    this.#mayBeHalfDone &&= this.#isBegun;
    const note = this.#isBegun ? ((await this.#bucket.readSmall(this.#note)) ?? "") : "";
    this.#isMarked = tellsOfRemoval(note);
    this.#firstNote = this.#isMarked ? note.slice(0, -REMOVING.length) : note;
    return this.#isBegun;
  }

  /**
   * @param isNew whether a note is of another rename with the same names: one that was dropped, or
   * whose note arrived after its end
   * @throws RockpoolError the store's refusal of a part, such as ALREADY_EXISTS when somebody
   * writes into the new directory: all files have their old names then; UNAVAILABLE when some have
   * not
   */
  async run(isNew: boolean, rollsBack: boolean): Promise<void> {
    if (isNew && this.#isMarked) await this.#disownCopies();
    if (isNew || !this.#isBegun || !this.#created.has(this.#note))
      this.#created.set(this.#note, new Versions());
    this.#sparesNew = this.#isMarked;
    let isCopied = false;
    try {
      await this.#copyMissing();
      isCopied = true;
      await this.#removeCopied();
    } catch (error) {
      // The copies must stay if a delete of originals may still be on its way.
      const givesUp = rollsBack && !isCopied && !this.#isMarked && isRockpoolError(error);
      if (isRefusal(error) || givesUp) await this.#undo(error, isCopied);
      throw error;
    }
    await this.forget();
  }

  /**
   * @param isCopied whether all objects have copies
   * @throws RockpoolError UNAVAILABLE when originals are gone, or copies of only some objects have
   * to stay
   */
  async #undo(refusal: RockpoolError, isCopied: boolean): Promise<void> {
    // Nothing is removed before all is copied.
    const mayHaveMoved = isCopied || this.#isBegun;
    if (mayHaveMoved && (await this.#hasMoved())) throw this.#halfMoved(refusal);
    this.#mayBeHalfDone = false;
    await this.#unmark();
    try {
      await this.#removeCopies();
    } catch (error) {
      if (!isRefusal(error)) throw error;
      if (!isCopied) throw this.#halfMoved(error);
      // Without the right to remove anything, both directories have all files.
      this.#halfDone.delete(this.#note);
      this.#created.delete(this.#note);
      return;
    }
    await this.forget();
  }

  #halfMoved({ message }: RockpoolError): RockpoolError {
    this.#halfDone.add(this.#note);
    return new RockpoolError(
      "UNAVAILABLE",
      `/${this.#from} is half moved to /${this.#to}, so keep both: ${message}`,
      "Remove the reason, or what others put there; the rest is moved then",
    );
  }

  /** Whether some object is only in the new directory, since its original was removed. */
  async #hasMoved(): Promise<boolean> {
    const originals = new OrderedKeys(this.#bucket.list(this.#from, { isFlat: true }));
    try {
      for await (const { objects } of this.#bucket.list(this.#to, { isFlat: true }))
        for (const { key } of objects) {
          if (nameOf(key).startsWith(TEMPORARY_PREFIX)) continue;
          if (!(await this.#hasOriginal(originals, key))) return true;
        }
    } catch (error) {
      if (!isRefusal(error)) throw error;
      return true; // nobody can tell
    }
    return false;
  }

  /** A listing in another order than that of bytes hides keys from `originals`. */
  async #hasOriginal(originals: OrderedKeys, copy: string): Promise<boolean> {
    const key = this.#oldKeyOf(copy);
    if ((await originals.find(key)) !== null) return true;
    return !this.#isSorted && (await this.#bucket.head(key)) !== null;
  }

  /** Removes the notes of this rename. */
  async forget(): Promise<void> {
    this.#halfDone.delete(this.#note);
    this.#created.delete(this.#note);
    try {
      await this.#removeNotes();
    } catch (error) {
      // They are hidden, and matter only if the same directory gets the same new name again.
      if (!isRefusal(error)) throw error;
    }
  }

  async #removeNotes(): Promise<void> {
    // The first one last: without it, nobody would look for the others.
    if (await this.#removeFurtherNotes()) await this.#bucket.remove(this.#note, this.#confirm);
  }

  /** Removes all notes but the first. @returns whether that one is there */
  async #removeFurtherNotes(): Promise<boolean> {
    const notes = this.#isBegun ? [] : [...this.#notes];
    if (this.#isBegun)
      for await (const { objects } of this.#bucket.list(this.#note, { isFlat: true }))
        notes.push(...objects.map(({ key }) => key));
    await this.#remover.removeKeys(
      notes.filter((key) => key !== this.#note),
      this.#confirm,
    );
    return notes.includes(this.#note);
  }

  /** Notes versions before they are copied. */
  async #noteCopies(sources: readonly Source[]): Promise<void> {
    const isFirst = !this.#isBegun && this.#notes.length === 0;
    const ending = randomBytes(8).toString("hex") + (this.#isMarked ? "" : EARLY);
    const key = isFirst ? this.#note : `${this.#note}.${ending}`;
    this.#notes.push(key);
    const note = noteFor(sources.map(({ object }) => object));
    if (isFirst) this.#firstNote = note;
    await this.#bucket.put(key, Buffer.from(note), this.#confirm);
  }

  /** Notes that originals are being removed. */
  async #mark(): Promise<void> {
    if (this.#isMarked || this.#firstNote === "") return;
    await this.#bucket.put(this.#note, Buffer.from(this.#firstNote + REMOVING), this.#confirm);
    this.#isMarked = true;
  }

  /** Before copies are removed: a repeated call must count all originals as such again. */
  async #unmark(): Promise<void> {
    if (!this.#isMarked) return;
    try {
      await this.#bucket.put(this.#note, Buffer.from(this.#firstNote), this.#confirm);
      this.#isMarked = false;
    } catch (error) {
      if (isRefusal(error)) throw this.#halfMoved(error);
      throw error;
    }
  }

  /** Empties the notes of another rename. Its copies may be the only ones, and must stay. */
  async #disownCopies(): Promise<void> {
    await this.#removeFurtherNotes();
    this.#firstNote = noteFor([]);
    await this.#unmark();
  }

  /** Whether others have made an object since an earlier attempt began to remove originals. */
  async #isNew(object: ListedKey): Promise<boolean> {
    if (!this.#sparesNew || object.key.endsWith("/") || this.#copied.has(object)) return false;
    this.#noted ??= this.#readNotes();
    return !(await this.#noted).has(object);
  }

  /** Whether an earlier attempt had copied this version when it began to remove originals. */
  async #wasCopied(object: ListedKey): Promise<boolean> {
    if (!this.#sparesNew) return false;
    this.#notedEarly ??= this.#readNotes((key) => key === this.#note || key.endsWith(EARLY));
    return (await this.#notedEarly).has(object);
  }

  async #readNotes(isWanted = (_key: string) => true): Promise<Versions> {
    const versions = new Versions();
    for await (const { objects } of this.#bucket.list(this.#note, { isFlat: true }))
      for (const { key } of objects)
        if (isWanted(key)) versions.addNoted((await this.#bucket.readSmall(key)) ?? "");
    return versions;
  }

  /** Copies all objects that have no copy yet. */
  async #copyMissing(): Promise<void> {
    const copies = new OrderedKeys(this.#bucket.list(this.#to, { isFlat: true }));
    let former = "";
    for await (const { objects } of this.#bucket.list(this.#from, { isFlat: true })) {
      const missing: Source[] = [];
      for (const object of objects) {
        this.#isSorted &&= isAfter(object.key, former);
        former = object.key;
        const copy = this.#isBegun ? await copies.find(this.#newKeyOf(object.key)) : null;
        const proof = copy && (await this.#proofOfCopy(copy, object));
        if (copy !== null && proof !== null) {
          await this.#mover.finishCopy(object.key, copy);
          // A rewrite may have kept the note, so the copy is not reported as the same bytes.
          this.#add(object, proof === "bytes" ? copy.etag : "");
        }
        // The listing lacks copies that arrive late, and may hide those in another order.
        else if (!(await this.#isNew(object))) missing.push({ object, mayHaveCopy: this.#isBegun });
      }
      await this.#copyAll(missing);
    }
  }

  #newKeyOf(key: string): string {
    return this.#to + key.slice(this.#from.length);
  }

  #oldKeyOf(key: string): string {
    return this.#from + key.slice(this.#to.length);
  }

  /** @param fingerprint of its copy; "" when that is unknown */
  #add(object: ListedKey, fingerprint: string): void {
    const copy = { original: fileOf(object), fingerprint };
    if (fingerprint !== "") this.#onCopied?.(object.key.slice(this.#from.length), copy);
    this.#copied.add(object);
    if (isAfter(object.key, this.#lastKey)) this.#lastKey = object.key;
    this.#lastCopied.set(object);
  }

  /** Objects that others have rewritten since they were listed are copied in their new versions. */
  async #copyAll(sources: readonly Source[], attempts = 1): Promise<void> {
    if (sources.length === 0) return;
    if (attempts > MOVES_MAX) throw this.#mover.busy(this.#from);
    await this.#noteCopies(sources);
    const rewritten: Source[] = [];
    await this.#inBatches(sources, async (source, isFree) => {
      const { key } = source.object;
      await this.#confirm();
      try {
        this.#add(source.object, await this.#copy(source, isFree));
      } catch (error) {
        if (isRockpoolError(error, "ALREADY_EXISTS") && (await this.#wasCopied(source.object)))
          return this.#add(source.object, "");
        const isChanged = error instanceof OriginalChanged;
        if (!isChanged && !isRockpoolError(error, "NOT_FOUND")) throw error;
        const now = await this.#bucket.head(key);
        // If somebody has removed it since it was listed, the others are still moved.
        if (now === null) return;
        if (!isChanged) throw error;
        rewritten.push({ ...source, object: { ...now, key } });
      }
    });
    await this.#copyAll(rewritten, attempts + 1);
  }

  /** @param copy learns whether the new name needs no check of its own */
  async #inBatches(
    sources: readonly Source[],
    copy: (source: Source, isFree: boolean) => Promise<void>,
  ): Promise<void> {
    const isEnforced = await this.#conditions.enforces("version");
    const isQuick = ({ object }: Source) => object.lengthBytes <= PART_BYTES_MIN;
    const size = isEnforced ? sources.length : BATCH_MAX;
    for (let at = 0; at < sources.length; at += size) {
      const batch = sources.slice(at, at + size);
      const [quick, slow] = [batch.filter(isQuick), batch.filter((one) => !isQuick(one))];
      const areFree = isEnforced || (quick.length > COPIES_AT_ONCE && (await this.#areFree(quick)));
      await forEachLimited(quick, areFree ? BATCH_MAX : COPIES_AT_ONCE, (one) =>
        copy(one, areFree),
      );
      await forEachLimited(slow, COPIES_AT_ONCE, (one) => copy(one, false));
    }
  }

  /** Whether one listing shows that all these objects come after those in the new directory. */
  async #areFree(sources: readonly Source[]): Promise<boolean> {
    if (!this.#isSorted || this.#isBegun) return false;
    if (!sources.every(({ object }) => isAfter(object.key, this.#lastKey))) return false;
    const after = this.#lastKey && this.#newKeyOf(this.#lastKey);
    for await (const { objects } of this.#bucket.list(this.#to, { after, isFlat: true }))
      if (objects.length > 0) return false;
    return true;
  }

  /** @returns the etag of the copy, or "" */
  async #copy({ object, mayHaveCopy }: Source, isFree: boolean): Promise<string> {
    const to = this.#newKeyOf(object.key);
    // Some stores take longer keys, which could not be read here afterwards.
    if (Buffer.byteLength(to) > Buffer.byteLength(object.key)) requireFitting(to, this.#bucket.uri);
    if (await this.#isHidden(object)) return "";
    // XML cannot hold most control characters, and not all stores encode them.
    if (object.key.includes("\ufffd") && (await this.#bucket.head(object.key)) === null)
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `Cannot move ${this.#bucket.uri}/${object.key}: the store has it under another name than it lists`,
        "Rename it first, to a name without control characters",
      );
    // Empty objects of directories are written anew: some stores cannot copy them.
    if (to.endsWith("/") && object.lengthBytes === 0)
      return this.#bucket.put(to, new Uint8Array()).then(() => "");
    const there = mayHaveCopy ? await this.#bucket.head(to) : null;
    if (there !== null && !(await this.#isOlderCopy(there, object.key)))
      throw exists(`/${to}`, IN_THE_WAY);
    const replaces = there === null ? "nothing" : { etag: there.etag };
    const { etag, isOwn } =
      mayHaveCopy || isFree
        ? await this.#mover.copy(object.key, to, object, replaces, this.#confirm)
        : await this.#mover.copyToFree(object.key, to, object, this.#confirm);
    if (isOwn && (there === null || this.#hasCreated(to, there)))
      this.#created.get(this.#note)?.add({ ...object, key: to, etag });
    return etag;
  }

  #hasCreated(key: string, { etag, lengthBytes }: S3Object): boolean {
    const created = this.#created.get(this.#note);
    return [etag, ""].some((told) => created?.has({ key, etag: told, lengthBytes }));
  }

  /** Whether a file has the name of a directory's object, before or after it was moved. */
  async #isHidden({ key, mayBeHidden = false }: ListedKey): Promise<boolean> {
    if (!mayBeHidden) return false;
    for (const one of [key, this.#newKeyOf(key)])
      if ((await this.#bucket.head(one.slice(0, -1))) !== null) return true;
    return false;
  }

  /** Whether an object equals some version of `key` that this rename may have copied. */
  async #isOlderCopy(copy: S3Object, key: string): Promise<boolean> {
    const { etag, formerEtags, lengthBytes } = copy;
    const original = await this.#bucket.head(key);
    const isAsOriginal = () => original !== null && this.#hasSameBytes(copy, original, key);
    if (etag === original?.etag && lacksMarkOf(copy, original)) return false;
    if (etag === "") return isAsOriginal();
    const versions = [etag, ...formerEtags].map((one) => ({ key, etag: one, lengthBytes }));
    if (versions.some((one) => this.#copied.has(one))) return true;
    this.#noted ??= this.#readNotes();
    const noted = await this.#noted;
    if (versions.some((one) => noted.has(one))) return true;
    // A slow copy looks like one that others have rewritten.
    const mayLackNote = copy.notedEtags.length > 0 || this.#sparesNew;
    // A file that was put into the folder behind a gateway has no etag, but its copy has one.
    const untagged = { key, etag: "", lengthBytes };
    const mayBeCopy = mayLackNote || this.#copied.has(untagged) || noted.has(untagged);
    if (mayBeCopy) return isAsOriginal();
    // A first copy may lack its metadata, but its original is noted before it is made.
    return this.#isBegun && original !== null && noted.has({ ...original, key }) && isAsOriginal();
  }

  /** @param key of the original */
  #hasSameBytes(copy: S3Object, original: S3Object, key: string): Promise<boolean> {
    return this.#mover.isCopyOf({ ...copy, key: this.#newKeyOf(key) }, { ...original, key });
  }

  /**
   * Whether an earlier attempt has copied this version. Where a copy gets another etag, it notes
   * that of its original.
   */
  async #proofOfCopy(copy: ListedKey, listed: ListedKey): Promise<"bytes" | "note" | null> {
    const { key, etag, lengthBytes } = listed;
    if (copy.lengthBytes !== lengthBytes) return null;
    if (copy.etag === etag) return (await this.#mover.isCopyOf(copy, listed)) ? "bytes" : null;
    const [there, original] = await Promise.all([
      this.#bucket.head(copy.key),
      this.#bucket.head(key),
    ]);
    if (there === null || original?.etag !== etag || !there.notedEtags.includes(etag)) return null;
    // Saves reading all that is copied. A note that the original has, too, proves no copy.
    const isInTime = there.formerEtags.includes(etag) && !original.notedEtags.includes(etag);
    if (isInTime) return "note";
    return (await this.#hasSameBytes(there, original, key)) ? "bytes" : null;
  }

  /** Removes the copies that this process has created, if their originals are there. */
  async #removeCopies(): Promise<void> {
    const folders: string[] = [];
    const originals = new OrderedKeys(this.#bucket.list(this.#from, { isFlat: true }));
    for await (const { objects } of this.#bucket.list(this.#to, { isFlat: true })) {
      const files: string[] = [];
      for (const { key } of objects)
        if (await this.#hasOriginal(originals, key))
          (key.endsWith("/") ? folders : files).push(key);
      await forEachLimited(files, COPIES_AT_ONCE, async (key) => {
        const copy = await this.#bucket.head(key);
        if (copy === null || !this.#hasCreated(key, copy)) return;
        if (!(await this.#isOlderCopy(copy, this.#oldKeyOf(key)))) return;
        await this.#bucket.removeSeen(key, copy.etag, this.#confirm);
      });
    }
    await this.#removeFolders(folders);
  }

  /**
   * Removes the old objects page by page. Others may write meanwhile, so each object is removed
   * only in a version that is copied. Directories go last: some stores keep real ones, which must
   * be empty.
   */
  async #removeCopied(): Promise<void> {
    const folders: string[] = [];
    let attempts = 0;
    // Before the listing, which is the last check on a store without conditions.
    await this.#mark();
    const passed = new Versions();
    for (let after = ""; ;) {
      const listed = await this.#listAfter(after, passed);
      const last = listed.at(-1);
      const objects: ListedKey[] = [];
      for (const object of listed) if (!(await this.#isNew(object))) objects.push(object);
      if (last === undefined) return this.#removeFolders(folders);
      const missing = objects.filter((object) => !this.#lastCopied.has(object));
      const files = objects.filter(({ key }) => !key.endsWith("/"));
      const replaced =
        missing.length > 0
          ? missing
          : await this.#remover.removeVersions(files.toReversed(), this.#confirm);
      if (replaced.length === 0) {
        for (const { key } of objects) if (key.endsWith("/")) folders.push(key);
        attempts = 0;
        // Without an order no key tells how far the work has come.
        if (this.#isSorted) after = last.key;
        else for (const { key } of listed) passed.add(anyVersionOf(key));
        continue;
      }
      if (++attempts > MOVES_MAX) throw this.#mover.busy(this.#from);
      await this.#copyAll(missing.map((object) => this.#sourceOf(object)));
    }
  }

  async #removeFolders(keys: readonly string[]): Promise<void> {
    try {
      await this.#remover.removeKeys(keys.toReversed(), this.#confirm);
    } catch (error) {
      // MinIO keeps no versions of these objects, so a lock keeps them for its whole time.
      if (!isRefusal(error) || !error.message.includes("WORM protected")) throw error;
    }
  }

  /**
   * The first objects of the old directory after a key, but for the passed ones. Listings may begin
   * with empty pages.
   */
  async #listAfter(after: string, passed: Versions): Promise<readonly ListedKey[]> {
    for await (const { objects } of this.#bucket.list(this.#from, { after, isFlat: true })) {
      const rest = objects.filter(({ key }) => !passed.has(anyVersionOf(key)));
      if (rest.length > 0) return rest;
    }
    return [];
  }

  #sourceOf(object: ListedKey): Source {
    return { object, mayHaveCopy: this.#lastCopied.hasKey(object.key) };
  }
}

/** Whether the master would give the rename up. It repeats one that ends with NOT_FOUND. */
function isRefusal(error: unknown): error is RockpoolError {
  if (isRockpoolError(error, "NOT_FOUND")) return false;
  return isFinal(error) || isRockpoolError(error, "RESOURCE_EXHAUSTED");
}
