import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import { type BlockId, sequenceOf } from "../../../base/common/ids.ts";
import { ttlEnds } from "../../model/ttl_index.ts";
import {
  at,
  CREATE_DIRECTORY,
  CREATE_FILE,
  callBy,
  type MasterFixture,
  NO_CHANGE,
  ROOT_USER,
  until,
} from "../../namespace/master_fixture.ts";
import { COMPLETE, createMaster, list, REMOVE } from "../ufs_fixture.ts";

/** Lists every file and directory below a folder, with the content of files. */
function contentsOf(path: string, below = ""): string[] {
  return readdirSync(join(path, below), { withFileTypes: true })
    .sort((left, right) => (left.name < right.name ? -1 : 1))
    .flatMap((entry) => {
      const name = `${below}/${entry.name}`;
      return entry.isDirectory()
        ? [`${name}/`, ...contentsOf(path, name)]
        : [`${name} ${readFileSync(join(path, name), "utf8")}`];
    });
}

const through = { ...CREATE_DIRECTORY, isPersisted: true };
const move = { isOverwrite: true };
/** Changes whose order in the under store matters. */
const SCENARIO: readonly ((
  fileSystem: MasterFixture["fileSystem"],
  call: ReturnType<typeof callBy>,
) => Promise<unknown>)[] = [
  (master, call) => master.createDirectory(call, at("/a/b"), through),
  (master, call) => master.rename(call, at("/old"), at("/a/b/f"), move),
  (master, call) => master.rename(call, at("/a"), at("/c"), move),
  (master, call) => master.createDirectory(call, at("/a"), through),
  (master, call) => master.rename(call, at("/dir"), at("/a/dir"), move),
  (master, call) => master.createFile(call, at("/a/e"), CREATE_FILE),
  (master, call) => master.completeFile(call, at("/a/e"), { ...COMPLETE, isAsyncPersist: true }),
  (master, call) => master.rename(call, at("/a/e"), at("/c/b/f"), move),
  (master, call) => master.remove(call, at("/a/dir/one"), REMOVE),
  (master, call) => master.rename(call, at("/a/dir/two"), at("/a/dir/one"), move),
  (master, call) => master.remove(call, at("/c"), REMOVE),
  (master, call) => master.createDirectory(call, at("/c/d"), through),
];

/**
 * Runs the scenario. Each call is repeated until it gets an answer, if necessary from the next
 * leader.
 */
async function runScenario(weather: "lostAfterApply" | "lostBefore", proposals: number) {
  const { put, ...first } = createMaster();
  put("old", "old");
  put("dir/one", "1");
  put("dir/two", "2");
  const master: { fixture: MasterFixture } = { fixture: first };
  first.journal.proposalsUntilLater = proposals;
  first.journal.weatherLater = weather;
  const untilAnswered = async <T>(ask: () => Promise<T>): Promise<T> => {
    for (;;) {
      try {
        return await ask();
      } catch (error) {
        assert.ok(isRockpoolError(error, "UNAVAILABLE"), String(error));
        master.fixture = master.fixture.takeOver();
      }
    }
  };
  for (const [low, step] of SCENARIO.entries()) {
    const call = callBy(ROOT_USER, { high: 0n, low: BigInt(low) });
    await untilAnswered(() => step(master.fixture.fileSystem, call));
  }
  const ask = () => list(master.fixture, "/", { isRecursive: true });
  const namespace = await untilAnswered(ask);
  // Background work may lose the leader too.
  const isIdle = () => master.fixture.state.view.intents(0, 1).length === 0;
  await until(() => isIdle() || !master.fixture.journal.isServing());
  await untilAnswered(ask);
  await until(isIdle);
  return {
    wasLost: first.journal.proposalsUntilLater < 0,
    namespace,
    contents: contentsOf(first.root),
  };
}

test("retries after a lost leader end in the same state, at whatever point it was lost", async () => {
  const expected = await runScenario("lostBefore", Infinity);
  assert.deepEqual(expected.namespace, ["/a", "/a/dir", "/a/dir/one", "/c", "/c/d"]);
  assert.deepEqual(expected.contents, ["/a/", "/a/dir/", "/a/dir/one 2", "/c/", "/c/d/"]);
  for (const weather of ["lostBefore", "lostAfterApply"] as const)
    for (let proposals = 0; ; proposals++) {
      const { wasLost, namespace, contents } = await runScenario(weather, proposals);
      const where = `${weather} at proposal ${proposals}`;
      assert.deepEqual(namespace, expected.namespace, where);
      assert.deepEqual(contents, expected.contents, where);
      if (!wasLost) break;
    }
});

