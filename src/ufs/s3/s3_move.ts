/**
 * Moves an object within a bucket: copies it, and removes the old one.
 *
 * Nothing that others write meanwhile is lost, at either name: the copy replaces no object but an
 * older copy, and the original is removed only in the version that was copied.
 * @module
 */
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { isFinal } from "../store_error.ts";
import { type Confirm, TEMPORARY_PREFIX, type UfsConfirming } from "../under_file_system.ts";
import type { ObjectBucket } from "./s3_client.ts";
import { readRange, type S3Copier } from "./s3_copy.ts";
import { S3Error } from "./s3_errors.ts";
import { exists, IN_THE_WAY } from "./s3_keys.ts";
import type { ListedKey, S3ListedObject } from "./s3_listing.ts";
import { OriginalChanged, requireOriginal } from "./s3_repeats.ts";
import type { Replaces, S3Object } from "./s3_types.ts";

/** How often a file may be replaced while it is moved, before the rename fails with UNAVAILABLE. */
export const MOVES_MAX = 5;

const COMPARED_BYTES = 8 * 1024 * 1024;

/** `confirm` is called before each copy and removal: the call before may have taken long. */
export type Move = UfsConfirming & {
  /** The etag of the copy, if an earlier attempt was cut off before the removal. */
  readonly copy: string | null;
  readonly replaces: Replaces;
  /** Whether the store enforces the condition of the delete. Default: false. */
  readonly isEnforced?: boolean;
};

export type Copy = {
  /** "" when the store tells none. */
  readonly etag: string;
  /** False: an equal object was found at the new name, which may be an external one. */
  readonly isOwn: boolean;
};

/** Files that others put into the folder behind a gateway have no etag, or an outdated one. */
function hasSameEtag(one: S3ListedObject, other: S3ListedObject): boolean {
  return one.etag !== "" && one.etag === other.etag && one.lengthBytes === other.lengthBytes;
}

/** Whether the etag or the metadata of an object tell that it is a copy of another one. */
function seemsCopyOf(copy: S3Object, { lengthBytes, etag, maker }: S3Object): boolean {
  if (copy.lengthBytes !== lengthBytes) return false;
  const isMadeAlike = copy.maker !== null && copy.maker === maker;
  return copy.etag === etag || copy.notedEtags.includes(etag) || isMadeAlike;
}

type Compared = ListedKey & Partial<Pick<S3Object, "maker">>;

/** Rockpool marks what it writes, and a copy keeps that mark. Listings do not show it. */
export function lacksMarkOf(
  copy: Pick<Compared, "maker">,
  original: Pick<Compared, "maker"> | null,
): boolean {
  return copy.maker === null && original?.maker != null;
}

function nullIfChanged(error: unknown): null {
  if (error instanceof OriginalChanged) return null;
  throw error;
}

type Copier = Pick<S3Copier, "copy"> & Partial<Pick<S3Copier, "finishCopy">>;

export class S3Mover {
  readonly #bucket: ObjectBucket;
  readonly #copier: Copier;

  constructor(bucket: ObjectBucket, copier: Copier) {
    this.#bucket = bucket;
    this.#copier = copier;
  }

