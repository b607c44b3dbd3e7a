import assert from "node:assert/strict";
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import { encodeReceipt } from "../../../base/common/staging.ts";
import type { CompleteFileOptions, CreateFileOptions } from "../../model/api.ts";
import { allLeases } from "../../model/lease.ts";
import {
  ALICE,
  at,
  BOB,
  CREATE_FILE,
  callBy,
  NO_CHANGE,
  STATUS,
  until,
} from "../../namespace/master_fixture.ts";
import { COMPLETE, createMaster, list, REMOVE, rejects, root } from "../ufs_fixture.ts";

const PATH = at("/d/f");
const OVER = { place: { path: PATH, isOverwrite: true } };
const THROUGH = { ...CREATE_FILE, isThrough: true, isOverwrite: true, tellsOfWriting: true };

function setUp(old: string | null = "old") {
  const master = createMaster();
  if (old !== null) master.put("d/f", old);
  const { fileSystem } = master;
  /** Opens the file, and stages its bytes as a worker does. */
  async function stage(text: string, options: Partial<CreateFileOptions> = {}, user = root) {
    const { id, ufsPath } = await fileSystem.createFile(user, PATH, { ...THROUGH, ...options });
    writeFileSync(ufsPath, text);
    const { fingerprint = "" } = (await master.ufs.status(ufsPath)) ?? {};
    const contentHash = encodeReceipt({
      fileId: id,
      lengthBytes: text.length,
      staged: { kind: "file", fingerprint },
    });
    const call = { ...user, writtenFileId: id };
    const completion = { ...COMPLETE, ufsLengthBytes: text.length, contentHash };
    const publish = (more: Partial<CompleteFileOptions> = {}) =>
      fileSystem.completeFile(call, PATH, { ...completion, ...more });
    return {
      id,
      ufsPath,
      call,
      completion,
      publish,
      abort: () => fileSystem.remove(call, PATH, REMOVE),
    };
  }
  return {
    ...master,
    stage,
    status: (path: string = PATH) => fileSystem.getStatus(root, at(path), STATUS),
    stored: (path: string = PATH) => readFileSync(join(master.root, path), "utf8"),
    names: () => readdirSync(join(master.root, "d")),
  };
}

for (const placement of ["shadow", "staged"] as const)
  test(`readers and store have the old version until a ${placement} file is published`, async () => {
    const master = setUp();
    const { stage, status, stored, names, state } = master;
    const { id } = await status();
    await (await stage("aborted", { placement })).abort();
    await until(() => names().length === 1);
    const write = await stage("newer", { placement });
    assert.deepEqual(
      [(await status()).id, stored(), await list(master, "/d")],
      [id, "old", [PATH]],
    );
    await write.publish(placement === "staged" ? OVER : {});
    assert.deepEqual([(await status()).id, stored(), names()], [write.id, "newer", ["f"]]);
    assert.deepEqual(allLeases(state.view), []);
    await rejects(write.abort(), "ALREADY_EXISTS");
  });

for (const placement of ["named", "shadow"] as const) {
  test(`of two overlapping ${placement} overwrites, the later one wins`, async () => {
    const { stage, stored } = setUp();
    const first = await stage("first", { placement });
    const second = await stage("second", { placement });
    await rejects(first.publish(), "NOT_FOUND");
    assert.equal(stored(), "old");
    await second.publish();
    assert.equal(stored(), "second");
  });

  test(`a deleted ${placement} file does not reach the store`, async () => {
    const { stage, fileSystem, names } = setUp();
    const write = await stage("late", { placement });
    await fileSystem.remove(root, PATH, REMOVE);
    await rejects(write.publish(), "NOT_FOUND");
    await write.abort();
    await until(() => names().length === 0);
  });

  test(`a ${placement} file follows renames and a chmod`, async () => {
    const { stage, fileSystem, status, stored, root: store } = setUp();
    const write = await stage("moved", { placement });
    await fileSystem.rename(root, PATH, at("/d/g"), { isOverwrite: false });
    await fileSystem.rename(root, at("/d"), at("/e"), { isOverwrite: false });
    await fileSystem.setAttribute(root, at("/e/g"), { ...NO_CHANGE, mode: 0o400 });
    await write.publish();
    assert.deepEqual(readdirSync(store, { recursive: true }), ["e", "e/g"]);
    assert.deepEqual(
      [stored("e/g"), (await status("/e/g")).mode, statSync(join(store, "e/g")).mode & 0o777],
      ["moved", 0o400, 0o400],
    );
  });
}

test("a tree is deleted with the staged bytes of killed writers", async () => {
  const { stage, fileSystem, root: store } = setUp(null);
  await stage("killed");
  await fileSystem.remove(root, at("/d"), REMOVE);
  assert.deepEqual(readdirSync(store), []);
});

test("a rejected publication changes nothing, and can be repeated", async () => {
  const { stage, status, stored, ufs } = setUp();
  const { id } = await status();
  const write = await stage("new", { placement: "staged" });
  await rejects(write.publish({ place: { path: PATH, isOverwrite: false } }), "ALREADY_EXISTS");
  const seen = [{ path: PATH, id, xattr: {} }];
  await rejects(
    write.publish({ ...OVER, seen: [...seen, { path: at("/upload"), id, xattr: {} }] }),
    "ABORTED",
  );
  ufs.before = (call) => {
    if (call.startsWith("rename")) throw new RockpoolError("PERMISSION_DENIED", "Refused");
  };
  await rejects(write.publish(OVER), "PERMISSION_DENIED");
  assert.deepEqual([(await status()).id, stored()], [id, "old"]);
  ufs.before = () => {};
  await write.publish({ ...OVER, seen });
  assert.equal(stored(), "new");
});

