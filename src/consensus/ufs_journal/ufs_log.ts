/**
 * The log of masters that share a store. It consists of immutable objects; the *name* of an object
 * is the lock.
 *
 * ```
 * <folder>/rockpool-journal                          which journal this is (identity.ts)
 * <folder>/<group>/log/<first index>                 some entries; 16 hex digits, as all numbers in names
 * <folder>/<group>/merged/<first>-<last>             objects of the log end to end
 * <folder>/<group>/checkpoint/<index>                the state up to there (checkpoint_file.ts of the embedded journal)
 * <folder>/<group>/passed/<level>-<window>           entries of that window may be missing in log/ (windows.ts)
 * ```
 * Guarantees, and the reasons for them:
 *
 * - *Two leaders never both append.* An object is made by an exclusive create at the index after
 *   the last one. A new leader first makes a **fence** there. A former leader was the only one to
 *   append until then, so the fence has the first name that it does not know. Its next append
 *   collides with the fence, however late it comes. Fences are never removed, so this always holds.
 * - *A fence counts only at the end of the log.* A master that was away, or whose create was slow,
 *   may make a fence at an index that others have merged or trimmed. Such a fence is *buried*: it
 *   stays, but is no part of the log. A window is marked as passed before anything in it is
 *   removed, and never while the log ends in it. So a fence in a window without a mark was the
 *   first object at its index. In a window with a mark it counts only if the next object builds on
 *   it. Until that is certain, no master leads or reads on from such a fence.
 * - *One history.* An object names the epoch and the seal of the one before it. A fence's epoch is
 *   one more than that of the object before it, so no two fences that count have the same epoch.
 * - *Listings prove nothing.* They are hints for reading ahead and for cleaning up, and show
 *   checkpoints to begin from. Only a read by name is decisive.
 * @module
 */
import { DecodeError } from "../../base/common/bytes.ts";
import { decorated } from "../../base/common/decorated.ts";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import type { LogIndex, Term } from "../../base/common/ids.ts";
import { invariant } from "../../base/common/invariant.ts";
import type { LogStore } from "../../ufs/log_store.ts";
import { hex64 } from "../journal/api/member_ids.ts";
import type { Crc32c } from "../journal/log/record.ts";
import type { StatePosition } from "../raft/messages.ts";
import {
  decodeLogObject,
  encodeLogObject,
  endOf,
  follows,
  isFence,
  type LogEnd,
  type LogEntry,
  type LogObject,
  placeEntry,
  placeOf,
  sealOf,
} from "./log_object.ts";
import { ReadAhead } from "./read_ahead.ts";
import { NUMBER, numberName, Windows } from "./windows.ts";

const REMOVED_AT_ONCE = 16;
const RANGE = /^([0-9a-f]{16})-([0-9a-f]{16})$/;
const DAMAGE_REMEDY =
  "While a master leads, keep it running, make any change, and run `bin/rockpool journal checkpoint`. Else bring the object back from a copy of the store, or restore the newest backup into a freshly formatted journal";

export type Range = { readonly first: LogIndex; readonly last: LogIndex };

/** Files besides single objects. */
export type Horizon = {
  /** Sorted by index. */
  readonly checkpoints: readonly LogIndex[];
  readonly merged: readonly Range[];
};

/** The objects after an end of the log. */
export type Found =
  | {
      readonly kind: "objects";
      readonly objects: readonly LogObject[];
      /** When a listing showed no more, which may be long ago. A busy log never has an `end`. */
      readonly allAsOfMs?: number;
    }
  | { readonly kind: "end" }
  /** The next objects were trimmed, so the state must begin from the newest checkpoint. */
  | { readonly kind: "behind" };

/** The position of a state in the log. */
export type Resumed =
  | {
      readonly kind: "at";
      /** The object that the state is in; null for an empty state. */
      readonly object: LogObject | null;
      /** End of the log after that object. */
      readonly end: LogEnd;
      /** The entries of that object that the state lacks, from `restIndex` on. */
      readonly rest: readonly LogEntry[];
      readonly restIndex: LogIndex;
    }
  | { readonly kind: "behind" };

