import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import { blockIdOf, fileIdOf } from "../../base/common/ids.ts";
import { signGrant } from "../../base/world/read_grant.ts";
import { FakeTime } from "../../base/world/time_fixture.ts";
import type { CheckUserRequest } from "../../network/proto/gen/rockpool_internal.ts";
import type { LeaderCalls } from "../api/worker_api.ts";
import { CheckedAccess } from "./data_access.ts";

const BLOCK = blockIdOf(5n, 2);
const FILE = fileIdOf(5n);
const ann = { caller: { user: "ann", connectionUser: "ann" }, isMember: false };
const bob = { caller: { user: "bob", connectionUser: "bob" }, isMember: false };

/** Workers that ask a master which lets ann do everything, and others nothing. */
function access() {
  const asked: CheckUserRequest[] = [];
  const time = new FakeTime();
  const master = {
    ufsPath: "/ufs/file",
    reply: async (): Promise<void> => {},
    async unary(_shape: unknown, request: CheckUserRequest) {
      asked.push(request);
      await master.reply();
      if (request.user !== "ann") throw new RockpoolError("PERMISSION_DENIED", "no");
      return { ufsPath: master.ufsPath, blockBytes: 64 };
    },
  };
  const calls = master as unknown as Pick<LeaderCalls, "unary">;
  const checked = new CheckedAccess(calls, { clock: time.clock, timers: time });
  return { asked, checked, master, time };
}

test("the master is asked by the block's file, and its consent is remembered for some seconds", async () => {
  const { asked, checked, time } = access();
  const read = () => checked.read(ann, BLOCK, null);
  await Promise.all([read(), read()]);
  await read();
  assert.deepEqual(asked, [{ user: "ann", groups: [], fileId: FILE }]);
  await checked.write(ann, BLOCK);
  assert.deepEqual(asked[1], { user: "ann", groups: [], fileId: FILE, isWrite: true });
  await time.pass(10_000);
  await read();
  assert.equal(asked.length, 3);
});

test("a refusal is not remembered", async () => {
  const { asked, checked } = access();
  const refused = { status: "PERMISSION_DENIED" };
  for (const _time of [1, 2]) await assert.rejects(checked.read(bob, BLOCK, null), refused);
  assert.equal(asked.length, 2);
  await assert.rejects(checked.write(bob, BLOCK), refused);
  await assert.rejects(checked.writeToStore(bob, "/ufs/file"), refused);
  await assert.rejects(checked.administer(bob), refused);
  await assert.rejects(checked.read({ caller: null, isMember: false }, BLOCK, null), refused);
});

test("a check that cannot be made refuses the access", async () => {
  for (const status of ["UNIMPLEMENTED", "UNAVAILABLE", "INTERNAL"] as const) {
    const { checked, master } = access();
    master.reply = () => Promise.reject(new RockpoolError(status, "no answer"));
    await assert.rejects(checked.read(ann, BLOCK, null), { status });
    await assert.rejects(checked.write(ann, BLOCK), { status });
    await assert.rejects(checked.writeToStore(ann, "/ufs/file"), { status });
    await assert.rejects(checked.administer(ann), { status });
  }
});

test("members of the cluster are not asked about", async () => {
  const { asked, checked } = access();
  await checked.read({ ...bob, isMember: true }, BLOCK, null);
  await checked.administer({ ...bob, isMember: true });
  assert.deepEqual(asked, []);
});

test("a block is read from its own place in its own file only", async () => {
  const { asked, checked, master } = access();
  const there = { ufsPath: "/ufs/file", offsetInFile: 128 };
  assert.equal(await checked.read(ann, BLOCK, there), there);
  assert.deepEqual(await checked.read(ann, BLOCK, {}), {}, "it must be cached");
  assert.equal(asked.length, 1);
  for (const elsewhere of [
    { ufsPath: "/ufs/secret", offsetInFile: 128 },
    { ufsPath: "/ufs/file", offsetInFile: 64 },
  ])
    assert.deepEqual(await checked.read(ann, BLOCK, elsewhere), there);
  master.ufsPath = "/ufs/renamed";
  const renamed = { ...there, ufsPath: master.ufsPath };
  assert.deepEqual(await checked.read(ann, BLOCK, renamed), renamed);
  assert.deepEqual(await checked.read(ann, BLOCK, there), renamed);
});

