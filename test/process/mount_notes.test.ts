/**
 * A mount's notes of unfinished files, on a real disk that is full or loses its power.
 * @module
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { finishOthers, UnfinishedFiles } from "../../src/fuse/unfinished.ts";
import { LoopDisk, reasonForNoDisk } from "./loop_disk.ts";

const skip = reasonForNoDisk();
const aside = (id: bigint, back: string) => ({ id, user: "ann", hidden: ".hidden", back });

test("a durable note outlasts a power cut, also after one that was cut off", {
  skip,
}, async (t) => {
  const top = mkdtempSync(join(tmpdir(), "rockpool-notes-"));
  const disk = new LoopDisk(join(top, "disk"));
  t.after(() => {
    disk.detach();
    rmSync(top, { recursive: true });
  });
  const folder = join(disk.folder, "spool", "unfinished");
  const notes = await UnfinishedFiles.open(folder, "c");
  const filler = join(disk.folder, "filler");
  spawnSync("fallocate", ["--length", "3G", filler]); // takes what there is
  assert.equal(notes.beginDurably(aside(1n, "/long".repeat(100_000))), false);
  rmSync(filler);
  assert.equal(notes.beginDurably(aside(2n, "/f")), true);
  disk.cut();
  notes.close();
  assert.ok(disk.unmount());
  disk.mount();
  const ids: bigint[] = [];
  await finishOthers(folder, "c", async ({ id }) => void ids.push(id));
  assert.deepEqual(ids, [2n]);
});
