/**
 * Fails calls to a local folder that hang on a mount which is no longer the folder's.
 *
 * After `umount -l` such a call may never return, or return at any time. It counts as lost once its
 * path is on another mount and the folder answers. Its further steps would name files on the new
 * mount, so each step that changes something is preceded by a {@link StepCheck}.
 * @module
 */

import { RockpoolError } from "../../base/common/errors.ts";
import { type MountEntry, mountIn, recentMounts } from "../../base/world/mount_table.ts";
import type { UfsConfirming } from "../under_file_system.ts";
import { stat } from "./local_fs.ts";

/** Age from which the mounts of a call are compared, and time between two comparisons. */
export const LOOK_EVERY_MS = 1000;

/**
 * Called right before each change, with no wait in between.
 * @throws RockpoolError UNAVAILABLE when the call is lost or over
 */
export type StepCheck = () => void;

/** `confirm` and then `check` come right before a change, with no call to the store in between. */
export type Steps = UfsConfirming & { readonly check: StepCheck };

/** How a machine's mounts are looked at. */
export type MountLook = {
  /** Never waits for a mounted folder. */
  readonly mounts: () => readonly MountEntry[];
  /** Settles when a folder answers. */
  readonly ask: (folder: string) => Promise<unknown>;
};

type Call = {
  readonly paths: readonly string[];
  readonly begunMs: number;
  /** The mounts of the machine when it began. */
  mounts: readonly MountEntry[];
  /** Whether one of its paths has been on another mount since. */
  isMoved: boolean;
  readonly fail: (error: RockpoolError) => void;
};

type Question = { isAnswered: boolean };

function mountsOf({ paths }: Call, mounts: readonly MountEntry[]): string {
  const entries = paths.map((path) => mountIn(mounts, path));
  return entries.map((entry) => `${entry?.id} ${entry?.device} ${entry?.source}`).join("\n");
}

export class LostCalls {
  readonly #root: string;
  readonly #look: MountLook;
  readonly #calls = new Set<Call>();
  /** Questions to the folder, one for each mount: one that hangs blocks a thread. */
  #questions = new Map<string, Question>();
  #timer: NodeJS.Timeout | null = null;

  /** @param look for tests */
  constructor(root: string, look: MountLook = { mounts: recentMounts, ask: stat }) {
    this.#root = root;
    this.#look = look;
  }

  /**
   * @param paths what the call works on, without links in the root of the store
   * @param discard frees a result that comes too late
   * @throws RockpoolError UNAVAILABLE when the call is lost; it may have made its change
   */
  run<T>(
    paths: readonly string[],
    work: (check: StepCheck) => Promise<T>,
    discard?: (result: T) => Promise<void>,
  ): Promise<T> {
    return new Promise((resolve, fail) => {
      const mounts = this.#look.mounts();
      const call: Call = { paths, begunMs: performance.now(), mounts, isMoved: false, fail };
      this.#calls.add(call);
      this.#timer ??= setInterval(() => this.#lookAtAll(), LOOK_EVERY_MS).unref();
      const check = () => {
        if (!this.#goesOn(call)) throw this.#lostError();
      };
      // An answer of the former mount says nothing about the present one.
      const end = () => this.#goesOn(call) && this.#calls.delete(call);
      work(check).then(
        (result) => {
          if (end()) resolve(result);
          else discard?.(result).catch(() => undefined); // its caller has an error already
        },
        (error: unknown) => {
          if (end()) fail(error);
        },
      );
    });
  }

  /** Called between two steps of a call, which fails if its mount is another one by now. */
  #goesOn(call: Call): boolean {
    if (this.#isMoved(call)) this.#lose(call);
    return this.#calls.has(call);
  }

  #isMoved(call: Call): boolean {
    if (call.isMoved || performance.now() - call.begunMs < LOOK_EVERY_MS) return call.isMoved;
    const now = this.#look.mounts();
    if (now === call.mounts) return false;
    // A call to an automounter's folder waits for its mount, and runs there.
    const isMounting = call.paths.some((path) => mountIn(call.mounts, path)?.type === "autofs");
    call.isMoved = !isMounting && mountsOf(call, now) !== mountsOf(call, call.mounts);
    call.mounts = now;
    return call.isMoved;
  }

  #lose(call: Call): void {
    if (this.#calls.delete(call)) call.fail(this.#lostError());
  }

  #lookAtAll(): void {
    const before = this.#questions;
    this.#questions = new Map();
    for (const call of this.#calls) {
      if (!this.#isMoved(call)) continue;
      const mounts = mountsOf(call, this.#look.mounts());
      const question = this.#questions.get(mounts) ?? before.get(mounts) ?? this.#ask();
      this.#questions.set(mounts, question);
      if (question.isAnswered) this.#lose(call);
    }
    if (this.#calls.size > 0 || this.#timer === null) return;
    clearInterval(this.#timer);
    this.#timer = null;
  }

  /** An error is an answer, too. */
  #ask(): Question {
    const question = { isAnswered: false };
    const heard = () => {
      question.isAnswered = true;
      this.#lookAtAll();
    };
    this.#look.ask(this.#root).then(heard, heard);
    return question;
  }

  #lostError(): RockpoolError {
    return new RockpoolError(
      "UNAVAILABLE",
      `The under store ${this.#root} was mounted or unmounted while a call waited for it`,
      "Try again",
    );
  }
}
