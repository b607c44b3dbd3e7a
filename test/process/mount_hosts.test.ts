/**
 * Two mounts of one cluster, as on two hosts, whose programs write the same files.
 * @module
 */
import assert from "node:assert/strict";
import { appendFile, mkdir, readdir, readFile, stat, writeFile } from "node:fs/promises";
import { constants } from "node:os";
import { describe, test } from "node:test";
import { useMount } from "./mounted_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

const STALE = { errno: -constants.errno.ESTALE };
/** A flag of open(2) that only looks a name up. */
const O_PATH = 0o10000000;

describe("two hosts that write one file", { skip: reasonNotToMount() }, () => {
  const mounted = useMount([], 2);
  const { at: here, open, text } = mounted;
  const there = (path: string) => mounted.at(path, 1);

  test("a program appends to what others have written, although an earlier one cannot", async () => {
    await mounted.files.writeFile("/log", "old ");
    const early = await open(here("/log"), "a");
    await early.write("early ");
    await appendFile(there("/log"), "theirs ");
    await appendFile(here("/log"), "late");
    await assert.rejects(early.close(), STALE);
    assert.equal(await text("/log"), "old theirs late");
  });

  test("a program empties a file that others have written since the kernel looked it up", async () => {
    /** A path that leads to the node, without another lookup. */
    const lookUp = async (path: string) => `/proc/self/fd/${(await open(here(path), O_PATH)).fd}`;
    for (const path of ["/emptied", "/appended", "/replaced"])
      await mounted.files.writeFile(path, "old");
    const [emptied, appended] = [await lookUp("/emptied"), await lookUp("/appended")];
    const replaced = await lookUp("/replaced");
    for (const path of ["/emptied", "/appended"]) await writeFile(there(path), "theirs");
    await mounted.files.writeFile("/replaced", "theirs", { isOverwrite: true });
    await writeFile(emptied, "mine");
    assert.equal(await text("/emptied"), "mine");
    await assert.rejects(appendFile(appended, "mine"), STALE);
    await assert.rejects(writeFile(replaced, "mine"), STALE);
  });
});

describe("a name that was missing", { skip: reasonNotToMount() }, () => {
  const mounted = useMount(["-o", "attr_timeout=3600"]);
  const { at } = mounted;
  const miss = (path: string) => assert.rejects(stat(at(path)), { code: "ENOENT" });
  const calls: Readonly<Record<string, (path: string) => Promise<unknown>>> = {
    "a lock file is made": (path) => writeFile(`${path}.lock`, "", { flag: "wx" }),
    "a lock directory is made": (path) => mkdir(`${path}.lock`),
    "it is found taken": (path) => assert.rejects(mkdir(path), { code: "EEXIST" }),
    "its directory is listed": () => readdir(at("/")),
  };

  for (const [when, call] of Object.entries(calls))
    test(`is found after ${when}`, async () => {
      const path = `/${when}`;
      await miss(path);
      await mounted.files.writeFile(path, "theirs");
      await miss(path);
      await call(at(path));
      assert.equal(await readFile(at(path), "utf8"), "theirs");
    });
});
