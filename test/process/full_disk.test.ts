/**
 * Daemons that start on a disk without any room say which disk it is. A format needs none for the
 * metadata.
 * @module
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  statfsSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { after, before, describe, type TestContext, test } from "node:test";
import { loadConfiguration } from "../../src/base/conf/load.ts";
import { lockLmdb } from "../../src/base/kv/lmdb_lock.ts";
import { mountTmpfs, NO_TMPFS } from "../../src/base/world/tmpfs_fixture.ts";
import { formatMaster } from "../../src/daemon/journal/format.ts";
import { LocalCluster } from "./local_cluster.ts";

const CASES = [
  { kind: "master", name: "journal", freePages: 0 },
  { kind: "master", name: "metastore", freePages: 0 },
  { kind: "master", name: "metastore", freePages: 1 }, // enough for its lock
  { kind: "worker", name: "cache", freePages: 0 },
] as const;

/**
 * Mounts a tmpfs on a new folder until the test ends, or skips the test.
 * @param cleanUp runs when nothing is mounted there any more
 * @returns whether it is mounted
 */
function mountDisk(t: TestContext, folder: string, sizeMib: number, cleanUp: () => void): boolean {
  mkdirSync(folder);
  const unmount = mountTmpfs(folder, sizeMib * 2 ** 20);
  t.after(() => {
    unmount?.();
    cleanUp();
  });
  if (unmount === null) t.skip(NO_TMPFS);
  return unmount !== null;
}

function fill(folder: string, name: string, freePages = 0): void {
  const { bavail, bsize } = statfsSync(folder);
  writeFileSync(join(folder, name), Buffer.alloc((bavail - freePages) * bsize));
}

describe("a start on a full disk", () => {
  let cluster: LocalCluster;
  before(async () => {
    cluster = await LocalCluster.start({ masters: 1, workers: 1 });
    assert.equal((await cluster.cli("local", "stop", "--dir", cluster.dir)).exit, 0);
  });
  after(() => cluster?.stop());

  for (const { kind, name, freePages } of CASES)
    test(`names the ${name} of a ${kind}, with ${freePages} free pages`, async (t) => {
      const folder = join(cluster.dir, `${kind}-1`, name);
      const aside = `${folder}.aside`;
      renameSync(folder, aside);
      const putBack = () => {
        rmSync(folder, { recursive: true });
        renameSync(aside, folder);
      };
      if (!mountDisk(t, folder, 8, putBack)) return;
      // The log is large, and the start fails before it is read.
      const filter = (path: string) => !basename(path).startsWith("wal-");
      cpSync(aside, folder, { recursive: true, filter });
      fill(folder, "filling", freePages);
      await assert.rejects(cluster.startProcess(kind, 1));
      const said =
        cluster
          .log(kind, 1)
          .match(/cannot start: .*/g)
          ?.at(-1) ?? "";
      assert.ok(said.includes(`The disk is full: cannot write ${folder}/`), said);
      assert.match(said, /remedy="Free some room on that disk/);
    });
});

const configurationAt = (home: string) =>
  loadConfiguration({ kind: "master", definitions: [], variables: {}, home }).configuration;

test("a format removes metadata that fills its disk, unless a master has it", async (t) => {
  const home = mkdtempSync(join(tmpdir(), "rockpool-full-"));
  const folder = join(home, "metastore");
  if (!mountDisk(t, folder, 1, () => rmSync(home, { recursive: true }))) return;
  const configuration = configurationAt(home);
  const unlock = lockLmdb(folder);
  fill(folder, "store.mdb");
  await assert.rejects(formatMaster(configuration, 1), /metadata folder .* is open in/);
  unlock();
  fill(folder, "incoming.mdb");
  await formatMaster(configuration, 1);
  assert.deepEqual(readdirSync(folder), []);
});

test("a format leaves the journal if the metadata cannot be removed", async (t) => {
  const home = mkdtempSync(join(tmpdir(), "rockpool-full-"));
  const folder = join(home, "metastore");
  if (!mountDisk(t, folder, 1, () => rmSync(home, { recursive: true }))) return;
  const configuration = configurationAt(home);
  const [journal = ""] = await formatMaster(configuration, 1);
  const before = readdirSync(journal);
  execFileSync("mount", ["-o", "remount,ro", folder]);
  await assert.rejects(formatMaster(configuration, 2), /EROFS/);
  assert.deepEqual(readdirSync(journal), before);
});
