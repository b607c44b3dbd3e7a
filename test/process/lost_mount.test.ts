/**
 * The disk of a mounted folder hangs under renames and removals, and is replaced after `umount -l`.
 * The changes are made on the new mount without a restart, and spare files of others.
 * @module
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { closeSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, before, describe, test } from "node:test";
import { readMounts } from "../../src/base/world/mount_table.ts";
import { FileSystem } from "../../src/client/file_system.ts";
import { detach, mount } from "../../src/front_ends/fuse/kernel/mount_point.ts";
import { LocalCluster } from "./local_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

const FILES = ["old", "gone", "taken", "tree/a", "tree/below/b", "folder/c"];

/** System calls of a process that wait for a mount of FUSE. */
function hangingCount(pid: number): number {
  const waits = readdirSync(`/proc/${pid}/task`).map((task) =>
    readFileSync(`/proc/${pid}/task/${task}/wchan`, "utf8"),
  );
  return waits.filter((wait) => /fuse|request_wait_answer/.test(wait)).length;
}

describe("a hanging mount that is replaced", { skip: reasonNotToMount() }, () => {
  let cluster: LocalCluster;
  let files: FileSystem;
  let device: number | null = null;
  let folder = "";

  before(async () => {
    cluster = await LocalCluster.start({ masters: 1, workers: 1 });
    files = await FileSystem.connect({ masters: cluster.masters });
  });
  after(async () => {
    if (device !== null) closeSync(device);
    for (const entry of readMounts()) if (entry.folder === folder) await detach(folder);
    await files?.close();
    await cluster?.stop();
  });

  test("gets the changes that hung, and those behind them", async () => {
    const disk = join(cluster.dir, "disk");
    for (const name of FILES) {
      mkdirSync(dirname(join(disk, name)), { recursive: true });
      writeFileSync(join(disk, name), name);
    }
    folder = join(cluster.dir, "store");
    mkdirSync(folder);
    execFileSync("mount", ["--bind", disk, folder]);
    await files.mount("/store", folder);
    for await (const _ of files.listStatus("/store", { isRecursive: true }));
    device = await mount({ folder, source: "hanging", isReadOnly: false });
    const changes = Promise.allSettled([
      files.rename("/store/old", "/store/new"),
      files.delete("/store/gone"),
      files.delete("/store/tree", { isRecursive: true, isUnchecked: true }),
      files.delete("/store/taken"),
    ]);
    // Changes that begin together share one system call.
    await cluster.until("they hang", async () => {
      const { pendingCount } = await files.admin.unfinishedInStores();
      return pendingCount === 4 && hangingCount(cluster.pid("master", 1)) > 0;
    });
    writeFileSync(join(disk, "taken"), "of others");
    await detach(folder);
    execFileSync("mount", ["--bind", disk, folder]);
    await files.rename("/store/new", "/store/folder/newest");
    await changes;
    const left = () => readdirSync(disk, { recursive: true }).sort().join(" ");
    await cluster.until("all are made", () => left() === "folder folder/c folder/newest taken");
    assert.equal(readFileSync(join(disk, "taken"), "utf8"), "of others");

    // The lost calls return now, and meet new files at their names.
    for (const name of ["old", "gone"]) writeFileSync(join(disk, name), "of others");
    closeSync(device);
    device = null;
    await cluster.until("they return", () => hangingCount(cluster.pid("master", 1)) === 0);
    await files.delete("/store/folder/c");
    assert.equal(left(), "folder folder/newest gone old taken");
  });
});
