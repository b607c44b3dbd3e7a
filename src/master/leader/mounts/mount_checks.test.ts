import assert from "node:assert/strict";
import { chmodSync, existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import type { BlockId } from "../../../base/common/ids.ts";
import { describeCommand } from "../../commands/describe_command.ts";
import { decodeEntry } from "../../model/command.ts";
import {
  ALICE,
  at,
  CREATE_DIRECTORY,
  CREATE_FILE,
  callBy,
  NO_CHANGE,
  ROOT_USER,
  STATUS,
  until,
} from "../../namespace/master_fixture.ts";
import {
  COMPLETE,
  createMaster,
  list,
  newFolder,
  REMOVE,
  rejects,
  root,
  WatchedUfs,
} from "../ufs_fixture.ts";

const PLAIN = { isReadOnly: false, isShared: false, properties: new Map<string, string>() };

/** A master with a second folder, which contains a file and a directory. */
function createWithOther() {
  const other = newFolder();
  mkdirSync(join(other, "d"));
  writeFileSync(join(other, "d/g"), "four");
  writeFileSync(join(other, "f"), "x");
  chmodSync(other, 0o750);
  const fixture = createMaster();
  const mount = (path: string, options: Partial<typeof PLAIN & { isRemount: boolean }> = {}) =>
    fixture.fileSystem.mount(root, at(path), {
      ...{ ...PLAIN, isRemount: false, ufsUri: other },
      ...options,
    });
  return { ...fixture, other, mount };
}

test("mount() shows the folder of another store as a directory, and reads and writes there", async () => {
  const { fileSystem, other, root: own, mount, events } = createWithOther();
  await mount("/mnt");
  const info = await fileSystem.getStatus(root, at("/mnt"), STATUS);
  assert.deepEqual(
    [info.isMountPoint, info.ufsPath, info.mode, info.persistence],
    [true, other, 0o750, "PERSISTED"],
  );
  assert.deepEqual(await list({ fileSystem }, "/", { isRecursive: true }), [
    ...["/mnt", "/mnt/d", "/mnt/d/g", "/mnt/f"],
  ]);
  const file = await fileSystem.getStatus(root, at("/mnt/d/g"), STATUS);
  assert.deepEqual([file.ufsPath, file.lengthBytes], [`${other}/d/g`, 4]);
  assert.equal(file.mountId, info.mountId);
  assert.notEqual(file.mountId, 1n);
  await fileSystem.createDirectory(root, at("/mnt/new/x"), {
    ...CREATE_DIRECTORY,
    isPersisted: true,
  });
  await fileSystem.rename(root, at("/mnt/f"), at("/mnt/new/f"), { isOverwrite: false });
  await fileSystem.remove(root, at("/mnt/d"), REMOVE);
  assert.deepEqual(readdirSync(other), ["new"]);
  assert.deepEqual(readdirSync(join(other, "new")), ["f", "x"]);
  assert.deepEqual(readdirSync(own), []);
  assert.deepEqual(await fileSystem.checkConsistency(root, at("/")), []);
  assert.equal(await fileSystem.reverseResolve(root, `file://${other}/new/f`), "/mnt/new/f");
  assert.deepEqual(events.at(-1), { kind: "mounted", path: "/mnt", ufsUri: other });
});

test("mount() below a directory that is not persisted creates nothing in the parent's store", async () => {
  const { fileSystem, other, root: own, mount } = createWithOther();
  await fileSystem.createDirectory(root, at("/a"), CREATE_DIRECTORY);
  await mount("/a/mnt");
  await fileSystem.createDirectory(root, at("/a/mnt/x"), {
    ...CREATE_DIRECTORY,
    isPersisted: true,
  });
  assert.ok(existsSync(join(other, "x")));
  assert.deepEqual(readdirSync(own), []);
  assert.equal((await fileSystem.getStatus(root, at("/a"), STATUS)).persistence, "NOT_PERSISTED");
});

test("mount() refuses to hide files, and to mount a location twice", async () => {
  const { fileSystem, other, root: own, put, mount } = createWithOther();
  const mountOf = (ufsUri: string, path = "/m") =>
    fileSystem.mount(root, at(path), { ...PLAIN, isRemount: false, ufsUri });
  await fileSystem.createDirectory(root, at("/made"), CREATE_DIRECTORY);
  put("there/f");
  await rejects(mount("/made"), "ALREADY_EXISTS", /Mount point \/made already exists/);
  await rejects(
    mount("/there"),
    "ALREADY_EXISTS",
    /Mount path \/there shadows an existing path in the parent underlying filesystem/,
  );
  await rejects(mount("/"), "ALREADY_EXISTS");
  await rejects(mount("/no/m"), "NOT_FOUND", /Component 1\(no\) does not exist/);
  await rejects(mountOf(`${own}/there`), "INVALID_ARGUMENT", /is a prefix of/);
  await mount("/m");
  for (const inside of [other, `file://${other}/d/`, `${other}/d`])
    await rejects(mountOf(inside, "/n"), "INVALID_ARGUMENT", /is a prefix of/);
  await rejects(mountOf(`${other}/none`), "NOT_FOUND", /Ufs path .*none does not exist/);
  await rejects(mountOf(`${other}/f`), "NOT_FOUND");
  await rejects(mountOf("relative"), "INVALID_ARGUMENT", /is not absolute/);
  await rejects(mountOf("/a/../b"), "INVALID_ARGUMENT");
  await rejects(mountOf("s3://bucket//x/"), "NOT_FOUND", /Ufs path s3:\/\/bucket\/x does not/);
  await rejects(mountOf("s3://KEY:hush@bucket/x"), "INVALID_ARGUMENT", /s3:\/\/\*\*\*@bucket/);
  const alice = callBy(ALICE);
  const options = { ...PLAIN, isRemount: false, ufsUri: newFolder() };
  await rejects(fileSystem.mount(alice, at("/x"), options), "PERMISSION_DENIED");
  await rejects(fileSystem.unmount(alice, at("/m")), "PERMISSION_DENIED");
  await rejects(fileSystem.updateMount(alice, at("/m"), PLAIN), "PERMISSION_DENIED");
});

test("mount() reports a store that does not answer or is unreachable", async () => {
  const { other, stores, mount, world } = createWithOther();
  const store = new WatchedUfs(other);
  stores.set(other, store);
  let isAsked = false;
  store.status = () => {
    isAsked = true;
    return new Promise(() => {});
  };
  const silent = rejects(mount("/m"), "FAILED_PRECONDITION", /cannot be reached: No answer within/);
  await until(() => isAsked);
  world.pass(20_000);
  await silent;
  store.status = async () => {
    throw new RockpoolError("UNAVAILABLE", "connect ECONNREFUSED", "");
  };
  await rejects(mount("/m"), "FAILED_PRECONDITION", /cannot be reached: connect ECONNREFUSED/);
});

test("a mount point, or a directory above one, cannot be removed or renamed", async () => {
  const { fileSystem, other, mount } = createWithOther();
  await fileSystem.createDirectory(root, at("/a"), CREATE_DIRECTORY);
  await mount("/a/m");
  const { remove, rename } = {
    remove: (path: string) => fileSystem.remove(root, at(path), REMOVE),
    rename: (from: string, to: string) =>
      fileSystem.rename(root, at(from), at(to), { isOverwrite: false }),
  };
  await rejects(remove("/a"), "FAILED_PRECONDITION", /it contains the mount point \/a\/m/);
  await rejects(remove("/a/m"), "FAILED_PRECONDITION", /it is a mount point/);
  await rejects(rename("/a", "/b"), "FAILED_PRECONDITION");
  await rejects(rename("/a/m", "/a/n"), "FAILED_PRECONDITION");
  await rejects(
    rename("/a/m/f", "/a/f"),
    "INVALID_ARGUMENT",
    /Renaming \/a\/m\/f to \/a\/f is a cross mount operation/,
  );
  assert.deepEqual(readdirSync(other), ["d", "f"]);
  // As `fs rm -R -m` requests it, with its retry.
  const call = callBy(ROOT_USER, { high: 1n, low: 2n });
  const whole = { ...REMOVE, unmounts: true };
  await fileSystem.remove(call, at("/a/m"), whole);
  await fileSystem.remove(call, at("/a/m"), whole);
  await mount("/a/m");
  await fileSystem.remove(root, at("/a"), whole);
  assert.deepEqual(await list({ fileSystem }, "/"), []);
  assert.deepEqual(readdirSync(other), ["d", "f"]);
});

test("a repeated removal leaves a store that was mounted below its path since", async () => {
  const { fileSystem, mount } = createWithOther();
  const call = callBy(ROOT_USER, { high: 1n, low: 2n });
  for (let round = 0; round < 2; round++) {
    await fileSystem.createDirectory(root, at("/a"), CREATE_DIRECTORY);
    await mount("/a/m");
    await fileSystem.remove(call, at("/a"), { ...REMOVE, unmounts: true });
  }
  assert.ok(await fileSystem.exists(root, at("/a/m/f"), STATUS));
});

test("writes below a read-only mount are refused, changes of the cache alone are not", async () => {
  const { fileSystem, mount } = createWithOther();
  await mount("/m", { isReadOnly: true });
  const refused = /A write operation on \/m\/\w+ under a readonly mount point \/m is not allowed/;
  await rejects(fileSystem.createFile(root, at("/m/x"), CREATE_FILE), "PERMISSION_DENIED", refused);
  await rejects(fileSystem.remove(root, at("/m/f"), REMOVE), "PERMISSION_DENIED", refused);
  const set = (change: Partial<typeof NO_CHANGE> | { isPinned: boolean } | { mode: number }) =>
    fileSystem.setAttribute(root, at("/m/f"), { ...NO_CHANGE, ...change });
  await rejects(set({ mode: 0o600 }), "PERMISSION_DENIED", refused);
  await set({ isPinned: true });
  assert.equal((await fileSystem.getStatus(root, at("/m/f"), STATUS)).isPinned, true);
  await fileSystem.updateMount(root, at("/m"), PLAIN);
  await set({ mode: 0o600 });
  await rejects(fileSystem.updateMount(root, at("/"), PLAIN), "INVALID_ARGUMENT", /and not root/);
  await rejects(fileSystem.updateMount(root, at("/m/d"), PLAIN), "INVALID_ARGUMENT");
});

test("in a shared mount, others have the owner's permissions", async () => {
  const { fileSystem, other, mount } = createWithOther();
  chmodSync(join(other, "f"), 0o600);
  await mount("/m", { isShared: true });
  assert.equal((await fileSystem.getStatus(root, at("/m"), STATUS)).mode, 0o757);
  assert.equal((await fileSystem.getStatus(root, at("/m/f"), STATUS)).mode, 0o606);
});

test("unmounting keeps the store; only a removal discards unpersisted files", async () => {
  const { fileSystem, blockNamespace, other, mount, state, removedBlocks } = createWithOther();
  await mount("/m");
  const { mountId } = await fileSystem.getStatus(root, at("/m/f"), STATUS);
  await fileSystem.createFile(root, at("/m/new"), CREATE_FILE);
  const blockId: BlockId = await fileSystem.newBlockId(root, at("/m/new"));
  await blockNamespace.commitBlock(blockId, 5);
  await fileSystem.completeFile(root, at("/m/new"), COMPLETE);
  await rejects(fileSystem.unmount(root, at("/")), "INVALID_ARGUMENT", /and not root/);
  await rejects(fileSystem.unmount(root, at("/m/d")), "INVALID_ARGUMENT");
  const lost = /Cannot unmount \/m: \/m\/new is not persisted, and would be lost/;
  await rejects(fileSystem.unmount(root, at("/m")), "FAILED_PRECONDITION", lost);
  await rejects(mount("/m", { isRemount: true }), "FAILED_PRECONDITION", lost);
  await fileSystem.remove(root, at("/m"), { ...REMOVE, unmounts: true });
  assert.deepEqual(readdirSync(other), ["d", "f"]);
  await rejects(fileSystem.getStatus(root, at("/m"), STATUS), "NOT_FOUND");
  await until(() => state.view.reclaimable(1).length === 0);
  assert.ok(removedBlocks.includes(blockId));
  assert.equal((await fileSystem.mountPoints(root)).length, 1);
  await rejects(fileSystem.mountedStore(mountId), "NOT_FOUND");
});

test("a removal from the cluster alone unmounts no store that a delayed file is to reach", async () => {
  const { fileSystem, mount } = createWithOther();
  await mount("/m");
  await fileSystem.createFile(root, at("/m/new"), CREATE_FILE);
  const delayed = { ...COMPLETE, isAsyncPersist: true, persistWaitMs: 3_600_000 };
  await fileSystem.completeFile(root, at("/m/new"), delayed);
  const remove = (isUnchecked: boolean) =>
    fileSystem.remove(root, at("/m"), {
      ...{ isRecursive: true, isAlluxioOnly: true, unmounts: true, isUnchecked },
    });
  const pending = /\/m\/new is still on its way/;
  await rejects(remove(false), "FAILED_PRECONDITION", pending);
  await rejects(remove(true), "FAILED_PRECONDITION", pending);
  await fileSystem.updateMount(root, at("/m"), { ...PLAIN, isReadOnly: true });
  await rejects(remove(false), "FAILED_PRECONDITION", pending);
  await remove(true);
  assert.equal((await fileSystem.mountPoints(root)).length, 1);
});

test("the refused removal of the root unmounts nothing", async () => {
  const { fileSystem, mount } = createWithOther();
  await mount("/m");
  const removal = fileSystem.remove(root, at("/"), { ...REMOVE, unmounts: true });
  await rejects(removal, "INVALID_ARGUMENT", /Cannot delete the root/);
  assert.equal((await fileSystem.mountPoints(root)).length, 2);
});

test("unmount() loses no file that is completed at that moment", async () => {
  const { fileSystem, blockNamespace, mount } = createWithOther();
  // The completion comes one turn later each time, so that some come after the check of the tree.
  for (let turns = 0; turns < 60; turns++) {
    await mount("/m");
    await fileSystem.createFile(root, at("/m/new"), CREATE_FILE);
    await blockNamespace.commitBlock(await fileSystem.newBlockId(root, at("/m/new")), 5);
    const unmounted = fileSystem.unmount(root, at("/m"));
    for (let turn = 0; turn < turns; turn++) await Promise.resolve();
    const completed = fileSystem.completeFile(root, at("/m/new"), COMPLETE);
    const [first, second] = await Promise.allSettled([unmounted, completed]);
    const isLost = first.status === "fulfilled" && second.status === "fulfilled";
    assert.ok(!isLost, `completed after ${turns} turns`);
    if (first.status === "rejected")
      await fileSystem.remove(root, at("/m"), { ...REMOVE, unmounts: true });
  }
});

test("unmount() waits for pending changes to the store, and is refused when they take too long", async () => {
  const { fileSystem, blockNamespace, persistQueue, other, mount, state, world } =
    createWithOther();
  await mount("/m");
  await fileSystem.createFile(root, at("/m/new"), CREATE_FILE);
  await blockNamespace.commitBlock(await fileSystem.newBlockId(root, at("/m/new")), 5);
  await fileSystem.completeFile(root, at("/m/new"), { ...COMPLETE, isAsyncPersist: true });
  const late = fileSystem.unmount(root, at("/m"));
  const refusal = rejects(late, "FAILED_PRECONDITION", /Cannot unmount \/m: \/m\/new is on its/);
  await until(() => world.timerCount > 0);
  world.pass(60_000);
  await refusal;
  const [file] = persistQueue.pending(10, null);
  assert.ok(file !== undefined);
  const waited = fileSystem.unmount(root, at("/m"));
  writeFileSync(file.tempUfsPath, "12345");
  await persistQueue.persisted(file.fileId, {
    ...{ lengthBytes: 5, ufsFingerprint: "", tempUfsPath: file.tempUfsPath },
  });
  await until(() => state.view.intents(0, 1).length === 0);
  world.pass(100);
  await waited;
  assert.deepEqual(readdirSync(other), ["d", "f", "new"]);
});

test("mount() with isRemount replaces folder or properties in one step", async () => {
  const { fileSystem, other, mount, journal } = createWithOther();
  await mount("/m", { isRemount: true });
  await rejects(mount("/m"), "ALREADY_EXISTS", /Mount point \/m already exists/);
  const before = (await fileSystem.getStatus(root, at("/m/f"), STATUS)).mountId;
  const length = journal.log.length;
  await mount("/m", { isRemount: true, isReadOnly: true });
  const kinds = journal.log.slice(length).map(({ payload }) => decodeEntry(payload).command.kind);
  assert.deepEqual(
    kinds.filter((kind) => kind !== "reclaim"),
    ["mount"],
  );
  const info = await fileSystem.getStatus(root, at("/m/f"), STATUS);
  assert.equal(info.ufsPath, `${other}/f`);
  assert.notEqual(info.mountId, before);
  await fileSystem.mount(root, at("/m"), { ...PLAIN, isRemount: true, ufsUri: newFolder() });
  assert.deepEqual(await list({ fileSystem }, "/m"), []);
});

test("each leader opens the store with its properties, and secrets are not shown", async () => {
  const { fileSystem, other, mount, opened, journal, takeOver } = createWithOther();
  const properties = new Map([
    ["s3a.secretKey", "hush"],
    ["alluxio.underfs.s3.endpoint", "e"],
    ["alluxio.underfs.s3.proxy.host", "ann:hush@proxy"],
  ]);
  await mount("/m", { properties });
  assert.deepEqual(opened.get(other), properties);
  const shown = (await fileSystem.mountPoints(root)).find(({ path }) => path === "/m");
  assert.deepEqual(
    shown?.properties,
    new Map([
      ["alluxio.underfs.s3.endpoint", "e"],
      ["alluxio.underfs.s3.proxy.host", "******"],
      ["s3a.secretKey", "******"],
    ]),
  );
  const described = journal.log.map(({ payload }) => describeCommand(payload)).join("\n");
  assert.match(described, /"name":"s3a.secretKey","value":"\*{6}"/);
  assert.doesNotMatch(described, /hush/);
  opened.clear();
  const next = takeOver();
  await next.fileSystem.getStatus(root, at("/m/f"), STATUS);
  assert.deepEqual(opened.get(other), properties);
  const { mountId } = await next.fileSystem.getStatus(root, at("/m"), STATUS);
  assert.deepEqual((await next.fileSystem.mountedStore(mountId)).properties, properties);
});

test("a retry of a mount or an unmount succeeds", async () => {
  const { fileSystem, other } = createWithOther();
  const first = callBy(ROOT_USER, { high: 1n, low: 1n });
  const options = { ...PLAIN, isRemount: false, ufsUri: other };
  await fileSystem.mount(first, at("/m"), options);
  await fileSystem.mount(first, at("/m"), options);
  const second = callBy(ROOT_USER, { high: 1n, low: 2n });
  await fileSystem.unmount(second, at("/m"));
  await fileSystem.unmount(second, at("/m"));
  assert.deepEqual(await list({ fileSystem }, "/"), []);
});
