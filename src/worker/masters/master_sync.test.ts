import assert from "node:assert/strict";
import { createServer, type Socket } from "node:net";
import { test } from "node:test";
import { blockIdOf, fileIdOfBlock } from "../../base/common/ids.ts";
import type { BlockHeartbeatPRequest } from "../../network/proto/gen/block_master.ts";
import { BlockWorker } from "../../network/proto/gen/block_worker.ts";
import type { RpcChannel } from "../../network/rpc/channel.ts";
import { until, withWorker } from "../worker_fixture.ts";
import type { WorkerOptions } from "../worker_process.ts";

const id = (container: number) => blockIdOf(BigInt(container), 0);

async function write(channel: RpcChannel, container: number, lengthBytes = 100): Promise<void> {
  const call = await channel.bidi(BlockWorker.methods.WriteBlock);
  call.send({ command: { id: id(container), spaceToReserve: lengthBytes } });
  call.send({ chunk: { data: Buffer.alloc(lengthBytes, container) } });
  call.end();
  for await (const _ of call.responses);
}

test("all masters know the worker and its blocks; a dead master delays no other, and catches up later", () =>
  withWorker(
    async ({ masters, channel, worker }) => {
      const [leader, standby, third] = masters;
      assert.ok(leader !== undefined && standby !== undefined && third !== undefined);
      await until(() => masters.every(({ registrations }) => registrations === 1));
      assert.equal(worker.status().workerId, 77n);
      await write(channel, 1);
      await until(() => masters.every(({ blocks }) => blocks.has(id(1))));
      await third.stop();
      await write(channel, 2);
      await channel.unary(BlockWorker.methods.RemoveBlock, { blockId: id(1) });
      await until(() => standby.blocks.has(id(2)) && !standby.blocks.has(id(1)));
      await until(() => worker.status().masters[2]?.state === "connecting");
      assert.equal(worker.status().masters[0]?.state, "registered");
      third.isKnown = false; // a restarted master has forgotten its workers
      await third.start();
      await until(() => third.registrations === 2);
      assert.deepEqual([...third.blocks], [id(2)]);
      await until(() => worker.status().masters[2]?.state === "registered");
    },
    { masterCount: 3 },
  ));

test("a standby master learns of a new block at once, not with the next regular heartbeat", () =>
  withWorker(
    async ({ masters, channel }) => {
      await until(() => masters.every(({ registrations }) => registrations === 1));
      await write(channel, 1);
      await until(() => masters.every(({ blocks }) => blocks.has(id(1))));
    },
    { masterCount: 2, heartbeatIntervalMs: 3_600_000 },
  ));

const hasMetrics = ({ options }: BlockHeartbeatPRequest) => (options?.metrics.length ?? 0) > 0;

test("a heartbeat that only hastens a change has no metrics", () =>
  withWorker(
    async ({ masters, channel }) => {
      const master = masters[0] ?? assert.fail();
      await until(() => master.heartbeats.length > 0);
      await write(channel, 1);
      await until(() => master.blocks.has(id(1)));
      assert.ok(hasMetrics(master.heartbeats[0] ?? assert.fail()));
      const hastened = master.heartbeats.filter(({ addedBlocks }) => addedBlocks.length > 0);
      assert.deepEqual(hastened.map(hasMetrics), [false]);
    },
    { heartbeatIntervalMs: 3_600_000 },
  ));

test("metrics keep coming while every heartbeat hastens changes", () =>
  withWorker(
    async ({ masters, channel }) => {
      const { heartbeats } = masters[0] ?? assert.fail();
      const isBusy = ({ addedBlocks }: BlockHeartbeatPRequest) => addedBlocks.length > 0;
      for (let count = 1; heartbeats.filter(isBusy).filter(hasMetrics).length < 2; count++)
        await write(channel, count, 1);
      const written = heartbeats.findLast(hasMetrics)?.options?.metrics ?? [];
      assert.ok(written.some(({ name, value = 0 }) => name === "BytesWrittenRemote" && value > 0));
    },
    { heartbeatIntervalMs: 200 },
  ));

test("a master that was away gets the missed changes, without a new registration", () =>
  withWorker(async ({ master, channel }) => {
    await until(() => master.registrations === 1);
    await master.stop();
    const writing = write(channel, 1); // waits for the leader
    await master.start();
    await writing;
    await until(() => master.blocks.has(id(1)));
    assert.equal(master.registrations, 1);
  }));

test("changes in a lost heartbeat are sent again, unless newer ones undo them", () =>
  withWorker(async ({ master, channel }) => {
    await until(() => master.heartbeats.length > 0);
    master.isDeaf = true;
    await write(channel, 1);
    await write(channel, 2);
    const isLost = (container: number) =>
      master.lost.some(({ addedBlocks }) =>
        addedBlocks.some(({ value }) => value?.blockId.includes(id(container))),
      );
    await until(() => isLost(1) && isLost(2));
    await channel.unary(BlockWorker.methods.RemoveBlock, { blockId: id(2) });
    master.isDeaf = false;
    await until(() => master.blocks.has(id(1)));
    assert.deepEqual([...master.blocks], [id(1)]);
    assert.equal(master.registrations, 1);
    for (const { addedBlocks } of master.heartbeats)
      for (const { value } of addedBlocks) assert.ok(!value?.blockId.includes(id(2)));
  }));

