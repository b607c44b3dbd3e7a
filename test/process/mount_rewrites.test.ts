/**
 * What others see of a file that a slow program rewrites or preallocates.
 * @module
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { readFile } from "node:fs/promises";
import { describe, test } from "node:test";
import { promisify } from "node:util";
import { useMount } from "./mounted_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

describe("rewrites on a mount", { skip: reasonNotToMount() }, () => {
  const mounted = useMount(["-Drockpool.mount.commit.interval=50ms"]);
  const { at, open, text } = mounted;
  const shows = (path: string, wanted: string) =>
    mounted.cluster.until(
      `${path} has "${wanted}"`,
      async () => (await text(path).catch(() => null)) === wanted,
    );

  test("the old version stays until the close, while a new file can be followed", async () => {
    await mounted.files.writeFile("/report", "old");
    const report = await open(at("/report"), "w");
    await report.write("first half");
    const log = await open(at("/log"), "w");
    for (const shown of ["x", "xx", "xxx"]) {
      await log.write("x");
      await shows("/log", shown);
    }
    assert.equal(await text("/report"), "old");
    await Promise.all([report.close(), log.close()]);
    assert.equal(await text("/report"), "first half");
  });

  test("a new file is followed if it has holes, and not once it is overwritten", async () => {
    const patched = await open(at("/patched"), "w");
    for (const pass of ["aaa", "b"]) await patched.write(pass, 0);
    const log = await open(at("/later"), "w");
    await log.write("x");
    await shows("/later", "x");
    assert.notEqual(await text("/patched").catch(() => null), "baa");
    const sparse = await open(at("/sparse"), "w");
    for (const pass of ["x", "y"]) await sparse.write(pass, 2);
    await mounted.cluster.until(
      "others can write to it",
      async () => (await mounted.files.getStatus("/sparse")).isCompleted,
    );
    await Promise.all([patched, log, sparse].map((file) => file.close()));
    assert.equal(await text("/patched"), "baa");
  });

  test("fallocate extends a file, and keeps its bytes", async () => {
    const fallocate = (...words: string[]) =>
      promisify(execFile)("fallocate", [...words, at("/f")]);
    await mounted.files.writeFile("/f", "abc");
    await fallocate("-l", "2");
    await fallocate("--keep-size", "-l", "9");
    assert.equal(await text("/f"), "abc");
    await fallocate("-o", "1", "-l", "4");
    assert.equal(await text("/f"), "abc\0\0");
    await assert.rejects(fallocate("--punch-hole", "-l", "1"), /supported/);
  });

  test("a rewrite that overflows the spool and is read back shows only at its close", async () => {
    await mounted.unmount(0);
    await mounted.mount(0, "-Drockpool.mount.spool.size=2MB");
    for (const flags of ["w+", "r+"]) {
      const [old, bytes] = [randomBytes(5_000_000), randomBytes(5_000_000)];
      await mounted.files.writeFile("/model", old, { isOverwrite: true });
      const file = await open(at("/model"), flags);
      for (const pass of [Buffer.alloc(bytes.length), bytes])
        await file.write(pass, 0, pass.length, 0);
      assert.ok(bytes.equals(await readFile(at("/model"))), flags);
      assert.ok(old.equals(await mounted.files.readFile("/model")), flags);
      await file.close();
      assert.ok(bytes.equals(await mounted.files.readFile("/model")), flags);
    }
  });

  test("the old version stays when the mount dies after its spool has overflowed", async () => {
    await mounted.files.writeFile("/weights", "old", { writeType: "THROUGH" });
    const file = await open(at("/weights"), "w");
    for (const pass of "ab") await file.write(pass.repeat(5_000_000), 0);
    process.kill(await mounted.pid(0), "SIGKILL");
    await assert.rejects(file.close());
    assert.equal(await text("/weights"), "old");
    assert.equal(
      await readFile((await mounted.files.getStatus("/weights")).ufsPath, "utf8"),
      "old",
    );
  });

  test("a write-through with a patched header needs no spool, and is stored as one version", async () => {
    await mounted.unmount(0);
    const options = [
      "alluxio.user.file.writetype.default=THROUGH",
      "rockpool.mount.commit.interval=1h",
      "rockpool.mount.spool.size=1",
    ];
    await mounted.mount(0, ...options.map((option) => `-D${option}`));
    for (const flags of ["wx", "w"]) {
      const [file, bytes] = [await open(at("/sound"), flags), randomBytes(3_500_000)];
      await file.writeFile(bytes);
      await file.write(bytes.fill("RIFF", 0, 4), 0, 4, 0);
      await file.close();
      const { revision, ufsPath } = await mounted.files.getStatus("/sound");
      assert.equal(revision, 0);
      assert.ok(bytes.equals(await readFile(ufsPath)));
    }
  });
});