test("an external file is replaced only by an unconditional staged overwrite", async () => {
  const { stage, put, stored, status } = setUp(null);
  const exclusive = await stage("mine", { placement: "staged" });
  put("d/f", "hers");
  await rejects(exclusive.publish({ place: { path: PATH, isOverwrite: false } }), "ALREADY_EXISTS");
  await exclusive.abort();
  const seen = [{ path: PATH, id: (await status()).id, xattr: {} }];
  const write = await stage("mine", { placement: "staged" });
  put("d/f", "hers again");
  await rejects(write.publish({ ...OVER, seen }), "ABORTED");
  put("d/f", "hers once more");
  await write.publish(OVER);
  assert.equal(stored(), "mine");
});

test("the clean-up of a writer whose name an external file has taken fails once", async () => {
  const { stage, put, stored, fileSystem } = setUp(null);
  const write = await stage("mine");
  put("d/f", "hers");
  await rejects(write.publish(), "ALREADY_EXISTS");
  await write.abort();
  await assert.rejects(fileSystem.remove(root, PATH, REMOVE), { reason: "UNSHOWN_VERSION" });
  assert.equal(stored(), "hers");
  await fileSystem.remove(root, PATH, REMOVE);
});

test("bytes that are short, or that only their worker sees, are not published", async () => {
  const { stage, stored } = setUp();
  const write = await stage("part", { placement: "shadow" });
  await rejects(write.publish({ ufsLengthBytes: 9 }), "FAILED_PRECONDITION");
  await rejects(write.publish({ ufsLengthBytes: 9, contentHash: "" }), "FAILED_PRECONDITION");
  rmSync(write.ufsPath);
  await rejects(write.publish(), "FAILED_PRECONDITION");
  assert.equal(stored(), "old");
});

for (const weather of ["lostAfterApply", "lostBefore"] as const)
  test(`the next leader finishes a reserved publication (${weather})`, async () => {
    const { stage, journal, takeOver, stored } = setUp();
    const { id, call, completion } = await stage("new", { placement: "shadow" });
    const retried = { ...call, operationId: { high: 1n, low: 1n } };
    const first = takeOver();
    assert.equal(journal.isServing(), false);
    await first.fileSystem.getStatus(root, PATH, STATUS);
    first.journal.proposalsUntilLater = weather === "lostBefore" ? 1 : 0;
    first.journal.weatherLater = weather;
    await rejects(first.fileSystem.completeFile(retried, PATH, completion), "UNAVAILABLE");
    const info = await first
      .takeOver()
      .fileSystem.completeFile(retried, PATH, { ...completion, returnsStatus: true });
    assert.deepEqual([info?.id, info?.persistence, stored()], [id, "PERSISTED", "new"]);
  });

test("a rewrite needs permission for the file, keeps its attributes, and never recreates it", async () => {
  const { stage, fileSystem, status } = setUp();
  const rewrite = { placement: "rewrite" } as const;
  await rejects(stage("no", rewrite, callBy(ALICE)), "PERMISSION_DENIED");
  await fileSystem.setAttribute(root, PATH, { ...NO_CHANGE, mode: 0o666 });
  const { owner } = await status();
  const write = await stage("new", rewrite, callBy(ALICE));
  const stranger = { ...callBy(BOB), writtenFileId: write.id };
  await rejects(fileSystem.remove(stranger, PATH, REMOVE), "PERMISSION_DENIED");
  await rejects(write.publish({ ...OVER, mode: 0o777 }), "PERMISSION_DENIED");
  await write.publish(OVER);
  assert.deepEqual([(await status()).owner, (await status()).mode], [owner, 0o666]);
  const late = await stage("late", rewrite);
  await fileSystem.remove(root, PATH, REMOVE);
  await rejects(late.publish(OVER), "NOT_FOUND");
});

test("a write-through file takes three entries, and the leader two store calls", async () => {
  const master = setUp();
  await list(master, "/d");
  const before = master.journal.log.length;
  const write = await master.stage("new", { placement: "staged", firstBlock: "given" });
  master.ufs.calls.length = 0;
  await write.publish({ place: { path: at("/d/g"), isOverwrite: true } });
  assert.equal(master.journal.log.length - before, 3);
  assert.deepEqual(
    master.ufs.calls.map((call) => call.split(" ")[0]),
    ["status", "rename"],
  );
});

test("a private file is staged privately, and others cannot claim its stored bytes", async () => {
  const { fileSystem } = setUp();
  await fileSystem.setAttribute(root, at("/d"), { ...NO_CHANGE, mode: 0o777 });
  await fileSystem.setAttribute(root, PATH, { ...NO_CHANGE, mode: 0o600 });
  const { mode } = await fileSystem.createFile(root, PATH, { ...THROUGH, placement: "rewrite" });
  assert.equal(mode, 0o600);
  await fileSystem.createFile(callBy(BOB), PATH, { ...CREATE_FILE, isOverwrite: true });
  await rejects(
    fileSystem.completeFile(callBy(BOB), PATH, { ...COMPLETE, ufsLengthBytes: 3 }),
    "FAILED_PRECONDITION",
  );
});
