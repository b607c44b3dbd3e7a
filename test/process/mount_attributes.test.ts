/**
 * Modes and times of files on a mount.
 * @module
 */

import assert from "node:assert/strict";
import { chmod, mkdir, readdir, stat, utimes, writeFile } from "node:fs/promises";
import { describe, test } from "node:test";
import type { FileStatus } from "../../src/client/file_status.ts";
import { useMount } from "./mounted_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

const changedMsOf = ({ ctime }: FileStatus) => ctime.seconds * 1000 + ctime.nanoseconds / 1e6;

describe("attributes on a mount", { skip: reasonNotToMount() }, () => {
  const mounted = useMount([], 2);
  const { at, open } = mounted;

  test("those that are set right after a file was emptied stay", async () => {
    const path = "/emptied";
    await mounted.files.writeFile(path, "old");
    await (await open(at(path), "w")).close();

    await utimes(at(path), 5, 5);
    await chmod(at(path), 0o600);
    await (await open(at(path), "r")).sync();
    const { size, mode, mtimeMs } = await stat(at(path, 1));
    assert.deepEqual([size, mode & 0o777, mtimeMs], [0, 0o600, 5000]);
  });

  test("those of an open new file go with its commit, unless they take a right away", async () => {
    const file = await open(at("/new"), "wx");
    const modeOnMasters = async () => (await mounted.files.getStatus("/new")).mode;
    await file.chmod(0o600);
    assert.equal(await modeOnMasters(), 0o600);
    await file.utimes(3, 3);
    await file.write("new");
    assert.notEqual((await file.stat()).mtimeMs, 3000);
    await file.utimes(5, 5);
    await file.chmod(0o644);
    const own = await file.stat();
    await file.close();
    for (const { size, mode, mtimeMs } of [own, await stat(at("/new", 1))])
      assert.deepEqual([size, mode & 0o777, mtimeMs], [3, 0o644, 5000]);
  });

  test("a deferred chmod does not undo another host's later one", async () => {
    const file = await open(at("/secret"), "wx");
    await file.chmod(0o600);
    await file.write("new");
    await file.chmod(0o644);
    await mounted.files.posix.setAttributes("/secret", { mode: 0o600 });
    await file.utimes(5, 5);
    await file.close();
    const { mode, mtime } = await mounted.files.getStatus("/secret");
    assert.deepEqual([mode, mtime.seconds], [0o600, 5]);
  });

  test("a chmod moves the time of change of a file that is being rewritten", async () => {
    await writeFile(at("/rivalled"), "old");
    const file = await open(at("/rivalled"), "w");
    await file.write("ours");
    await writeFile(at("/rivalled", 1), "theirs");
    await file.chmod(0o600);
    const [{ ctimeMs }, status] = [await file.stat(), await mounted.files.getStatus("/rivalled")];
    await file.close();
    assert.ok(Math.round(ctimeMs) >= changedMsOf(status));
  });

  test("a file that is written with an old time has the time of change of its writing", async () => {
    await writeFile(at("/copied"), "old");
    const file = await open(at("/copied"), "w");
    await file.write("new");
    const written = await file.stat();
    await file.utimes(5, 5);
    assert.ok((await file.stat()).ctimeMs >= written.ctimeMs);
    await file.close();
    const { mtimeMs, ctimeMs } = await stat(at("/copied", 1));
    const changedMs = changedMsOf(await mounted.files.getStatus("/copied"));
    assert.deepEqual([mtimeMs, Math.round(ctimeMs)], [5000, changedMs]);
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
      const changedMs = changedMsOf(await mounted.files.getStatus(path));
      assert.equal(Math.round((await stat(at(path))).ctimeMs), changedMs);
    });

  for (const call of ["sync", "readdir"] as const)
    test(`a new file shows the masters' time of change, also after ${call}`, async () => {
      const path = `/${call}/f`;
      await mounted.files.createDirectory(`/${call}`);
      const file = await open(at(path), "w");
      if (call === "readdir") await file.write("new");
      await (call === "sync" ? file.sync() : readdir(at(`/${call}`)));
      await file.close();
      const changedMs = changedMsOf(await mounted.files.getStatus(path));
      assert.equal(Math.round((await stat(at(path))).ctimeMs), changedMs);
    });
});
