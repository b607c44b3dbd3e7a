/**
 * Two hosts that claim a file by renaming it. The kernel caches names for an hour, so nothing here
 * passes by waiting.
 * @module
 */

import assert from "node:assert/strict";
import { readFile, rename, stat, writeFile } from "node:fs/promises";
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

  test("moves the file that has the old name now", async () => {
    await claimThere("/next");
    await writeFile(there("/next"), "second");
    await rename(here("/next"), here("/next.claimed"));
    assert.equal(await readFile(there("/next.claimed"), "utf8"), "second");
  });
});
