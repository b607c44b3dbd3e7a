import assert from "node:assert/strict";
import { test } from "node:test";
import type { BlockId } from "../../../base/common/ids.ts";
import { isQuotaExceeded } from "../../../base/common/quota_error.ts";
import type { CreateFileOptions } from "../../model/api.ts";
import {
  ALICE,
  at,
  BOB,
  CREATE_DIRECTORY,
  CREATE_FILE,
  callBy,
  STATUS,
} from "../../namespace/master_fixture.ts";
import { Proposer } from "../proposer.ts";
import { COMPLETE, createMaster, list, REMOVE, root } from "../ufs_fixture.ts";
import { Quotas } from "./quotas.ts";

type Limits = { readonly bytes?: number | null; readonly files?: number | null };

/** A master with quotas; its blocks have 100 bytes. */
async function createLimited() {
  const master = createMaster();
  const { journal, state, world, fileSystem, blockNamespace } = master;
  await list(master, "/"); // answers once the namespace is there
  await fileSystem.createDirectory(root, at("/q"), { ...CREATE_DIRECTORY, mode: 0o777 });
  const quotas = new Quotas({
    ...{ state, journal },
    proposer: new Proposer(journal, state, world.clock),
  });
  const limit = (max: number | null | undefined) => (max === undefined ? null : { max });
  const set = (of: string, { bytes, files }: Limits) =>
    quotas.set(
      root,
      of.startsWith("/") ? { kind: "folder", path: at(of) } : { kind: "user", user: of },
      { bytes: limit(bytes), files: limit(files) },
    );
  const write = async (
    path: string,
    lengths: readonly number[],
    options: Partial<CreateFileOptions> & { readonly call?: typeof root } = {},
  ) => {
    const { call = root, ...given } = options;
    await fileSystem.createFile(call, at(path), { ...CREATE_FILE, ...given });
    for (const length of lengths) {
      const blockId = await fileSystem.newBlockId(call, at(path));
      await blockNamespace.commitBlock(blockId as BlockId, length);
    }
    await fileSystem.completeFile(call, at(path), COMPLETE);
  };
  const used = async (path: string) => {
    const { quotas: found, isCounted } = await quotas.at(root, at(path));
    assert.ok(isCounted);
    return found.map(({ used: { bytes, files, directories } }) => [
      Number(bytes),
      files,
      directories,
    ]);
  };
  return { ...master, quotas, set, write, used };
}

async function exceeds(work: Promise<unknown>, message: RegExp) {
  await assert.rejects(work, (error: Error) => {
    assert.ok(isQuotaExceeded(error), String(error));
    assert.match(error.message, message);
    return true;
  });
}

test("a folder takes bytes up to its limit, and no more", async () => {
  const { set, write, used, fileSystem } = await createLimited();
  await write("/q/old", [30]);
  await set("/q", { bytes: 250 });
  assert.deepEqual(await used("/q/old"), [[30, 1, 0]]);
  await write("/q/a", [100, 20]);
  await exceeds(
    write("/q/b", [100, 1]),
    /Folder \/q may have 250B, and has 150B; more than 100B do not fit/,
  );
  await fileSystem.remove(root, at("/q/b"), REMOVE);
  await write("/q/b", [100]);
  assert.deepEqual(await used("/q"), [[250, 3, 0]]);
  await exceeds(write("/q/c", []), /may have 250B, and has 250B/);
  await fileSystem.createDirectory(root, at("/q/d"), CREATE_DIRECTORY);
  await write("/elsewhere", [100, 100, 100]);
  await fileSystem.remove(root, at("/q/a"), REMOVE);
  await write("/q/c", [7]);
  assert.deepEqual(await used("/q"), [[137, 3, 1]]);
});

test("a large file is refused at a block, not after its last one", async () => {
  const { set, fileSystem } = await createLimited();
  await set("/q", { bytes: 250 });
  await set("root", { bytes: 1000 });
  const created = await fileSystem.createFile(root, at("/q/f"), CREATE_FILE);
  assert.equal(created.quotaLeftBytes, 250, "clients stop there");
  for (let block = 0; block < 3; block++) await fileSystem.newBlockId(root, at("/q/f"));
  await exceeds(fileSystem.newBlockId(root, at("/q/f")), /has 200B; more than 100B do not fit/);
});

