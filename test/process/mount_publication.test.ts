/**
 * Jobs that want opposite things of a file that is still open, side by side.
 * @module
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readdir, readFile } from "node:fs/promises";
import { describe, test } from "node:test";
import { useMount } from "./mounted_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

const MiB = 1024 * 1024;

describe("open files on a mount", { skip: reasonNotToMount() }, () => {
  const options = ["-o", "recover", "-Dalluxio.user.block.size.bytes.default=2MB"];
  const mounted = useMount(options, 1, { workerBytes: 16 * MiB });
  const { at, open, text } = mounted;

  test("after a crash, a closed partial output loses its name, and a lock or open log keeps it", async () => {
    const files = {
      lock: await open(at("/lock"), "wx"),
      log: await open(at("/log"), "w"),
      out: await open(at("/out"), "w"),
    };
    for (const [name, file] of Object.entries(files)) {
      await file.write("first");
      const isShown = async () => (await text(`/${name}`).catch(() => null)) === "first";
      await mounted.cluster.until("the timer has committed", isShown);
    }
    for (const file of Object.values(files)) await file.write("lost");
    process.kill(await mounted.pid(0), "SIGKILL");
    for (const file of Object.values(files)) await assert.rejects(file.sync(), { code: "EIO" });
    assert.deepEqual(await readdir(at("/")), ["lock", "log", "out"]);
    const reopened = await open(at("/log"), "a");
    for (const file of Object.values(files)) await assert.rejects(file.close(), { code: "EIO" });
    await mounted.cluster.until(
      "it is set aside",
      async () => !(await mounted.files.exists("/out")),
    );
    await reopened.write(", more");
    await reopened.close();
    const [lock, log, aside] = await readdir(at("/"));
    assert.deepEqual([lock, log, await text(`/${aside}`)], ["lock", "log", "first"]);
    assert.equal(await text("/log"), "first, more");
  });

  test("THROUGH evicts nothing, and still lets a file larger than the cache be patched", async () => {
    const { files } = mounted;
    await mounted.unmount(0);
    const hot = { writeType: "CACHE_THROUGH", blockSizeBytes: 2 * MiB } as const;
    await files.writeFile("/hot", randomBytes(10 * MiB), hot);
    for (const spoolSize of ["1GB", "4MB"]) {
      const through = "-Dalluxio.user.file.writetype.default=THROUGH";
      await mounted.mount(0, through, `-Drockpool.mount.spool.size=${spoolSize}`);
      const [file, bytes] = [await open(at("/out"), "w"), randomBytes(20 * MiB)];
      await file.writeFile(bytes);
      await file.write(bytes.fill("DONE", 0, 4), 0, 4, 0);
      await file.close();
      assert.ok(bytes.equals(await readFile((await files.getStatus("/out")).ufsPath)));
      await mounted.unmount(0);
    }
    const { blocks } = await files.getStatus("/hot");
    assert.ok(blocks.every(({ locations }) => locations.length === 1));
  });
});
