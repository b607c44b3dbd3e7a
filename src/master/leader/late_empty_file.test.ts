import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { at, until } from "../namespace/master_fixture.ts";
import { createMaster, REMOVE, root, writeAsync } from "./ufs_fixture.ts";

test("a deposed leader does not name an empty file that the next one has removed", async () => {
  const master = createMaster();
  const create = master.ufs.create.bind(master.ufs);
  const first = { isHeld: false, isReleased: false, isOver: false };
  master.ufs.create = async (path, options) => {
    const writer = await create(path, options);
    if (first.isHeld) return writer;
    const commit = async () => {
      first.isHeld = true;
      await until(() => first.isReleased);
      return writer.commit().finally(() => Object.assign(first, { isOver: true }));
    };
    return { ...writer, commit };
  };
  const written = writeAsync(master, "/empty", []).catch(() => {}); // its leader is lost
  await until(() => first.isHeld);
  await master.takeOver().fileSystem.remove(root, at("/empty"), REMOVE);
  first.isReleased = true;
  await written;
  await until(() => first.isOver);
  assert.deepEqual(readdirSync(master.root), []);
});
