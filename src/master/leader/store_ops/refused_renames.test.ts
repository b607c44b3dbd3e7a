import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { RockpoolError } from "../../../common/errors.ts";
import type { Call, FileSystemMaster } from "../../model/api.ts";
import { at, CREATE_FILE, until } from "../../namespace/master_fixture.ts";
import { createMaster, ended, list, REMOVE, rejects, root } from "../ufs_fixture.ts";

const SPARED = ["FAILED_PRECONDITION", /just refused to move/] as const;
const TO_FREE = { isOverwrite: false };
const UNCHECKED = { ...REMOVE, isUnchecked: true };

/** A master whose store has not answered the rename of /tmp/f yet. */
async function renaming(to = "/kept") {
  const master = createMaster();
  const { fileSystem, ufs } = master;
  master.put("tmp/f", "precious");
  await list(master, "/", { isRecursive: true });
  let outcome = "";
  const isOurs = (call: string) => call.startsWith(`rename ${master.root}/tmp/f `);
  ufs.before = async (call) => {
    if (!isOurs(call)) return;
    await until(() => outcome !== "");
    if (outcome === "refuses") throw new RockpoolError("PERMISSION_DENIED", "No right");
  };
  const renamed = Promise.allSettled([fileSystem.rename(root, at("/tmp/f"), at(to), TO_FREE)]);
  await until(() => ufs.calls.some(isOurs));
  const answer = async (given: "agrees" | "refuses") => {
    outcome = given;
    await renamed;
    await until(() => master.storeChanges.pendingCount === 0);
  };
  const read = (path: string) => readFileSync(`${master.root}/${path}`, "utf8");
  return { ...master, answer, read };
}

const CHANGES: Record<string, (master: FileSystemMaster, call: Call) => Promise<unknown>> = {
  "a removal": (master, call) => master.remove(call, at("/tmp"), REMOVE),
  "an unchecked removal": (master, call) => master.remove(call, at("/tmp"), UNCHECKED),
  "a removal with mounts": (master, call) =>
    master.remove(call, at("/tmp"), { ...REMOVE, unmounts: true }),
  "an overwrite": (master, call) =>
    master.createFile(call, at("/tmp/f"), { ...CREATE_FILE, isOverwrite: true }),
};

for (const [what, change] of Object.entries(CHANGES)) {
  test(`${what} of a rename's old place is made when the store agrees`, async () => {
    const { fileSystem, answer, read } = await renaming();
    await Promise.all([change(fileSystem, root), answer("agrees")]);
    assert.equal(read("kept"), "precious");
  });

  test(`${what} spares a file that comes back, and the next one takes it`, async () => {
    const { fileSystem, answer, read, root: folder } = await renaming();
    await Promise.all([rejects(change(fileSystem, root), ...SPARED), answer("refuses")]);
    assert.equal(read("tmp/f"), "precious");
    await change(fileSystem, root);
    assert.ok(!existsSync(`${folder}/tmp/f`));
  });

  test(`${what} that is repeated counts from its age`, async () => {
    const { fileSystem, answer, read, world } = await renaming();
    world.pass(100);
    await answer("refuses");
    world.pass(100);
    await rejects(change(fileSystem, { ...root, ageMs: 150 }), ...SPARED);
    assert.equal(read("tmp/f"), "precious");
    await change(fileSystem, { ...root, ageMs: 50 });
  });
}

test("a creation that has waited is not told to overwrite the file that comes back", async () => {
  const { fileSystem, answer } = await renaming();
  const create = () => fileSystem.createFile(root, at("/tmp/f"), CREATE_FILE);
  await Promise.all([rejects(create(), ...SPARED), answer("refuses")]);
  await rejects(create(), "ALREADY_EXISTS");
});

test("a removal that is repeated without an age counts from its first try", async (t) => {
  const { fileSystem, answer, read, world, ufs } = await renaming();
  const away = () => Promise.reject(new RockpoolError("UNAVAILABLE", "Away"));
  t.mock.method(ufs, "findUnknown", away, { times: 1 });
  const call = { ...root, operationId: { high: 1n, low: 2n } };
  await rejects(ended(world, fileSystem.remove(call, at("/tmp"), REMOVE)), "UNAVAILABLE");
  await answer("refuses");
  await rejects(fileSystem.remove(call, at("/tmp"), REMOVE), ...SPARED);
  assert.equal(read("tmp/f"), "precious");
});

for (const options of [REMOVE, UNCHECKED])
  test(`a file comes back to a renamed directory (${Object.keys(options).at(-1)})`, async () => {
    const { fileSystem, answer, read, state } = await renaming();
    const moved = fileSystem.rename(root, at("/tmp"), at("/trash"), TO_FREE);
    await until(() => state.view.walk(at("/trash")).missing.length === 0);
    const removed = rejects(fileSystem.remove(root, at("/trash"), options), "FAILED_PRECONDITION");
    await Promise.all([moved, removed, answer("refuses")]);
    assert.equal(read("trash/f"), "precious");
  });

test("a refused rename within a directory does not keep that", async () => {
  const { fileSystem, answer, root: folder } = await renaming("/tmp/g");
  await Promise.all([fileSystem.remove(root, at("/tmp"), UNCHECKED), answer("refuses")]);
  assert.ok(!existsSync(`${folder}/tmp`));
});

test("an unchecked removal does not outwait a slow rename, after which it would take new files", async () => {
  const { fileSystem, answer, world, root: folder } = await renaming();
  await rejects(ended(world, fileSystem.remove(root, at("/tmp"), UNCHECKED)), "UNAVAILABLE");
  await answer("agrees");
  assert.ok(existsSync(`${folder}/tmp`));
});

test("an unchecked removal also waits for a rename that begins meanwhile", async () => {
  const { fileSystem, answer, read, put, ufs, storeChanges } = await renaming();
  const removed = rejects(fileSystem.remove(root, at("/tmp"), UNCHECKED), ...SPARED);
  put("tmp/g", "second");
  ufs.before = async (call) => {
    if (!call.startsWith("rename")) return;
    await until(() => storeChanges.pendingCount === 1);
    throw new RockpoolError("PERMISSION_DENIED", "No right");
  };
  const second = fileSystem.rename({ ...root, syncIntervalMs: 0 }, at("/tmp/g"), at("/g"), TO_FREE);
  await until(() => storeChanges.pendingCount === 2);
  await Promise.all([removed, rejects(second, "PERMISSION_DENIED"), answer("agrees")]);
  assert.equal(read("tmp/g"), "second");
});
