import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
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
} from "../namespace/master_fixture.ts";
import {
  COMPLETE,
  createMaster,
  ended,
  list,
  REMOVE,
  rejects,
  root,
  writeAsync,
} from "./ufs_fixture.ts";

test("a path that only the under store knows is loaded with its parents", async () => {
  const { put, ...fixture } = createMaster();
  put("a/b/data", "x".repeat(10));
  const info = await fixture.fileSystem.getStatus(root, at("/a/b/data"), STATUS);
  assert.equal(info.lengthBytes, 10);
  assert.equal(info.isCompleted, true);
  assert.equal(info.persistence, "PERSISTED");
  assert.equal(info.blocks.length, 1);
  assert.equal(info.blocks[0]?.lengthBytes, 10);
  assert.notEqual(info.ufsFingerprint, "");
  assert.equal(fixture.blockNamespace.blockLength(info.blocks[0]?.blockId as never), 10);
  assert.equal(await fixture.fileSystem.exists(root, at("/a/b"), STATUS), true);
  assert.equal(await fixture.fileSystem.exists(root, at("/a/no"), STATUS), false);
  // The file exists already, so caching a block needs no journal entry; a wrong length is refused.
  const length = fixture.journal.log.length;
  await fixture.blockNamespace.commitBlock(info.blocks[0]?.blockId as never, 10);
  assert.equal(fixture.journal.log.length, length);
});

test("'never' does not ask the under store, and known paths are not asked for again", async () => {
  const { put, ufs, ...fixture } = createMaster();
  put("d/f");
  const never = { ...STATUS, loadMetadata: "never" } as const;
  await rejects(fixture.fileSystem.getStatus(root, at("/d/f"), never), "NOT_FOUND");
  assert.deepEqual(await list(fixture, "/", { loadMetadata: "never" }), []);
  assert.deepEqual(ufs.calls, []);
  await fixture.fileSystem.getStatus(root, at("/d/f"), STATUS);
  const before = ufs.calls.length;
  await fixture.fileSystem.getStatus(root, at("/d/f"), STATUS);
  assert.equal(ufs.calls.length, before);
});

test("a directory is listed in the under store once, and 'always' adds new files", async () => {
  const { put, ufs, ...fixture } = createMaster();
  for (const path of ["d/b", "d/ä", "d/sub/x", "top"]) put(path);
  assert.deepEqual(await list(fixture, "/"), ["/d", "/top"]);
  assert.deepEqual(await list(fixture, "/", { isRecursive: true }), [
    "/d",
    "/d/b",
    "/d/sub",
    "/d/sub/x",
    "/d/ä",
    "/top",
  ]);
  const before = ufs.calls.length;
  put("d/new");
  assert.equal((await list(fixture, "/d")).includes("/d/new"), false);
  assert.equal(ufs.calls.length, before);
  assert.equal((await list(fixture, "/d", { loadMetadata: "always" })).includes("/d/new"), true);
});

test("ten thousand children are loaded in bounded entries, concurrent loads are joined", async () => {
  const { put, ufs, ...fixture } = createMaster();
  const count = 10_000;
  put("big/0");
  ufs.list = async (path) => {
    ufs.calls.push(`list ${path}`);
    const status = await ufs.status(`${path}/0`);
    assert.ok(status !== null);
    return Array.from({ length: count }, (_, i) => ({ ...status, name: `${i}` }));
  };
  const before = fixture.journal.log.length;
  const [first, second] = await Promise.all([list(fixture, "/big"), list(fixture, "/big")]);
  assert.equal(first.length, count);
  assert.deepEqual(second, first);
  assert.equal(ufs.calls.filter((call) => call.startsWith("list")).length, 1);
  const entries = fixture.journal.log.slice(before);
  assert.ok(entries.length <= 25, String(entries.length));
  assert.ok(entries.every(({ payload }) => payload.length < 1024 * 1024));
});

test("a path that the under store has cannot be created", async () => {
  const { put, ...fixture } = createMaster();
  put("there/f");
  await rejects(fixture.fileSystem.createFile(root, at("/there/f"), CREATE_FILE), "ALREADY_EXISTS");
  await rejects(
    fixture.fileSystem.createDirectory(root, at("/there"), CREATE_DIRECTORY),
    "ALREADY_EXISTS",
  );
  await fixture.fileSystem.createDirectory(root, at("/there/new"), CREATE_DIRECTORY);
  assert.deepEqual(await list(fixture, "/there"), ["/there/f", "/there/new"]);
});