export type Appended =
  | { readonly kind: "appended"; readonly end: LogEnd }
  /** Another master's object has this name. */
  | { readonly kind: "lost" };

export type UfsLogOptions = {
  readonly store: LogStore;
  readonly groupId: bigint;
  readonly crc32c: Crc32c;
  /** Part of the format: the same for all masters of a journal. */
  readonly windowEntries: number;
};

/** True when a checkpoint is newer than the state at `index`. */
function isBehind(index: LogIndex, { checkpoints }: Horizon): boolean {
  return (checkpoints.at(-1) ?? 0) > index;
}

export class UfsLog {
  readonly #options: UfsLogOptions;
  readonly #root: string;
  readonly #windows: Windows;
  readonly #readAhead: ReadAhead;
  /** First indexes of known fences. They never change, so they need not be read again. */
  readonly #fences = new Set<LogIndex>();
  #answerCount = 0;

  constructor(options: UfsLogOptions) {
    const { store: plain, windowEntries } = options;
    const store = decorated(plain, {
      read: (name) => this.#counted(plain.read(name)),
      list: (folder, after) => this.#counted(plain.list(folder, after)),
      create: (name, bytes) => this.#counted(plain.create(name, bytes)),
    });
    this.#options = { ...options, store };
    this.#root = hex64(options.groupId);
    this.#windows = new Windows(store, this.#root, windowEntries);
    this.#readAhead = new ReadAhead(store, `${this.#root}/log`);
  }

  /** Number of calls that the store has answered, which tells a slow store from a silent one. */
  get answerCount(): number {
    return this.#answerCount;
  }

