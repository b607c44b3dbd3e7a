/**
 * Limits how long calls that read the namespace wait for an unresponsive under store.
 *
 * - A working store may be slow, for a long listing. So after some time its root is queried, once
 *   for all waiting calls. If that gets no answer either, the calls fail.
 * - At first they fail with UNAVAILABLE, after which clients retry, since the store may be
 *   restarting. Once it has been unreachable for longer, they fail with DEADLINE_EXCEEDED, and
 *   clients stop.
 * - The checks before a change never tell clients to stop: see `beforeChange`.
 * - Calls that can do without the store need not wait for it again: see `isSilent`.
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../../common/errors.ts";
import { orNull } from "../../../common/or_null.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import type { TakePiece, UfsStatus, UnderFileSystem } from "../../../ufs/under_file_system.ts";
import type { FoundFile } from "../../../ufs/version.ts";
import type { World } from "../../../world/ports.ts";
import { orTimeout } from "../../../world/waiting.ts";
import { trimUfsUri } from "../../model/mount_table.ts";
import { isStoreFailure } from "../leader_error.ts";

/** Time without an answer after which the root is queried, and timeout of that query. */
export const SILENCE_MAX_MS = 4000;
/** How long clients retry, measured from the first failure. */
export const AWAY_MAX_MS = 15_000;
/** After this time without a failure, the store may have been reachable in between. */
const FORGOTTEN_MS = 30_000;
/** A failure that takes this long counts as silence. */
const LONG_MS = 1000;
/** Time until a store that is away gets another call that waits for it. */
export const ASK_AGAIN_MS = 30_000;
const PROBE_EVERY_MS = 1000;

export type AskedStore = Pick<UnderFileSystem, "type" | "status" | "listTree"> &
  Required<Pick<UnderFileSystem, "isBeingWritten" | "isLink" | "listInPieces" | "missingDisk">> & {
    /** The first bytes of a file. */
    readonly read: (path: string, lengthBytes: number) => Promise<Uint8Array>;
    /** The version of a file; null when there is none. */
    readonly versionOf: (path: string) => Promise<FoundFile | null>;
  };
/**
 * State of a listing that arrives in pieces. While a piece is being processed here, the store's
 * timeout does not run.
 */
type Taking = { isBusy: boolean; isOver: boolean };
type Place = {
  /** Shown in messages. */
  readonly ufsUri: string;
  readonly rootPath: string;
  readonly store: Pick<UnderFileSystem, "status">;
};
type Away = { readonly sinceMs: number; readonly lastMs: number };
type Silence = { readonly place: Place; readonly askAtMs: number };
type RootAnswer = { readonly root: UfsStatus | null } | { readonly error: unknown };

export class StorePatience {
  readonly #world: Pick<World, "clock" | "timers">;
  readonly #away = new Map<string, Away>();
  readonly #probes = new Map<string, Promise<RootAnswer>>();
  readonly #silences = new Map<string, Silence>();
  readonly #diskLooks = new Map<string, Promise<string | null>>();

  constructor(world: Pick<World, "clock" | "timers">) {
    this.#world = world;
  }

  /**
   * The root of a store, which is asked once for all callers.
   * @throws RockpoolError errors of the store; UNAVAILABLE when it does not answer
   */
  async rootOf(store: UnderFileSystem, ufsUri: string): Promise<UfsStatus | null> {
    const answer = await this.#probe(placeOf(store, ufsUri));
    if (answer === null) throw silent(ufsUri);
    if ("error" in answer) throw answer.error;
    return answer.root;
  }

  /** Whether a store answers; a refusal is an answer, too. */
  answers(store: UnderFileSystem, ufsUri: string): Promise<boolean> {
    return this.#isThere(placeOf(store, ufsUri));
  }

  /**
   * Whether a store has lately kept a call waiting in vain, so that calls that can do without it
   * should not wait too. Its root is queried meanwhile, and an answer ends the silence. That query
   * may hang for good, so one call in half a minute gets false.
   */
  isSilent(ufsUri: string): boolean {
    const silence = this.#silences.get(ufsUri);
    if (silence === undefined) return false;
    if (this.#nowMs() >= silence.askAtMs) {
      this.#noteSilence(silence.place);
      return false;
    }
    void this.#rootAnswer(silence.place); // never rejects
    return true;
  }

