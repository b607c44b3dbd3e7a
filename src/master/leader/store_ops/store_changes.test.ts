import assert from "node:assert/strict";
import { existsSync, readdirSync, rmdirSync, rmSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import {
  at,
  CREATE_DIRECTORY,
  type MasterFixture,
  STATUS,
  until,
} from "../../namespace/master_fixture.ts";
import { createMaster, ended, list, newFolder, REMOVE, rejects, root } from "../ufs_fixture.ts";
import { deleteFrom } from "./deletes.ts";

test("an administrator can retry a refused change that the namespace has kept", async () => {
  const { ufs, root: path, ...fixture } = createMaster();
  const { fileSystem, storeChanges } = fixture;
  const persisted = { ...CREATE_DIRECTORY, isPersisted: true, allowExists: true };
  await fileSystem.createDirectory(root, at("/d"), CREATE_DIRECTORY);
  ufs.before = (call) => {
    if (call.startsWith("mkdir")) throw new RockpoolError("FAILED_PRECONDITION", "a snapshot");
  };
  await rejects(fileSystem.createDirectory(root, at("/d"), persisted), "FAILED_PRECONDITION");
  const [refused] = storeChanges.list();
  const ids = [refused?.id ?? 0];
  assert.equal(refused?.isTakenBack, false);
  await rejects(storeChanges.settle(ids, true), "FAILED_PRECONDITION", /a snapshot/);
  ufs.before = () => {};
  assert.deepEqual(await storeChanges.settle([storeChanges.list()[0]?.id ?? 0], true), []);
  assert.equal(existsSync(join(path, "d")), true);
  assert.deepEqual(storeChanges.list(), []);
});

test("a rename whose new directory the store refuses changes nothing", async () => {
  const { ufs, put, ...fixture } = createMaster();
  const { fileSystem, state } = fixture;
  put("f");
  await list(fixture, "/");
  await fileSystem.createDirectory(root, at("/d"), CREATE_DIRECTORY);
  ufs.before = async (call) => {
    if (call.startsWith("rename")) await new Promise(setImmediate);
    if (/^(mkdir|rename)/.test(call)) throw new RockpoolError("RESOURCE_EXHAUSTED", call);
  };
  const renamed = fileSystem.rename(root, at("/f"), at("/d/f"), { isOverwrite: false });
  await rejects(renamed, "RESOURCE_EXHAUSTED", /mkdir/);
  assert.deepEqual(state.view.walk(at("/d/f")).missing, ["f"]);
  assert.deepEqual(state.view.walk(at("/f")).missing, []);
});

test("a removal is not retried when others have put files there since", async () => {
  const { ufs, put, root: folder, ...fixture } = createMaster();
  const { fileSystem, storeChanges, world } = fixture;
  const date = (path: string, laterMs: number) => {
    const seconds = (world.clock.wallMs() + laterMs) / 1000;
    utimesSync(join(folder, path), seconds, seconds);
  };
  for (const name of ["same", "newer"]) {
    put(`${name}/old`);
    date(`${name}/old`, -60_000);
  }
  await list(fixture, "/", { isRecursive: true });
  ufs.before = (call) => {
    if (call.startsWith("remove")) throw new RockpoolError("FAILED_PRECONDITION", "a snapshot");
  };
  for (const path of ["/same", "/newer"]) {
    const removal = fileSystem.remove(root, at(path), { ...REMOVE, isUnchecked: true });
    await rejects(removal, "FAILED_PRECONDITION", /a snapshot/);
  }
  ufs.before = () => {};
  put("newer/new");
  date("newer/new", 60_000);
  const ids = storeChanges.list().map(({ id }) => id);
  assert.equal(ids.length, 2);
  const left = await storeChanges.settle(ids, true);
  assert.equal(existsSync(join(folder, "newer/new")), true);
  assert.ok(left.includes(ids[1] ?? 0));
});

test("a removal spares what has arrived with an old time, when it is retried", async () => {
  const { ufs, put, root: folder, ...fixture } = createMaster();
  const { fileSystem, storeChanges, state } = fixture;
  const ufsPath = join(folder, "d");
  put("d/old");
  utimesSync(join(ufsPath, "old"), 0, 0);
  ufs.before = (call) => {
    if (call.startsWith("remove")) throw new RockpoolError("FAILED_PRECONDITION", "a snapshot");
  };
  const removal = fileSystem.remove(root, at("/d"), { ...REMOVE, isUnchecked: true });
  await rejects(removal, "FAILED_PRECONDITION", /a snapshot/);
  ufs.before = () => {};
  const madeMs = state.view.intents(0, 1)[0]?.row.madeMs ?? 0;
  let arrivedMs = madeMs + 1;
  ufs.findArrived = async (path, sinceMs) => (arrivedMs > sinceMs ? `${path}/old` : null);
  const ids = storeChanges.list().map(({ id }) => id);
  assert.deepEqual(await storeChanges.settle(ids, true), ids);

  const attempt = { store: ufs, view: state.view, madeMs, mayBeDone: true, confirm() {} };
  const repeat = () => deleteFrom(attempt, { kind: "remove", ufsPath, isRecursive: true });
  arrivedMs = madeMs + 120_000;
  await rejects(repeat(), "FAILED_PRECONDITION", /old stays/);
  arrivedMs = madeMs - 1000;
  await repeat();
  assert.equal(existsSync(ufsPath), false);
});

test("a change that hangs in its store is counted, and not listed", async () => {
  const { put, ufs, ...fixture } = createMaster();
  const { fileSystem, storeChanges } = fixture;
  put("f");
  await list(fixture, "/");
  let answer: (() => void) | undefined;
  ufs.before = () => new Promise<void>((resolve) => (answer = resolve));
  const removal = fileSystem.remove(root, at("/f"), REMOVE);
  await until(() => answer !== undefined);
  assert.deepEqual([storeChanges.pendingCount, storeChanges.list()], [1, []]);
  answer?.();
  await removal;
  assert.equal(storeChanges.pendingCount, 0);
});

test("an unreachable store blocks no other one, and its waiting changes can be given up", async () => {
  const { put, ufs, ...fixture } = createMaster();
  const { fileSystem, storeChanges, world } = fixture;
  const other = newFolder();
  await fileSystem.mount(root, at("/other"), {
    ...{ ufsUri: other, isReadOnly: false, isShared: false, isRemount: false },
    properties: new Map(),
  });
  ufs.before = (call) => {
    if (call.startsWith("remove")) throw new RockpoolError("UNAVAILABLE", "The store is away");
  };
  const names = Array.from({ length: 300 }, (_, at) => `f${at}`);
  for (const name of names) put(name);
  await list(fixture, "/");
  const removals = names.map((name) =>
    assert.rejects(fileSystem.remove(root, at(`/${name}`), REMOVE), /The store is away|dropped/),
  );
  await until(() => storeChanges.list().length > 0);
  await fileSystem.createDirectory(root, at("/other/d"), {
    ...CREATE_DIRECTORY,
    isPersisted: true,
  });
  assert.equal(existsSync(join(other, "d")), true);
  const [first] = storeChanges.list();
  assert.match(first?.what ?? "", /^remove .*f0$/);
  assert.deepEqual(await storeChanges.settle([first?.id ?? 0], false), []);
  assert.ok(!storeChanges.list().some(({ id }) => id === first?.id));
  assert.equal(await fileSystem.exists(root, at("/f0"), STATUS), true);
  await ended(world, Promise.all(removals));
});

for (const isSettledByNext of [false, true])
  test(`a repeated rename fails after it was dropped${isSettledByNext ? " on the next leader" : ""}`, async () => {
    const { put, ufs, ...first } = createMaster();
    put("from");
    await list(first, "/");
    ufs.rename = async (_from, _to, options) => {
      await options?.confirm?.();
      const status = isSettledByNext ? "FAILED_PRECONDITION" : "UNAVAILABLE";
      throw new RockpoolError(status, "The store says no");
    };
    const call = { ...root, operationId: { high: 1n, low: 2n } };
    const rename = ({ fileSystem }: MasterFixture) =>
      fileSystem.rename(call, at("/from"), at("/to"), { isOverwrite: false });
    const failed = assert.rejects(rename(first), /The store says no/);
    await until(() => first.storeChanges.list().length > 0);
    await ended(first.world, failed);
    const leader = isSettledByNext ? first.takeOver() : first;
    const ids = leader.storeChanges.list().map(({ id }) => id);
    assert.deepEqual(await leader.storeChanges.settle(ids, false), []);
    assert.equal(await leader.fileSystem.exists(root, at("/to"), STATUS), false);
    const reason = isSettledByNext ? /says no/ : /administrator dropped/;
    await assert.rejects(rename(leader), reason);
    await assert.rejects(rename(leader.takeOver()), reason);
  });

test("a rename that is dropped during an attempt does not wait for its backoff", async () => {
  const { put, ufs, ...master } = createMaster();
  put("from");
  await list(master, "/");
  let dropped: Promise<readonly number[]> | undefined;
  ufs.rename = async (_from, _to, options) => {
    await options?.confirm?.();
    const ids = master.state.view.intents(0, 1).map(({ id }) => id);
    dropped ??= master.storeChanges.settle(ids, false);
    throw new RockpoolError("UNAVAILABLE", "The store says no");
  };
  const renamed = master.fileSystem.rename(root, at("/from"), at("/to"), { isOverwrite: false });
  await assert.rejects(renamed, /administrator dropped/);
  assert.deepEqual(await dropped, []);
});

test("a rename succeeds if the store makes it after refusing its new directory", async () => {
  const { ufs, put, root: folder, ...fixture } = createMaster();
  const { fileSystem, state } = fixture;
  put("f");
  await list(fixture, "/");
  await fileSystem.createDirectory(root, at("/d"), CREATE_DIRECTORY);
  ufs.before = (call) => {
    if (call.startsWith("mkdir")) throw new RockpoolError("RESOURCE_EXHAUSTED", call);
  };
  const call = { ...root, operationId: { high: 1n, low: 2n } };
  const rename = (master: MasterFixture) =>
    master.fileSystem.rename(call, at("/f"), at("/d/f"), { isOverwrite: false });
  const failure = await rename(fixture).catch((error: unknown) => error);
  assert.deepEqual(state.view.walk(at("/d/f")).missing, []);
  assert.equal(existsSync(join(folder, "d/f")), true);
  assert.equal(failure, undefined);
  await rename(fixture.takeOver());
});

for (const change of ["rename", "mkdir"] as const)
  test(`directories that the store has refused for a ${change} do not move a file of others`, async () => {
    const { ufs, put, root: folder, ...fixture } = createMaster();
    const { fileSystem } = fixture;
    put("f");
    await list(fixture, "/");
    await fileSystem.createDirectory(root, at("/d/e/c"), {
      ...CREATE_DIRECTORY,
      isRecursive: true,
    });
    put("d");
    const persisted = { ...CREATE_DIRECTORY, isPersisted: true };
    await assert.rejects(
      change === "rename"
        ? fileSystem.rename(root, at("/f"), at("/d/e/f"), { isOverwrite: false })
        : fileSystem.createDirectory(root, at("/d/e/f"), persisted),
    );
    await fileSystem.rename(root, at("/d"), at("/z"), { isOverwrite: false });
    assert.deepEqual(readdirSync(folder).sort(), ["d", "f", "z"]);
  });

test("a directory that the store lacks does not take the name of one of others", async () => {
  const { ufs, put, root: folder, ...fixture } = createMaster();
  const { fileSystem } = fixture;
  await list(fixture, "/");
  await fileSystem.createDirectory(root, at("/d"), { ...CREATE_DIRECTORY, isPersisted: true });
  rmdirSync(join(folder, "d"));
  for (const name of ["d", "z/theirs"]) put(name);
  await assert.rejects(fileSystem.rename(root, at("/d"), at("/z"), { isOverwrite: false }));
  assert.deepEqual(readdirSync(folder).sort(), ["d", "z"]);
});

for (const directory of ["/d", "/d/e"])
  test(`a file that the store has lost is not renamed to ${directory}, below a file of others`, async () => {
    const { ufs, put, root: folder, ...fixture } = createMaster();
    const { fileSystem, state } = fixture;
    put("f");
    await list(fixture, "/");
    const options = { ...CREATE_DIRECTORY, isRecursive: true };
    await fileSystem.createDirectory(root, at(directory), options);
    rmSync(join(folder, "f"));
    put("d");
    const to = at(`${directory}/f`);
    await assert.rejects(fileSystem.rename(root, at("/f"), to, { isOverwrite: false }));
    assert.notDeepEqual(state.view.walk(to).missing, []);
    assert.deepEqual(readdirSync(folder), ["d"]);
  });

test("a rename without its source fails, and does not make the folder of the store", async () => {
  const { ufs, put, root: folder, ...fixture } = createMaster();
  for (const name of ["f", "d/g"]) put(name);
  await list(fixture, "/", { isRecursive: true });
  rmSync(folder, { recursive: true });
  const renamed = fixture.fileSystem.rename(root, at("/f"), at("/d/f"), { isOverwrite: false });
  await rejects(renamed, "FAILED_PRECONDITION", /is gone/);
  assert.equal(existsSync(folder), false);
});
