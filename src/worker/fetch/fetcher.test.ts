import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import * as fc from "fast-check";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { blockIdOf } from "../../base/common/ids.ts";
import { CHUNK_BYTES as MiB, PAGE_BYTES } from "../../base/common/limits.ts";
import { byOwnership } from "../../base/common/placement.ts";
import { deferred } from "../../base/world/waiting.ts";
import { BlockWorker } from "../../network/proto/gen/block_worker.ts";
import { BlockPrefetch, Routing } from "../../network/proto/gen/rockpool_internal.ts";
import { readBlockCall } from "../../network/rpc/read_messages.ts";
import { LocalUnderFileSystem } from "../../ufs/local/local_ufs.ts";
import type { UfsReader } from "../../ufs/under_file_system.ts";
import { BlockReader } from "../store/block_reader.ts";
import { readBlock } from "../streams/block_calls_fixture.ts";
import { type Fixture, until, withWorker } from "../worker_fixture.ts";

const { methods } = BlockWorker;
const BLOCK_BYTES = 4 * MiB + 1000;
const FILE = randomBytes(3 * BLOCK_BYTES);

/** Each path has the same bytes. */
class CountingStore extends LocalUnderFileSystem {
  content = FILE;
  readonly ranges: { start: number; end: number }[] = [];
  fingerprint = "v";
  /** May delay or fail a read. */
  gate: (start: number) => unknown = () => {};

  get fetchedBytes(): number {
    return this.ranges.reduce((sum, { start, end }) => sum + end - start, 0);
  }

  override async open(): Promise<UfsReader> {
    return {
      version: {
        fingerprint: this.fingerprint,
        formerFingerprints: [],
        lengthBytes: this.content.length,
      },
      read: async (into, start) => {
        this.ranges.push({ start, end: start + into.length });
        await this.gate(start);
        return this.content.copy(into, 0, start);
      },
      close: async () => {},
    };
  }
}

type Part = { file?: number; block?: number; offset?: number; length?: number; noCache?: boolean };

function clientOf(fixture: Fixture) {
  const requestOf = ({ file = 1, block = 0, offset = 0, length = BLOCK_BYTES, noCache }: Part) => ({
    blockId: blockIdOf(BigInt(file), block),
    offset,
    length: Math.min(length, BLOCK_BYTES - offset),
    openUfsBlockOptions: {
      ufsPath: `file://${fixture.ufsFolder}/f`,
      mountId: 1n,
      offsetInFile: block * BLOCK_BYTES,
      blockSize: BLOCK_BYTES,
      noCache,
    },
  });
  return {
    requestOf,
    load: (part: Part) =>
      fixture.channel.unary(methods.Cache, {
        ...requestOf(part),
        length: BLOCK_BYTES,
      }),
    /** Reads, and compares the bytes. */
    async read(part: Part, more = {}) {
      const request = requestOf(part);
      const call = await fixture.channel.bidi(readBlockCall);
      call.send({ ...request, ...more });
      const first = request.openUfsBlockOptions.offsetInFile + request.offset;
      let at = first;
      for await (const response of call.responses) {
        using payload = response.payload;
        const data = payload.bytes;
        assert.ok(FILE.subarray(at, at + data.length).equals(data), `bytes at ${at}`);
        at += data.length;
      }
      assert.equal(at - first, request.length);
    },
  };
}

type Parts = ReturnType<typeof clientOf> & { store: CountingStore; fixture: Fixture };

function withStore(
  work: (parts: Parts) => Promise<void>,
  settings: Parameters<typeof withWorker>[1] = {},
) {
  const store = new CountingStore("/");
  return withWorker(
    (fixture) => {
      fixture.master.placeOf = () => ({ length: FILE.length, blockSizeBytes: BLOCK_BYTES });
      fixture.master.fingerprintOf = () => "v";
      return work({ ...clientOf(fixture), store, fixture });
    },
    { quotaBytes: 1024 * MiB, ...settings, ufs: () => store },
  );
}

const usedBytes = ({ worker }: Fixture) => worker.status().tiers[0]?.usedBytes;

