import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { comparePlaces, type Place } from "../../base/common/copy_order.ts";
import { type BlockId, blockIdOf } from "../../base/common/ids.ts";
import { PAGE_BYTES } from "../../base/common/limits.ts";
import { BlockWorker } from "../../network/proto/gen/block_worker.ts";
import { WorkerControl } from "../../network/proto/gen/rockpool_internal.ts";
import type { RpcChannel } from "../../network/rpc/channel.ts";
import { withWorker } from "../worker_fixture.ts";

const BYTES = Buffer.from("some bytes that two workers have");

async function write(channel: RpcChannel, id: BlockId, data = BYTES): Promise<void> {
  const call = await channel.bidi(BlockWorker.methods.WriteBlock);
  call.send({ command: { id } });
  call.send({ chunk: { data } });
  call.end();
  for await (const _ of call.responses);
}

const portOf = (address: { readonly dataPort?: number | undefined }) => address.dataPort ?? 0;
const placeAt = (dataPort: number, host = "127.0.0.1"): Place => ({
  ...{ host, containerHost: "", dataPort },
});
const { DropCopy } = WorkerControl.methods;

/** A block for which the copy at `first` is kept when there is another at `other`. */
function blockKeptBy(first: Place, other: Place, from: bigint): BlockId {
  let container = from;
  while (comparePlaces(blockIdOf(container, 0), first, other) > 0) container++;
  return blockIdOf(container, 0);
}

test("DropCopy removes a copy only if the other one comes before it in the order and can be read", () =>
  withWorker(async (fixture) => {
    const { channel, worker } = fixture;
    const peer = await fixture.startPeer();
    const [own, theirs] = [placeAt(portOf(worker.status().address)), placeAt(peer.port)];
    const has = (blockId: BlockId) => worker.blocks().some(({ id }) => id === blockId);
    const drop = (blockId: BlockId, keeper?: Place) =>
      channel.unary(DropCopy, keeper === undefined ? { blockId } : { blockId, keeper });
    const stays = { status: "FAILED_PRECONDITION" };

    const spare = blockKeptBy(theirs, own, 1n);
    await write(channel, spare);
    await assert.rejects(drop(spare, theirs), stays, "the other worker has none");
    assert.ok(has(spare));
    await write(peer.channel, spare);
    await drop(spare, theirs);
    assert.ok(!has(spare));
    await drop(spare, theirs);

    const kept = blockKeptBy(own, theirs, 1000n);
    for (const each of [channel, peer.channel]) await write(each, kept);
    await assert.rejects(drop(kept, theirs), stays, "each of the two would go for the other");
    await assert.rejects(drop(kept, own), stays, "it does not go for itself");
    assert.ok(has(kept));
    await drop(kept);
    assert.ok(!has(kept), "the under store has it");
  }));

test("DropCopy keeps the only whole copy when the other one is damaged after its beginning", () =>
  withWorker(async ({ channel, worker, folder, startPeer }) => {
    const peer = await startPeer();
    const [own, theirs] = [placeAt(portOf(worker.status().address)), placeAt(peer.port)];
    const blockId = blockKeptBy(theirs, own, 1n);
    const bytes = Buffer.alloc(3 * PAGE_BYTES, 7);
    for (const each of [channel, peer.channel]) await write(each, blockId, bytes);
    bytes[2 * PAGE_BYTES + 5] = 8;
    writeFileSync(join(folder, "peer", "alluxioworker", `${blockId}`), bytes);
    const dropped = channel.unary(DropCopy, { blockId, keeper: theirs });
    await assert.rejects(dropped, { status: "FAILED_PRECONDITION" });
    assert.equal(worker.blocks().length, 1);
  }));

test("DropCopy keeps the only copy when the other one is at a former address of this worker", () =>
  withWorker(async ({ channel, worker }) => {
    const port = portOf(worker.status().address);
    const former = placeAt(port, "localhost");
    const blockId = blockKeptBy(former, placeAt(port), 1n);
    await write(channel, blockId);
    const dropped = channel.unary(DropCopy, { blockId, keeper: former });
    await assert.rejects(dropped, {
      status: "FAILED_PRECONDITION",
      message: /it was read meanwhile/,
    });
    assert.equal(worker.blocks().length, 1);
  }));

test("DropCopy leaves a block that is being read", () =>
  withWorker(async ({ channel, worker }) => {
    const blockId = blockIdOf(1n, 0);
    await write(channel, blockId);
    const reader = await channel.bidi(BlockWorker.methods.OpenLocalBlock);
    reader.send({ blockId });
    await reader.responses.next();
    await assert.rejects(channel.unary(DropCopy, { blockId }), { status: "FAILED_PRECONDITION" });
    assert.equal(worker.blocks().length, 1);
    reader.end();
    for await (const _ of reader.responses);
    await channel.unary(DropCopy, { blockId });
    assert.equal(worker.blocks().length, 0);
  }));