test("CommitBlock waits for a restarted master to know the worker again", () =>
  withWorker(async ({ master, channel }) => {
    await until(() => master.registrations === 1);
    for (let n = 1; n <= 5; n++) {
      master.isKnown = false;
      await write(channel, n);
      assert.equal(master.commits.length, n);
    }
  }));

test("CommitBlock follows the leader", () =>
  withWorker(
    async ({ masters, channel }) => {
      const [first, second] = masters;
      assert.ok(first !== undefined && second !== undefined);
      await write(channel, 1);
      first.isLeader = false;
      second.isLeader = true;
      await write(channel, 2);
      assert.deepEqual(
        [first, second].map(({ commits }) => commits.map(({ blockId }) => blockId)),
        [[id(1)], [id(2)]],
      );
    },
    { masterCount: 2 },
  ));

test("Free and Delete commands remove blocks, and the masters are told", () =>
  withWorker(async ({ master, channel, worker }) => {
    for (const n of [1, 2, 3]) await write(channel, n);
    await until(() => master.blocks.size === 3);
    master.command = { commandType: 3, data: [id(1)] };
    await until(() => worker.status().blockCount === 2);
    master.command = { commandType: 4, data: [id(2), id(99)] };
    await until(() => master.blocks.size === 1);
    assert.deepEqual([...master.blocks], [id(3)]);
  }));

test("a master that orders a missing block to be removed is told that the block is not there", () =>
  withWorker(async ({ master }) => {
    await until(() => master.isKnown);
    master.blocks.add(id(99));
    master.command = { commandType: 3, data: [id(99)] };
    await until(() => master.blocks.size === 0);
  }));

test("a restarted worker registers the blocks that it still has", () =>
  withWorker(async (fixture) => {
    await write(fixture.channel, 1);
    fixture.channel.close();
    await fixture.worker.stop();
    const { registrations } = fixture.master;
    await fixture.startWorker();
    await until(() => fixture.master.registrations > registrations);
    assert.deepEqual([...fixture.master.blocks], [id(1)]);
  }));

test("the pin list keeps blocks in a full tier", () =>
  withWorker(
    async ({ master, channel, worker }) => {
      master.persistenceOf = () => "PERSISTED";
      await write(channel, 1, 400);
      master.pinned = [fileIdOfBlock(id(1))];
      const polls = master.pinPolls;
      await until(() => master.pinPolls > polls + 1);
      await write(channel, 2, 400);
      await write(channel, 3, 400);
      assert.equal(worker.status().blockCount, 2);
      await until(() => master.blocks.has(id(3)) && !master.blocks.has(id(2)));
      assert.ok(master.blocks.has(id(1)));
    },
    { quotaBytes: 1000 },
  ));

test("stop() does not wait for masters when none leads and one accepts connections without answering", () =>
  withWorker(
    async ({ masters, channel, worker, events }) => {
      await until(() => masters.every(({ registrations }) => registrations === 1));
      const [leader, second] = masters;
      assert.ok(leader !== undefined && second !== undefined);
      leader.isLeader = false;
      const leaderlessMs = performance.now();
      await second.stop();
      const sockets: Socket[] = [];
      const frozen = createServer((socket) => sockets.push(socket)).listen(
        second.port,
        "127.0.0.1",
      );
      try {
        const held = write(channel, 1); // its commit waits for a leader
        // The write fails because stop() ends the search for a leader. After the search's limit of
        // two minutes it would fail with another message.
        const outcome = assert.rejects(held, /The channel to the masters is closed/);
        await until(() => worker.status().counters.writesActive === 1);
        await until(() => worker.status().masters[1]?.state === "connecting");
        await until(() => worker.status().blockCount === 1);
        // No master counts as leader after three intervals of 10 ms without an answer.
        await until(() => performance.now() - leaderlessMs > 100);
        await worker.stop();
        await outcome;
        assert.deepEqual(
          events.filter(({ kind }) => kind === "handlerFailed"),
          [],
        );
      } finally {
        frozen.close();
        for (const socket of sockets) socket.destroy();
      }
    },
    { masterCount: 3 },
  ));

test("S1-26 the worker registers with masters that are found later, and drops one that is gone", () => {
  type Listener = Parameters<NonNullable<WorkerOptions["follow"]>>[0];
  let tell: Listener = () => {};
  let isClosed = false;
  const follow = (listener: Listener) => {
    tell = listener;
    return {
      async close() {
        isClosed = true;
      },
    };
  };
  return withWorker(
    async ({ masters, worker, channel }) => {
      const [leader, standby] = masters;
      assert.ok(leader !== undefined && standby !== undefined);
      const addresses = masters.map(({ port }) => ({ host: "127.0.0.1", port }));
      const writing = write(channel, 1); // waits for a master
      assert.deepEqual(worker.status().masters, []);
      tell(addresses.slice(0, 1));
      await writing;
      await until(() => leader.blocks.has(id(1)));
      tell(addresses);
      await until(() => standby.blocks.has(id(1)));
      await until(() => worker.status().masters[1]?.state === "registered");
      // A master that still answers stays, although the list no longer has it. An empty list
      // changes nothing.
      tell(addresses.slice(0, 1));
      tell([]);
      await write(channel, 2);
      await until(() => standby.blocks.has(id(2)));
      await standby.stop();
      await until(() => worker.status().masters.length === 1);
      await standby.start();
      tell(addresses);
      await until(() => worker.status().masters[1]?.state === "registered");
      await worker.stop();
      assert.ok(isClosed);
    },
    { masterCount: 2, follow },
  );
});
