/** Files and directories that are moved while their under store is asked or changed. */
import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../../common/errors.ts";
import { encodeEntry } from "../../model/command.ts";
import {
  at,
  CREATE_FILE,
  callBy,
  ROOT_USER,
  STATUS,
  until,
} from "../../namespace/master_fixture.ts";
import {
  COMPLETE,
  createMaster,
  list,
  persistNext,
  REMOVE,
  rejects,
  root,
  writeAsync,
} from "../ufs_fixture.ts";

const TO_FREE = { isOverwrite: false };

test("a file is not created under the name of one that came with another directory", async () => {
  const { put, ufs, root: path, state, fileSystem } = createMaster();
  put("d/other");
  put("new/f", "precious");
  for (const name of ["/d", "/new"]) await fileSystem.getStatus(root, at(name), STATUS);
  let isAnswered = false;
  let swap: Promise<void> | null = null;
  ufs.before = async (call) => {
    if (call === `rename ${path}/new ${path}/d`) await until(() => isAnswered);
    if (call !== `status ${path}/d/f` || swap !== null) return;
    await fileSystem.rename(root, at("/d"), at("/old"), TO_FREE);
    swap = fileSystem.rename(root, at("/new"), at("/d"), TO_FREE);
    await until(() => state.view.walk(at("/d")).missing.length === 0);
  };
  const status = ufs.status.bind(ufs);
  ufs.status = async (place) => {
    const found = await status(place);
    if (place === `${path}/d/f`) isAnswered = true;
    return found;
  };
  await rejects(fileSystem.createFile(root, at("/d/f"), CREATE_FILE), "ALREADY_EXISTS");
  await swap;
  assert.deepEqual(await list({ fileSystem }, "/d"), ["/d/f"]);
});

test("a repeated creation whose file others have removed says that it was made", async () => {
  const first = createMaster();
  const call = callBy(ROOT_USER, { high: 1n, low: 1n });
  await list(first, "/");
  first.journal.weather = "lostAfterApply";
  await rejects(first.fileSystem.createFile(call, at("/f"), CREATE_FILE), "UNAVAILABLE");
  const { fileSystem } = first.takeOver();
  await fileSystem.remove(root, at("/f"), REMOVE);
  await rejects(fileSystem.createFile(call, at("/f"), CREATE_FILE), "ABORTED", /was created/);
  assert.deepEqual(await list({ fileSystem }, "/"), []);
});

test("an overwrite replaces what the writer before it left in the store as it gave up", async () => {
  const fixture = createMaster();
  const { put, ufs, root: path, fileSystem } = fixture;
  await list({ fileSystem }, "/");
  const { id } = await fileSystem.createFile(root, at("/f"), CREATE_FILE);
  let hasGivenUp = false;
  ufs.before = async (call) => {
    if (call !== `status ${path}/f` || hasGivenUp) return;
    hasGivenUp = true;
    put("f", "late");
    await fileSystem.remove({ ...root, writtenFileId: id }, at("/f"), REMOVE);
  };
  await writeAsync(fixture, "/f", [5], true);
  await persistNext(fixture, "newer");
  assert.equal(readFileSync(join(path, "f"), "utf8"), "newer");
});

for (const isComplete of [false, true])
  test(`a file takes the place of one that was put into the store ${isComplete ? "before" : "after"} it`, async () => {
    const fixture = createMaster();
    const { put, ufs, root: path, fileSystem } = fixture;
    await list({ fileSystem }, "/");
    const { id } = await fileSystem.createFile(root, at("/f"), CREATE_FILE);
    const complete = async () => {
      const { fingerprint: contentHash = "" } = (await ufs.status(`${path}/f`)) ?? {};
      const completion = { ...COMPLETE, ufsLengthBytes: 4, contentHash };
      await fileSystem.completeFile({ ...root, writtenFileId: id }, at("/f"), completion);
    };
    if (isComplete) {
      put("f", "late");
      await complete();
    }
    await writeAsync(fixture, "/f", [5], true);
    if (!isComplete) put("f", "late");
    await rejects(complete(), "NOT_FOUND", /replaced/);
    await until(() => fixture.state.view.intents(0, 1).length === 0);
    assert.ok(existsSync(join(path, "f")), "it stays until the new one is there");
    await persistNext(fixture, "newer");
    assert.equal(readFileSync(join(path, "f"), "utf8"), "newer");
  });