test("a part costs its pages, once; a load fetches the rest, and makes an ordinary block", () =>
  withStore(async ({ read, load, store, fixture, requestOf }) => {
    const part = { offset: PAGE_BYTES + 10, length: PAGE_BYTES };
    await read(part);
    await fixture.channel.unary(methods.Cache, { ...requestOf({}), async: true });
    await fixture.worker.stop();
    await fixture.startWorker();
    await read(part);
    assert.deepEqual(store.ranges, [{ start: PAGE_BYTES, end: 3 * PAGE_BYTES }]);
    assert.equal(usedBytes(fixture), 2 * PAGE_BYTES);
    const local = await fixture.channel.bidi(methods.OpenLocalBlock);
    local.send(requestOf({}));
    await assert.rejects(local.responses.next(), { status: "NOT_FOUND" });

    await load({});
    await read({});
    assert.deepEqual([store.fetchedBytes, usedBytes(fixture)], [BLOCK_BYTES, BLOCK_BYTES]);
    assert.equal(fixture.master.commits.length, 1);
    assert.deepEqual(readdirSync(join(fixture.blocksFolder, "partial")), []);
  }));

test("with fillsBlocks, a part brings the whole block", () =>
  withStore(
    async ({ read, store, fixture }) => {
      await read({ offset: 5, length: 5 });
      await until(() => fixture.master.commits.length === 1);
      assert.equal(store.fetchedBytes, BLOCK_BYTES);
    },
    { fetch: { fillsBlocks: true } },
  ));

test("with fillsBlocks, the rest of a block comes from a peer that holds it", () =>
  withStore(
    async ({ read, requestOf, store, fixture }) => {
      const { master } = fixture;
      const [peer, request] = [await fixture.startPeer(), requestOf({})];
      master.persistenceOf = () => "PERSISTED";
      master.workerPorts = [fixture.port, peer.port];
      await peer.channel.unary(methods.Cache, request);
      master.places.set(request.blockId, [{ host: "127.0.0.1", port: peer.port }]);
      await read({ length: 5 }, { routing: Routing.OWNER });
      await until(() => master.commits.length === 2);
      assert.equal(store.fetchedBytes, BLOCK_BYTES);
    },
    { fetch: { fillsBlocks: true } },
  ));

test("read-ahead runs in parallel and into the next block, and a seek has none", () =>
  withStore(async ({ read, store }) => {
    for (const offset of [2 * MiB, 0, 3 * MiB]) await read({ file: 2, offset, length: MiB / 2 });
    assert.equal(store.ranges.splice(0).length, 3);
    // Each range waits until its reader has caught up with it and asked for later ones.
    store.gate = (start) =>
      start < 3 * MiB || until(() => store.ranges.some(({ end }) => end > BLOCK_BYTES));
    await read({});
    assert.ok(store.fetchedBytes > BLOCK_BYTES);
  }));

for (const [memoryMiB, rangeMiB] of [
  [256, 8],
  [512, 16],
] as const)
  test(`with ${memoryMiB} MiB, a reader that never waits gets ranges of ${rangeMiB} MiB, mostly from memory`, (t) =>
    withStore(
      async ({ requestOf, store, fixture }) => {
        store.content = randomBytes(80 * MiB);
        const blockSize = store.content.length;
        fixture.master.placeOf = () => ({ length: blockSize, blockSizeBytes: blockSize });
        const { blockId, openUfsBlockOptions } = requestOf({});
        const block = { blockId, openUfsBlockOptions: { ...openUfsBlockOptions, blockSize } };
        const diskReads = t.mock.method(BlockReader.prototype, "read").mock;
        for (let offset = 0; offset < 44 * MiB; offset += MiB) {
          const bytes = await readBlock(fixture.channel, { ...block, offset, length: MiB });
          assert.ok(bytes.equals(store.content.subarray(offset, offset + MiB)), `${offset}`);
          await until(() => usedBytes(fixture) === store.fetchedBytes);
        }
        assert.equal(
          Math.max(...store.ranges.map(({ start, end }) => end - start)),
          rangeMiB * MiB,
        );
        assert.ok(store.ranges.length <= 22, `${store.ranges.length} requests`);
        assert.ok(diskReads.callCount() <= 30, `${diskReads.callCount()} reads from the disk`);
        await until(() => fixture.heldBytes() === 0);
      },
      { quotaBytes: 4096 * MiB, fetch: { memoryBytes: memoryMiB * MiB } },
    ));

test("an owner fetches all parts of a peer's long range together, and nothing else", () =>
  withStore(
    async ({ read, store }) => {
      store.gate = () => until(() => store.ranges.length === 3);
      await read({ block: 1, offset: MiB, length: 3 * MiB }, { routing: Routing.OWNER });
      assert.equal(store.fetchedBytes, 3 * MiB);
    },
    { fetch: { memoryBytes: 16 * MiB } },
  ));

