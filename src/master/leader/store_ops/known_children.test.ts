/** Listings of directories that have been listed before, while their under store is away. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import { at, CREATE_FILE, until } from "../../namespace/master_fixture.ts";
import { COMPLETE, createMaster, ended, list, REMOVE, rejects, root } from "../ufs_fixture.ts";

test("a directory in which a write failed is listed while its store is away", async () => {
  const { put, ufs, fileSystem, world, ...fixture } = createMaster();
  put("d/old");
  await list({ fileSystem }, "/d");
  await fileSystem.createFile(root, at("/d/new"), CREATE_FILE);
  put("d/new");
  await fileSystem.remove(root, at("/d/new"), REMOVE);
  ufs.before = () => {
    throw new RockpoolError("UNAVAILABLE", "The store is away");
  };
  assert.deepEqual(await ended(world, list({ fileSystem }, "/d")), ["/d/old"]);
  assert.equal(fixture.events.at(-1)?.kind, "syncFailed");
  await rejects(list({ fileSystem }, "/d", { loadMetadata: "always" }), "DEADLINE_EXCEEDED");
  ufs.before = () => {};
  world.pass(30_000);
  assert.deepEqual(await list({ fileSystem }, "/d"), ["/d/new", "/d/old"]);
});

for (const how of ["a removal", "a time to live"])
  test(`no listing lacks a file that has left by ${how} while its store is away`, async () => {
    const { put, ufs, fileSystem, world, events } = createMaster();
    put("d/old");
    await list({ fileSystem }, "/d");
    const ttl = { ttlMs: how === "a removal" ? -1 : 1, ttlAction: "DELETE_ALLUXIO" } as const;
    await fileSystem.createFile(root, at("/d/f"), { ...CREATE_FILE, ...ttl });
    put("d/f", "");
    await fileSystem.completeFile(root, at("/d/f"), { ...COMPLETE, ufsLengthBytes: 0 });
    await fileSystem.createFile(root, at("/d/failed"), CREATE_FILE);
    await fileSystem.remove(root, at("/d/failed"), REMOVE);
    if (how === "a removal")
      await fileSystem.remove(root, at("/d/f"), { ...REMOVE, isAlluxioOnly: true });
    else {
      world.pass(1000);
      await until(() => events.some(({ kind }) => kind === "ttlExpired"));
    }
    ufs.before = () => {
      throw new RockpoolError("UNAVAILABLE", "The store is away");
    };
    await assert.rejects(ended(world, list({ fileSystem }, "/d")), /away/);
    ufs.before = () => {};
    assert.deepEqual(await list({ fileSystem }, "/d"), ["/d/f", "/d/old"]);
  });
