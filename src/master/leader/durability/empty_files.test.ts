import assert from "node:assert/strict";
import { readdirSync, readFileSync, statSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { at, CREATE_FILE, STATUS, until } from "../../namespace/master_fixture.ts";
import { COMPLETE, createMaster, REMOVE, root, writeAsync } from "../ufs_fixture.ts";

type Master = Pick<ReturnType<typeof createMaster>, "fileSystem" | "state">;

/** The persistence of /empty, once the store has answered all changes. */
async function settled({ fileSystem, state }: Master) {
  await until(() => state.view.intents(0, 1).length === 0);
  return (await fileSystem.getStatus(root, at("/empty"), STATUS)).persistence;
}

test("an empty file does not take the one that others have just opened", async () => {
  const master = createMaster();
  const { fileSystem } = master;
  await fileSystem.createFile(root, at("/empty"), { ...CREATE_FILE, isAsyncPersist: true });
  master.put("empty", "");
  await fileSystem.completeFile(root, at("/empty"), { ...COMPLETE, isAsyncPersist: true });
  assert.equal(await settled(master), "TO_BE_PERSISTED");
  master.put("empty", "theirs");
  await fileSystem.remove(root, at("/empty"), REMOVE);
  assert.equal(readFileSync(join(master.root, "empty"), "utf8"), "theirs");
});

test("an empty file that overwrites an empty one is a new file in the store", async () => {
  const master = createMaster();
  master.put("empty", "");
  const old = statSync(join(master.root, "empty"));
  await master.fileSystem.getStatus(root, at("/empty"), STATUS);
  await writeAsync(master, "/empty", [], true);
  assert.equal(await settled(master), "PERSISTED");
  assert.notEqual(statSync(join(master.root, "empty")).ino, old.ino);
});

for (const isOwn of [true, false])
  test(`the next leader ${isOwn ? "takes its own" : "spares an external"} empty file`, async () => {
    const master = createMaster();
    const rename = master.ufs.rename.bind(master.ufs);
    let isThere = false;
    master.ufs.rename = async (...words) => {
      master.ufs.rename = rename;
      if (isOwn) await rename(...words);
      else {
        master.put("empty", "");
        utimesSync(join(master.root, "empty"), 1, 1);
      }
      isThere = true;
      await new Promise(() => {});
    };
    await writeAsync(master, "/empty", []);
    await until(() => isThere);
    assert.equal(await settled(master.takeOver()), isOwn ? "PERSISTED" : "TO_BE_PERSISTED");
    assert.deepEqual(readdirSync(master.root), ["empty"]);
  });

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
