/**
 * Arguments that JavaScript lets through to the TypeScript client: those that would change or read
 * something else than was meant are refused.
 * @module
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { after, before, describe, test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "./local_cluster.ts";

const REFUSED = { status: "INVALID_ARGUMENT" };
const OLD = "0123456789";

/** Hides a value from the compiler, as JavaScript does. */
const untyped = (value: unknown) => value as never;

describe("wrong arguments of the TypeScript client", () => {
  let cluster: LocalCluster;
  let files: FileSystem;
  before(async () => {
    cluster = await LocalCluster.start({ masters: 1, workers: 1 });
    files = await FileSystem.connect({ masters: cluster.masters, writeType: "CACHE_THROUGH" });
  });
  after(async () => {
    await files?.close();
    await cluster?.stop();
  });

  const changes: Record<string, (path: string, folder: string) => Promise<unknown>> = {
    "overwrite as text": (path) => files.writeFile(path, "new", untyped({ isOverwrite: "false" })),
    "recursion as text": (_, folder) => files.delete(folder, untyped({ isRecursive: "false" })),
    "alluxioOnly without is": (path) => files.delete(path, untyped({ alluxioOnly: true })),
    "readOnly without is": (_, folder) =>
      files.mount(`${folder}/m`, join(cluster.dir, "logs"), untyped({ readOnly: true })),
    "mode as text": (path) => files.setAttribute(path, untyped({ mode: "644" })),
    "unknown action of a time to live": (path) =>
      files.setAttribute(path, untyped({ ttlMs: 0, ttlAction: "delete_alluxio" })),
    "endless time to live": (path) => files.setAttribute(path, { ttlMs: Infinity }),
    "empty pages": async (_, folder) => files.listPages(folder, { pageEntries: 0 }).next(),
    "unknown write type": (path) =>
      files.writeFile(path, "new", untyped({ isOverwrite: true, writeType: "through" })),
    "unknown write type of a client": () =>
      FileSystem.connect({ masters: cluster.masters, writeType: untyped("through") }),
    "overwrite of a rename as text": async (path) => {
      await files.writeFile("/other", "new");
      await files.rename("/other", path, untyped({ isOverwrite: "false" }));
    },
  };
  for (const [name, change] of Object.entries(changes))
    test(`${name} changes nothing`, async () => {
      const [folder, path] = [`/${name}`, `/${name}/f`];
      await files.writeFile(path, OLD);
      await assert.rejects(change(path, folder), REFUSED);
      assert.equal(readFileSync(join(cluster.dir, "underFSStorage", path), "utf8"), OLD);
    });

  test("a range that is none is not read as another one", async () => {
    await files.writeFile("/range", OLD);
    const file = await files.openFile("/range");
    for (const length of [Number.NaN, "3", null, 1.5])
      await assert.rejects(file.readAt(2, untyped(length)), REFUSED);
    for (const range of [{ start: 2, end: 4 }, { offset: 2 }, { length: 2 }])
      await assert.rejects(buffer(file.stream(untyped(range))), REFUSED);
    assert.equal(Buffer.from(await file.readAt(2, Infinity)).toString(), OLD.slice(2));
  });

  test("the action free in small letters replaces DELETE", async () => {
    await files.writeFile("/freed", OLD, { ttlAction: "DELETE" });
    await files.setAttribute("/freed", untyped({ ttlMs: 86_400_000, ttlAction: "free" }));
    assert.equal((await files.getStatus("/freed")).ttlAction, "FREE");
  });

  test("options that do what was meant are taken", async () => {
    await files.writeFile("/meant/f", OLD);
    await files.writeFile("/meant/f", "new", untyped({ isOverwrite: "true", length: 3 }));
    const file = await files.openFile("/meant/f");
    assert.equal(String(await buffer(file.stream(untyped({ start: 0 })))), "new");
    assert.equal(String(await buffer(file.stream(untyped({ start: 1, startBytes: 1 })))), "ew");
    await files.delete("/meant", untyped({ isRecursive: 1, alluxioOnly: false }));
    await assert.rejects(files.getStatus("/meant"), { status: "NOT_FOUND" });
  });
});
