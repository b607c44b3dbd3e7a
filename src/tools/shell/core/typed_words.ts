/**
 * Node reads bytes of a command line that are not UTF-8 as U+FFFD, so that different names become
 * one. Linux still has the bytes.
 * @module
 */
import { isUtf8 } from "node:buffer";
import { existsSync, readFileSync } from "node:fs";
import { RockpoolError } from "../../../base/common/errors.ts";
import { visible } from "../../../base/common/visible.ts";

const COMMAND_LINE = "/proc/self/cmdline";

/** @throws RockpoolError INVALID_ARGUMENT for a word that this process got in another encoding */
export function requireUtf8(words: readonly string[]): void {
  if (!words.some((word) => word.includes("\uFFFD")) || !existsSync(COMMAND_LINE)) return;
  for (const typed of readFileSync(COMMAND_LINE, "latin1").split("\0")) {
    const bytes = Buffer.from(typed, "latin1");
    if (!isUtf8(bytes) && words.includes(bytes.toString()))
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `"${visible(bytes.toString())}" is not UTF-8`,
        "Set the terminal to UTF-8, or save the script in it",
      );
  }
}