/**
 * Writes a file of three blocks like Alluxio's client, which requests blocks without an operation
 * id.
 */
async function writeThroughLoss(
  writeType: "MUST_CACHE" | "ASYNC_THROUGH" | "CACHE_THROUGH",
  proposals: number,
) {
  const { put, root: folder, ...first } = createMaster();
  let fixture: MasterFixture = first;
  first.journal.proposalsUntilLater = proposals;
  first.journal.weatherLater = "lostAfterApply";
  let lossCount = 0;
  const untilAnswered = async <T>(ask: () => Promise<T>): Promise<T> => {
    for (;;) {
      try {
        return await ask();
      } catch (error) {
        assert.ok(isRockpoolError(error, "UNAVAILABLE"), String(error));
        lossCount += 1;
        fixture = fixture.takeOver();
      }
    }
  };
  const once = (low: bigint) => callBy(ROOT_USER, { high: 0n, low });
  const any = callBy(ROOT_USER);
  await untilAnswered(() => fixture.fileSystem.createFile(once(1n), at("/f"), CREATE_FILE));
  const written: BlockId[] = [];
  for (const length of [100, 100, 30]) {
    const id = await untilAnswered(() => fixture.fileSystem.newBlockId(any, at("/f")));
    await untilAnswered(() => fixture.blockNamespace.commitBlock(id, length));
    written.push(id);
  }
  const options = {
    ...COMPLETE,
    ufsLengthBytes: writeType === "CACHE_THROUGH" ? 230 : null,
    contentHash: writeType === "CACHE_THROUGH" ? "v1" : "",
    isAsyncPersist: writeType === "ASYNC_THROUGH",
  };
  await untilAnswered(() => fixture.fileSystem.completeFile(once(2n), at("/f"), options));
  const status = () =>
    untilAnswered(() =>
      fixture.fileSystem.getStatus(any, at("/f"), { loadMetadata: "never", accessBits: 0 }),
    );
  const completed = await status();
  const [task] = fixture.persistQueue.pending(1, null);
  if (task !== undefined) {
    assert.deepEqual(task.blocks, [
      { blockId: written[0], lengthBytes: 100 },
      { blockId: written[1], lengthBytes: 100 },
      { blockId: written[2], lengthBytes: 30 },
    ]);
    put(task.tempUfsPath.slice(folder.length + 1), "x".repeat(230));
    const report = { lengthBytes: 230, ufsFingerprint: "", tempUfsPath: task.tempUfsPath };
    await untilAnswered(() =>
      fixture.persistQueue.persisted(task.fileId, report).catch((error: unknown) => {
        if (!isRockpoolError(error, "NOT_FOUND")) throw error; // it was done before
      }),
    );
    const isIdle = () => fixture.state.view.intents(0, 1).length === 0;
    await until(() => isIdle() || !fixture.journal.isServing());
    await status();
    await until(isIdle);
  }
  return { written, completed, info: await status(), isLost: lossCount > 0 };
}

for (const writeType of ["MUST_CACHE", "ASYNC_THROUGH", "CACHE_THROUGH"] as const)
  test(`a ${writeType} file has its own blocks in order, whenever its leader is lost`, async () => {
    for (let proposals = 0; ; proposals++) {
      const { written, completed, info, isLost } = await writeThroughLoss(writeType, proposals);
      if (writeType !== "MUST_CACHE") assert.equal(info.persistence, "PERSISTED");
      const lengths = [completed, info].map(({ blocks }) => blocks.map((b) => b.lengthBytes));
      assert.deepEqual(lengths, [
        [100, 100, 30],
        [100, 100, 30],
      ]);
      assert.equal(info.lengthBytes, 230);
      for (const { persistence, blocks } of [completed, info])
        for (const [index, { blockId }] of blocks.entries()) {
          // In the under store, a block's sequence number determines its offset; otherwise ids are
          // those that were written.
          if (persistence === "PERSISTED") assert.equal(sequenceOf(blockId), index);
          else assert.equal(blockId, written[index]);
          // A copy must have the bytes that were written under its id.
          const writtenAs = written.indexOf(blockId);
          assert.ok(writtenAs === -1 || writtenAs === index);
        }
      if (!isLost) break;
    }
  });

