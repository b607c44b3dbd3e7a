/**
 * With default settings, the under store has a file of a mount when its `close` returns.
 * @module
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { appendFile, link, mkdir, readFile, rename, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, test } from "node:test";
import { nodeDir } from "../../src/tools/local/cluster_files.ts";
import { useMount } from "./mounted_cluster.ts";
import { reasonNotToMount } from "./this_host.ts";

const MIB = 2 ** 20;
const CACHE_BYTES = 8 * MIB;

describe("default writes on a mount", { skip: reasonNotToMount() }, () => {
  const mounted = useMount([], 1, { workerBytes: CACHE_BYTES });
  const { at, open, text } = mounted;
  const inStore = (path: string) => join(mounted.cluster.dir, "underFSStorage", path);
  const assertStored = (path: string, bytes: Buffer) =>
    assert.ok(bytes.equals(readFileSync(inStore(path))), `the store has ${path}`);
  const untilCommitted = (path: string, expected: string) =>
    mounted.cluster.until(
      "the timer has committed",
      async () => (await text(path).catch(() => null)) === expected,
    );

  test("files, appends, patches and links outlive a worker that loses its cache", async () => {
    const { cluster, files } = mounted;
    const bytes = randomBytes(100_000);
    await writeFile(at("/new"), bytes);
    assertStored("/new", bytes);
    await writeFile(at("/appended"), bytes.subarray(0, 10));
    await appendFile(at("/appended"), bytes.subarray(10));
    assertStored("/appended", bytes);
    await writeFile(at("/patched"), Buffer.from(bytes).fill(0, 0, 10));
    await writeFile(at("/patched"), bytes.subarray(0, 10), { flag: "r+" });
    assertStored("/patched", bytes);
    await link(at("/new"), at("/hard"));
    assertStored("/hard", bytes);
    await symlink("new", at("/soft"));
    assert.match(readFileSync(inStore("/soft"), "utf8"), /new/);

    cluster.kill("worker", 1, "SIGKILL");
    await cluster.until("the worker has ended", () => !cluster.isRunning("worker", 1));
    const cache = join(nodeDir(cluster.dir, cluster.node("worker", 1)), "cache");
    for (const name of readdirSync(cache)) rmSync(join(cache, name), { recursive: true });
    await cluster.startProcess("worker", 1);
    for (const path of ["/new", "/appended", "/patched", "/hard"])
      assert.ok(bytes.equals(await files.readFile(path)), path);
  });

  test("a file that is larger than the cache is stored", async () => {
    const bytes = randomBytes(2 * CACHE_BYTES + 5);
    await writeFile(at("/large"), bytes);
    assertStored("/large", bytes);
  });

  test("close fails when an external writer has taken the name, and the bytes go beside it", async () => {
    await mkdir(at("/table"));
    const file = await open(at("/table/1.json"), "wx");
    mkdirSync(inStore("/table"), { recursive: true });
    writeFileSync(inStore("/table/1.json"), "external", { flag: "wx" });
    await file.write("ours");
    await assert.rejects(file.close(), { code: "EEXIST" });
    const aside = readdirSync(inStore("/table")).find((name) => /^\.1\.json\.conflict-/.test(name));
    assertStored(`/table/${aside}`, Buffer.from("ours"));
    assertStored("/table/1.json", Buffer.from("external"));
    assert.equal(await text("/table/1.json"), "external");
    await mounted.cluster.until(
      "the mount shows the external file",
      async () => (await readFile(at("/table/1.json"), "utf8").catch(() => null)) === "external",
    );
    assert.equal(await readFile(at(`/table/${aside}`), "utf8"), "ours");
  });

  test("a timer's commit does not wait for the store, and close does", async () => {
    const store = join(mounted.cluster.dir, "store");
    mkdirSync(store);
    await mounted.files.mount("/m", store);
    const log = await open(at("/m/log"), "a");
    renameSync(store, `${store}.away`);
    await log.write("first");
    await untilCommitted("/m/log", "first");
    await log.write(", second");
    await untilCommitted("/m/log", "first, second");
    const closed = log.close().then(() => readFileSync(join(store, "log"), "utf8"));
    const logged = mounted.cluster.log("master", 1).length;
    const hasRetried = () => mounted.cluster.log("master", 1).includes("persistFailed", logged);
    await Promise.race([closed, mounted.cluster.until("an upload has failed", hasRetried)]);
    renameSync(`${store}.away`, store);
    assert.equal(await closed, "first, second");
  });

  test("a file in a staging directory is stored by the rename that takes it out", async () => {
    await mkdir(at("/job/_temporary"), { recursive: true });
    const file = await open(at("/job/_temporary/part"), "a");
    await file.write("rows");
    await untilCommitted("/job/_temporary/part", "rows");
    await file.close();
    assert.equal((await mounted.files.getStatus("/job/_temporary/part")).isPersisted, false);
    await rename(at("/job/_temporary/part"), at("/job/part"));
    assertStored("/job/part", Buffer.from("rows"));
    assert.deepEqual(readdirSync(inStore("/job")), ["part"]);
  });
});