test("pages of two versions are not mixed, even if the masters know only the length", () =>
  withStore(async ({ read, store, fixture }) => {
    fixture.master.fingerprintOf = () => "";
    await read({ length: 10 });
    store.fingerprint = "w";
    await assert.rejects(read({ offset: MiB, length: 10 }), { status: "OUT_OF_RANGE" });
  }));

test("pages that are evicted ahead of a reader are read ahead again", () =>
  withStore(async ({ read, load, store, fixture }) => {
    for (const at of [0, 1, 2]) await read({ offset: at * MiB, length: MiB });
    for (const block of [0, 1, 2]) await load({ block });
    await fixture.channel.unary(methods.FreeWorker, {});
    store.ranges.length = 0;
    await read({ offset: 3 * MiB, length: MiB });
    await until(() => store.ranges.some(({ start }) => start >= BLOCK_BYTES));
  }));

test("a damaged page is fetched again", () =>
  withStore(async ({ read, store, fixture }) => {
    await read({ length: 10 });
    const folder = join(fixture.blocksFolder, "partial");
    for (const name of readdirSync(folder))
      writeFileSync(join(folder, name), "rot", { flag: "r+" });
    await read({ length: 10 });
    await read({ length: 10 });
    assert.deepEqual([store.ranges.length, usedBytes(fixture)], [2, PAGE_BYTES]);
  }));

test("a cold read of Alluxio's client is relayed to the owner, or served here if that is gone", () =>
  withStore(async ({ read, fixture }) => {
    const peer = await fixture.startPeer();
    fixture.master.workerPorts = [fixture.port, peer.port];
    const workers = [peer.port, fixture.port].map((port) => ({
      id: BigInt(port),
      capacityBytes: 0,
    }));
    let file = 1;
    while (byOwnership(blockIdOf(BigInt(file), 0), workers)[0] !== workers[0]) file++;
    await read({ file, length: 10 }, { positionShort: false });
    await until(() => peer.worker.status().tiers[0]?.usedBytes === PAGE_BYTES);
    assert.equal(usedBytes(fixture), 0);
    await peer.worker.stop();
    await read({ file, offset: MiB, length: 10 }, { positionShort: false });
    assert.equal(usedBytes(fixture), PAGE_BYTES);
  }));

const steps = fc.array(
  fc.record({
    kind: fc.constantFrom("read", "read", "read", "uncached", "load", "free"),
    block: fc.nat(2),
    offset: fc.oneof(fc.constant(0), fc.nat(BLOCK_BYTES - 1)),
    length: fc.constantFrom(1, 100_000, MiB, BLOCK_BYTES),
  }),
  { minLength: 6, maxLength: 16 },
);
const numRuns = Number(process.env["ROCKPOOL_FETCH_RUNS"] ?? 6);

test("concurrent reads and loads of any ranges fetch each byte once", () =>
  withStore(async ({ read, load, store }) => {
    let file = 0;
    const property = fc.property(steps, async (all) => {
      file++;
      await Promise.all(all.map((step) => (step.kind === "load" ? load : read)({ ...step, file })));
      for (const block of [0, 1, 2]) await load({ file, block });
      // A hedge repeats its range exactly.
      const distinct = new Map(
        store.ranges.splice(0).map(({ start, end }) => [`${start}-${end}`, end - start]),
      );
      assert.equal(
        [...distinct.values()].reduce((sum, bytes) => sum + bytes),
        FILE.length,
      );
    });
    await fc.assert(property, { numRuns, endOnFailure: true });
  }));

test("with failing ranges, little memory and eviction, bytes are right and no space leaks", () =>
  withStore(
    async ({ read, load, store, fixture }) => {
      store.gate = () => {
        if (store.ranges.length % 29 === 0) throw new RockpoolError("UNAVAILABLE", "It broke off");
      };
      const free = () => fixture.channel.unary(methods.FreeWorker, {});
      const actions = {
        read,
        load,
        free,
        uncached: (part: Part) => read({ ...part, noCache: true }),
      };
      const property = fc.property(steps, async (all) => {
        const run = (step: (typeof all)[number]) =>
          actions[step.kind](step).catch((error: unknown) => {
            const isFull = step.kind === "load" && isRockpoolError(error, "RESOURCE_EXHAUSTED");
            if (!isFull && !isRockpoolError(error, "UNAVAILABLE")) throw error;
          });
        await Promise.all(all.map(run));
        assert.ok((usedBytes(fixture) ?? 0) <= 7 * MiB);
      });
      await fc.assert(property, { numRuns, endOnFailure: true });
      await fixture.worker.stop();
      const chargedBytes = usedBytes(fixture);
      await fixture.startWorker();
      assert.equal(usedBytes(fixture), chargedBytes);
    },
    { quotaBytes: 7 * MiB, fetch: { memoryBytes: 4 * MiB } },
  ));