  #noteSilence(place: Place): void {
    const silence = { place, askAtMs: this.#nowMs() + ASK_AGAIN_MS };
    this.#silences.set(place.ufsUri, silence);
    this.#probeDuring(silence);
  }

  /** Ends a silence soon after the store is back, so that the next call does not do without it. */
  #probeDuring(silence: Silence): void {
    const { place, askAtMs } = silence;
    this.#world.timers.after(PROBE_EVERY_MS, () => {
      if (this.#silences.get(place.ufsUri) !== silence || this.#nowMs() >= askAtMs) return;
      void this.#rootAnswer(place); // never rejects
      this.#probeDuring(silence);
    });
  }

  /**
   * The missing disk within a store on which a path was; null when it is there, or hangs. The root
   * may answer while such a disk does not, so each has one query of its own for all callers.
   * @throws RockpoolError errors of the store
   */
  async missingInnerDisk(store: UnderFileSystem, path: string): Promise<string | null> {
    const disk = (await store.innerDiskOf?.(path)) ?? null;
    if (disk === null || store.missingDisk === undefined) return null;
    let look = this.#diskLooks.get(disk);
    if (look === undefined) {
      look = this.#within(store.missingDisk(disk).finally(() => this.#diskLooks.delete(disk)));
      this.#diskLooks.set(disk, look);
    }
    return look;
  }

  /**
   * Asks a store before a change. Clients repeat that for as long as they wait for a leader.
   * @throws RockpoolError errors of the question; UNAVAILABLE while the store does not answer
   */
  async beforeChange<T>(store: UnderFileSystem, ufsUri: string, ask: () => Promise<T>): Promise<T> {
    const place = placeOf(store, ufsUri);
    // Each question that hangs occupies a thread or a connection.
    if (this.isSilent(ufsUri) && !(await this.#isThere(place))) throw silent(ufsUri);
    let isOpen = true;
    const question = ask().finally(() => {
      isOpen = false;
    });
    try {
      const answer = await this.#answerOf(place, question, null);
      this.#silences.delete(ufsUri);
      return answer;
    } finally {
      if (isOpen) this.#noteSilence(place);
    }
  }

  /** The same store, with these limits. */
  askable(store: UnderFileSystem, ufsUri: string): AskedStore {
    const place = placeOf(store, ufsUri);
    const listTree = store.listTree?.bind(store);
    return {
      type: store.type,
      ...(listTree && { listTree: (part) => this.#ask(place, listTree(part)) }),
      status: (...args) => this.#ask(place, store.status(...args)),
      read: (path, lengthBytes) => this.#ask(place, read(store, path, lengthBytes)),
      versionOf: (path) => this.#ask(place, versionOf(store, path)),
      missingDisk: async (path) =>
        store.missingDisk === undefined ? null : this.#ask(place, store.missingDisk(path)),
      isLink: async (path) => store.isLink !== undefined && this.#ask(place, store.isLink(path)),
      isBeingWritten: async (path) =>
        store.isBeingWritten !== undefined && this.#ask(place, store.isBeingWritten(path)),
      // It may be answered from memory, which does not show that the store is there.
      listInPieces: (path, take) => {
        const taking: Taking = { isBusy: false, isOver: false };
        const takeInTime: TakePiece = async (children, before) => {
          if (taking.isOver)
            throw new RockpoolError("CANCELLED", "The call that needed this listing has ended");
          taking.isBusy = true;
          try {
            await take(children, before);
          } finally {
            taking.isBusy = false;
          }
        };
        return this.#ask(place, listInPieces(store, path, takeInTime), taking);
      },
    };
  }

  /**
   * @throws RockpoolError errors of the work; UNAVAILABLE, and later DEADLINE_EXCEEDED, when the
   * store does not answer
   */
  async #ask<T>(place: Place, work: Promise<T>, taking: Taking | null = null): Promise<T> {
    const begunMs = this.#nowMs();
    try {
      const answer = await this.#answerOf(place, work, taking);
      this.#away.delete(place.ufsUri);
      this.#silences.delete(place.ufsUri);
      return answer;
    } catch (error) {
      // A listing also fails with the errors of the journal, which takes its pieces.
      if (!isStoreFailure(error) || error.status !== "UNAVAILABLE") throw error;
      if (this.#nowMs() - begunMs >= LONG_MS) this.#noteSilence(place);
      throw this.#failed(place.ufsUri, begunMs, error);
    }
  }

  #nowMs(): number {
    return this.#world.clock.monotonicMs();
  }

  async #answerOf<T>(place: Place, work: Promise<T>, taking: Taking | null): Promise<T> {
    work.catch(() => {}); // reported through `done`, unless the call has failed already
    const done = work.then((answer) => ({ answer }));
    const isBusy = () => taking?.isBusy === true;
    for (;;) {
      const first = await this.#within(done);
      if (first !== null) return first.answer;
      if (isBusy() || (await this.#isThere(place)) || isBusy()) continue;
      if (taking !== null) taking.isOver = true;
      throw silent(place.ufsUri);
    }
  }

  /** Null when the work takes too long. */
  #within<T>(work: Promise<T>): Promise<T | null> {
    return orTimeout(this.#world.timers, SILENCE_MAX_MS, work);
  }

  /** Whether the store answers a query of its root; an error such as a refusal is an answer too. */
  async #isThere(place: Place): Promise<boolean> {
    const answer = await this.#probe(place);
    return answer !== null && isAnswer(answer);
  }

  /** Null when the answer takes too long. */
  #probe(place: Place): Promise<RootAnswer | null> {
    return this.#within(this.#rootAnswer(place));
  }

  #rootAnswer({ ufsUri, rootPath, store }: Place): Promise<RootAnswer> {
    let probe = this.#probes.get(ufsUri);
    if (probe === undefined) {
      const asked = store.status(rootPath).then(
        (root) => ({ root }),
        (error: unknown) => ({ error }),
      );
      // A query that hangs occupies a thread, so no other one starts before it ends.
      probe = asked.then((answer) => {
        this.#probes.delete(ufsUri);
        if (isAnswer(answer)) this.#silences.delete(ufsUri);
        return answer;
      });
      this.#probes.set(ufsUri, probe);
    }
    return probe;
  }

  #failed(ufsUri: string, begunMs: number, error: RockpoolError): RockpoolError {
    const nowMs = this.#nowMs();
    const known = this.#away.get(ufsUri);
    const isNews = known === undefined || nowMs - known.lastMs > FORGOTTEN_MS;
    const sinceMs = isNews ? begunMs : known.sinceMs;
    this.#away.set(ufsUri, { sinceMs, lastMs: nowMs });
    const awayMs = nowMs - sinceMs;
    if (awayMs < AWAY_MAX_MS) return error;
    return new RockpoolError(
      "DEADLINE_EXCEEDED",
      `${error.message} (the under store ${ufsUri} has been away for ${Math.round(awayMs / 1000)} s or more)`,
      error.remedy,
      { cause: error },
    );
  }
}

function isAnswer(answer: RootAnswer): boolean {
  return !("error" in answer && isRockpoolError(answer.error, "UNAVAILABLE"));
}

function placeOf(store: UnderFileSystem, ufsUri: string): Place {
  return { ufsUri, rootPath: pathWithinStore(trimUfsUri(ufsUri)), store };
}

function silent(ufsUri: string): RockpoolError {
  return new RockpoolError(
    "UNAVAILABLE",
    `The under store ${ufsUri} does not answer`,
    "Check the under store",
  );
}

async function read(store: UnderFileSystem, path: string, lengthBytes: number) {
  const reader = await store.open(path);
  try {
    const content = new Uint8Array(lengthBytes);
    return content.subarray(0, await reader.read(content, 0));
  } finally {
    await reader.close();
  }
}

async function versionOf(store: UnderFileSystem, path: string): Promise<FoundFile | null> {
  const reader = await orNull(store.open(path));
  await reader?.close();
  return reader?.version ?? null;
}

async function listInPieces(
  store: UnderFileSystem,
  path: string,
  take: TakePiece,
): Promise<boolean> {
  if (store.listInPieces !== undefined) return store.listInPieces(path, take);
  const children = await store.list(path);
  if (children !== null) await take(children);
  return children !== null;
}
