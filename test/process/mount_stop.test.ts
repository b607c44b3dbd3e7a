/**
 * What a mount that is stopped does with files that programs still write.
 * @module
 */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdir, readdir, readFile, symlink, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { describe, test } from "node:test";
import { mountAt } from "../../src/front_ends/fuse/kernel/mount_point.ts";
import { useMount } from "./mounted_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

const WRITE_TYPES = ["ASYNC_THROUGH", "CACHE_THROUGH", "THROUGH", "MUST_CACHE"];
const LARGE = "n".repeat(1_500_000);

/** Writes a file anew until that fails. */
const ENDLESS_WRITER = `open(F, ">", $ARGV[0]); syswrite(F, "n"); syswrite(STDOUT, "begun");
  select(undef, undef, undef, 0.01) while syswrite(F, "n");`;

/** A file's old text, how it is opened, and what is written. */
const WRITES = {
  appended: ["old", "a", "new"],
  changed: ["old", "r+", "n"],
  emptied: ["old", "w", ""],
  large: ["old", "w", LARGE],
  log: [null, "a", "new"],
  made: [null, "w", "half"],
  madeEmpty: [null, "w", ""],
  madeLarge: [null, "w", LARGE],
} as const;

const LEFT = {
  appended: "oldnew",
  changed: "old",
  "changed.unfinished": "nld",
  emptied: "old",
  large: "old",
  "large.unfinished": LARGE.length,
  log: "new",
  "made.unfinished": "half",
  "madeLarge.unfinished": LARGE.length,
};

