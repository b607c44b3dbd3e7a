import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import type { TakePiece } from "../../../ufs/under_file_system.ts";
import type { Call } from "../../model/api.ts";
import {
  at,
  CREATE_FILE,
  createMasterFixture,
  LIST,
  NO_CHANGE,
  STATUS,
  until,
} from "../../namespace/master_fixture.ts";
import { fingerprintOf, SlowStore } from "../slow_store_fixture.ts";
import { COMPLETE, root } from "../ufs_fixture.ts";
import { Reconciler } from "./reconciler.ts";

const now: Call = { ...root, syncIntervalMs: 0 };
const FILE = at("/d/f");
const DROP = { isRecursive: false, isAlluxioOnly: true };
const turn = () => new Promise(setImmediate);

/** A master that has listed /d, with a file of that length or none. */
async function listedMaster(lengthBytes: number | null) {
  const store = new SlowStore(["/d"]);
  const { fileSystem, journal } = createMasterFixture({ ufs: store, rootUfsUri: "/" });
  const set = (length: number | null) =>
    length === null ? store.files.delete(FILE) : store.files.set(FILE, length);
  const reads = {
    lookup: (call: Call) =>
      fileSystem.getStatus(call, FILE, STATUS).then(
        (info) => info.lengthBytes,
        (error) => (error.status === "NOT_FOUND" ? null : Promise.reject(error)),
      ),
    listing: async (call: Call) => {
      for await (const [info] of fileSystem.listStatus(call, at("/d"), LIST))
        if (info !== undefined) return info.lengthBytes;
      return null;
    },
  };
  set(lengthBytes);
  await reads.listing(root);
  /** Answers about the file that the store holds back, oldest first. */
  const answers: (() => void)[] = [];
  store.after = (call) =>
    call === "list /d" || call === `status ${FILE}`
      ? new Promise((resolve) => void answers.push(resolve))
      : undefined;
  /** @returns how many answers there were */
  const answerInOrder = async () => {
    let count = 0;
    for (await turn(); answers.length > 0; await turn(), count++) answers.shift()?.();
    return count;
  };
  return { fileSystem, journal, store, set, reads, answers, answerInOrder };
}

/** Lengths: known to the masters, found by an earlier call, and in the store at the later call. */
const VERSIONS = [
  [null, 1, 2],
  [null, 1, null],
  [1, 2, 3],
  [1, 2, null],
  [1, null, 2],
] as const;

for (const first of ["lookup", "listing"] as const)
  for (const second of ["lookup", "listing"] as const)
    test(`a ${second} with the interval 0 does not show what an earlier ${first} found`, async () => {
      for (const [known, older, newer] of VERSIONS) {
        const { set, reads, answers, answerInOrder } = await listedMaster(known);
        set(older);
        const earlier = reads[first](now);
        await until(() => answers.length === 1);
        set(newer);
        const later = reads[second](now);
        await answerInOrder();
        assert.equal(await later, newer, `after ${known} and ${older}`);
        await earlier;
      }
    });

for (const [first, second] of [
  ["lookup", "listing"],
  ["listing", "lookup"],
] as const)
  test(`the late answer to a ${first} does not undo a newer ${second}`, async () => {
    for (const [known, older, newer] of [...VERSIONS, [1, null, 1], [1, 2, 1]] as const) {
      const { set, reads, answers, answerInOrder } = await listedMaster(known);
      set(older);
      const earlier = reads[first](now);
      await until(() => answers.length === 1);
      const [late] = answers.splice(0);
      set(newer);
      await Promise.all([reads[second](now), answerInOrder()]);
      late?.();
      await Promise.all([earlier, answerInOrder()]);
      assert.equal(await reads.listing(root), newer, `after ${known} and ${older}`);
      // The digests of an overtaken listing must not hide that it has become true again.
      set(older);
      assert.equal((await Promise.all([reads.listing(now), answerInOrder()]))[0], older);
    }
  });

test("lookups that agree with a listing do not cost it its digests", async (t) => {
  const { fileSystem, reads, answers, answerInOrder } = await listedMaster(1);
  await fileSystem.setAttribute(root, FILE, { ...NO_CHANGE, isPinned: true }); // drops them
  const comparisons = t.mock.method(Reconciler.prototype, "settledNames");
  for (const [first, second] of [
    [reads.listing, reads.lookup],
    [reads.lookup, reads.listing],
  ] as const) {
    const earlier = first(now);
    await until(() => answers.length === 1);
    const [late] = answers.splice(0);
    await Promise.all([second(now), answerInOrder()]);
    late?.();
    await Promise.all([earlier, answerInOrder()]);
    assert.equal(comparisons.mock.callCount(), 1);
  }
});

/** Ways to a directory that is not listed, and whose file has the length 1 in the store. */
const UNLISTED = {
  "a removal from the cache": async () => {
    const master = await listedMaster(1);
    await Promise.all([master.fileSystem.remove(root, FILE, DROP), master.answerInOrder()]);
    return master;
  },
  "a failed write": async () => {
    const master = await listedMaster(null);
    await master.fileSystem.createFile(root, at("/d/failed"), { ...CREATE_FILE, isThrough: true });
    await master.fileSystem.remove(root, at("/d/failed"), { ...DROP, isAlluxioOnly: false });
    master.set(1);
    return master;
  },
};

