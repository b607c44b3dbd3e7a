/**
 * Daemons that start on a disk without any room say which disk it is. A format needs none for the
 * metadata.
 * @module
 */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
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
import { after, before, describe, test } from "node:test";
import { loadConfiguration } from "../../src/conf/load.ts";
import { formatMaster } from "../../src/daemon/journal/format.ts";
import { lockLmdb } from "../../src/kv/lmdb_lock.ts";
import { LocalCluster } from "./local_cluster.ts";

const CASES = [
  { kind: "master", name: "journal", freePages: 0 },
  { kind: "master", name: "metastore", freePages: 0 },
  { kind: "master", name: "metastore", freePages: 1 }, // enough for its lock
  { kind: "worker", name: "cache", freePages: 0 },
] as const;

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
      mkdirSync(folder);
      const isMounted =
        spawnSync("mount", ["-t", "tmpfs", "-o", "size=8m", "tmpfs", folder]).status === 0;
      t.after(() => {
        if (isMounted) execFileSync("umount", ["--lazy", folder]);
        rmSync(folder, { recursive: true });
        renameSync(aside, folder);
      });
      if (!isMounted) return t.skip("this user may not mount a tmpfs");
      // The log is large, and the start fails before it is read.
      const filter = (path: string) => !basename(path).startsWith("wal-");
      cpSync(aside, folder, { recursive: true, filter });
      const { bavail, bsize } = statfsSync(folder);
      writeFileSync(join(folder, "filling"), Buffer.alloc((bavail - freePages) * bsize));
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

test("a format removes metadata that fills its disk, unless a master has it", async (t) => {
  const home = mkdtempSync(join(tmpdir(), "rockpool-full-"));
  const folder = join(home, "metastore");
  mkdirSync(folder);
  const isMounted =
    spawnSync("mount", ["-t", "tmpfs", "-o", "size=1m", "tmpfs", folder]).status === 0;
  t.after(() => {
    if (isMounted) execFileSync("umount", ["--lazy", folder]);
    rmSync(home, { recursive: true });
  });
  if (!isMounted) return t.skip("this user may not mount a tmpfs");
  const fill = (name: string) => {
    const { bavail, bsize } = statfsSync(folder);
    writeFileSync(join(folder, name), Buffer.alloc(bavail * bsize));
  };
  const { configuration } = loadConfiguration({
    kind: "master",
    definitions: [],
    variables: {},
    home,
  });
  const unlock = lockLmdb(folder);
  fill("store.mdb");
  await assert.rejects(formatMaster(configuration, 1), /metadata folder .* is open in/);
  unlock();
  fill("incoming.mdb");
  await formatMaster(configuration, 1);
  assert.deepEqual(readdirSync(folder), []);
});
