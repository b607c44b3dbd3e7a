/**
 * Limits how many calls run at a time to an under store that is a folder of this machine.
 *
 * Node does all work on files in one pool of threads. A folder that hangs, as NFS does while its
 * server is down, blocks every thread that accesses it. Without a limit it would soon block all
 * threads, and the journal, cached blocks and other stores would wait for it, too.
 *
 * Calls may never return, also after `umount -l` has taken the folder away from under them. So a
 * store that is silent is looked at once more, and again each time that its folder was mounted or
 * unmounted. If that is answered, the calls before count as lost. A folder that answers but hangs
 * on some files, as with a part of its servers, can therefore block twice as many threads, not all.
 * @module
 */
import { stat } from "node:fs/promises";
import { RockpoolError } from "../../base/common/errors.ts";
import { mountOver } from "../../base/world/mount_table.ts";
import type { UfsReader, UfsWriter } from "../under_file_system.ts";

/**
 * Calls at a time, of the 64 threads that a daemon is started with. Fewer would slow down syncing
 * files, since many syncs wait for the disk together.
 */
export const SLOTS = 12;
/** Calls at a time until one is answered: an idle store may hang. */
export const FIRST_SLOTS = 4;
/** A store counts as silent when all its slots have waited for so long. */
const SILENCE_MAX_MS = 60_000;

type Slots = {
  running: number;
  /** Whether a call was answered since the store was idle. */
  isAnswering: boolean;
};

/** How a folder is looked at that may hang. */
export type FolderLook = {
  /** Tells the mount that holds the folder from earlier ones. Never waits for it. */
  readonly mountOver: (place: string) => string;
  /** Settles when the folder answers. */
  readonly ask: (place: string) => Promise<unknown>;
};

type Waiting = { readonly begin: () => void; readonly fail: (error: RockpoolError) => void };

export class StoreLimiter {
  /** Shown in messages. */
  readonly #place: string;
  readonly #look: FolderLook;
  /** Replaced when their calls count as lost. */
  #slots: Slots = { running: 0, isAnswering: false };
  /** The mount that was looked at last, when the store was silent. */
  #lookedAt: string | null = null;
  /** When a call was answered, or the first one began. */
  #answeredMs = 0;
  /** First come, first served. */
  #waiting: Waiting[] = [];

  /** @param look for tests */
  constructor(place: string, look: FolderLook = { mountOver, ask: stat }) {
    this.#place = place;
    this.#look = look;
  }

  /**
   * Runs a call once a slot is free. It must not wait for another call to the same store.
   * @param cleanUp made once the store answers, if the call itself was not made
   * @throws RockpoolError UNAVAILABLE when the store has not answered any call for long
   */
  async run<T>(call: () => Promise<T>, cleanUp?: () => Promise<void>): Promise<T> {
    if (this.#slots.running === 0) this.#answeredMs = performance.now();
    if (this.#hasFree()) this.#slots.running += 1;
    else
      await this.#awaitSlot().catch((error: unknown) => {
        if (cleanUp !== undefined) this.#makeLater(cleanUp);
        throw error;
      });
    const slots = this.#slots;
    try {
      return await call();
    } finally {
      this.#answered(slots);
    }
  }

  reader(reader: UfsReader): UfsReader {
    const close = () => reader.close();
    return {
      version: reader.version,
      read: (into, positionBytes) => this.run(() => reader.read(into, positionBytes)),
      close: () => this.run(close, close),
    };
  }

  writer(writer: UfsWriter): UfsWriter {
    const abort = () => writer.abort();
    return {
      write: (bytes) => this.run(() => writer.write(bytes)),
      commit: () => this.run(() => writer.commit(), abort),
      abort: () => this.run(abort, abort),
    };
  }

  #hasFree(): boolean {
    const { running, isAnswering } = this.#slots;
    return running < (isAnswering ? SLOTS : FIRST_SLOTS);
  }

  #isSilent(): boolean {
    return performance.now() - this.#answeredMs > SILENCE_MAX_MS;
  }

  #lookAgain(): void {
    const mount = this.#look.mountOver(this.#place);
    if (mount === this.#lookedAt) return;
    this.#lookedAt = mount;
    const isBack = () => {
      if (!this.#isSilent()) return;
      this.#slots = { running: 0, isAnswering: false };
      this.#beginNext();
    };
    this.#look.ask(this.#place).then(isBack, isBack);
  }

  #awaitSlot(): Promise<void> {
    if (this.#isSilent()) {
      this.#lookAgain();
      const error = new RockpoolError(
        "UNAVAILABLE",
        `The under store ${this.#place} does not answer`,
        "Check the under store",
      );
      for (const { fail } of this.#waiting.splice(0)) fail(error);
      return Promise.reject(error);
    }
    return new Promise((begin, fail) => this.#waiting.push({ begin, fail }));
  }

  #makeLater(call: () => Promise<void>): void {
    const begin = () => {
      const slots = this.#slots;
      void call()
        .catch(() => undefined) // its caller has an error already
        .finally(() => this.#answered(slots));
    };
    const waiting: Waiting = { begin, fail: () => void this.#waiting.push(waiting) };
    this.#waiting.push(waiting);
  }

  #answered(slots: Slots): void {
    slots.running -= 1;
    if (slots === this.#slots) this.#beginNext();
  }

  /** Called when the store has answered. */
  #beginNext(): void {
    const slots = this.#slots;
    this.#answeredMs = performance.now();
    slots.isAnswering = slots.running > 0 || this.#waiting.length > 0;
    while (this.#hasFree()) {
      const next = this.#waiting.shift();
      if (next === undefined) return;
      slots.running += 1;
      next.begin();
    }
  }
}
