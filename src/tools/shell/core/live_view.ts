/**
 * Tables that a command redraws until Ctrl-C.
 * @module
 */
import { parseDurationMs } from "../../../base/common/units.ts";
import { type ParsedArguments, UsageError } from "./arguments.ts";
import type { Console } from "./console.ts";

const CLEAR_SCREEN = "\u001b[H\u001b[J";
const DURATION_MS = { min: 100, max: 86_400_000 };

/** Null without the option. */
export function durationOption(given: ParsedArguments, name: string): number | null {
  const text = given.value(name);
  if (text === undefined) return null;
  const ms = parseDurationMs(text) ?? 0;
  if (ms >= DURATION_MS.min && ms <= DURATION_MS.max) return ms;
  throw new UsageError(`Option --${name} is "${text}": give a time from 100ms to 24h, such as 5s`);
}

export function formatMs(ms: number | null): string {
  if (ms === null || ms === 0) return "-";
  return ms >= 1000 ? `${(ms / 1000).toFixed(1)}s` : `${ms.toFixed(ms >= 100 ? 0 : 1)}ms`;
}

export function formatBytes(bytes: number): string {
  if (bytes < 1024) return bytes === 0 ? "-" : `${Math.round(bytes)}B`;
  const power = Math.min(5, Math.floor(Math.log2(bytes) / 10));
  return `${(bytes / 1024 ** power).toFixed(1)}${"BKMGTP"[power]}`;
}

/** Replaces the screen of a terminal. Elsewhere, frames follow each other. */
export function drawFrame(console: Console, lines: readonly string[]): Promise<void> {
  const text = `${lines.join("\n")}\n`;
  return console.out(console.isTerminal ? CLEAR_SCREEN + text : `${text}\n`);
}