  async #counted<T>(call: Promise<T>): Promise<T> {
    const result = await call;
    this.#answerCount += 1;
    return result;
  }

  logName(firstIndex: LogIndex): string {
    return `${this.#root}/log/${numberName(firstIndex)}`;
  }

  checkpointName(index: LogIndex): string {
    return `${this.#root}/checkpoint/${numberName(index)}`;
  }

  mergedName({ first, last }: Range): string {
    return `${this.#root}/merged/${numberName(first)}-${numberName(last)}`;
  }

  // — reading —

  /**
   * Finds the position of a state in the log.
   * @throws RockpoolError DATA_LOSS when the log does not contain it; UNAVAILABLE
   */
  resume(position: StatePosition): Promise<Resumed> {
    return this.#resume(position).catch((error: unknown) => this.#pastLoss(position.index, error));
  }

  /** A checkpoint after `index` leads past a damaged object. Without one the error stands. */
  async #pastLoss(index: LogIndex, error: unknown): Promise<{ readonly kind: "behind" }> {
    if (!isRockpoolError(error, "DATA_LOSS")) throw error;
    if (isBehind(index, await this.horizon())) return { kind: "behind" };
    throw error;
  }

  async #resume({ index, term, membership }: StatePosition): Promise<Resumed> {
    if (index === 0 || membership === null) {
      const end = { index: 0, epoch: 0, seal: 0 };
      if (index === 0) return { kind: "at", object: null, end, rest: [], restIndex: 1 };
      throw this.unknown(index, term);
    }
    const first = placeOf(membership);
    const object = await this.#objectAt(first);
    // An object of another epoch may be a buried fence.
    if (object === null || object.epoch !== term) {
      if (isBehind(index, await this.horizon())) return { kind: "behind" };
      if (await this.isBuried(first)) throw this.notListed(index);
      throw this.unknown(index, term);
    }
    const end = endOf(object);
    if (end.index < index) throw this.unknown(index, term);
    const rest = object.entries.slice(index - first + 1);
    return { kind: "at", object, end, rest, restIndex: index + 1 };
  }

  /** The object that begins at this index, single or merged; null when there is none. */
  async #objectAt(first: LogIndex): Promise<LogObject | null> {
    const { merged } = await this.horizon();
    const range = merged.find((each) => each.first <= first && first <= each.last);
    if (range !== undefined)
      for (const object of await this.#mergedObjects(range))
        if (object.firstIndex === first) return object;
    const bytes = await this.#read(this.logName(first));
    return bytes === null ? null : this.#decode(this.logName(first), bytes);
  }

  /** The error for entries that were merged or trimmed, and that no listing shows. */
  notListed(index: LogIndex): RockpoolError {
    return new RockpoolError(
      "UNAVAILABLE",
      `Listings of ${this.#options.store.uri}/${this.#root} do not show yet where entry ${index} of the journal is now`,
      "It is tried again; if this goes on, look whether objects in checkpoint/ and merged/ were removed by hand",
    );
  }

  /** The error for a state that is not of this log. */
  unknown(index: LogIndex, term: Term): RockpoolError {
    return new RockpoolError(
      "DATA_LOSS",
      `The metadata of this master stands at entry ${index} of epoch ${term}, which the journal in ${this.#options.store.uri}/${this.#root} does not know`,
      "The journal may be an older copy, or lack its last objects: bring them back. To give those entries up, move the files of alluxio.master.metastore.dir away on every master, and keep them",
    );
  }

  /**
   * Finds the objects after an end of the log.
   * @param isThorough whether to look for merged and trimmed objects, too. Needed from time to
   * time, and before making a fence
   * @param nowMs dates a listing that this call makes
   * @throws RockpoolError DATA_LOSS when the next object is damaged or missing; UNAVAILABLE
   */
  after(end: LogEnd, isThorough: boolean, nowMs = 0): Promise<Found> {
    return this.#after(end, isThorough, nowMs).catch((error: unknown) =>
      this.#pastLoss(end.index, error),
    );
  }

  async #after(end: LogEnd, isThorough: boolean, nowMs: number): Promise<Found> {
    const single = await this.#read(this.logName(end.index + 1));
    if (single !== null) return this.#ahead(end, single, nowMs);
    if (!isThorough) return { kind: "end" };
    return (await this.#elsewhere(end)) ?? this.#demand(end);
  }

  /**
   * Fails if later objects exist but the next one does not.
   * @throws RockpoolError UNAVAILABLE when a master may have merged or trimmed it; else DATA_LOSS
   */
  async #demand(end: LogEnd): Promise<Found> {
    const next = end.index + 1;
    const later = await this.#options.store.list(`${this.#root}/log`, numberName(next));
    if (later.length === 0 || (await this.#read(this.logName(next))) !== null)
      return { kind: "end" };
    if (!(await this.isBuried(next))) throw this.#missing(next);
    // It may have been merged since the last listing.
    const found = await this.#elsewhere(end);
    if (found === null) throw this.notListed(next);
    return found;
  }

  /** The unmerged object that begins at this index; null when there is none. */
  async single(first: LogIndex): Promise<LogObject | "damaged" | null> {
    const bytes = await this.#read(this.logName(first));
    try {
      return bytes === null ? null : this.#decode(this.logName(first), bytes);
    } catch (error) {
      if (!isRockpoolError(error, "DATA_LOSS")) throw error;
      return "damaged";
    }
  }

  /** The error for a name that a create finds taken, and a read does not find. */
  unreadable({ name }: Draft): RockpoolError {
    return new RockpoolError(
      "UNAVAILABLE",
      `${this.#options.store.uri}/${name} exists, but cannot be read`,
      "It is tried again; if this goes on, check the store, and the caching of its mount",
    );
  }

  #missing(index: LogIndex): RockpoolError {
    return new RockpoolError(
      "DATA_LOSS",
      `Entry ${index} of the journal is missing in ${this.#options.store.uri}/${this.#root}`,
      DAMAGE_REMEDY,
    );
  }

  /**
   * Looks for the next objects in merged files, or finds that they were trimmed; null when the
   * listings show neither.
   */
  async #elsewhere(end: LogEnd): Promise<Found | null> {
    const horizon = await this.horizon();
    const next = end.index + 1;
    const range = horizon.merged.find(({ first, last }) => first <= next && next <= last);
    const objects = range === undefined ? [] : await this.#fromMerged(end, range);
    if (objects.length > 0) return { kind: "objects", objects };
    return isBehind(end.index, horizon) ? { kind: "behind" } : null;
  }

  /**
   * True when there is no object after the end. Only for the own leadership, whose objects no other
   * master merges or trims.
   */
  async isLast(end: LogEnd): Promise<boolean> {
    return (await this.#read(this.logName(end.index + 1))) === null;
  }

  #read(name: string): Promise<Uint8Array | null> {
    return this.#options.store.read(name);
  }

  #decode(name: string, bytes: Uint8Array): LogObject {
    try {
      const { object, sizeBytes } = decodeLogObject(bytes, this.#options.crc32c);
      if (sizeBytes !== bytes.length) throw new DecodeError("Something follows it");
      if (object.groupId !== this.#options.groupId)
        throw new DecodeError("It is of another journal");
      return object;
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      throw this.#damaged(name, error.message);
    }
  }

  #damaged(name: string, why: string): RockpoolError {
    return new RockpoolError(
      "DATA_LOSS",
      `${this.#options.store.uri}/${name} is damaged: ${why}`,
      DAMAGE_REMEDY,
    );
  }

  /** The object that was just read, and the following ones that a listing shows. */
  async #ahead(end: LogEnd, single: Uint8Array, nowMs: number): Promise<Found> {
    const first = this.#decode(this.logName(end.index + 1), single);
    if (!follows(first, end)) return this.#forked(end, first);
    const objects = [first];
    const ahead = await this.#readAhead.behind(end.index + 1, endOf(first).index, nowMs);
    const { names: wanted, allAsOfMs } = ahead;
    const read = await Promise.all(wanted.map((name) => this.#read(`${this.#root}/log/${name}`)));
    for (const [at, bytes] of read.entries()) {
      const name = wanted[at] ?? "";
      const last = endOf(objects.at(-1) ?? first);
      if (bytes === null || name !== numberName(last.index + 1)) break;
      const object = this.#decode(`${this.#root}/log/${name}`, bytes);
      if (!follows(object, last)) break;
      objects.push(object);
    }
    const found = await this.#sure(end, objects);
    const isAll = allAsOfMs !== null && objects.length > wanted.length;
    return isAll && found.kind === "objects" && found.objects === objects
      ? { ...found, allAsOfMs }
      : found;
  }

  /** Leaves out a last fence that may be buried. */
  async #sure(end: LogEnd, objects: readonly LogObject[]): Promise<Found> {
    const last = objects.at(-1);
    if (last === undefined || !isFence(last) || !(await this.isBuried(last.firstIndex)))
      return { kind: "objects", objects };
    const next = this.logName(endOf(last).index + 1);
    const bytes = await this.#read(next);
    if (bytes !== null && follows(this.#decode(next, bytes), endOf(last)))
      return { kind: "objects", objects };
    if (objects.length > 1) return { kind: "objects", objects: objects.slice(0, -1) };
    const found = await this.#elsewhere(end);
    if (found === null) throw this.notListed(last.firstIndex);
    return found;
  }

  /**
   * Handles an object that does not fit after this end: either it is a buried fence, or the state
   * belongs to another history.
   */
  async #forked(end: LogEnd, object: LogObject): Promise<Found> {
    const found = await this.#elsewhere(end);
    if (found !== null) return found;
    const next = end.index + 1;
    if (isFence(object) && (await this.isBuried(next))) throw this.notListed(next);
    throw this.#damaged(
      this.logName(next),
      `it follows epoch ${object.previousEpoch}, and entry ${end.index} is of epoch ${end.epoch}`,
    );
  }

  async #fromMerged(end: LogEnd, range: Range): Promise<readonly LogObject[]> {
    const objects: LogObject[] = [];
    let last = end;
    for (const object of await this.#mergedObjects(range)) {
      if (object.firstIndex <= end.index) continue;
      if (!follows(object, last))
        throw this.#damaged(
          this.mergedName(range),
          `entry ${object.firstIndex} does not follow entry ${last.index} of epoch ${last.epoch}`,
        );
      objects.push(object);
      last = endOf(object);
    }
    return objects;
  }

  /** The objects of a merged file; none when it was trimmed. Some stores list it for ever. */
  async #mergedObjects(range: Range): Promise<readonly LogObject[]> {
    const name = this.mergedName(range);
    const bytes = (await this.#read(name)) ?? new Uint8Array();
    const objects: LogObject[] = [];
    try {
      for (let at = 0; at < bytes.length;) {
        const { object, sizeBytes } = decodeLogObject(bytes.subarray(at), this.#options.crc32c);
        if (object.groupId !== this.#options.groupId)
          throw new DecodeError("It is of another journal");
        objects.push(object);
        at += sizeBytes;
      }
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      throw this.#damaged(name, error.message);
    }
    return objects;
  }

  async horizon(): Promise<Horizon> {
    const { store } = this.#options;
    const [checkpoints, merged] = await Promise.all([
      store.list(`${this.#root}/checkpoint`),
      store.list(`${this.#root}/merged`),
    ]);
    return {
      checkpoints: checkpoints
        .filter((name) => NUMBER.test(name))
        .map((name) => Number.parseInt(name, 16)),
      merged: merged.flatMap((name) => {
        const [, first, last] = RANGE.exec(name) ?? [];
        if (first === undefined || last === undefined) return [];
        return [{ first: Number.parseInt(first, 16), last: Number.parseInt(last, 16) }];
      }),
    };
  }

  /** First indexes of the single objects before `before`, as far as the listing shows them. */
  async singlesBefore(before: LogIndex): Promise<readonly LogIndex[]> {
    const names = await this.#options.store.list(`${this.#root}/log`);
    return names
      .filter((name) => NUMBER.test(name))
      .map((name) => Number.parseInt(name, 16))
      .filter((index) => index < before);
  }

  // — writing —

  /** Encodes an object to append. It is encoded once, so that each try makes the same object. */
  compose(
    end: LogEnd,
    leadership: Leadership,
    commands: readonly LogEntry[],
    madeMs: number,
  ): Draft {
    const entries = [placeEntry(end.index + 1), ...commands];
    const object = {
      groupId: this.#options.groupId,
      epoch: leadership.epoch,
      previousEpoch: end.epoch,
      firstIndex: end.index + 1,
      writer: leadership.writer,
      madeMs,
      previousSeal: sealAt(end),
      entries,
    };
    const bytes = encodeLogObject(object, this.#options.crc32c);
    const seal = sealOf(bytes);
    const last = { index: end.index + entries.length, epoch: leadership.epoch, seal };
    return { name: this.logName(object.firstIndex), bytes, end: last };
  }

  /**
   * Encodes the first object of a leadership. Its epoch is one more than that of the object before.
   */
  composeFence(end: LogEnd, writer: Uint8Array, madeMs: number): Draft {
    return this.compose(end, { writer, epoch: end.epoch + 1 }, [], madeMs);
  }

  /**
   * Tries once to append.
   * @throws RockpoolError UNAVAILABLE when the object may be there or may still appear; after any
   * other error it is certainly not there
   */
  async append(draft: Draft): Promise<Appended> {
    const made = await this.#options.store.create(draft.name, draft.bytes);
    if (made === "created") return { kind: "appended", end: draft.end };
    return (await this.find(draft)) ?? { kind: "lost" };
  }

  /** Looks for the object after an unknown result; null when there is none yet. */
  async find(draft: Draft): Promise<Appended | null> {
    const bytes = await this.#read(draft.name);
    if (bytes === null) return null;
    const isOurs = bytes.length === draft.bytes.length && sealOf(bytes) === draft.end.seal;
    return isOurs ? { kind: "appended", end: draft.end } : { kind: "lost" };
  }

  /**
   * True when an earlier object may have been at this index before the current one. Ask only after
   * the current one was made.
   */
  isBuried(index: LogIndex): Promise<boolean> {
    return this.#windows.isPassed(index);
  }

  // — keeping it small —

  /** Objects before this index may be removed when the log ends at `end`. */
  passedBefore(end: LogIndex): LogIndex {
    return this.#windows.passedBefore(end);
  }

  /**
   * Joins single objects of one leadership into one file. All of them except fences are then
   * superfluous; `removeMerged` removes them.
   * @param starts first indexes of consecutive, passed objects of this master's own leadership
   * @returns the merged ones
   */
  async merge(
    starts: readonly LogIndex[],
    { epoch, bytesMax }: MergeLimits,
  ): Promise<{ readonly merged: readonly LogIndex[]; readonly superfluous: readonly LogIndex[] }> {
    const parts: Uint8Array[] = [];
    const superfluous: LogIndex[] = [];
    let sizeBytes = 0;
    let last: LogEnd | null = null;
    for (const start of starts) {
      const name = this.logName(start);
      const bytes = sizeBytes < bytesMax ? await this.#read(name) : null;
      if (bytes === null) break;
      const object = this.#decode(name, bytes);
      if (object.epoch !== epoch || (last !== null && !follows(object, last))) break;
      last = endOf(object);
      parts.push(bytes);
      sizeBytes += bytes.length;
      if (!isFence(object)) superfluous.push(start);
    }
    const merged = starts.slice(0, parts.length);
    const [first] = merged;
    if (first === undefined || last === null) return { merged, superfluous };
    // An existing file has the same content, since nobody else merges these indexes.
    const name = this.mergedName({ first, last: last.index });
    await this.#options.store.create(name, concat(parts, sizeBytes));
    return { merged, superfluous };
  }

  async removeMerged(superfluous: readonly LogIndex[]): Promise<void> {
    await this.#windows.mark(superfluous);
    await this.#removeAll(superfluous.map((index) => this.logName(index)));
  }

  /**
   * Removes objects before the one that contains the checkpoint, and older checkpoints. Fences
   * stay.
   * @returns the number of removed objects
   */
  async trim(checkpoint: LogIndex): Promise<number> {
    const { checkpoints, merged } = await this.horizon();
    const old = merged.filter(({ last }) => last < checkpoint);
    const singles = await this.singlesBefore(
      Math.min(checkpoint + 1, this.passedBefore(checkpoint)),
    );
    const names = old.map((range) => this.mergedName(range));
    for (const index of checkpoints) if (index < checkpoint) names.push(this.checkpointName(index));
    // The last object may contain the checkpoint.
    const superfluous: LogIndex[] = [];
    for (const index of singles.slice(0, -1))
      if (!(await this.#isFenceAt(index))) superfluous.push(index);
    await this.#windows.mark(superfluous);
    for (const index of superfluous) names.push(this.logName(index));
    await this.#removeAll(names);
    await this.#windows.thin(checkpoint);
    return names.length;
  }

  /** An unreadable object may be a fence, so it stays. */
  async #isFenceAt(index: LogIndex): Promise<boolean> {
    if (this.#fences.has(index)) return true;
    const object = await this.single(index);
    if (object === null || (object !== "damaged" && !isFence(object))) return false;
    this.#fences.add(index);
    return true;
  }

  async #removeAll(names: readonly string[]): Promise<void> {
    for (let at = 0; at < names.length; at += REMOVED_AT_ONCE)
      await Promise.all(
        names.slice(at, at + REMOVED_AT_ONCE).map((name) => this.#options.store.remove(name)),
      );
  }
}

export type MergeLimits = { readonly epoch: Term; readonly bytesMax: number };

/** A time in which one master appends. */
export type Leadership = { readonly epoch: Term; readonly writer: Uint8Array };

/** An encoded object that is to be appended. */
export type Draft = {
  readonly name: string;
  readonly bytes: Uint8Array;
  /** End of the log after this object. */
  readonly end: LogEnd & { readonly seal: number };
};

/** True when it is unknown whether a create that failed has taken effect. */
export function isAmbiguous(error: unknown): boolean {
  return isRockpoolError(error, "UNAVAILABLE") || !isRockpoolError(error);
}

/** The seal of the log's last object. It must be known before anything can follow. */
function sealAt({ index, seal }: LogEnd): number {
  invariant(seal !== null, `the object that ends at entry ${index} is known`);
  return seal;
}

function concat(parts: readonly Uint8Array[], sizeBytes: number): Uint8Array {
  const all = new Uint8Array(sizeBytes);
  let at = 0;
  for (const part of parts) {
    all.set(part, at);
    at += part.length;
  }
  return all;
}
