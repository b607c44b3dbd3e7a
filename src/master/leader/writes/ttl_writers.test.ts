/** Times to live that end while a file is written. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { at, CREATE_FILE, NO_CHANGE, until } from "../../namespace/master_fixture.ts";
import { COMPLETE, createMaster, root } from "../ufs_fixture.ts";

for (const ended of ["/d/e/f", "/d"])
  test(`DELETE_ALLUXIO of ${ended} waits for the writer`, async () => {
    const { fileSystem, world, state, put } = createMaster();
    const path = at("/d/e/f");
    const isThere = () => state.view.walk(path).missing.length === 0;
    const pass = async (seconds: number) => {
      for (let second = 0; second < seconds; second++) {
        await until(() => world.timerCount > 0);
        world.pass(1000);
      }
      await until(() => world.timerCount > 0);
    };
    await fileSystem.createFile(root, path, CREATE_FILE);
    const ttl = { ...NO_CHANGE, ttlMs: 1000, ttlAction: "DELETE_ALLUXIO" } as const;
    await fileSystem.setAttribute(root, at(ended), ttl);
    await pass(5);
    assert.ok(isThere());
    put("d/e/f", "12345");
    await fileSystem.completeFile(root, path, { ...COMPLETE, ufsLengthBytes: 5 });
    await pass(3);
    await until(() => !isThere());
  });
