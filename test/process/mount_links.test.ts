/**
 * Links and special files on a mount.
 * @module
 */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { link, lstat, readlink, symlink, unlink, writeFile } from "node:fs/promises";
import { describe, test } from "node:test";
import { useMount } from "./mounted_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

describe("links and special files on a mount", { skip: reasonNotToMount() }, () => {
  const mounted = useMount();
  const { at, text } = mounted;

  test("the target outlasts the masters' record of the link", async () => {
    const { cluster, files } = mounted;
    const target = "../bücher/a b";
    await symlink(target, at("/link"));
    assert.equal(await readlink(at("/link")), target);
    assert.equal((await lstat(at("/link"))).size, Buffer.byteLength(target));
    await cluster.until("the link is persisted", async () => {
      return (await files.getStatus("/link")).persistence === "PERSISTED";
    });
    assert.equal((await cluster.cli("fs", "rm", "--alluxioOnly", "/link")).exit, 0);
    await files.rename("/link", "/loaded");
    assert.equal(await readlink(at("/loaded")), target);
  });

  test("a hard link publishes an open file once, and outlives its first name", async () => {
    const file = await mounted.open(at("/temporary"), "w");
    await file.write("commit");
    await link(at("/temporary"), at("/final"));
    await assert.rejects(link(at("/temporary"), at("/final")), { code: "EEXIST" });
    const [first, second] = [await file.stat(), await lstat(at("/final"))];
    assert.deepEqual([second.ino, second.nlink, await text("/final")], [first.ino, 2, "commit"]);
    await unlink(at("/temporary"));
    await file.write("ted");
    await file.close();
    assert.deepEqual([(await lstat(at("/final"))).nlink, await text("/final")], [1, "committed"]);
  });

  test("a file is truncated by either of its names", async () => {
    await writeFile(at("/one"), "linked");
    await link(at("/one"), at("/two"));
    // Node would open the file, and truncate its descriptor.
    const script = "import os; os.truncate('one', 5); os.truncate('two', 4)";
    execFileSync("python3", ["-c", script], { cwd: at("/") });
    assert.deepEqual([await text("/one"), await text("/two")], ["link", "link"]);
  });

  test("a process acts with its own groups, and makes a FIFO in a setgid directory", async () => {
    execFileSync("install", ["-d", "-g", "4000", "-m", "2770", at("/team")]);
    const make = (groups: string) =>
      spawnSync("setpriv", [
        "--reuid=4001",
        "--regid=4001",
        `--groups=${groups}`,
        "mkfifo",
        at("/team/pipe"),
      ]).status;
    assert.deepEqual([make("4002"), make("4000")], [1, 0]);
    const pipe = await lstat(at("/team/pipe"));
    assert.deepEqual([pipe.isFIFO(), pipe.uid, pipe.gid], [true, 4001, 4000]);
  });
});