for (const change of ["renamed", "removed"])
  test(`a file that its store refuses to have ${change} is listed where its directory is by then`, async () => {
    const { put, ufs, state, fileSystem } = createMaster();
    for (const path of ["a/d/f", "a/d/other"]) put(path, "x");
    await list({ fileSystem }, "/", { isRecursive: true });
    let refuse = () => {};
    const held = new Promise<void>((resolve) => {
      refuse = resolve;
    });
    ufs.before = async (call) => {
      if (!/^(rename|remove) .*d\/f/.test(call)) return;
      await held;
      throw new RockpoolError("PERMISSION_DENIED", "It is read-only");
    };
    const refused =
      change === "renamed"
        ? fileSystem.rename(root, at("/a/d/f"), at("/a/g"), TO_FREE)
        : fileSystem.remove(root, at("/a/d/f"), REMOVE);
    await until(() => ufs.calls.some((call) => /^(rename|remove) /.test(call)));
    const moves = [
      fileSystem.rename(root, at("/a/d"), at("/a/e"), TO_FREE),
      fileSystem.rename(root, at("/a"), at("/b"), TO_FREE),
    ];
    await until(() => state.view.childId(0n as never, "b") !== null);
    refuse();
    await rejects(refused, "PERMISSION_DENIED");
    await Promise.all(moves);
    const all = ["/b", "/b/e", "/b/e/f", "/b/e/other"];
    assert.deepEqual(await list({ fileSystem }, "/", { isRecursive: true }), all);
  });

test("a file that its store refuses to rename is listed, although it was removed meanwhile", async () => {
  const { put, ufs, journal, fileSystem } = createMaster();
  put("d/f");
  await list({ fileSystem }, "/", { isRecursive: true });
  ufs.before = async (call) => {
    if (!call.startsWith("rename")) return;
    const removal = { kind: "remove", path: at("/g"), isRecursive: false } as const;
    const command = { ...removal, isAlluxioOnly: false };
    const entry = { timeMs: 1, operationId: null, principal: ROOT_USER, command };
    await journal.propose(encodeEntry(entry));
    throw new RockpoolError("PERMISSION_DENIED", "read-only store");
  };
  await rejects(fileSystem.rename(root, at("/d/f"), at("/g"), TO_FREE), "PERMISSION_DENIED");
  assert.deepEqual(await list({ fileSystem }, "/", { isRecursive: true }), ["/d", "/d/f"]);
});

test("a file of others that keeps a rename out is not removed in place of the renamed one", async () => {
  const { put, ufs, root: path, state, journal, fileSystem } = createMaster();
  put("d/f", "own");
  await list({ fileSystem }, "/", { isRecursive: true });
  ufs.before = async (call) => {
    if (!call.startsWith("rename")) return;
    put("g", "theirs");
    const command = { kind: "remove", path: at("/g"), isRecursive: false } as const;
    const change = { ...command, isAlluxioOnly: false };
    await journal.propose(
      encodeEntry({ timeMs: 1, operationId: null, principal: ROOT_USER, command: change }),
    );
  };
  await rejects(fileSystem.rename(root, at("/d/f"), at("/g"), TO_FREE), "ALREADY_EXISTS");
  await until(() => state.view.intents(0, Infinity).every(({ row }) => row.refusal !== null));
  assert.equal(readFileSync(join(path, "g"), "utf8"), "theirs");
  assert.deepEqual(await list({ fileSystem }, "/", { isRecursive: true }), ["/d", "/d/f", "/g"]);
});

for (const [way, places] of [
  ["out of it", { from: "/e/f", to: "/g", left: ["/d", "/d/other", "/g"] }],
  ["within it", { from: "/e/f", to: "/e/g", left: ["/d", "/d/g", "/d/other"] }],
  ["with it", { from: "/e", to: "/g", left: ["/g", "/g/f", "/g/other"] }],
  ["back with it", { from: "/e", to: "/d", left: ["/d", "/d/f", "/d/other"] }],
] as const)
  test(`what is moved ${way} while its store refuses to rename a directory is moved there, too`, async () => {
    const { put, ufs, root: path, state, fileSystem } = createMaster();
    for (const file of ["d/f", "d/other"]) put(file, "x");
    await list({ fileSystem }, "/", { isRecursive: true });
    let refuse = () => {};
    const held = new Promise<void>((resolve) => {
      refuse = resolve;
    });
    ufs.before = async (call) => {
      if (call !== `rename ${path}/d ${path}/e`) return;
      await held;
      throw new RockpoolError("PERMISSION_DENIED", "It is read-only");
    };
    const refused = fileSystem.rename(root, at("/d"), at("/e"), TO_FREE);
    await until(() => state.view.childId(0n as never, "e") !== null);
    const moved = fileSystem.rename(root, at(places.from), at(places.to), TO_FREE);
    await until(() => state.view.intents(0, 2).length === 2);
    refuse();
    await rejects(refused, "PERMISSION_DENIED");
    await moved;
    assert.deepEqual(await list({ fileSystem }, "/", { isRecursive: true }), places.left);
    const stored = readdirSync(path, { recursive: true }).map((name) => `/${name}`);
    assert.deepEqual(stored.sort(), places.left);
  });