test("any part of a small file brings all of it by one request, and it can be read locally", () =>
  withStore(async ({ read, store, fixture, requestOf }) => {
    const blockSize = 5 * PAGE_BYTES + 1;
    const small = { openUfsBlockOptions: { ...requestOf({}).openUfsBlockOptions, blockSize } };
    for (const offset of [3 * PAGE_BYTES, 0]) await read({ offset, length: 8 }, small);
    assert.deepEqual(store.ranges, [{ start: 0, end: blockSize }]);
    const local = await fixture.channel.bidi(methods.OpenLocalBlock);
    local.send(requestOf({}));
    const { value } = await local.responses.next();
    assert.ok(FILE.subarray(0, blockSize).equals(readFileSync(value?.path ?? "")));
    local.end();
  }));

/** Hints at 100 small files while the store holds all answers back, and then reads another. */
async function hintWhileBusy({ read, store, fixture, requestOf }: Parts, isLikely: boolean) {
  const ufs = { ...requestOf({}).openUfsBlockOptions, blockSize: PAGE_BYTES };
  const blocks = Array.from({ length: 100 }, (_, at) => ({
    blockId: blockIdOf(BigInt(at + 2), 0),
    ufs,
  }));
  const { promise, resolve } = deferred();
  store.gate = (start) => start === 0 && promise;
  await fixture.channel.unary(BlockPrefetch.methods.Prefetch, { blocks, isLikely });
  await read({ offset: MiB, length: 8, noCache: true });
  resolve();
  return async (cachedCount: number) => {
    await until(() => (usedBytes(fixture) ?? 0) >= cachedCount * PAGE_BYTES);
    await fixture.worker.stop();
    return store.ranges.length - 1;
  };
}

test("a hint fetches the pages of a footer, but no long or impossible range", () =>
  withStore(async ({ read, store, fixture, requestOf }) => {
    const footerAt = BLOCK_BYTES - 2000;
    const blocks = [undefined, -1, MiB, BLOCK_BYTES, footerAt].map((startBytes, at) => {
      const { blockId, openUfsBlockOptions: ufs } = requestOf({ file: at + 1 });
      return { blockId, ufs, startBytes };
    });
    const { Prefetch } = BlockPrefetch.methods;
    const { loadedIds } = await fixture.channel.unary(Prefetch, { blocks, isLoad: true });
    assert.deepEqual(loadedIds, []);
    await fixture.channel.unary(Prefetch, { blocks });
    await until(() => (usedBytes(fixture) ?? 0) > 0);
    await read({ file: 5, offset: footerAt });
    assert.deepEqual(store.ranges, [{ start: 4 * MiB - PAGE_BYTES, end: BLOCK_BYTES }]);
  }));

test("a busy worker skips guesses", () =>
  withStore(async (parts) => {
    const fetchedCount = await hintWhileBusy(parts, false);
    assert.equal(await fetchedCount(24), 24);
  }));

test("a busy worker queues likely blocks, which delay no reader", () =>
  withStore(async (parts) => {
    const fetchedCount = await hintWhileBusy(parts, true);
    assert.equal(await fetchedCount(100), 100);
  }));

test("a scan takes the space of a whole block from its start on, and other reads do not", () =>
  withStore(async ({ read, load, fixture, requestOf }) => {
    await load({ file: 9 });
    await fixture.channel.unary(methods.RemoveBlock, requestOf({ file: 9 }));
    await read({ file: 1, length: PAGE_BYTES });
    await read({ file: 2, offset: MiB, length: PAGE_BYTES }, { isScan: true });
    await until(() => usedBytes(fixture) === 2 * PAGE_BYTES);
    await read({ file: 3, length: PAGE_BYTES }, { isScan: true });
    await until(() => usedBytes(fixture) === 2 * PAGE_BYTES + BLOCK_BYTES);
  }));
