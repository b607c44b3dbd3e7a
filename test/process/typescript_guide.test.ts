/**
 * The examples of docs/guide/typescript.md run as one program, and print what their comments say.
 * @module
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { promisify } from "node:util";
import { LocalCluster } from "./local_cluster.ts";

const allOf = (text: string, pattern: RegExp) => text.match(pattern)?.join("") ?? "";

test("the examples of the TypeScript guide print what they say", async (t) => {
  const guide = readFileSync("docs/guide/typescript.md", "utf8");
  const program = allOf(guide, /(?<=^```js\n).*?(?=^```$)/gms);
  const expected = allOf(program, /(?<=console\.log.*; \/\/ ).*\n/g);
  assert.notEqual(expected, "");
  const cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  t.after(() => cluster.stop());
  const { stdout } = await promisify(execFile)(process.execPath, [
    "--input-type=module",
    `--eval=${program.replace(/(?<=masters: ")[^"]+/, cluster.masters.join())}`,
  ]);
  assert.equal(stdout, expected);
});