test("a file that is gone must be opened again", async () => {
  const { checked, master } = access();
  master.reply = () => Promise.reject(new RockpoolError("NOT_FOUND", "no such file"));
  await assert.rejects(checked.read(ann, BLOCK, null), { status: "OUT_OF_RANGE" });
  await assert.rejects(checked.write(ann, BLOCK), { status: "NOT_FOUND" });
});

test("while no master answers, readers go on, and nobody else begins", async () => {
  const { checked, master, time } = access();
  await checked.read(ann, BLOCK, null);
  await time.pass(10_000);
  let answer = () => {};
  master.reply = () => new Promise((resolve) => (answer = resolve));
  const going = checked.read(ann, BLOCK, null);
  const beginning = checked.read(bob, BLOCK, null);
  await time.pass(1000);
  await going;
  answer();
  await assert.rejects(beginning, { status: "PERMISSION_DENIED" });
});

/** A master that refuses every check, so that only ann's grant lets her read. */
function granted() {
  const time = new FakeTime();
  const master = {
    revoked: Uint8Array.of(0, 0),
    async unary(_shape: unknown, { user, fileId }: CheckUserRequest) {
      if (fileId !== undefined) throw new RockpoolError("PERMISSION_DENIED", "no");
      return { key: Buffer.from(user), revoked: master.revoked };
    },
  };
  const calls = master as unknown as Pick<LeaderCalls, "unary">;
  const place = { mountId: 1n, ufsPath: "/ufs/file", fingerprint: "v" };
  const grant = signGrant(Buffer.from("ann"), 9, { ...place, blockId: BLOCK, lengthBytes: 5 });
  const checked = new CheckedAccess(calls, { clock: time.clock, timers: time });
  return { checked, master, time, ufs: { ...place, blockSize: 5, grant } };
}

test("a grant holds for its user, block, place and version alone", async () => {
  const { checked, ufs } = granted();
  const refused = { status: "PERMISSION_DENIED" };
  await assert.rejects(checked.read(bob, BLOCK, ufs), refused);
  await assert.rejects(checked.read(ann, blockIdOf(6n, 2), ufs), refused);
  for (const other of [
    { ufsPath: "/ufs/secret" },
    { mountId: 2n },
    { fingerprint: "w" },
    { blockSize: 4 },
    { offsetInFile: 1 },
    { grant: ufs.grant.subarray(1) },
  ])
    await assert.rejects(checked.read(ann, BLOCK, { ...ufs, ...other }), refused);
  assert.equal(await checked.read(ann, BLOCK, ufs), ufs);
});

test("a revoked grant ends within ten seconds, however late it was used", async () => {
  const { checked, master, time, ufs } = granted();
  await checked.read(ann, BLOCK, ufs);
  master.revoked = Uint8Array.of(0, 2);
  await time.pass(9999);
  await checked.read(ann, BLOCK, ufs);
  await time.pass(1);
  await assert.rejects(checked.read(ann, BLOCK, ufs), { status: "PERMISSION_DENIED" });
});

test("only members of the cluster may name the version of a file", async () => {
  const version = { fingerprint: "v", lengthBytes: 192, blockBytes: 64 };
  const named = { ufsPath: "/ufs/file", offsetInFile: 128, version };
  const { checked } = access();
  assert.equal(await checked.read({ ...ann, isMember: true }, BLOCK, named), named);
  assert.equal((await checked.read(ann, BLOCK, named))?.version, undefined);
  const withGrant = granted();
  const accepted = await withGrant.checked.read(ann, BLOCK, { ...withGrant.ufs, version });
  assert.deepEqual([accepted?.fingerprint, accepted?.version], ["v", undefined]);
});