test("files and directories are limited together, also for clients that create at once", async () => {
  const { set, write, used, fileSystem } = await createLimited();
  await set("/q", { files: 10 });
  await fileSystem.createDirectory(root, at("/q/x/y"), CREATE_DIRECTORY);
  const all = await Promise.allSettled(
    Array.from({ length: 20 }, (_, number) => write(`/q/x/${number}`, [])),
  );
  assert.equal(all.filter(({ status }) => status === "fulfilled").length, 8);
  assert.deepEqual(await used("/q"), [[0, 8, 2]]);
  const deep = fileSystem.createDirectory(root, at("/q/a/b"), CREATE_DIRECTORY);
  await exceeds(deep, /may have 10 files and directories, and has 10; 2 do not fit/);
  await fileSystem.remove(root, at("/q/x"), REMOVE);
  assert.deepEqual(await used("/q"), [[0, 0, 0]]);
});

test("a move counts where it leads, and not where it stays", async () => {
  const { set, write, used, fileSystem } = await createLimited();
  await write("/in/a/f", [80]);
  await write("/in/g", [40]);
  await set("/q", { bytes: 100, files: 3 });
  const move = (from: string, to: string) =>
    fileSystem.rename(root, at(from), at(to), { isOverwrite: true });
  await exceeds(move("/in", "/q/in"), /4 do not fit/);
  await move("/in/a", "/q/a");
  assert.deepEqual(await used("/q"), [[80, 1, 1]]);
  await exceeds(move("/in/g", "/q/g"), /100B, and has 80B; 40B do not fit/);
  await set("/q", { bytes: 10 });
  await move("/q/a/f", "/q/f");
  await move("/q/f", "/f");
  assert.deepEqual(await used("/q"), [[0, 0, 1]]);
});

test("a limit may be lower than what is there, and holds until enough is removed", async () => {
  const { set, write, fileSystem } = await createLimited();
  await write("/q/a", [100]);
  await write("/q/b", [50]);
  await set("/q", { bytes: 60 });
  // Before the old bytes are lost.
  await exceeds(write("/q/b", [1], { isOverwrite: true }), /may have 60B, and has 150B/);
  assert.equal((await fileSystem.getStatus(root, at("/q/b"), STATUS)).lengthBytes, 50);
  await fileSystem.remove(root, at("/q/a"), REMOVE);
  await write("/q/b", [60], { isOverwrite: true });
  await set("/q", { bytes: null });
  await write("/q/c", [100]);
});

test("a user's quota holds in all folders, and follows the owner", async () => {
  const { set, write, quotas, fileSystem } = await createLimited();
  const [alice, bob] = [callBy(ALICE), callBy(BOB)];
  await set("alice", { bytes: 100, files: 2 });
  await write("/q/a", [90], { call: alice });
  await exceeds(write("/q/b", [20], { call: alice }), /User alice may have 100B, and has 90B/);
  await write("/q/c", [20], { call: bob });
  await exceeds(write("/q/d", [], { call: alice }), /2 files and directories, and has 2/);
  const mine = await quotas.all(alice);
  assert.deepEqual(
    mine.quotas.map(({ owner, used }) => [owner, Number(used.bytes)]),
    [[{ kind: "user", user: "alice" }, 90]],
  );
  assert.deepEqual((await quotas.all(bob)).quotas, []);
  await fileSystem.remove(alice, at("/q/b"), { ...REMOVE, isRecursive: false });
  await write("/q/b", [10], { call: alice });
});

test("what others put into the under store counts, and is not refused", async () => {
  const { set, put, used, write, ...master } = await createLimited();
  await master.fileSystem.createDirectory(root, at("/q/u"), {
    ...CREATE_DIRECTORY,
    isPersisted: true,
  });
  await set("/q", { bytes: 5, files: 2 });
  put("u2/f", "1234567");
  put("q/u/one", "1234567");
  put("q/u/two", "1234567");
  await list(master, "/q/u", { loadMetadata: "always" });
  assert.deepEqual(await used("/q"), [[14, 2, 1]]);
  await exceeds(write("/q/f", []), /may have 2 files and directories, and has 3/);
});

test("another master knows the sums, and only administrators change limits", async () => {
  const { set, write, quotas, takeOver } = await createLimited();
  await set("/q", { files: 2 });
  await write("/q/a", [10]);
  const limits = { bytes: null, files: { max: 9 } };
  const denied = { status: "PERMISSION_DENIED" };
  await assert.rejects(quotas.set(callBy(ALICE), { kind: "user", user: "alice" }, limits), denied);
  const next = takeOver();
  await list(next, "/");
  assert.ok(next.state.hasQuotas() && next.state.isUsageCounted());
  await next.fileSystem.createFile(root, at("/q/b"), CREATE_FILE);
  await exceeds(next.fileSystem.createFile(root, at("/q/c"), CREATE_FILE), /and has 2/);
});
