import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { BlockDisks } from "./block_disks.ts";

const NOT_MOUNTED = /which is not mounted/;

/** A folder of blocks, spelled as by default, whose noted disk is not mounted. */
function withoutDisk(t: TestContext) {
  const top = mkdtempSync(join(tmpdir(), "rockpool-disks-"));
  t.after(() => rmSync(top, { recursive: true }));
  const [file, point] = [join(top, "disks.json"), join(top, "ssd")];
  const folder = join(point, "/alluxioworker/");
  mkdirSync(point);
  writeFileSync(file, JSON.stringify({ version: 1, disks: { [folder]: point } }));
  return { file, point, folder, start: () => new BlockDisks(file, [folder]) };
}

test("no directory is made in a folder whose disk is not mounted", async (t) => {
  const { point, folder, start } = withoutDisk(t);
  await assert.rejects(start().disk.makeDirectory(join(folder, "overflow"), 0o700), NOT_MOUNTED);
  assert.deepEqual(readdirSync(point), []);
});

test("a folder left below the mount point is refused until the notes are removed", async (t) => {
  const { file, folder, start } = withoutDisk(t);
  mkdirSync(join(folder, "temp"), { recursive: true });
  await start().note([folder]);
  await assert.rejects(start().require(folder), NOT_MOUNTED);
  rmSync(file);
  await start().require(folder);
});
