/**
 * With write-back, the under store has a file when `fsync` returns, and has new files before a
 * delete takes older ones.
 * @module
 */
import assert from "node:assert/strict";
import { mkdir, readdir, readFile, unlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, test } from "node:test";
import { useMount } from "./mounted_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

describe("write-back on a mount", { skip: reasonNotToMount() }, () => {
  const mounted = useMount(["-Dalluxio.user.file.writetype.default=ASYNC_THROUGH"]);
  const { at, open } = mounted;
  const inStore = async (path: string) => join((await mounted.files.getStatus("/")).ufsPath, path);
  const stored = async (path: string) => readFile(await inStore(path), "utf8");

  test("fsync and fdatasync store each version", async () => {
    const log = await open(at("/log"), "a");
    for (let lines = 1; lines <= 6; lines++) {
      await log.write("line\n");
      await (lines % 2 === 0 ? log.sync() : log.datasync());
      assert.equal(await stored("/log"), "line\n".repeat(lines));
    }
  });

  test("fsync stores what another descriptor has closed", async () => {
    await writeFile(at("/closed"), "bytes", { mode: 0o444 });
    await (await open(at("/closed"), "r")).sync();
    assert.equal(await stored("/closed"), "bytes");
  });

  test("fsync of a directory stores the closed files below it, and no others", async () => {
    const delayed = { writeType: "ASYNC_THROUGH", persistWaitMs: 3_600_000 } as const;
    for (const path of ["/run/a", "/run/part/b", "/runs/c"])
      await mounted.files.writeFile(path, path, delayed);
    await writeFile(at("/run/d"), "/run/d");
    await (await open(at("/run/open"), "w")).write("not closed");
    await (await open(at("/run"), "r")).sync();
    for (const path of ["/run/a", "/run/part/b", "/run/d"]) assert.equal(await stored(path), path);
    await assert.rejects(stored("/runs/c"), { code: "ENOENT" });
  });

  test("fsync fails as long as the file is in a name conflict", async () => {
    const file = await open(at("/taken"), "w");
    await file.write("ours");
    await writeFile(await inStore("/taken"), "of an external writer");
    await assert.rejects(file.sync(), { code: "EIO" });
    await assert.rejects(file.sync(), { code: "EIO" });
    const directory = await open(at("/"), "r");
    await assert.rejects(directory.sync(), { code: "EIO" });
    await mkdir(at("/apart"));
    await (await open(at("/apart"), "r")).sync();
    assert.equal(await stored("/taken"), "of an external writer");
    const aside = (await readdir(await inStore("/"))).find((name) => name.startsWith(".taken."));
    await mounted.files.rename(`/${aside}`, "/resolved");
    await file.sync();
    assert.equal(await stored("/resolved"), "ours");
  });

  test("a compaction never leaves the store without data", async () => {
    await mkdir(at("/table"));
    await mounted.files.writeFile("/table/0", "rows", { writeType: "CACHE_THROUGH" });
    for (let version = 1; version <= 5; version++) {
      await writeFile(at(`/table/${version}`), "rows");
      await unlink(at(`/table/${version - 1}`));
      assert.deepEqual(await readdir(await inStore("/table")), [`${version}`]);
    }
  });
});
