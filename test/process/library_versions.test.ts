/**
 * Versions of a file in the TypeScript client: with `isStaged` a write that fails leaves the
 * old one, and readers never mix two.
 * @module
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { buffer } from "node:stream/consumers";
import { after, before, describe, test } from "node:test";
import { isRockpoolError, RockpoolError } from "../../src/base/common/errors.ts";
import { FileSystem } from "../../src/client/file_system.ts";
import { MasterClient } from "../../src/client/master_client.ts";
import { closed } from "../../src/client/write/closed.ts";
import { LocalCluster } from "./local_cluster.ts";

const BLOCK_BYTES = 256 * 1024;
const LONG = Buffer.alloc(3 * BLOCK_BYTES, "a");
/** A file that can be opened, and whose first read fails. */
const UNREADABLE = "/proc/self/mem";

describe("versions of a file in the TypeScript client", () => {
  let cluster: LocalCluster;
  let files: FileSystem;
  before(async () => {
    cluster = await LocalCluster.start({ masters: 1, workers: 1 });
    files = await FileSystem.connect({ masters: cluster.masters, blockSizeBytes: BLOCK_BYTES });
  });
  after(async () => {
    await files?.close();
    await cluster?.stop();
  });

  const stored = (path: string) => join(cluster.dir, "underFSStorage", path);
  const read = async (path: string) => Buffer.from(await files.readFile(path)).toString();

  async function names(folder: string): Promise<string[]> {
    const found: string[] = [];
    for await (const { name } of files.listStatus(folder)) found.push(name);
    return found;
  }

  for (const writeType of ["MUST_CACHE", "ASYNC_THROUGH", "CACHE_THROUGH", "THROUGH"] as const)
    test(`a file of ${writeType} outlasts writes that fail, and is replaced by one that works`, async () => {
      const [folder, path] = [`/${writeType}`, `/${writeType}/f`];
      const how = { writeType, isOverwrite: true, isStaged: true };
      await files.writeFile(path, "old", { writeType, persistWaitMs: -1 });
      await assert.rejects(files.writeFile(path, undefined as never, how), {
        status: "INVALID_ARGUMENT",
      });
      await files.quotas.set({ path: folder }, { bytesMax: BLOCK_BYTES });
      await assert.rejects(files.writeFile(path, LONG, how), { status: "RESOURCE_EXHAUSTED" });
      const aborter = new AbortController();
      const { signal } = aborter;
      const out = await files.createFile(path, { ...how, signal });
      await new Promise((resolve) => out.write("new", resolve));
      aborter.abort();
      await closed(out);
      assert.deepEqual(
        [out.fate, await read(path), await names(folder)],
        ["removed", "old", ["f"]],
      );

      await files.writeFile(path, "newer", how);
      assert.deepEqual([await read(path), await names(folder)], ["newer", ["f"]]);
      if (writeType === "MUST_CACHE") return;
      await cluster.until("it is persisted", async () => (await files.getStatus(path)).isPersisted);
      assert.equal(readFileSync(stored(path), "utf8"), "newer");
    });

  for (const writeType of ["CACHE_THROUGH", "THROUGH"] as const)
    test(`a new version of ${writeType} that cannot take the name leaves nothing`, async () => {
      const [folder, path] = [`/taken-${writeType}`, `/taken-${writeType}/f`];
      await files.writeFile(path, "old", { writeType });
      const out = await files.createFile(path, {
        writeType,
        isOverwrite: true,
        isStaged: true,
      });
      await files.delete(path);
      await files.createDirectory(path, { writeType });
      await closed(out.end("new"));
      assert.deepEqual([out.writableFinished, await names(folder)], [false, ["f"]]);
      assert.notEqual(out.fate, "complete");
      await cluster.until("it has left", () => readdirSync(stored(folder)).length === 1);
    });

  for (const writeType of ["MUST_CACHE", "ASYNC_THROUGH", "CACHE_THROUGH", "THROUGH"] as const)
    test(`a version that another client overwrites outlasts failed writes of ${writeType}`, async () => {
      const path = `/hidden-${writeType}/f`;
      const setting = `-Dalluxio.user.file.writetype.default=${writeType}`;
      const copy = (from: string) =>
        cluster.cli("fs", setting, "copyFromLocal", "--overwrite", from, path);
      const hide = async () => {
        const out = await files.createFile(path, { writeType: "ASYNC_THROUGH", isOverwrite: true });
        out.on("error", () => undefined); // it is replaced
      };
      await files.writeFile(path, "old", { writeType: "CACHE_THROUGH" });
      await hide();
      const out = await files.createFile(path, {
        writeType,
        isOverwrite: true,
        isStaged: true,
      });
      await closed(out.destroy());
      assert.equal(readFileSync(stored(path), "utf8"), "old");

      await hide();
      assert.match((await copy(UNREADABLE)).stderr, /EIO/);
      assert.equal(readFileSync(stored(path), "utf8"), "old");

      await hide();
      writeFileSync(join(cluster.dir, "new"), "new");
      assert.equal((await copy(join(cluster.dir, "new"))).exit, 0);
      assert.deepEqual([await read(path), await names(dirname(path))], ["new", ["f"]]);
    });

  for (const writeType of ["MUST_CACHE", "ASYNC_THROUGH", "CACHE_THROUGH", "THROUGH"] as const)
    test(`a new version of ${writeType} whose directory is renamed takes the named path`, async () => {
      const [folder, moved] = [`/before-${writeType}`, `/after-${writeType}`];
      await files.writeFile(`${folder}/f`, "old", { writeType: "CACHE_THROUGH" });
      const how = { writeType, isOverwrite: true, isStaged: true };
      const out = await files.createFile(`${folder}/f`, how);
      await files.rename(folder, moved);
      await files.writeFile(`${folder}/f`, "other", { writeType: "CACHE_THROUGH" });
      await closed(out.end("new"));
      assert.deepEqual(
        [out.writableFinished, await read(`${moved}/f`), await read(`${folder}/f`)],
        [true, "old", "new"],
      );
      assert.deepEqual([await names(folder), await names(moved)], [["f"], ["f"]]);
      await cluster.until("it has left", () => readdirSync(stored(moved)).length === 1);
    });

  test("a file that arrives as a write begins outlasts its failure", async (t) => {
    const path = "/arrives/f";
    const { createFile } = MasterClient.prototype;
    t.mock.method(
      MasterClient.prototype,
      "createFile",
      async function (this: MasterClient, ...given: Parameters<typeof createFile>) {
        t.mock.restoreAll();
        await files.writeFile(path, "old", { writeType: "CACHE_THROUGH" });
        return createFile.apply(this, given);
      },
    );
    const how = { writeType: "CACHE_THROUGH", isOverwrite: true, isStaged: true } as const;
    const out = await files.createFile(path, how);
    await closed(out.destroy());
    assert.deepEqual([await names("/arrives"), await read(path)], [["f"], "old"]);
  });

  test("a persisted file can be read while a version of ASYNC_THROUGH is written", async () => {
    const path = "/persisted/f";
    await files.writeFile(path, "old", { writeType: "CACHE_THROUGH" });
    const how = { writeType: "ASYNC_THROUGH", isOverwrite: true, isStaged: true } as const;
    const left = await files.createFile(path, how);
    left.on("error", () => undefined); // it is removed
    assert.equal(await read(path), "old");
    await closed(left.destroy());
    assert.deepEqual([await read(path), readFileSync(stored(path), "utf8")], ["old", "old"]);

    await files.writeFile(path, "new", how);
    await cluster.until("it is persisted", () => readFileSync(stored(path), "utf8") === "new");
    assert.deepEqual(await names("/persisted"), ["f"]);
  });

  test("the store keeps its version while the new one waits for a rename", async () => {
    const path = "/waits/f";
    await files.writeFile(path, "old", { writeType: "CACHE_THROUGH" });
    const how = { writeType: "ASYNC_THROUGH", isOverwrite: true, isStaged: true } as const;
    await files.writeFile(path, "new", { ...how, persistWaitMs: -1 });
    assert.deepEqual([await read(path), readFileSync(stored(path), "utf8")], ["new", "old"]);
  });

  test("a writer that loses the reply learns that its file is complete", async (t) => {
    const path = "/late/f";
    await files.writeFile(path, "old", { writeType: "CACHE_THROUGH" });
    const { completeFile } = MasterClient.prototype;
    t.mock.method(
      MasterClient.prototype,
      "completeFile",
      async function (this: MasterClient, ...given: Parameters<typeof completeFile>) {
        await completeFile.apply(this, given);
        throw new RockpoolError("UNAVAILABLE", "The connection broke");
      },
    );
    const how = { writeType: "CACHE_THROUGH", isOverwrite: true, isStaged: true } as const;
    const out = await files.createFile(path, how);
    await closed(out.end("new"));
    assert.equal(out.fate, "complete");
  });

  test("a reader of a file that is only cached learns that it was replaced", async () => {
    const how = { writeType: "MUST_CACHE", isOverwrite: true } as const;
    for (const isStaged of [false, true]) {
      await files.writeFile("/cached", LONG, how);
      const opened = await files.openFile("/cached");
      await files.writeFile("/cached", "new", { ...how, isStaged });
      let failure: unknown;
      await cluster.until("its blocks are gone", async () => {
        failure = await opened.readAt(0, 1).then(
          () => null,
          (error: unknown) => error,
        );
        return failure !== null;
      });
      assert.ok(isRockpoolError(failure, "OUT_OF_RANGE"), String(failure));
    }
  });

  test("a plain overwrite needs quota for one version only", async () => {
    await files.writeFile("/tight/f", LONG, { writeType: "MUST_CACHE" });
    await files.quotas.set({ path: "/tight" }, { bytesMax: LONG.length + BLOCK_BYTES });
    const content = "b".repeat(LONG.length);
    await files.writeFile("/tight/f", content, { writeType: "MUST_CACHE", isOverwrite: true });
    assert.equal(await read("/tight/f"), content);
  });

  test("a reader stays with its version while another one of the same opened file begins anew", async (t) => {
    const getStatus = files.getStatus.bind(files);
    /** @returns false when the worker has dropped the old block before the second reader came */
    async function meet(path: string): Promise<boolean> {
      await files.writeFile(path, LONG, { writeType: "THROUGH" });
      await (await files.openFile(path)).readAt(BLOCK_BYTES, BLOCK_BYTES);
      const isCached = async () => (await getStatus(path)).blocks[1]?.locations.length === 1;
      await cluster.until("the second block is cached", isCached);
      const opened = await files.openFile(path);
      writeFileSync(stored("theirs"), Buffer.alloc(LONG.length, "b"));
      renameSync(stored("theirs"), stored(path));
      const second = opened.chunks({ startBytes: BLOCK_BYTES });
      let given: Uint8Array | undefined;
      // The second reader gets cached bytes while the first one asks for the new version.
      const { mock } = t.mock.method(files, "getStatus", async () => {
        given = (await second.next()).value ?? undefined;
        return getStatus(path);
      });
      await assert.rejects(buffer(opened.chunks()), { status: "OUT_OF_RANGE" });
      mock.restore();
      if (given === undefined) return false;
      assert.equal(given[0], LONG[0]);
      await assert.rejects(buffer(second), { status: "OUT_OF_RANGE" });
      return true;
    }
    for (let round = 1; !(await meet(`/two-${round}`)); round++) assert.ok(round < 30);
  });
});