test("remove deletes the file in the under store before it answers, or keeps it when asked", async () => {
  const { put, root: path, ...fixture } = createMaster();
  put("d/e/f");
  put("g");
  await rejects(
    fixture.fileSystem.remove(root, at("/d"), { ...REMOVE, isRecursive: false }),
    "FAILED_PRECONDITION",
  );
  await list(fixture, "/d", { isRecursive: true });
  await fixture.fileSystem.remove(root, at("/d"), REMOVE);
  assert.equal(existsSync(join(path, "d")), false);
  assert.equal(await fixture.fileSystem.exists(root, at("/d/e/f"), STATUS), false);
  await fixture.fileSystem.remove(root, at("/g"), { ...REMOVE, isAlluxioOnly: true });
  assert.equal(existsSync(join(path, "g")), true);
  const never = { loadMetadata: "never" } as const;
  assert.equal(await fixture.fileSystem.exists(root, at("/g"), never), false);
});

test("rename moves persisted files in the under store, and creates missing parents", async () => {
  const { put, root: path, ...fixture } = createMaster();
  put("d/f", "data");
  put("old", "old");
  await fixture.fileSystem.createDirectory(root, at("/new/deep"), {
    ...CREATE_DIRECTORY,
    mode: 0o750,
  });
  await fixture.fileSystem.rename(root, at("/d"), at("/new/deep/d"), { isOverwrite: false });
  assert.equal(readFileSync(join(path, "new/deep/d/f"), "utf8"), "data");
  assert.equal(existsSync(join(path, "d")), false);
  assert.equal(statSync(join(path, "new/deep")).mode & 0o777, 0o750);
  assert.equal(
    (await fixture.fileSystem.getStatus(root, at("/new"), STATUS)).persistence,
    "PERSISTED",
  );
  await fixture.fileSystem.rename(root, at("/new/deep/d/f"), at("/old"), { isOverwrite: true });
  assert.equal(readFileSync(join(path, "old"), "utf8"), "data");
  assert.equal((await fixture.fileSystem.getStatus(root, at("/old"), STATUS)).lengthBytes, 4);
});

test("createDirectory with THROUGH also creates the directory and its parents in the under store", async () => {
  const { root: path, ...fixture } = createMaster();
  await fixture.fileSystem.createDirectory(root, at("/a/b"), {
    ...CREATE_DIRECTORY,
    isPersisted: true,
  });
  assert.ok(statSync(join(path, "a/b")).isDirectory());
  assert.equal(
    (await fixture.fileSystem.getStatus(root, at("/a"), STATUS)).persistence,
    "PERSISTED",
  );
});

test("modes are changed in the under store too", async () => {
  const { put, root: path, ...fixture } = createMaster();
  put("f");
  const nothing = {
    owner: null,
    group: null,
    isPinned: null,
    isPersisted: null,
    replicationMin: null,
    replicationMax: null,
    ttlMs: null,
    ttlAction: null,
  };
  await fixture.fileSystem.setAttribute(root, at("/f"), {
    ...nothing,
    isRecursive: false,
    mode: 0o604,
  });
  assert.equal(statSync(join(path, "f")).mode & 0o777, 0o604);
});

test("a file is persisted to the path that it has at the end of the write", async () => {
  const { put, root: path, ...fixture } = createMaster();
  await writeAsync(fixture, "/d/f", [100, 20]);
  const before = await fixture.fileSystem.getStatus(root, at("/d/f"), STATUS);
  assert.equal(before.persistence, "TO_BE_PERSISTED");
  const [task] = fixture.persistQueue.pending(10, null);
  assert.ok(task !== undefined);
  assert.equal(task.fileId, before.id);
  assert.deepEqual(
    task.blocks.map(({ lengthBytes }) => lengthBytes),
    [100, 20],
  );
  assert.deepEqual(fixture.persistQueue.pending(10, task.fileId), []);
  await fixture.fileSystem.rename(root, at("/d/f"), at("/d/g"), { isOverwrite: false });
  put(task.tempUfsPath.slice(path.length + 1), "y".repeat(120));
  const report = { lengthBytes: 120, ufsFingerprint: "", tempUfsPath: task.tempUfsPath };
  await rejects(
    fixture.persistQueue.persisted(task.fileId, { ...report, lengthBytes: 119 }),
    "INVALID_ARGUMENT",
  );
  await fixture.persistQueue.persisted(task.fileId, report);
  assert.equal(readFileSync(join(path, "d/g"), "utf8").length, 120);
  assert.deepEqual(readdirSync(path), ["d"]);
  const now = await fixture.fileSystem.getStatus(root, at("/d/g"), STATUS);
  assert.equal(now.persistence, "PERSISTED");
  assert.notEqual(now.ufsFingerprint, "");
  assert.deepEqual(fixture.persistQueue.pending(10, null), []);
  await rejects(fixture.persistQueue.persisted(task.fileId, report), "NOT_FOUND"); // repeated report
  assert.equal(existsSync(join(path, "d/g")), true);
});

