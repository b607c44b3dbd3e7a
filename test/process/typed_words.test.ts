/**
 * Bytes of a command line, as a shell passes them to the program.
 * @module
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";

/** The error of a command that gets these bytes as its last word, and asks no master. */
function errorOf(bytes: string): string {
  const script = `exec "$0" bin/rockpool fs rm "$(printf '${bytes}')"`;
  return spawnSync("sh", ["-c", script, process.execPath], { encoding: "utf8" }).stderr;
}

test("a word that is not UTF-8 is refused, and does not name the file with U+FFFD", () => {
  assert.match(errorOf("M\\374ller"), /^"M\uFFFDller" is not UTF-8/);
  assert.match(errorOf("M\\357\\277\\275ller"), /must be absolute/);
});
