import assert from "node:assert/strict";
import { readdirSync, readFileSync, renameSync, rmSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import { at, createMasterFixture, FakeWorld, until } from "../../namespace/master_fixture.ts";
import {
  createMaster,
  list,
  movesAside,
  persistNext,
  REMOVE,
  rejects,
  root,
  writeAsync,
} from "../ufs_fixture.ts";

test("a leader that is deposed removes no file that users have made again since", async () => {
  const { root: path, put, ufs, ...fixture } = createMaster();
  for (const name of ["a", "b"]) put(`d/${name}`);
  await list(fixture, "/d");
  const removeKnown = ufs.removeKnown.bind(ufs);
  let removal: Promise<string | null> = Promise.resolve(null);
  ufs.removeKnown = (...given) => {
    removal = removeKnown(...given);
    return removal;
  };
  ufs.before = (call) => {
    if (call.startsWith("remove")) fixture.journal.lose();
  };
  await rejects(fixture.fileSystem.remove(root, at("/d"), REMOVE), "UNAVAILABLE");
  await assert.rejects(removal, { status: "UNAVAILABLE" });
  assert.deepEqual(readdirSync(join(path, "d")), ["a", "b"]);
});

test("two clusters with one under store persist files at the same time without mixing them", async () => {
  const { root: path, put, ufs, ...one } = createMaster();
  const world = Object.assign(new FakeWorld(), { random: { uint32: () => 7 } });
  const other = createMasterFixture({ ufs, rootUfsUri: path, world });
  const files = [
    { fixture: one, name: "one", text: "1".repeat(10) },
    { fixture: other, name: "other", text: "2".repeat(10) },
  ];
  const tasks = [];
  for (const { fixture, name, text } of files) {
    await writeAsync(fixture, `/${name}`, [10]);
    const [task] = fixture.persistQueue.pending(1, null);
    assert.ok(task !== undefined);
    put(task.tempUfsPath.slice(path.length + 1), text);
    tasks.push({ task, fixture });
  }
  assert.equal(tasks[0]?.task.fileId, tasks[1]?.task.fileId);
  for (const { task, fixture } of tasks)
    await fixture.persistQueue.persisted(task.fileId, {
      ...{ lengthBytes: 10, ufsFingerprint: "", tempUfsPath: task.tempUfsPath },
    });
  for (const { name, text } of files) assert.equal(readFileSync(join(path, name), "utf8"), text);
});

/**
 * Persists /a while others take its name in the store and a user renames it to /b. The rename and
 * the move to a conflict name then race; the lookup of `heldName` waits for the other one.
 */
async function renameDuringConflict(heldName: "a" | "b") {
  const { root: path, put, ufs, ...fixture } = createMaster();
  const { fileSystem, persistQueue } = fixture;
  await writeAsync(fixture, "/a", [10]);
  const [task] = persistQueue.pending(1, null);
  assert.ok(task !== undefined);
  const { tempUfsPath, fileId } = task;
  put(tempUfsPath.slice(path.length + 1), "1".repeat(10));
  const moving = Promise.withResolvers<void>();
  const persisting = Promise.withResolvers<void>();
  const ended = {
    a: Promise.allSettled([moving.promise]),
    b: Promise.allSettled([persisting.promise]),
  };
  ufs.before = (call) => {
    if (!call.startsWith(`rename ${tempUfsPath}`)) return;
    ufs.before = async (later) => {
      if (later === `status ${join(path, heldName)}`) await ended[heldName];
    };
    put("a", "theirs");
    moving.resolve(fileSystem.rename(root, at("/a"), at("/b"), { isOverwrite: false }));
  };
  const persist = () => {
    persisting.resolve(
      persistQueue.persisted(fileId, { lengthBytes: 10, ufsFingerprint: "", tempUfsPath }),
    );
    return persisting.promise;
  };
  const assertBothStored = async (ours: string) => {
    await persistNext({ root: path, put, ufs, persistQueue }, "1".repeat(10));
    assert.equal(readFileSync(join(path, "a"), "utf8"), "theirs");
    assert.equal(readFileSync(join(path, ours), "utf8"), "1".repeat(10));
  };
  return { fixture, persist, moving: moving.promise, assertBothStored };
}

test("a file of others that kept ours from being persisted is not moved when ours is renamed too late", async () => {
  const { fixture, persist, moving, assertBothStored } = await renameDuringConflict("b");
  const aside = await movesAside(fixture, "/a", persist);
  await rejects(moving, "NOT_FOUND");
  await assertBothStored(aside);
});

test("a file of others that kept ours from being persisted is not moved when ours is renamed in time", async () => {
  const { persist, moving, assertBothStored } = await renameDuringConflict("a");
  await rejects(persist(), "ALREADY_EXISTS");
  await moving;
  await assertBothStored("b");
});

test("a removal spares the file of others that kept the removed one from being persisted", async () => {
  const { root: path, put, ufs, ...fixture } = createMaster();
  const { fileSystem, persistQueue } = fixture;
  await writeAsync(fixture, "/a", [10]);
  const [task] = persistQueue.pending(1, null);
  assert.ok(task !== undefined);
  const { tempUfsPath, fileId } = task;
  put(tempUfsPath.slice(path.length + 1), "1".repeat(10));
  const { fingerprint: ufsFingerprint = "" } = (await ufs.status(tempUfsPath)) ?? {};
  let removal = Promise.resolve();
  ufs.before = async (call) => {
    if (!call.startsWith(`rename ${tempUfsPath}`)) return;
    ufs.before = () => {};
    put("a", "theirs");
    removal = fileSystem.remove(root, at("/a"), REMOVE);
  };
  const report = { lengthBytes: 10, ufsFingerprint, tempUfsPath };
  await rejects(persistQueue.persisted(fileId, report), "ALREADY_EXISTS");
  await removal;
  assert.equal(readFileSync(join(path, "a"), "utf8"), "theirs");
  assert.deepEqual(await list(fixture, "/"), ["/a"]);
});

test("a rename spares the file of others that kept the replaced one from being persisted", async () => {
  const { root: path, put, ufs, ...fixture } = createMaster();
  const { fileSystem, persistQueue } = fixture;
  put("a", "source");
  await list(fixture, "/");
  await writeAsync(fixture, "/b", [10]);
  const [task] = persistQueue.pending(1, null);
  assert.ok(task !== undefined);
  const { tempUfsPath, fileId } = task;
  put(tempUfsPath.slice(path.length + 1), "1".repeat(10));
  let moving = Promise.resolve();
  ufs.before = (call) => {
    if (!call.startsWith(`rename ${tempUfsPath}`)) return;
    ufs.before = () => {};
    put("b", "theirs");
    const move = fileSystem.rename(root, at("/a"), at("/b"), { isOverwrite: true });
    moving = rejects(move, "ALREADY_EXISTS", /exists in the under store/);
  };
  const report = { lengthBytes: 10, ufsFingerprint: "", tempUfsPath };
  await movesAside(fixture, "/b", () => persistQueue.persisted(fileId, report));
  await moving;
  assert.equal(readFileSync(join(path, "b"), "utf8"), "theirs");
  assert.equal(readFileSync(join(path, "a"), "utf8"), "source");
});

const ALL = { isRecursive: true } as const;
const LOST = () => new RockpoolError("UNAVAILABLE", "The answer was lost");

test("a repeated rename does not move a file that others made at the old name", async () => {
  const { root: path, put, ufs, ...fixture } = createMaster();
  const { fileSystem, world, events } = fixture;
  for (const [name, text] of Object.entries({ a: "ours", b: "replaced" })) put(name, text);
  await list(fixture, "/");
  ufs.before = (call) => {
    if (!call.startsWith("rename")) return;
    ufs.before = () => {};
    renameSync(join(path, "a"), join(path, "b"));
    put("a", "theirs");
    throw LOST();
  };
  const moved = fileSystem.rename(root, at("/a"), at("/b"), { isOverwrite: true });
  await until(() => events.some(({ kind }) => kind === "intentDelayed"));
  world.pass(100);
  await moved;
  assert.equal(readFileSync(join(path, "b"), "utf8"), "ours");
  assert.equal(readFileSync(join(path, "a"), "utf8"), "theirs");
});

test("a file of others with the same length does not count as the persisted one", async () => {
  const { root: path, put, ufs, ...fixture } = createMaster();
  const { persistQueue, state, world, events } = fixture;
  await writeAsync(fixture, "/a", [10]);
  const [task] = persistQueue.pending(1, null);
  assert.ok(task !== undefined);
  const { tempUfsPath, fileId } = task;
  put(tempUfsPath.slice(path.length + 1), "1".repeat(10));
  const { fingerprint: ufsFingerprint = "" } = (await ufs.status(tempUfsPath)) ?? {};
  ufs.before = (call) => {
    if (!call.startsWith(`rename ${tempUfsPath}`)) return;
    ufs.before = () => {};
    renameSync(tempUfsPath, join(path, "a"));
    put("new", "2".repeat(10));
    renameSync(join(path, "new"), join(path, "a"));
    throw LOST();
  };
  const report = { lengthBytes: 10, ufsFingerprint, tempUfsPath };
  const refused = rejects(persistQueue.persisted(fileId, report), "NOT_FOUND", /is gone/);
  await until(() => events.some(({ kind }) => kind === "intentDelayed"));
  world.pass(100);
  await refused;
  assert.equal(state.view.inode(fileId)?.persistence, "TO_BE_PERSISTED");
  assert.equal(readFileSync(join(path, "a"), "utf8"), "2".repeat(10));
});

test("a repeated rename of a directory leaves the one that others made of its old name", async () => {
  const { root: path, put, ufs, ...fixture } = createMaster();
  const { fileSystem, world, events } = fixture;
  put("a/sub/f", "ours");
  await list(fixture, "/", { isRecursive: true });
  ufs.before = (call) => {
    if (!call.startsWith("rename")) return;
    ufs.before = () => {};
    renameSync(join(path, "a"), join(path, "b"));
    put("a/sub/f", "theirs");
    throw LOST();
  };
  const moved = fileSystem.rename(root, at("/a"), at("/b"), { isOverwrite: false });
  await until(() => events.some(({ kind }) => kind === "intentDelayed"));
  world.pass(100);
  await moved;
  assert.equal(readFileSync(join(path, "b/sub/f"), "utf8"), "ours");
  assert.equal(readFileSync(join(path, "a/sub/f"), "utf8"), "theirs");
  const both = ["/a", "/a/sub", "/a/sub/f", "/b", "/b/sub", "/b/sub/f"];
  assert.deepEqual(await list(fixture, "/", { ...ALL, loadMetadata: "always" }), both);
});

/** Removals, each of the file /d/f or more. */
const REMOVALS = {
  "of a file": ["/d/f", REMOVE],
  "of a directory": ["/d", REMOVE],
  "of all in a directory": ["/d", { ...REMOVE, isUnchecked: true }],
} as const;
for (const [what, [place, options]] of Object.entries(REMOVALS))
  for (const isLost of [false, true])
    test(`a repeated removal ${what} leaves what others put there since (leader lost: ${isLost})`, async () => {
      const { root: path, put, ufs, ...first } = createMaster();
      // Times in the store are compared with that of the call.
      first.world.pass(Date.now() - first.world.clock.wallMs());
      put("d/f", "ours");
      utimesSync(join(path, "d/f"), 1, 1);
      await list(first, "/", ALL);
      ufs.before = (call) => {
        if (!call.startsWith("remove")) return;
        ufs.before = () => {};
        rmSync(join(path, place), { recursive: true });
        put("d/f", "theirs");
        utimesSync(join(path, "d/f"), 4e9, 4e9);
        if (isLost) first.journal.lose();
        throw LOST();
      };
      const removal = first.fileSystem.remove(root, at(place), options);
      const answer = rejects(removal, isLost ? "UNAVAILABLE" : "FAILED_PRECONDITION");
      await until(() => isLost || first.events.some(({ kind }) => kind === "intentDelayed"));
      if (!isLost) first.world.pass(100);
      await answer;
      const master = isLost ? first.takeOver() : first;
      const { view } = master.state;
      await until(() => view.intents(0, 9).every(({ row }) => row.refusal !== null));
      assert.equal(readFileSync(join(path, "d/f"), "utf8"), "theirs");
      assert.deepEqual(await list(master, "/", ALL), ["/d", "/d/f"], "it is listed again");
    });

test("a master that was suspended between a commit and its change of the store changes nothing", async () => {
  const { root: path, put, world, journal, ...fixture } = createMaster();
  put("f", "old");
  await list(fixture, "/");
  const propose = journal.propose.bind(journal);
  journal.propose = async (payload) => {
    world.pass(5000);
    // Since then another master leads, which this one hears when it asks.
    journal.readBarrier = async () => {
      journal.lose();
      throw LOST();
    };
    return propose(payload);
  };
  await rejects(fixture.fileSystem.remove(root, at("/f"), REMOVE), "UNAVAILABLE");
  assert.equal(readFileSync(join(path, "f"), "utf8"), "old");
});

test("a file that replaced the persisted one does not count as it for the next leader", async () => {
  const { root: path, put, ufs, ...first } = createMaster();
  await writeAsync(first, "/a", [10]);
  const [task] = first.persistQueue.pending(1, null);
  assert.ok(task !== undefined);
  const { tempUfsPath, fileId } = task;
  put(tempUfsPath.slice(path.length + 1), "1".repeat(10));
  const { fingerprint: ufsFingerprint = "" } = (await ufs.status(tempUfsPath)) ?? {};
  ufs.before = (call) => {
    if (!call.startsWith(`rename ${tempUfsPath}`)) return;
    ufs.before = () => {};
    rmSync(tempUfsPath);
    put("a", "2".repeat(10));
    first.journal.lose();
    throw LOST();
  };
  const report = { lengthBytes: 10, ufsFingerprint, tempUfsPath };
  await rejects(first.persistQueue.persisted(fileId, report), "UNAVAILABLE");
  const next = first.takeOver();
  await until(() => next.state.view.intents(0, 1).length === 0);
  assert.equal(next.state.view.inode(fileId)?.persistence, "TO_BE_PERSISTED");
  assert.equal(readFileSync(join(path, "a"), "utf8"), "2".repeat(10));
});