test("a file whose temporary copy vanished does not count as persisted", async () => {
  const { put, root: path, ...fixture } = createMaster();
  await writeAsync(fixture, "/f", [10]);
  const [task] = fixture.persistQueue.pending(1, null);
  assert.ok(task !== undefined);
  put("f", "another"); // by somebody else
  const report = { lengthBytes: 10, ufsFingerprint: "", tempUfsPath: task.tempUfsPath };
  await rejects(fixture.persistQueue.persisted(task.fileId, report), "NOT_FOUND", /is gone/);
  const info = await fixture.fileSystem.getStatus(root, at("/f"), STATUS);
  // Only workers have the file: it waits again, so that they keep it, and is written again.
  assert.equal(info.persistence, "TO_BE_PERSISTED");
  assert.equal(fixture.persistQueue.pending(1, null)[0]?.fileId, task.fileId);
  assert.equal(readFileSync(join(path, "f"), "utf8"), "another");
});

test("a file removed while it is persisted leaves nothing in the under store", async () => {
  const { put, root: path, ...fixture } = createMaster();
  await writeAsync(fixture, "/f", [10]);
  const [task] = fixture.persistQueue.pending(10, null);
  assert.ok(task !== undefined);
  await fixture.fileSystem.remove(root, at("/f"), REMOVE);
  assert.deepEqual(fixture.persistQueue.pending(10, null), []);
  put(task.tempUfsPath.slice(path.length + 1), "0123456789");
  const report = { lengthBytes: 10, ufsFingerprint: "", tempUfsPath: task.tempUfsPath };
  await rejects(fixture.persistQueue.persisted(task.fileId, report), "NOT_FOUND");
  await until(() => fixture.state.view.intents(0, 1).length === 0);
  assert.deepEqual(readdirSync(path), []);
  await rejects(
    fixture.persistQueue.persisted(task.fileId, { ...report, tempUfsPath: `${path}/precious` }),
    "INVALID_ARGUMENT",
  );
});

test("an empty file is persisted by the leader itself", async () => {
  const { root: path, ...fixture } = createMaster();
  await writeAsync(fixture, "/d/empty", []);
  await until(() => fixture.state.view.intents(0, 1).length === 0);
  assert.equal(statSync(join(path, "d/empty")).size, 0);
  const info = await fixture.fileSystem.getStatus(root, at("/d/empty"), STATUS);
  assert.equal(info.persistence, "PERSISTED");
  assert.deepEqual(fixture.persistQueue.pending(10, null), []);
});

test("scheduleAsyncPersistence() queues a complete file", async () => {
  const { ...fixture } = createMaster();
  const { fileSystem } = fixture;
  await fileSystem.createFile(root, at("/f"), CREATE_FILE);
  await rejects(fileSystem.scheduleAsyncPersistence(root, at("/f")), "INVALID_ARGUMENT");
  const id = await fileSystem.newBlockId(root, at("/f"));
  await fixture.blockNamespace.commitBlock(id, 7);
  await fileSystem.completeFile(root, at("/f"), COMPLETE);
  assert.deepEqual(fixture.persistQueue.pending(10, null), []);
  await fileSystem.scheduleAsyncPersistence(root, at("/f"));
  await fileSystem.scheduleAsyncPersistence(root, at("/f"));
  assert.equal(fixture.persistQueue.pending(10, null).length, 1);
});