const TTL_MS = 60_000;
/**
 * Lets TTLs end while the leader is lost.
 * @returns the remaining paths, and the number of blocks that workers may drop
 */
async function endThroughLoss(weather: "lostAfterApply" | "lostBefore", proposals: number) {
  const { put, ...first } = createMaster();
  const master: { fixture: MasterFixture } = { fixture: first };
  const { fileSystem, blockNamespace, world, state } = first;
  const call = callBy(ROOT_USER);
  const write = async (path: string, ttlAction: "FREE" | "DELETE", ttlMs = TTL_MS) => {
    await fileSystem.createFile(call, at(path), { ...CREATE_FILE, ttlMs, ttlAction });
    await blockNamespace.commitBlock(await fileSystem.newBlockId(call, at(path)), 5);
    put(path, "12345");
    await fileSystem.completeFile(call, at(path), { ...COMPLETE, ufsLengthBytes: 5 });
  };
  for (const path of ["/removed", "/d/below"]) await write(path, "DELETE");
  for (const path of ["/freed", "/free/a", "/free/b"]) await write(path, "FREE");
  await write("/later", "DELETE", 100 * TTL_MS);
  const ending = { ...NO_CHANGE, ttlMs: TTL_MS, ttlAction: "FREE" } as const;
  await fileSystem.setAttribute(call, at("/free"), ending);
  first.journal.proposalsUntilLater = proposals;
  first.journal.weatherLater = weather;
  const removedBlocks = [first.removedBlocks];
  world.pass(TTL_MS);
  // The last files were created some milliseconds after the first.
  const isOver = () =>
    ttlEnds(state.store, { throughMs: world.clock.wallMs() + 1000, after: null, limit: 1 })
      .length === 0;
  while (!isOver() || state.view.intents(0, 1).length > 0) {
    if (!master.fixture.journal.isServing()) {
      master.fixture = master.fixture.takeOver();
      removedBlocks.push(master.fixture.removedBlocks);
    }
    world.pass(1000);
    await new Promise((resolve) => setImmediate(resolve));
  }
  const isLost = first.journal.proposalsUntilLater < 0;
  first.journal.proposalsUntilLater = Infinity;
  if (!master.fixture.journal.isServing()) master.fixture = master.fixture.takeOver();
  return {
    isLost,
    namespace: await list(master.fixture, "/", { isRecursive: true }),
    contents: contentsOf(first.root),
    removedCount: new Set(removedBlocks.flat()).size,
  };
}

test("TTL actions are applied whenever a leader is lost, by it or the next one", async () => {
  for (const weather of ["lostBefore", "lostAfterApply"] as const)
    for (let proposals = 0; ; proposals++) {
      const { isLost, ...ended } = await endThroughLoss(weather, proposals);
      const where = `${weather} at proposal ${proposals}`;
      const kept = ["/d", "/free", "/free/a", "/free/b", "/freed", "/later"];
      assert.deepEqual(ended.namespace, kept, where);
      const contents = [
        "/d/",
        "/free/",
        "/free/a 12345",
        "/free/b 12345",
        "/freed 12345",
        "/later 12345",
      ];
      assert.deepEqual(ended.contents, contents, where);
      assert.equal(ended.removedCount, 5, where);
      if (!isLost) {
        assert.ok(proposals > 3, "a leader was lost at each of several entries");
        break;
      }
    }
});

test("a suspended master that was deposed changes nothing in the under store when it wakes up", async () => {
  const { ufs, put, root, world, journal, storeChanges, ...fixture } = createMaster();
  put("f");
  await list(fixture, "/");
  ufs.before = (call) => {
    if (call.startsWith("remove")) throw new RockpoolError("UNAVAILABLE", "The store is away");
  };
  const removed = fixture.fileSystem.remove(callBy(ROOT_USER), at("/f"), REMOVE);
  const failed = assert.rejects(removed, { status: "UNAVAILABLE" });
  await until(() => storeChanges.list().length > 0);
  // The next leader has removed the file, and its clients have written another one.
  put("f", "newer");
  ufs.before = () => {};
  journal.weather = "lostBefore";
  world.pass(1000);
  await failed;
  assert.equal(readFileSync(join(root, "f"), "utf8"), "newer");
});
