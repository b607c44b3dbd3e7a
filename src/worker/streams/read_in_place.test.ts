import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { blockIdOf } from "../../base/common/ids.ts";
import { CHUNK_BYTES as MiB, PAGE_BYTES } from "../../base/common/limits.ts";
import { LocalBlocks } from "../../daemon/local_blocks.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { type Payload, releaseAll } from "../../data_plane/payload.ts";
import { LocalReads } from "../../network/proto/gen/rockpool_internal.ts";
import { type Fixture, withWorker } from "../worker_fixture.ts";

const blockId = blockIdOf(1n, 0);
const CONTENT = randomBytes(40 * MiB + 3);

/** Reads from a position to the end, as a client does. @returns the length of each message */
async function readInPlace({ ufsFolder, channel }: Fixture, offset: number, noCache = false) {
  const path = join(ufsFolder, "f");
  const openUfsBlockOptions = {
    ufsPath: `file://${path}`,
    mountId: 1n,
    blockSize: CONTENT.length,
    noCache,
  };
  const call = await channel.bidi(LocalReads.methods.ReadInPlace);
  call.send({
    blockId,
    offset,
    length: CONTENT.length - offset,
    openUfsBlockOptions,
    isScan: true,
  });
  call.send({ offsetReceived: offset });
  const lengths: number[] = [];
  let startBytes = offset;
  for await (const { paths, length: lengthBytes = 0, pageCrcs } of call.responses) {
    call.send({ offsetReceived: startBytes + lengthBytes });
    const crcs = new Uint32Array(Uint8Array.from(pageCrcs ?? []).buffer);
    const range = { blockId, startBytes, lengthBytes, crcs, reusesMemory: true };
    for await (const bytes of new LocalBlocks().read(paths, range)) {
      assert.ok(CONTENT.subarray(startBytes, startBytes + bytes.length).equals(bytes));
      startBytes += bytes.length;
    }
    lengths.push(lengthBytes);
  }
  assert.equal(startBytes, CONTENT.length);
  return lengths;
}

const withFile = (work: (fixture: Fixture) => Promise<void>) =>
  withWorker((fixture) => {
    mkdirSync(fixture.ufsFolder, { recursive: true });
    writeFileSync(join(fixture.ufsFolder, "f"), CONTENT);
    return work(fixture);
  });

test("one message names a whole range from the store", () =>
  withFile(async (fixture) => {
    const [first] = await readInPlace(fixture, 0);
    assert.equal(first, 4 * MiB); // the longest range for the fixture's cache
  }));

test("after a seek, the first messages name only a chunk", () =>
  withFile(async (fixture) => {
    const lengths = await readInPlace(fixture, 4 * MiB);
    assert.deepEqual(lengths.slice(0, 8), Array(8).fill(MiB));
  }));

test("for a cached block, the worker reads no more than a chunk at a time", () =>
  withFile(async (fixture) => {
    await readInPlace(fixture, 0);
    assert.equal(Math.max(...(await readInPlace(fixture, 0))), MiB);
  }));

test("bytes that are not cached are refused, and not counted as read", () =>
  withFile(async (fixture) => {
    await assert.rejects(readInPlace(fixture, 0, true), { status: "FAILED_PRECONDITION" });
    assert.equal(fixture.worker.status().counters.bytesReadUfs, 0);
  }));

test("while memory is short, a message names only a page", () =>
  withFile(async (fixture) => {
    const { pool } = dataPlane();
    const held: Payload[] = [];
    while (pool.chunkBytes > PAGE_BYTES && held.length * 8 * MiB < pool.capacityBytes)
      held.push(pool.allocate(8 * MiB));
    const startBytes = CONTENT.length - 3 - 2 * PAGE_BYTES;
    const lengths = await readInPlace(fixture, startBytes).finally(() => releaseAll(held));
    assert.deepEqual(lengths, [PAGE_BYTES, PAGE_BYTES, 3]);
  }));