test("a file that is being removed is not loaded again, and created only after the removal", async () => {
  const { put, ufs, ...fixture } = createMaster();
  put("f");
  let release: () => void = () => {};
  const held = new Promise<void>((resolve) => {
    release = resolve;
  });
  await list(fixture, "/"); // from here on the directory's listing is trusted
  ufs.before = (call) => (call.startsWith("remove") ? held : undefined);
  const removal = fixture.fileSystem.remove(root, at("/f"), REMOVE);
  await until(() => fixture.state.view.intents(0, 1).length === 1);
  const existence = fixture.fileSystem.exists(root, at("/f"), STATUS);
  const creation = fixture.fileSystem.createFile(root, at("/f"), CREATE_FILE);
  let isMade = false;
  void creation.then(() => {
    isMade = true;
  });
  for (let i = 0; i < 20; i++) await new Promise((resolve) => setImmediate(resolve));
  assert.equal(isMade, false);
  release();
  await Promise.all([removal, existence, creation]);
  assert.equal(await existence.then(() => fixture.fileSystem.exists(root, at("/f"), STATUS)), true);
});

test("an answer of the store counts although another name has changed meanwhile", async () => {
  const { put, ufs, root: path, ...fixture } = createMaster();
  put("known");
  put("f");
  await fixture.fileSystem.getStatus(root, at("/known"), STATUS);
  let asked = 0;
  let removal: Promise<void> | null = null;
  ufs.before = (call) => {
    if (call !== `status ${path}/f`) return;
    asked += 1;
    // Only the journal entry matters: its intent cannot end before this call.
    removal ??= fixture.fileSystem.remove(root, at("/known"), REMOVE);
    return until(() => !existsSync(join(path, "known")));
  };
  assert.equal((await fixture.fileSystem.getStatus(root, at("/f"), STATUS)).lengthBytes, 1);
  await removal;
  assert.equal(asked, 1);
  assert.equal(await fixture.fileSystem.exists(root, at("/known"), STATUS), false);
});

test("temporary failures of a store are retried, and calls that wait too long get UNAVAILABLE", async () => {
  const { put, ufs, root: path, ...fixture } = createMaster();
  put("f");
  let failures = 0;
  ufs.before = (call) => {
    if (!call.startsWith("remove")) return;
    failures += 1;
    throw new RockpoolError("UNAVAILABLE", "not now");
  };
  const call = callBy(ROOT_USER, { high: 1n, low: 1n });
  const removal = rejects(fixture.fileSystem.remove(call, at("/f"), REMOVE), "UNAVAILABLE");
  const isDelayed = (count: number) =>
    fixture.events.filter(({ kind }) => kind === "intentDelayed").length === count;
  await until(() => isDelayed(1));
  fixture.world.pass(100);
  await until(() => isDelayed(2));
  await ended(fixture.world, removal);
  assert.ok(failures > 2);
  ufs.before = () => {};
  const again = fixture.fileSystem.remove(call, at("/f"), REMOVE);
  fixture.world.pass(10_000);
  await again;
  assert.equal(existsSync(join(path, "f")), false);
});

test("a permanent refusal is reported and kept, and blocks no other change", async () => {
  const { put, ufs, ...fixture } = createMaster();
  put("f");
  put("g");
  ufs.before = (call) => {
    if (call.startsWith("remove") && call.endsWith("/f"))
      throw new RockpoolError("PERMISSION_DENIED", "read-only store");
  };
  const call = callBy(ROOT_USER, { high: 1n, low: 1n });
  const removal = () => fixture.fileSystem.remove(call, at("/f"), REMOVE);
  await rejects(removal(), "PERMISSION_DENIED", /read-only store/);
  await rejects(removal(), "PERMISSION_DENIED", /read-only store/); // a retry is told the same
  assert.ok(fixture.events.some(({ kind }) => kind === "intentRefused"));
  assert.deepEqual(
    fixture.storeChanges.list().map(({ reason }) => reason),
    ["read-only store"],
  );
  await fixture.fileSystem.remove(root, at("/g"), REMOVE);
  const next = fixture.takeOver();
  await next.fileSystem.createDirectory(root, at("/d"), CREATE_DIRECTORY);
  const [refused] = next.storeChanges.list();
  assert.ok(refused !== undefined);
  // The file appears again; only its user can decide to remove it.
  const ids = [refused.id];
  await list(next, "/");
  assert.equal(next.storeChanges.list()[0]?.isTakenBack, true);
  assert.deepEqual(await next.storeChanges.settle(ids, true), ids);
  assert.deepEqual(await next.storeChanges.settle(ids, false), []);
  assert.deepEqual(next.storeChanges.list(), []);
  assert.deepEqual(await next.storeChanges.settle(ids, false), ids);
});

