/**
 * The parts of the process that a command uses; tests replace them.
 * @module
 */

import type { Readable } from "node:stream";
import { visible, visibleLines } from "../../../base/common/visible.ts";

export type Console = {
  /** Writes to standard output; resolves when it accepts more data. */
  readonly out: (text: string | Uint8Array) => Promise<void>;
  readonly err: (text: string) => void;
  /** Standard input; undefined when there is none. */
  readonly input?: () => Readable;
  /**
   * Whether standard output is a terminal, so that colours, progress and questions are possible.
   */
  readonly isTerminal: boolean;
  /**
   * Asks a question on the terminal; null when this is not possible. An answer that is secret does
   * not appear there.
   */
  readonly ask: ((question: string, isSecret?: boolean) => Promise<string>) | null;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly cwd: string;
  /** Folder of the package, which contains bin/, conf/ and dist/. */
  readonly home: string;
  /**
   * Aborted by Ctrl-C, with an {@link Interrupted}, or when the reader of standard output closed
   * it.
   */
  readonly signal: AbortSignal;
  /** From now on SIGTERM and SIGHUP count as Ctrl-C, so that the command can clean up. */
  readonly catchTermination?: () => void;
  /** Adapts a hint to the way in which the user called the command. */
  readonly asCalled?: (text: string) => string;
};

const GREEN = "\u001b[32m";
const RED = "\u001b[31m";
const PLAIN = "\u001b[0m";

/** Prints text. On a terminal, escape sequences other than our colours are made visible. */
export async function say(console: Console, text: string): Promise<void> {
  await console.out(`${console.isTerminal ? withColours(visibleLines(text)) : text}\n`);
}

/** Prints why something was not done on standard error. Control characters are made visible. */
export function sayError(console: Console, text: string): void {
  console.err(`${visibleLines(text)}\n`);
}

function withColours(text: string): string {
  return [GREEN, RED, PLAIN].reduce((all, one) => all.replaceAll(visible(one), one), text);
}

/**
 * Prints a line with names that other users chose. On a terminal, control characters are made
 * visible, so that it stays one line of text. Programs get names unchanged, since they may pass
 * them back to a command.
 */
export async function sayNames(console: Console, line: string): Promise<void> {
  await console.out(`${forReader(console, line)}\n`);
}

export function forReader({ isTerminal }: Console, line: string): string {
  return isTerminal ? visible(line) : line;
}

/** Exit code of a failed command: Alluxio's -1, which a shell sees as 255. */
export const EXIT_FAILED = 255;
export const EXIT_OK = 0;
/** Exit code after Ctrl-C. */
export const EXIT_INTERRUPTED = 130;

/** The reason of a command that Ctrl-C ended. */
export class Interrupted extends Error {
  override readonly name = "Interrupted";

  constructor() {
    super("interrupted");
  }
}

export function isInterrupted({ signal }: Console): boolean {
  return signal.reason instanceof Interrupted;
}

export function green(console: Console, text: string): string {
  return console.isTerminal ? `${GREEN}${text}${PLAIN}` : text;
}

export function red(console: Console, text: string): string {
  return console.isTerminal ? `${RED}${text}${PLAIN}` : text;
}