  /**
   * Moves an object. If somebody writes to the old name meanwhile, the new version is moved, too.
   * @returns the version that was moved, and the etag of its copy: "" when that is not known
   */
  async move(
    from: string,
    to: string,
    object: S3Object,
    how: Move,
  ): Promise<{ readonly moved: S3Object; readonly made: string }> {
    const { copy, replaces, confirm } = how;
    let moved = object;
    let place = replaces;
    if (copy !== null) await this.finishCopy(from, { key: to, etag: copy });
    for (let attempts = 0; attempts < MOVES_MAX; attempts++) {
      this.#requireRemovable(from, moved);
      const made: string | null =
        (attempts === 0 ? copy : null) ??
        (await this.copy(from, to, moved, place, confirm).then(({ etag }) => etag, nullIfChanged));
      if (made === null) {
        moved = (await this.#bucket.head(from)) ?? moved;
        continue;
      }
      if (await this.#removeOriginal(from, moved, how)) return { moved, made };
      const there = replaces === "anything" ? null : await this.#bucket.head(to);
      if (there !== null) {
        const isOwn = made === "" ? seemsCopyOf(there, moved) : there.etag === made;
        if (!isOwn) throw exists(`/${to}`, IN_THE_WAY);
        place = { etag: there.etag };
      }
      const now = await this.#bucket.head(from);
      if (now === null) return { moved, made: "" };
      moved = now;
    }
    throw this.busy(from);
  }

  /** For a copy of an earlier attempt, which may have been cut off before its annotations. */
  async finishCopy(from: string, { key, etag }: Pick<ListedKey, "key" | "etag">): Promise<void> {
    await this.#copier.finishCopy?.(from, key, etag);
  }

  /** A temporary object is hidden, so its file has moved even if the store refuses to remove it. */
  async #removeOriginal(
    key: string,
    { etag }: S3Object,
    { confirm, isEnforced }: Move,
  ): Promise<boolean> {
    try {
      if (isEnforced === true) return await this.#bucket.removeSeen(key, etag, confirm);
      return await this.#bucket.removeVersion(key, etag, confirm);
    } catch (error) {
      const isHidden = key.startsWith(TEMPORARY_PREFIX, key.lastIndexOf("/") + 1);
      if (isHidden && isRockpoolError(error, "PERMISSION_DENIED")) return true;
      throw error;
    }
  }

  /**
   * Whether an object is a copy of another one. Other programs keep metadata when they copy and
   * edit objects, and the first copy in a store may lack its note. So the bytes decide where the
   * etags differ.
   */
  async isCopyOf(copy: Compared, original: Compared): Promise<boolean> {
    if (copy.lengthBytes !== original.lengthBytes || lacksMarkOf(copy, original)) return false;
    if (hasSameEtag(copy, original)) return true;
    try {
      for (let first = 0; first < copy.lengthBytes; first += COMPARED_BYTES) {
        const [left, right] = await Promise.all([
          this.#piece(copy, first),
          this.#piece(original, first),
        ]);
        if (!left.equals(right)) return false;
      }
      return true;
    } catch (error) {
      if (isFinal(error)) return false; // one of them is gone, replaced or archived
      throw error;
    }
  }

  async #piece({ key, etag, lengthBytes }: ListedKey, first: number): Promise<Buffer> {
    const last = Math.min(lengthBytes, first + COMPARED_BYTES) - 1;
    return readRange(this.#bucket, key, { first, last }, etag);
  }

  /** A copy cannot be taken back once it has replaced an object, so this is asked before. */
  #requireRemovable(key: string, { heldBy }: S3Object): void {
    if (heldBy === undefined) return;
    throw new RockpoolError(
      "PERMISSION_DENIED",
      `Cannot move ${this.#bucket.uri}/${key}: it is held by ${heldBy}`,
      "Try again when that has ended, or copy the file",
    );
  }

  /**
   * @throws RockpoolError ALREADY_EXISTS when `to` has an object that is not to be replaced
   * @throws OriginalChanged when `from` has another version than `object`
   */
  async copy(
    from: string,
    to: string,
    object: S3ListedObject,
    replaces: Replaces,
    confirm?: Confirm,
  ): Promise<Copy> {
    const send = async (over: Replaces) => ({
      etag: await this.#copier.copy(from, to, object, over, confirm),
      isOwn: true,
    });
    try {
      return await send(replaces);
    } catch (error) {
      if (!(error instanceof S3Error) || !error.isConflict) throw error;
      const [source, there] = [await this.#original(from, object), await this.#bucket.head(to)];
      if (there === null) throw this.busy(to);
      // A store that refuses a condition that holds takes it for one on the original.
      const holds = typeof replaces === "object" && replaces.etag === there.etag;
      if (source !== null && holds && error.http === 412) return send("anything");
      return this.#requireCopy(from, source, { ...there, key: to });
    }
  }

  /**
   * Like `copy`, to a name that must be free. It is looked at first, since some stores ignore that
   * condition of a copy.
   */
  async copyToFree(
    from: string,
    to: string,
    object: S3ListedObject,
    confirm?: Confirm,
  ): Promise<Copy> {
    const there = await this.#bucket.head(to);
    if (there === null) return this.copy(from, to, object, "nothing", confirm);
    return this.#requireCopy(from, await this.#original(from, object), { ...there, key: to });
  }

  /** Null when it is gone. @throws OriginalChanged */
  async #original(key: string, { etag }: S3ListedObject): Promise<S3Object | null> {
    const found = await this.#bucket.head(key);
    requireOriginal(`${this.#bucket.uri}/${key}`, etag, found?.etag);
    return found;
  }

  /** Accepts an equal object at the new name: a call whose answer was lost may have made it. */
  async #requireCopy(from: string, source: S3Object | null, there: Compared): Promise<Copy> {
    // Another leader may be moving the same: it has made the copy, and removed the original.
    if (source === null) throw new RockpoolError("NOT_FOUND", `/${from} is gone`, "");
    if (!(await this.isCopyOf(there, { ...source, key: from })))
      throw exists(`/${there.key}`, IN_THE_WAY);
    await this.finishCopy(from, there);
    return { etag: there.etag, isOwn: false };
  }

  busy(key: string): RockpoolError {
    return new RockpoolError(
      "UNAVAILABLE",
      `${this.#bucket.uri}/${key} is written all the time while it is moved`,
      "It is tried again; let its writer pause",
    );
  }
}
