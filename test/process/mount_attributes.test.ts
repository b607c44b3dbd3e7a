/**
 * Modes and times of files on a mount.
 * @module
 */
import assert from "node:assert/strict";
import { chmod, mkdir, readdir, stat, utimes, writeFile } from "node:fs/promises";
import { describe, test } from "node:test";
import { useMount } from "./mounted_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

describe("attributes on a mount", { skip: reasonNotToMount() }, () => {
  const mounted = useMount([], 2);
  const { at, open } = mounted;

  test("those that are set right after a file was emptied stay", async () => {
    for (let calls = 0; calls < 20; calls++) {
      const path = `/emptied-${calls}`;
      await mounted.files.writeFile(path, "old");
      await (await open(at(path), "w")).close();
      // The new version is stored in the background, and the changes meet each step of that.
      for (let made = 0; made < calls; made++) await mounted.files.exists("/");
      await utimes(at(path), 5, 5);
      await chmod(at(path), 0o600);
      await (await open(at(path), "r")).sync();
      const { size, mode, mtimeMs } = await stat(at(path, 1));
      assert.deepEqual([size, mode & 0o777, mtimeMs], [0, 0o600, 5000]);
    }
  });

  test("a file that is written with an old time has the time of change of its writing", async () => {
    await writeFile(at("/copied"), "old");
    const file = await open(at("/copied"), "w");
    await file.write("new");
    const written = await file.stat();
    await file.utimes(5, 5);
    assert.equal((await file.stat()).ctimeMs, written.ctimeMs);
    await file.close();
    const { mtimeMs, ctimeMs } = await stat(at("/copied", 1));
    const { modifiedMs } = await mounted.files.getStatus("/copied");
    assert.deepEqual([mtimeMs, Math.round(ctimeMs)], [5000, modifiedMs]);
  });
});

describe("attributes that the kernel keeps for long", { skip: reasonNotToMount() }, () => {
  const mounted = useMount(["-o", "attr_timeout=3600", "-Dalluxio.user.file.create.ttl=1h"]);
  const { at, open } = mounted;

  test("only files get the default time to live, since a directory would take newer ones", async () => {
    await mkdir(at("/timed"));
    await writeFile(at("/timed/f"), "text");
    const ttlOf = async (path: string) => (await mounted.files.getStatus(path)).ttlMs;
    assert.deepEqual([await ttlOf("/timed"), await ttlOf("/timed/f")], [-1, 3_600_000]);
  });

  for (const call of ["utimes", "stat"] as const)
    test(`a closed file shows the masters' time of change, also after ${call}`, async () => {
      const path = `/${call}`;
      const file = await open(at(path), "w");
      await file.write("new");
      await (call === "utimes" ? file.utimes(5, 5) : file.stat());
      await file.close();
      const { modifiedMs } = await mounted.files.getStatus(path);
      assert.equal(Math.round((await stat(at(path))).ctimeMs), modifiedMs);
    });

  for (const call of ["sync", "readdir"] as const)
    test(`a new file shows the masters' time of change, also after ${call}`, async () => {
      const path = `/${call}/f`;
      await mounted.files.createDirectory(`/${call}`);
      const file = await open(at(path), "w");
      if (call === "readdir") await file.write("new");
      await (call === "sync" ? file.sync() : readdir(at(`/${call}`)));
      await file.close();
      const { modifiedMs } = await mounted.files.getStatus(path);
      assert.equal(Math.round((await stat(at(path))).ctimeMs), modifiedMs);
    });
});