describe("a mount that is stopped", { skip: reasonNotToMount() }, () => {
  const mounted = useMount(["-Drockpool.mount.commit.interval=1h"], 3);
  const { at, open, text } = mounted;
  const withoutNumber = (name: string) => name.replace(/-\d+$/, "");

  test("SIGTERM replaces no file by a half-written one, and keeps the new bytes", async () => {
    const { cluster, files } = mounted;
    for (const type of WRITE_TYPES)
      await files.setPathDefaults(
        `/${type}`,
        new Map([["alluxio.user.file.writetype.default", type]]),
      );
    await mounted.mountAgain(0); // reads the defaults
    const pid = await mounted.pid(0);
    const writers = [];
    for (const type of WRITE_TYPES) {
      await mkdir(at(type));
      for (const [name, [old, flags, written]] of Object.entries(WRITES)) {
        if (old !== null) await writeFile(at(`${type}/${name}`), old);
        const writer = await open(at(`${type}/${name}`), flags);
        await writer.write(written);
        writers.push(writer);
      }
    }
    process.kill(pid, "SIGTERM");
    await cluster.until("the mount gives files up", () => mounted.log().includes("writeLost"));
    for (const writer of writers) await assert.rejects(writer.close());
    await cluster.until("the process has ended", () => !existsSync(`/proc/${pid}`));
    assert.doesNotMatch(mounted.log(), /FATAL/);
    for (const type of WRITE_TYPES) {
      const left: Record<string, string | number> = {};
      for await (const { name, path } of files.listStatus(`/${type}`)) {
        const found = await text(path);
        left[withoutNumber(name)] = found.length > 100 ? found.length : found;
      }
      assert.deepEqual(left, LEFT, type);
      assert.match(mounted.log(), new RegExp(`writeLost path=/${type}/large .*\\n.*unfinished-`));
      if (type === "MUST_CACHE") continue;
      await cluster.until(`the store has the files of ${type}`, async () => {
        const names = await readdir(join(cluster.dir, "underFSStorage", type)).catch(() => []);
        return names.map(withoutNumber).sort().join() === Object.keys(LEFT).join();
      });
    }
  });

  for (const flags of ["-f", "-fl"])
    test(`umount ${flags} replaces no file by a half-written one`, async (t) => {
      const pid = await mounted.pid(2);
      t.after(() => mounted.mount(2));
      await writeFile(at("forced", 2), "old");
      const writer = spawn("perl", ["-e", ENDLESS_WRITER, at("forced", 2)]);
      const ended = once(writer, "exit");
      await once(writer.stdout, "data");
      // The mount goes on when the writer has left, so that the folder is no longer busy.
      process.kill(pid, "SIGSTOP");
      spawnSync("umount", ["-i", "-c", flags, at("", 2)]);
      await ended;
      process.kill(pid, "SIGCONT");
      await mounted.cluster.until("the process has ended", () => !existsSync(`/proc/${pid}`));
      assert.equal(await text("/forced"), "old");
    });

  test("umount -fl keeps a file that a shell has emptied for a command that waits", async (t) => {
    const pid = await mounted.pid(2);
    t.after(() => mounted.mount(2));
    await writeFile(at("waiting", 2), "old");
    const shell = spawn("sh", ["-c", `exec perl -e 'warn; <STDIN>' >"$0"`, at("waiting", 2)]);
    t.after(() => shell.kill());
    await once(shell.stderr, "data");
    spawnSync("umount", ["-i", "-c", "-fl", at("", 2)]);
    await mounted.cluster.until("the process has ended", () => !existsSync(`/proc/${pid}`));
    assert.equal(await text("/waiting"), "old");
  });

  test("the end of a lazy unmount leaves a later mount on the folder alone", async () => {
    const pid = await mounted.pid(2);
    const early = await open(at("early", 2), "w");
    assert.equal((await mounted.unmount(2, "--lazy")).exit, 0);
    await mounted.mount(2);
    const late = await open(at("late", 2), "w");
    await late.write("late");
    await early.close();
    await mounted.cluster.until("the process has ended", () => !existsSync(`/proc/${pid}`));
    assert.notEqual(mountAt(at("", 2)), null);
    await late.close();
    assert.equal(await text("/late"), "late");
  });

  test("a folder may be named through links", async () => {
    const { cluster, at, cli } = mounted;
    const folder = at("", 1);
    const link = join(cluster.dir, "link");
    await symlink(dirname(folder), join(cluster.dir, "above"));
    await symlink(`above/${basename(folder)}`, link);
    assert.equal((await cli("unmount", link)).exit, 0);
    assert.equal(mountAt(folder), null);
    assert.equal((await cli("mount", "/", link)).exit, 0);
    assert.notEqual(mountAt(folder), null);
  });

  test("unmount fails when a commit that it waits for is lost", async () => {
    const { cluster, files } = mounted;
    const path = at("lost", 1);
    await writeFile(path, "old");
    const file = await open(path, "r+");
    // The close of an inherited descriptor does not wait while its opener has that inode open.
    if (mountAt(dirname(at("lost", 0))) === null) await mounted.mount(0);
    const other = await open(at("lost", 0), "r+");
    const cat = spawn("cat", { stdio: ["pipe", file.fd, "inherit"] });
    await file.close();
    cat.stdin?.write("n");
    await cluster.until("it has written", async () => (await readFile(path, "utf8")) === "nld");
    await files.writeFile("/theirs", "theirs");
    cluster.kill("worker", 1, "SIGSTOP");
    cat.stdin?.end();
    await once(cat, "exit");
    await other.close();
    const unmounted = mounted.unmount(1);
    await cluster.until("the folder is free", () => mountAt(dirname(path)) === null);
    await files.rename("/theirs", "/lost", { isOverwrite: true });
    cluster.kill("worker", 1, "SIGCONT");
    const { exit, stdout, stderr } = await unmounted;
    assert.notEqual(exit, 0, stdout);
    assert.match(stderr, /is unmounted, but the cluster did not take 1 file/);
  });
});

describe("a mount whose cluster is away", { skip: reasonNotToMount() }, () => {
  const mounted = useMount([], 2);

  test("ends by SIGTERM, and by unmount", async () => {
    const { cluster, at } = mounted;
    const pids = [await mounted.pid(0), await mounted.pid(1)] as const;
    // The kernel no longer knows the attributes of the folders.
    for (const host of [0, 1]) await mkdir(at(`made${host}`, host));
    cluster.kill("master", 1, "SIGKILL");
    process.kill(pids[0], "SIGTERM");
    await cluster.until("the process has ended", () => !existsSync(`/proc/${pids[0]}`));
    assert.equal((await mounted.unmount(1)).exit, 0);
    assert.deepEqual([mountAt(at("", 0)), mountAt(at("", 1))], [null, null]);
    assert.doesNotMatch(mounted.log(), /requestFailed|stopTookTooLong/);
  });
});
