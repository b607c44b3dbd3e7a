/**
 * A new cluster loses its three disks at once, in the middle of its work: that of the master, the
 * worker's, and the under store's. They are real file systems, which keep only what was synced.
 * @module
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "./local_cluster.ts";
import { LoopDisk, reasonForNoDisk } from "./loop_disk.ts";

const BLOCK_BYTES = 256 * 1024;
const TYPES = ["THROUGH", "CACHE_THROUGH", "ASYNC_THROUGH", "MUST_CACHE"] as const;
const LENGTHS = [0, 100, 2 * BLOCK_BYTES + 1];

/** What was acknowledged of each path; null for one that was removed. */
type Acknowledged = Map<string, Buffer | null>;

/** Writes files, and renames or removes some, until a call fails. */
async function work(
  files: FileSystem,
  writeType: (typeof TYPES)[number],
  acknowledged: Acknowledged,
  signal: AbortSignal,
): Promise<void> {
  for (let turn = 0; ; turn++) {
    const path = `/${writeType}/${turn % 5}/${turn}`;
    const bytes = Buffer.alloc(LENGTHS[turn % LENGTHS.length] ?? 0, path);
    await files.writeFile(path, bytes, { writeType, signal });
    if (turn % 4 === 0) {
      await files.rename(path, `${path} moved`, { signal });
      acknowledged.set(path, null).set(`${path} moved`, bytes);
    } else if (turn % 4 === 1) {
      await files.delete(path, { signal });
      acknowledged.set(path, null);
    } else acknowledged.set(path, bytes);
  }
}

describe("a power cut", { skip: reasonForNoDisk() }, () => {
  let top: string;
  let cluster: LocalCluster;
  const disks: LoopDisk[] = [];
  const stored = (path: string) => join(top, "store", "root", path);
  const connect = () =>
    FileSystem.connect({ masters: cluster.masters, blockSizeBytes: BLOCK_BYTES });
  const unmount = (disk: LoopDisk) => cluster.until("the disk is free", () => disk.unmount());

  before(async () => {
    top = mkdtempSync(join(tmpdir(), "rockpool-power-"));
    for (const name of ["master", "cache", "store"]) disks.push(new LoopDisk(join(top, name)));
    mkdirSync(stored("/"));
    execFileSync("sync", ["--file-system", stored("/")]);
    cluster = await LocalCluster.start({
      ...{ masters: 1, workers: 1, parent: join(top, "master") },
      definitions: [
        `alluxio.master.mount.table.root.ufs=${stored("")}`,
        "alluxio.worker.tieredstore.levels=2",
        `alluxio.worker.tieredstore.level0.dirs.path=${join(top, "ram")}`,
        "alluxio.worker.tieredstore.level1.alias=SSD",
        `alluxio.worker.tieredstore.level1.dirs.path=${join(top, "cache", "tier")}`,
        "alluxio.worker.tieredstore.level1.dirs.quota=1GB",
        "rockpool.worker.block.sync.enabled=true",
      ],
    });
  });
  after(async () => {
    try {
      await cluster?.stop();
    } finally {
      for (const disk of disks) disk.detach();
      rmSync(top, { recursive: true });
    }
  });

  async function cutAndStart(onCut: () => Promise<unknown>): Promise<void> {
    const pids = [cluster.pid("master", 1), cluster.pid("worker", 1)];
    for (const pid of pids) process.kill(pid, "SIGSTOP");
    for (const disk of disks) disk.cut();
    for (const pid of pids) process.kill(pid, "SIGKILL");
    await onCut();
    rmSync(join(top, "ram"), { recursive: true });
    for (const disk of disks) await unmount(disk);
    for (const disk of disks) disk.mount();
    await cluster.startAll();
  }

  test("takes nothing that was acknowledged, and the metadata is rebuilt", async () => {
    const acknowledged: Acknowledged = new Map();
    const aborter = new AbortController();
    const writing = await connect();
    const lanes = TYPES.map((type) => work(writing, type, acknowledged, aborter.signal));
    const hasAll = () => TYPES.every((type) => acknowledged.has(`/${type}/1/11`));
    await Promise.race([...lanes, cluster.until("each type has files", hasAll)]);
    await cutAndStart(async () => {
      aborter.abort();
      await Promise.allSettled([...lanes, writing.close()]);
    });
    assert.match(cluster.log("master", 1), /rebuilt from the journal.*was mounted again/);

    const files = await connect();
    try {
      for (const [path, bytes] of acknowledged) {
        assert.equal(await files.exists(path), bytes !== null, path);
        if (bytes === null) continue;
        assert.ok(bytes.equals(await files.readFile(path)), path);
        if (path.startsWith("/MUST_CACHE")) continue;
        await cluster.until(path, async () => (await files.getStatus(path)).isPersisted);
        assert.ok(bytes.equals(readFileSync(stored(path))), path);
      }
    } finally {
      await files.close();
    }
  });

  test("leaves a changed mode in the store", async () => {
    const files = await connect();
    await files.writeFile("/private", "text", { writeType: "THROUGH" });
    await files.setAttribute("/private", { mode: 0o600 });
    await cutAndStart(() => files.close());
    assert.equal(statSync(stored("/private")).mode & 0o777, 0o600);
  });

  test("keeps a rename that a repeated attempt has found done", async () => {
    const [, , store] = disks;
    assert.ok(store !== undefined);
    const files = await connect();
    await files.writeFile("/again/old/file", "text", { writeType: "THROUGH" });
    await assert.rejects(files.getStatus("/again/new"));
    store.cut();
    const renamed = files.rename("/again/old", "/again/new");
    await cluster.until("it has failed", () => /again\/old.*EIO/.test(cluster.log("master", 1)));
    // As if that attempt had come as far as its sync.
    cluster.kill("master", 1, "SIGSTOP");
    await unmount(store);
    store.mount();
    renameSync(stored("/again/old"), stored("/again/new"));
    cluster.kill("master", 1, "SIGCONT");
    await renamed;
    await cutAndStart(() => files.close());
    assert.deepEqual(readdirSync(stored("/again")), ["new"]);
  });
});