test("a name that is not UTF-8 is listed with escapes", async () => {
  const { put, root: path, ...fixture } = createMaster();
  put("ok");
  writeFileSync(Buffer.concat([Buffer.from(`${path}/bad-`), Buffer.from([0xff, 0xfe])]), "x");
  assert.deepEqual(await list(fixture, "/"), ["/bad-\ufffd%FF\ufffd%FE", "/ok"]);
});

test("an operation that is proposed twice at the same time is applied once", async () => {
  const fixture = createMaster();
  const call = callBy(ROOT_USER, { high: 3n, low: 3n });
  const create = () => fixture.fileSystem.createFile(call, at("/f"), CREATE_FILE);
  const [first, second] = await Promise.all([create(), create()]);
  assert.equal(first.id, second.id);
});

test("a directory that is moved while its under store is asked does not lose its children", async () => {
  const { put, ufs, root: path, ...fixture } = createMaster();
  put("a/d/f");
  await fixture.fileSystem.getStatus(root, at("/a/d"), STATUS);
  let rename: Promise<void> | null = null;
  ufs.before = async (call) => {
    if (call !== `list ${path}/a/d` || rename !== null) return;
    rename = fixture.fileSystem.rename(root, at("/a"), at("/b"), { isOverwrite: false });
    await until(() => existsSync(join(path, "b/d/f")));
  };
  await list(fixture, "/a/d");
  await rename;
  assert.deepEqual(await list(fixture, "/b/d"), ["/b/d/f"]);
});

test("unknown files in the under store are listed before they can be removed", async () => {
  const { put, root: path, ...fixture } = createMaster();
  await fixture.fileSystem.createDirectory(root, at("/d"), {
    ...CREATE_DIRECTORY,
    isPersisted: true,
  });
  assert.deepEqual(await list(fixture, "/d"), []);
  put("d/precious");
  const plain = { ...REMOVE, isRecursive: false };
  await rejects(fixture.fileSystem.remove(root, at("/d"), plain), "FAILED_PRECONDITION");
  assert.equal(existsSync(join(path, "d/precious")), true);
  await rejects(fixture.fileSystem.remove(root, at("/d"), REMOVE), "FAILED_PRECONDITION");
  assert.deepEqual(await list(fixture, "/d"), ["/d/precious"]); // it is seen from now on
  await fixture.fileSystem.remove(root, at("/d"), REMOVE);
  assert.equal(existsSync(join(path, "d")), false);
});

test("a tree stays if it contains files that the caller may not remove, also unlisted ones", async () => {
  const { put, root: path, ...fixture } = createMaster();
  const { fileSystem } = fixture;
  put("home/deep/theirs/f");
  const owner = { ...NO_CHANGE, owner: "alice" };
  await fileSystem.setAttribute(root, at("/home/deep"), owner);
  await fileSystem.setAttribute(root, at("/home"), owner);
  await list(fixture, "/home", { isRecursive: true });
  const alice = callBy(ALICE);
  await rejects(fileSystem.remove(alice, at("/home/deep"), REMOVE), "PERMISSION_DENIED", /theirs/);
  assert.equal(existsSync(join(path, "home/deep/theirs/f")), true);
  put("home/other/theirs/f");
  await fileSystem.setAttribute(root, at("/home/other"), owner);
  await fileSystem.remove(alice, at("/home/other"), { ...REMOVE, isAlluxioOnly: true });
  assert.equal(existsSync(join(path, "home/other/theirs/f")), true);
});

test("a store that ignores case gets only one inode for a file", async () => {
  const { put, ufs, root: path, ...fixture } = createMaster();
  put("Name");
  const status = ufs.status.bind(ufs);
  ufs.status = (asked) => status(asked === `${path}/name` ? `${path}/Name` : asked);
  const info = await fixture.fileSystem.getStatus(root, at("/name"), STATUS);
  assert.equal(info.name, "name");
});

