import assert from "node:assert/strict";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { blockIdOf } from "../../base/common/ids.ts";
import { BlockWorker } from "../../network/proto/gen/block_worker.ts";
import { type Fixture, until, withWorker } from "../worker_fixture.ts";
import { CLUSTER_FILE } from "./home_cluster.ts";

const BLOCK = blockIdOf(1n, 0);

async function writeBlock(
  { channel, blocksFolder }: Fixture,
  { id = BLOCK, tier = 0 } = {},
): Promise<void> {
  const call = await channel.bidi(BlockWorker.methods.WriteBlock);
  call.send({ command: { id, tier, spaceToReserve: 4 } });
  call.send({ chunk: { data: Buffer.from("mine") } });
  call.end();
  for await (const _ of call.responses);
  await until(() => existsSync(join(blocksFolder, CLUSTER_FILE)));
}

test("masters of another cluster learn of no blocks, and have none removed", () =>
  withWorker(async (fixture) => {
    const { master, events } = fixture;
    await until(() => master.registrations === 1);
    await writeBlock(fixture);
    await fixture.worker.stop();
    master.clusterId = "another";
    master.blocks.clear();
    await fixture.startWorker();
    await until(() => events.some(({ kind }) => kind === "masterOfOtherCluster"));
    assert.equal(fixture.worker.status().blockCount, 1);
    master.clusterId = null;
    await fixture.worker.stop();
    await fixture.startWorker();
    assert.equal(master.registrations, 1);
    assert.equal(master.blocks.size, 0);
    master.clusterId = "cluster";
    await until(() => master.registrations === 2);
    assert.ok(master.blocks.has(BLOCK));
  }));

test("a running worker frees nothing on the word of a leader that was formatted meanwhile", () =>
  withWorker(async (fixture) => {
    const { master, channel, worker } = fixture;
    await until(() => master.registrations === 1);
    await writeBlock(fixture);
    master.persistenceOf = () => null;
    // The worker has not been asked to register again yet.
    master.clusterId = "another";
    await channel.unary(BlockWorker.methods.FreeWorker, {});
    assert.equal(worker.status().blockCount, 1);
    master.clusterId = "cluster";
    await channel.unary(BlockWorker.methods.FreeWorker, {});
    assert.equal(worker.status().blockCount, 0);
  }));

test("a worker that was empty for a while notes the cluster of its next blocks", () =>
  withWorker(async (fixture) => {
    const { master, blocksFolder, channel } = fixture;
    await until(() => master.registrations === 1);
    await writeBlock(fixture);
    await channel.unary(BlockWorker.methods.RemoveBlock, { blockId: BLOCK });
    master.isKnown = false;
    await until(() => !existsSync(join(blocksFolder, CLUSTER_FILE)));
    await writeBlock(fixture);
  }));

test("a worker without blocks goes to any cluster, and blocks of an unknown one to the first", () =>
  withWorker(async (fixture) => {
    const { master, blocksFolder } = fixture;
    await until(() => master.registrations === 1);
    await writeBlock(fixture);
    await fixture.worker.stop();
    rmSync(join(blocksFolder, CLUSTER_FILE)); // as an older build left it
    master.clusterId = "another";
    await fixture.startWorker();
    await until(() => existsSync(join(blocksFolder, CLUSTER_FILE)));
    await fixture.channel.unary(BlockWorker.methods.RemoveBlock, { blockId: BLOCK });
    await fixture.worker.stop();
    master.clusterId = "third";
    const { registrations } = master;
    await fixture.startWorker();
    await until(() => master.registrations > registrations);
    assert.equal(existsSync(join(blocksFolder, CLUSTER_FILE)), false);
  }));

test("a worker whose RAM disk was emptied by a reboot knows the cluster of its other blocks", () =>
  withWorker(
    async (fixture) => {
      const { master, events, blocksFolder, ssdFolder } = fixture;
      await until(() => master.registrations === 1);
      await writeBlock(fixture, { tier: 1 });
      await until(() => existsSync(join(ssdFolder, CLUSTER_FILE)));
      await fixture.worker.stop();
      rmSync(blocksFolder, { recursive: true });
      master.clusterId = "another";
      master.blocks.clear();
      await fixture.startWorker();
      await until(() => events.some(({ kind }) => kind === "masterOfOtherCluster"));
      assert.equal(fixture.worker.status().blockCount, 1);
      assert.equal(master.blocks.size, 0);
      master.clusterId = "cluster";
      await until(() => master.blocks.has(BLOCK));
      await until(() => existsSync(join(blocksFolder, CLUSTER_FILE)));
    },
    { hasSsd: true },
  ));

test("a worker whose folders have blocks of different clusters registers with none", () =>
  withWorker(
    async (fixture) => {
      const { master, events, blocksFolder, ssdFolder } = fixture;
      await until(() => master.registrations === 1);
      await writeBlock(fixture);
      await writeBlock(fixture, { id: blockIdOf(2n, 0), tier: 1 });
      await until(() => existsSync(join(ssdFolder, CLUSTER_FILE)));
      await fixture.worker.stop();
      writeFileSync(join(ssdFolder, CLUSTER_FILE), "third\n");
      await fixture.startWorker();
      await until(() => events.some(({ kind }) => kind === "masterOfOtherCluster"));
      const refusal = events.find((event) => event.kind === "masterOfOtherCluster");
      assert.equal(
        refusal?.reason,
        `The blocks in ${blocksFolder} belong to cluster cluster, those in ${ssdFolder} to third, ` +
          `and the master ${refusal?.address} to cluster: they are neither served nor removed`,
      );
      assert.equal(master.registrations, 1);
    },
    { hasSsd: true },
  ));

test("a folder without blocks does not count, whatever cluster its file names", () =>
  withWorker(
    async (fixture) => {
      const { master, ssdFolder } = fixture;
      await until(() => master.registrations === 1);
      await writeBlock(fixture);
      await fixture.worker.stop();
      writeFileSync(join(ssdFolder, CLUSTER_FILE), "third\n");
      await fixture.startWorker();
      await until(() => master.registrations === 2);
      const file = join(ssdFolder, CLUSTER_FILE);
      await until(() => existsSync(file) && readFileSync(file, "utf8") === "cluster\n");
    },
    { hasSsd: true },
  ));
