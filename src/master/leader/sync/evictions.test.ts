import assert from "node:assert/strict";
import { utimesSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { LIST_BATCH } from "../../../base/common/limits.ts";
import { at, LIST, NO_CHANGE, until } from "../../namespace/master_fixture.ts";
import { createMaster, REMOVE, root } from "../ufs_fixture.ts";

const ENDED = { ttlMs: 1, ttlAction: "DELETE_ALLUXIO" } as const;
const FIRST = Array.from({ length: LIST_BATCH }, (_, n) => `/d/a${String(n).padStart(5, "0")}`);

const ALL = ["/d", ...FIRST, "/d/sub", "/d/sub/f", "/d/z", "/other"];

/** A recursive listing that has stopped within /d. */
async function stoppedListing(more: readonly string[] = []) {
  const master = createMaster();
  for (const path of [...FIRST, "/d/sub/f", "/d/z", "/other", ...more]) master.put(path);
  for (const path of ["/d", "/d/sub", "/d/z"]) utimesSync(join(master.root, path), 1, 1);
  const batches = master.fileSystem.listStatus(root, at("/"), { ...LIST, isRecursive: true });
  const listing = batches[Symbol.asyncIterator]();
  const paths = ((await listing.next()).value ?? []).map(({ path }: { path: string }) => path);
  const finish = async () => {
    for await (const batch of { [Symbol.asyncIterator]: () => listing })
      paths.push(...batch.map(({ path }) => path));
    return paths;
  };
  const evict = (path: string) =>
    master.fileSystem.remove(root, at(path), { ...REMOVE, isAlluxioOnly: true });
  const expire = async (path: string) => {
    await master.fileSystem.setAttribute(root, at(path), { ...NO_CHANGE, ...ENDED });
    await until(() => {
      master.world.pass(1000);
      return master.events.some(({ kind }) => kind === "ttlExpired");
    });
  };
  return { ...master, finish, evict, expire };
}

for (const how of ["evict", "expire"] as const)
  for (const path of ["/d/z", "/d/sub", "/d"])
    test(`a listing is complete although ${path} leaves the namespace (${how})`, async () => {
      const listing = await stoppedListing();
      await listing[how](path);
      assert.deepEqual(await listing.finish(), ALL);
    });

test("many evicted files cost a listing one query, and a passed one none", async () => {
  const more = Array.from({ length: 100 }, (_, n) => `/p${n}`).sort();
  const { ufs, evict, finish, root: folder } = await stoppedListing(more);
  for (const path of ["/d/a00000", ...more]) await evict(path);
  ufs.calls.length = 0;
  assert.deepEqual(await finish(), [...ALL, ...more]);
  assert.deepEqual(ufs.calls, [`list ${folder}/d/sub`, `list ${folder}`]);
});

test("a recursive page goes on in a directory that is not loaded", async () => {
  const master = createMaster();
  for (const path of ["a/b/c/1", "a/b/c/2", "a/b/d", "a/e", "f"]) master.put(path);
  const offset = { kind: "afterName", name: "a/b/c/1" } as const;
  const options = { ...LIST, isRecursive: true, offset, batchSize: 10, prefix: "" };
  const { fileInfos } = await master.fileSystem.listStatusPartial(root, at("/"), options);
  assert.deepEqual(
    fileInfos.map(({ path }) => path),
    ["/a/b/c/2", "/a/b/d", "/a/e", "/f"],
  );
});
