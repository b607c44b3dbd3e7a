/**
 * Failures of the write-ahead log, and what they mean for the process.
 * @module
 */
import { codeOf, EXIT, messageOf, RockpoolError } from "../../../base/common/errors.ts";
import type { LogIndex } from "../../../base/common/ids.ts";

const NO_SPACE: ReadonlySet<unknown> = new Set(["ENOSPC", "EDQUOT"]);

/**
 * readOnly: nothing acknowledged is lost, and a later `openWal` may find space. fatal: the process
 * must exit with `exitCode`.
 */
export type WalFailure = {
  readonly kind: "readOnly" | "fatal";
  readonly error: RockpoolError;
  readonly exitCode: number;
};

/** Thrown by reads of a failed log. `onFailure` has been called already. */
export class WalError extends Error {
  override readonly name = "WalError";
  readonly failure: WalFailure;
  constructor(failure: WalFailure, cause: unknown) {
    super(failure.error.message, { cause });
    this.failure = failure;
  }
}

/** True for the error of a full disk or quota. */
export function isNoSpace(error: unknown): boolean {
  return NO_SPACE.has(codeOf(error));
}

/**
 * The error of a failed write or fdatasync. It must not be repeated, because the kernel may then
 * count pages as written that are not on the disk.
 */
export function fatalFailure(path: string, act: "fdatasync" | "writing", cause: unknown): WalError {
  const error = new RockpoolError(
    "INTERNAL",
    `The journal cannot go on: ${act} of ${path} failed (${messageOf(cause)})`,
    "Check the disk; a restart reads the journal anew and loses nothing that was acknowledged",
    { cause },
  );
  return new WalError({ kind: "fatal", error, exitCode: EXIT.journalIo }, cause);
}

/** The failure for an error during a write or the preparation of a segment. */
export function writeFailure(error: unknown, path: string): WalError {
  if (error instanceof WalError) return error;
  if (!isNoSpace(error)) return fatalFailure(path, "writing", error);
  const failure: WalFailure = {
    kind: "readOnly",
    exitCode: EXIT.journalIo,
    error: new RockpoolError(
      "RESOURCE_EXHAUSTED",
      `The disk of the journal is full: cannot write ${path}`,
      "Free space on that disk; this master takes part again by itself",
      { cause: error },
    ),
  };
  return new WalError(failure, error);
}

export function damagedEntry(
  path: string,
  offsetBytes: number,
  index: LogIndex,
  cause: unknown,
): WalError {
  const error = new RockpoolError(
    "DATA_LOSS",
    `Journal file ${path} is damaged at byte ${offsetBytes}: entry ${index} was durable and can't be read`,
    "Copy the journal folder; then replace this master's journal from its peers, or restore a backup",
    { cause },
  );
  return new WalError({ kind: "fatal", error, exitCode: EXIT.journalDamaged }, cause);
}
