/**
 * A command: its arguments, its help texts, and its function.
 * @module
 */
import {
  isRockpoolError,
  messageOf,
  RockpoolError,
  remedyOf,
} from "../../../base/common/errors.ts";
import { visible, visibleLines } from "../../../base/common/visible.ts";
import type { CommandSpec, FlagSpec, ParsedArguments } from "./arguments.ts";
import type { Manual } from "./manual.ts";
import type { Session } from "./session.ts";

export type Command = CommandSpec & {
  /** Additional text for the command's manual page, after that of manual_texts.ts. */
  readonly manual?: Manual;
  /**
   * The command creates files. After Ctrl-C, the program waits until it has removed incomplete
   * ones.
   */
  readonly makesFiles?: boolean;
  /**
   * Resolves to the exit code. An error is printed as one line, and the exit code is 255, or 130
   * after Ctrl-C.
   */
  readonly run: (session: Session, given: ParsedArguments) => Promise<number>;
};

/** Commands by name, in the spelling of Alluxio 2.9. */
export type CommandTable = Readonly<Record<string, Command>>;

export const RECURSIVE: FlagSpec = {
  names: ["R", "r", "recursive"],
  help: "include everything below a directory",
};

/**
 * Puts the local disk's refusal of this user into words; other errors stay as they are.
 * @param named the path to name in place of the error's own
 */
export function localRefusal(error: unknown, named?: string): unknown {
  if (!(error instanceof Error)) return error;
  const { code, path } = error as NodeJS.ErrnoException; // other errors have neither
  const refused = named ?? path;
  if ((code !== "EACCES" && code !== "EPERM") || refused === undefined) return error;
  return new RockpoolError(
    "PERMISSION_DENIED",
    `Cannot open file://${visible(refused)}: permission denied`,
    "Run the command as a user who may, or name another path",
    { cause: error },
  );
}

/** The text of an error for users: the message, and the remedy if there is one. */
export function errorText(thrown: unknown): string {
  const error = localRefusal(thrown);
  const text = visibleLines(messageOf(error));
  const remedy = remedyOf(error);
  return remedy === "" ? text : `${text} (${remedy})`;
}

/** The error for a feature of Alluxio 2.9.4 that this version does not have. */
export function notSupported(what: string): RockpoolError {
  return new RockpoolError("UNIMPLEMENTED", `${what} is not supported by this version of Rockpool`);
}

/** Some of several operations failed; the message has one line for each. */
export class PartialFailure extends Error {
  override readonly name = "PartialFailure";
}

/**
 * Whether an error means that an incomplete file may have been left behind. After Ctrl-C only this
 * error is shown, with exit code 255, since 130 guarantees that there is no incomplete file.
 */
export function isLeftBehind(error: unknown): error is RockpoolError {
  return isRockpoolError(error, "UNKNOWN");
}

/** Processes all items one after the other, even if some fail. */
export async function forEachOf<T>(
  items: readonly T[],
  act: (item: T) => Promise<void>,
): Promise<void> {
  const failures: string[] = [];
  for (const item of items)
    try {
      await act(item);
    } catch (error) {
      if (items.length === 1 || isLeftBehind(error)) throw error;
      failures.push(errorText(error));
    }
  if (failures.length > 0) throw new PartialFailure(failures.join("\n"));
}

/**
 * Parses the value of an option as a whole number of 0 or more.
 * @throws RockpoolError INVALID_ARGUMENT
 */
export function countOf(text: string, flag: string): number {
  const value = /^\d{1,15}$/.test(text) ? Number(text) : Number.NaN;
  if (Number.isNaN(value))
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `Option ${flag} is "${text}"`,
      "Give a whole number",
    );
  return value;
}
