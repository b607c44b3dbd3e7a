/**
 * Two hosts that claim a file by renaming it. The kernel caches names for an hour, so nothing here
 * passes by waiting.
 * @module
 */

import assert from "node:assert/strict";
import { renameSync, statSync } from "node:fs";
import { mkdir, readFile, rename, stat, writeFile } from "node:fs/promises";
import { describe, test } from "node:test";
import { useMount } from "./mounted_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

describe("a rename that another host has made already", { skip: reasonNotToMount() }, () => {
  const mounted = useMount(["-o", "attr_timeout=3600"], 2);
  const here = (path: string) => mounted.at(path, 0);
  const there = (path: string) => mounted.at(path, 1);

  /** @returns the inode number that this host has cached under the old name */
  async function claimThere(path: string): Promise<number> {
    await writeFile(there(path), "first");
    const { ino } = await stat(here(path));
    await rename(there(path), there(`${path}.claimed`));
    return ino;
  }

  test("fails, and the file keeps its inode number", async () => {
    const ino = await claimThere("/job");
    await assert.rejects(rename(here("/job"), here("/job.claimed")), { code: "ENOENT" });
    assert.equal((await stat(here("/job.claimed"))).ino, ino);
  });

  test("fails for a directory too, also right after a look at another one that was moved", async () => {
    const names = ["/task1", "/task2", "/task3"];
    for (const name of names) await mkdir(there(name));
    const { ino } = statSync(here("/task2"));
    for (const name of names) statSync(here(name));
    for (const name of names) await rename(there(name), there(`${name}.claimed`));
    // One thread makes all calls, as in most programs.
    const claim = (name: string) => () => renameSync(here(name), here(`${name}.claimed`));
    assert.throws(claim("/task1"), { code: "ENOENT" });
    assert.equal(statSync(here("/task2.claimed")).ino, ino);
    assert.throws(claim("/task3"), { code: "ENOENT" });
  });

  test("moves the file that has the old name now", async () => {
    await claimThere("/next");
    await writeFile(there("/next"), "second");
    await rename(here("/next"), here("/next.claimed"));
    assert.equal(await readFile(there("/next.claimed"), "utf8"), "second");
  });
});
