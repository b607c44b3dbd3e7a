/**
 * What programs find in a mount after the cluster has refused their bytes.
 * @module
 */
import assert from "node:assert/strict";
import { mkdir, readFile, stat, writeFile } from "node:fs/promises";
import { describe, test } from "node:test";
import { useMount } from "./mounted_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

/** Node has no name for EDQUOT. */
const OVER_QUOTA = { errno: -122 };

describe("a mount whose cluster refuses bytes", { skip: reasonNotToMount() }, () => {
  // The kernel asks for nothing again by itself within these tests.
  const mounted = useMount(["-o", "attr_timeout=600"]);
  const { at, open, text } = mounted;
  const limit = (path: string, bytesMax: number | null) =>
    mounted.files.quotas.set({ path }, { bytesMax });

  test("what could not be written is neither read later nor called written", async () => {
    await mkdir(at("/full"));
    const path = at("/full/log");
    const old = "old".repeat(5000);
    await writeFile(path, old);
    await limit("/full", 1);
    const file = await open(path, "r+");
    await file.write("new".repeat(6000));
    await assert.rejects(file.close(), OVER_QUOTA);
    await mounted.cluster.until(
      "the old version is back",
      async () => (await readFile(path, "utf8")) === old,
    );
    assert.equal(await text("/full/log"), old);
    await limit("/full", null);
    await writeFile(path, "");
    await mounted.cluster.until("it is empty", async () => (await stat(path)).size === 0);
  });

  for (const flag of ["a", "w"])
    test(`bytes are appended at the end after a refused write with the flag ${flag}`, async () => {
      const [directory, path] = [`/${flag}`, `/${flag}/log`];
      const losses = () => mounted.log().split(path).length;
      await mkdir(at(directory));
      await writeFile(at(path), "the old bytes ");
      await limit(directory, 1);
      const before = losses();
      await assert.rejects(writeFile(at(path), "lost", { flag }), OVER_QUOTA);
      await mounted.cluster.until("the mount has given them up", () => losses() > before);
      await limit(directory, null);
      await writeFile(at(path), "and more", { flag: "a" });
      assert.equal(await text(path), "the old bytes and more");
    });

  test("close reports that a file cannot be emptied and given a length", async () => {
    await mkdir(at("/sized"));
    await writeFile(at("/sized/f"), "old");
    await limit("/sized", 1000);
    const file = await open(at("/sized/f"), "w");
    await file.truncate(2000);
    await assert.rejects(file.close(), OVER_QUOTA);
    assert.equal(await text("/sized/f"), "old");
  });
});
