/**
 * A writer that stays open while an older copy of the journal is put back. Promise under test: its
 * file has the bytes that were written, or the write fails.
 * @module
 */
import assert from "node:assert/strict";
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { finished } from "node:stream/promises";
import { test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import type { FileOutStream } from "../../src/client/write/file_out_stream.ts";
import { LocalCluster } from "./local_cluster.ts";

const MIB = 1024 * 1024;
/** One MiB for each letter. */
const bytesOf = (letters: string) =>
  Buffer.concat([...letters].map((letter) => Buffer.alloc(MIB, letter)));
const write = (out: FileOutStream, letters: string) =>
  new Promise((done) => out.write(bytesOf(letters), done));

test("no writer completes a file whose blocks the masters have forgotten", async (t) => {
  const cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  const files = await FileSystem.connect({ masters: cluster.masters, blockSizeBytes: 2 * MIB });
  t.after(async () => {
    await files.close();
    await cluster.stop();
  });
  const [home, kept] = [join(cluster.dir, "master-1"), join(cluster.dir, "kept")];
  const restartAfterCopy = async (from: string, to: string) => {
    cluster.kill("master", 1, "SIGKILL");
    await cluster.until("the master ends", () => !cluster.isRunning("master", 1));
    for (const name of ["journal", "metastore"]) {
      rmSync(join(to, name), { recursive: true, force: true });
      cpSync(join(from, name), join(to, name), { recursive: true });
    }
    await cluster.startProcess("master", 1);
    await cluster.untilHealthy();
  };
  const untilCached = (path: string, count: number) =>
    cluster.until(`${path} has ${count} blocks`, async () => {
      const { blocks } = await files.getStatus(path);
      return blocks.filter(({ locations }) => locations.length > 0).length >= count;
    });
  const gap = await files.createFile("/gap", { writeType: "MUST_CACHE" });
  const again = await files.createFile("/again", { writeType: "ASYNC_THROUGH" });
  const both = await files.createFile("/both", { writeType: "CACHE_THROUGH" });
  await Promise.all([write(again, "aa"), write(both, "aa")]);
  await untilCached("/again", 1);

  await restartAfterCopy(home, kept);
  await Promise.all([write(gap, "aa"), write(again, "bb"), write(both, "bb")]);
  await Promise.all([untilCached("/gap", 1), untilCached("/again", 2)]);
  await restartAfterCopy(kept, home);

  const outcomeOf = async (out: FileOutStream) => {
    await finished(out.end(bytesOf("ccd")));
    const bytes = Buffer.from(await files.readFile(out.status.path));
    return bytes.filter((_, at) => at % MIB === 0).toString();
  };
  const outcomes = [gap, again, both].map((out) => outcomeOf(out).catch(({ status }) => status));
  assert.deepEqual(await Promise.all(outcomes), ["DATA_LOSS", "DATA_LOSS", "aabbccd"]);
  assert.deepEqual([gap.fate, again.fate], ["removed", "removed"]);
});
