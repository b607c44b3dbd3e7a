/**
 * Appends one object to a log on a shared store, and finds out the result. Also reports problems of
 * the store to the operator.
 *
 * If the result is unknown (a time-out), the log is read, and the same object is tried again while
 * this master is the chosen one.
 * @module
 */
import { EXIT, isRockpoolError, messageOf, type RockpoolError } from "../../base/common/errors.ts";
import { type JournalEvent, plainError } from "../journal/api/journal_protocol.ts";
import type { LogEnd } from "./log_object.ts";
import { type Draft, isAmbiguous, type UfsLog } from "./ufs_log.ts";

/** True for an error that comes neither from a store nor from a disk: a bug. */
export function isBug(error: unknown): boolean {
  return !isRockpoolError(error) && !(error instanceof Error && "code" in error);
}

export function fatalEvent(error: unknown): JournalEvent {
  const detail = error instanceof Error ? error.stack : undefined;
  return {
    kind: "fatal",
    exitCode: EXIT.invariant,
    message: `The journal failed: ${messageOf(error)}`,
    remedy: "Restart the master; this is a bug, please report it with the log",
    ...(detail === undefined ? {} : { detail }),
  };
}

export const RETRY_MS_MIN = 50;
export const RETRY_MS_MAX = 2000;

/**
 * `appended`: in the log. `lost`: another master wrote there, or the result is unknown. `refused`:
 * certainly not written.
 */
export type Outcome =
  | { readonly kind: "appended"; readonly end: LogEnd }
  | { readonly kind: "lost"; readonly why: string }
  | { readonly kind: "refused"; readonly error: RockpoolError };

export type AppenderOptions = {
  readonly log: UfsLog;
  readonly event: (event: JournalEvent) => void;
  /** Ends early when this master is deposed. */
  readonly pause: (ms: number) => Promise<void>;
};

export class Appender {
  readonly #options: AppenderOptions;
  #trouble: string | null = null;
  #isRefused = false;

  constructor(options: AppenderOptions) {
    this.#options = options;
  }

  /**
   * Tries until the result is known, or `isWanted` returns false.
   * @param isWanted whether this master still has the leadership under which it appends
   */
  async append(draft: Draft, isWanted: () => boolean): Promise<Outcome> {
    const { log, pause } = this.#options;
    let waitMs = RETRY_MS_MIN;
    // After the first try, an earlier one may have succeeded or may still succeed.
    for (let isOpen = false; ; isOpen = true) {
      try {
        const appended = await log.append(draft);
        if (appended.kind === "appended") this.troubleIsOver();
        this.writable();
        if (appended.kind === "appended") return appended;
        return { kind: "lost", why: `another master appended at ${draft.name}` };
      } catch (error) {
        if (isBug(error)) throw error;
        if (!isAmbiguous(error) && !isOpen && isRockpoolError(error)) {
          this.#readOnly(error);
          return { kind: "refused", error };
        }
        this.tell(error);
        if (!isWanted())
          return { kind: "lost", why: "this master was deposed while the store did not answer" };
        await pause(waitMs);
        waitMs = Math.min(2 * waitMs, RETRY_MS_MAX);
      }
    }
  }

  tell(error: unknown): void {
    const { message, remedy } = plainError(error);
    if (this.#trouble === message) return;
    this.#trouble = message;
    const isDamage = isRockpoolError(error, "DATA_LOSS");
    const kind = isDamage ? "sharedJournalDamaged" : "storeTrouble";
    this.#options.event({ kind, message, remedy });
  }

  troubleIsOver(): void {
    if (this.#trouble === null) return;
    this.#trouble = null;
    this.#options.event({ kind: "storeWorksAgain" });
  }

  /** The store refuses writes, but reads still work. */
  #readOnly({ message, remedy }: RockpoolError): void {
    if (this.#isRefused) return;
    this.#isRefused = true;
    this.#options.event({ kind: "readOnly", message, remedy });
  }

  /** The store has taken an object, of this master or of another. */
  writable(): void {
    if (!this.#isRefused) return;
    this.#isRefused = false;
    this.#options.event({ kind: "writableAgain" });
  }
}