test("a permanently refused change leaves the namespace as it was", async () => {
  const { put, ufs, root: path, ...fixture } = createMaster();
  const { fileSystem } = fixture;
  put("a/f", "source");
  put("b/f", "other");
  assert.deepEqual(await list(fixture, "/", { isRecursive: true }), ["/a", "/a/f", "/b", "/b/f"]);
  const before = await fileSystem.getStatus(root, at("/a/f"), STATUS);
  ufs.before = (call) => {
    if (/^(rename|remove|mkdir)/.test(call))
      throw new RockpoolError("PERMISSION_DENIED", "read-only store");
  };
  const overwrite = { isOverwrite: true };
  await rejects(fileSystem.rename(root, at("/a/f"), at("/b/f"), overwrite), "PERMISSION_DENIED");
  await rejects(fileSystem.rename(root, at("/a"), at("/c"), overwrite), "PERMISSION_DENIED");
  const after = await fileSystem.getStatus(root, at("/a/f"), STATUS);
  assert.deepEqual([after.id, after.ufsPath], [before.id, before.ufsPath]);
  assert.deepEqual(await list(fixture, "/", { isRecursive: true }), ["/a", "/a/f", "/b", "/b/f"]);
  await rejects(fileSystem.remove(root, at("/b"), REMOVE), "PERMISSION_DENIED");
  assert.deepEqual(await list(fixture, "/", { isRecursive: true }), ["/a", "/a/f", "/b", "/b/f"]);
  const persisted = { ...CREATE_DIRECTORY, isPersisted: true, allowExists: true };
  const make = () => fileSystem.createDirectory(root, at("/d"), persisted);
  await rejects(make(), "PERMISSION_DENIED");
  await rejects(make(), "PERMISSION_DENIED");
  ufs.before = () => {};
  await make();
  assert.equal(existsSync(join(path, "d")), true);
});

test("a rename counts as done only when nothing is left at the old path", async () => {
  const { put, ufs, ...fixture } = createMaster();
  put("f", "moved");
  let failures = 1;
  ufs.before = (call) => {
    if (call.startsWith("rename") && failures-- > 0)
      throw new RockpoolError("NOT_FOUND", "the folder of the new name went away", "");
  };
  const moved = fixture.fileSystem.rename(root, at("/f"), at("/g"), { isOverwrite: false });
  const isOver = () => fixture.state.view.intents(0, 9).length === 0;
  const isDelayed = () => fixture.events.some(({ kind }) => kind === "intentDelayed");
  await until(() => failures === 0 && (isOver() || isDelayed()));
  fixture.world.pass(100);
  await moved;
  assert.equal(readFileSync(join(fixture.root, "g"), "utf8"), "moved");
});

for (const isLost of [false, true])
  test(`createFile answers only when no earlier removal can delete the new file (leader lost: ${isLost})`, async () => {
    const { put, ufs, root: path, ...fixture } = createMaster();
    const { fileSystem } = fixture;
    put("f", "old");
    await list(fixture, "/");
    let release = () => {};
    const held = new Promise<void>((resolve) => {
      release = resolve;
    });
    ufs.before = (call) => (call.startsWith("remove") ? held : undefined);
    const order: string[] = [];
    // Both are checked before either is applied; the removal is first in the journal.
    const { journal } = fixture;
    const propose = journal.propose.bind(journal);
    let commit = () => {};
    const committed = new Promise<void>((resolve) => {
      commit = resolve;
    });
    let proposals = 0;
    journal.propose = async (payload) => {
      proposals += 1;
      if (proposals === 2) commit();
      await committed;
      return propose(payload);
    };
    const removal = fileSystem.remove(root, at("/f"), REMOVE).then(() => order.push("removed"));
    const creation = fileSystem
      .createFile(root, at("/f"), { ...CREATE_FILE, isOverwrite: true })
      .then(() => order.push("made"));
    const isMade = () => {
      const file = fixture.state.view.child(0n as never, "f");
      return file?.kind === "file" && !file.isCompleted;
    };
    await until(() => ufs.calls.includes(`remove ${path}/f`));
    assert.equal(isMade(), false);
    for (let turns = 10; turns > 0; turns--) await new Promise((resolve) => setImmediate(resolve));
    assert.deepEqual(order, []);
    if (isLost) {
      // The next leader makes the pending changes, so this one cannot confirm them.
      journal.lose();
      await rejects(removal, "UNAVAILABLE");
      await rejects(creation, "UNAVAILABLE");
      release();
      return;
    }
    release();
    await Promise.all([removal, creation]);
    assert.equal(existsSync(join(path, "f")), false);
  });