for (const [way, unlisted] of Object.entries(UNLISTED))
  for (const first of ["lookup", "listing"] as const)
    test(`after ${way}, a listing with the interval 0 does not show what an earlier ${first} found`, async () => {
      const { set, reads, answers, answerInOrder } = await unlisted();
      const earlier = reads[first](root);
      await until(() => answers.length === 1);
      set(2);
      const later = reads.listing(now);
      await answerInOrder();
      assert.equal(await later, 2);
      await earlier;
    });

test("a first listing with the interval 0 answers early beside a lookup, with its own version", async () => {
  const { fileSystem, store, set, reads, answers, answerInOrder } = await listedMaster(1);
  await Promise.all([fileSystem.remove(root, FILE, DROP), answerInOrder()]);
  let end = () => {};
  const listInPieces = async (path: string, take: TakePiece) => {
    await take((await store.list(path)) ?? [], "g");
    await new Promise<void>((resolve) => {
      end = resolve;
    });
    return true;
  };
  Object.assign(store.capabilities, { paging: { listInPieces } });
  const earlier = reads.lookup(root);
  await until(() => answers.length === 1);
  set(2);
  const shown: (number | null)[] = [];
  const later = reads.listing(now).then((length) => shown.push(length));
  await answerInOrder();
  assert.deepEqual(shown, [2]);
  end();
  await Promise.all([earlier, later]);
});

test("a file that was written and has left the cluster is found, though an earlier lookup missed it", async () => {
  const { fileSystem, set, reads, answers, answerInOrder } = await listedMaster(null);
  const earlier = reads.lookup(root);
  await until(() => answers.length === 1);
  const [late] = answers.splice(0);
  const write = async () => {
    await fileSystem.createFile(root, FILE, CREATE_FILE);
    set(1);
    const stored = { ufsLengthBytes: 1, contentHash: fingerprintOf(1) };
    await fileSystem.completeFile(root, FILE, { ...COMPLETE, ...stored });
    await fileSystem.remove(root, FILE, DROP);
  };
  await Promise.all([write(), answerInOrder()]);
  const later = reads.lookup(root);
  await turn();
  late?.();
  await answerInOrder();
  assert.equal(await later, 1);
  await earlier;
});

for (const [known, found] of [
  [null, null],
  [null, 1],
  [1, 1],
  [1, 2],
] as const)
  test(`many lookups with the interval 0 share their questions (${known}, then ${found})`, async () => {
    const { set, reads, answers, answerInOrder } = await listedMaster(known);
    set(found);
    const lookups = [reads.lookup(now)];
    await until(() => answers.length === 1);
    for (let count = 0; count < 50; count++) lookups.push(reads.lookup(now));
    assert.ok((await answerInOrder()) <= 3);
    assert.deepEqual(new Set(await Promise.all(lookups)), new Set([found]));
  });

for (const read of ["lookup", "listing"] as const)
  for (const [how, status] of [
    ["loses its lead", "UNAVAILABLE"],
    ["hands over its lead", "UNAVAILABLE"],
    ["is overloaded", "RESOURCE_EXHAUSTED"],
  ] as const)
    test(`a master that ${how} during a ${read} with the interval 0 shows no former version`, async () => {
      const { journal, set, reads, answers, answerInOrder } = await listedMaster(1);
      set(2);
      const refused = assert.rejects(reads[read](now), { status });
      await until(() => answers.length === 1);
      if (how === "loses its lead") journal.lose();
      else journal.propose = () => Promise.reject(new RockpoolError(status, `It ${how}`));
      await Promise.all([refused, answerInOrder()]);
    });

test("a due sync does not make readers wait for a rename of their directory", async () => {
  const { fileSystem, store, reads, answers, answerInOrder } = await listedMaster(1);
  const due = { ...root, syncIntervalMs: Number.MIN_VALUE };
  const earlier = reads.lookup(due);
  await until(() => answers.length === 1);
  store.after = () => {};
  store.rename = () => new Promise((resolve) => void answers.push(resolve));
  const renamed = fileSystem.rename(root, at("/d"), at("/e"), { isOverwrite: false });
  await until(() => answers.length === 2);
  assert.deepEqual([await earlier, await reads.lookup(due), await reads.listing(due)], [1, 1, 1]);
  await Promise.all([renamed, answerInOrder()]);
});

test("an event can be skipped only where no answer about its name is cached or on its way", async () => {
  const store = new SlowStore(["/d"]);
  const { fileSystem, journal, cachedPartOf } = createMasterFixture({
    ufs: store,
    rootUfsUri: "/",
  });
  const parts = () => Promise.all([FILE, at("/d/e/g")].map(cachedPartOf));
  await fileSystem.getStatus(root, at("/d"), STATUS);
  assert.deepEqual(await parts(), ["/d", "/d"]);
  assert.equal(await fileSystem.exists(root, FILE, STATUS), false);
  assert.deepEqual(await parts(), [FILE, "/d"]);
  const answers: (() => void)[] = [];
  store.after = (call) =>
    call === "list /d" ? new Promise((resolve) => void answers.push(resolve)) : undefined;
  const listing = fileSystem.listStatus(root, at("/d"), LIST)[Symbol.asyncIterator]().next();
  await until(() => answers.length > 0);
  assert.deepEqual(await parts(), [FILE, "/d/e/g"]);
  answers[0]?.();
  await listing;
  assert.deepEqual(await parts(), [FILE, "/d/e/g"]);
  journal.lose();
  assert.equal(await cachedPartOf(at("/x")), "/x");
});
