/**
 * What others see of a file that a slow program rewrites or preallocates.
 * @module
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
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

  test("with follow_rewrites, a rewritten log can be followed", async () => {
    await mounted.unmount(0);
    await mounted.mount(0, "-o", "follow_rewrites");
    await (await open(at("/report"), "w")).write("line");
    await shows("/report", "line");
  });
});
