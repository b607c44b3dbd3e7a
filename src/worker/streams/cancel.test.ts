import assert from "node:assert/strict";
import {
  appendFileSync,
  existsSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { isRockpoolError } from "../../base/common/errors.ts";
import { blockIdOf } from "../../base/common/ids.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import { BlockWorker } from "../../network/proto/gen/block_worker.ts";
import type { RpcChannel } from "../../network/rpc/channel.ts";
import { openChannel } from "../../network/rpc/channel.ts";
import { writeBlockShape } from "../../network/rpc/write_messages.ts";
import { CLUSTER_FILE } from "../masters/home_cluster.ts";
import { PLACEMENT_FILE } from "../masters/placement_id.ts";
import { decodePageTable } from "../store/partial_files.ts";
import type { Fixture } from "../worker_fixture.ts";
import { until, withWorker } from "../worker_fixture.ts";

const methods = BlockWorker.methods;
const id = (container: number) => blockIdOf(BigInt(container), 0);
const lengthBytes = 2 * CHUNK_BYTES + 1000;

function pattern(seed: number): Buffer {
  const bytes = Buffer.allocUnsafe(lengthBytes);
  for (let i = 0; i < lengthBytes; i++) bytes[i] = (i >> 8) ^ (i * seed);
  return bytes;
}
const contents = Array.from({ length: 8 }, (_, n) => pattern(2 * n + 1));

/** Pseudo-random numbers, the same in each run. */
function chances(seed: number): (bound: number) => number {
  let state = seed;
  return (bound) => {
    state = (Math.imul(state, 1_103_515_245) + 12_345) >>> 0;
    return (state >>> 8) % bound;
  };
}

type Act = (channel: RpcChannel, n: number, timeouts: () => Promise<boolean>) => Promise<void>;

/** Client calls that ask `patience` between their steps, and cancel when it returns false. */
function acts(fixture: Fixture): readonly Act[] {
  const ufs = (n: number) => ({
    ufsPath: `file://${fixture.ufsFolder}/f${n}`,
    mountId: 1n,
    offsetInFile: 0,
    blockSize: lengthBytes,
  });
  const writing =
    (command: (n: number) => object): Act =>
    async (channel, n, timeouts) => {
      const call = await channel.bidi(writeBlockShape);
      call.send({ command: command(n), isCommitExplicit: true });
      for (let at = 0; at < lengthBytes; at += CHUNK_BYTES) {
        if (!(await timeouts())) return call.cancel();
        call.send({ chunk: { data: contents[n]?.subarray(at, at + CHUNK_BYTES) } });
      }
      if (!(await timeouts())) return call.end();
      call.send({ commitLength: lengthBytes });
      call.end();
      if (!(await timeouts())) return call.cancel();
      for await (const _ of call.responses);
    };
  const reading =
    (isInUfs: boolean): Act =>
    async (channel, n, timeouts) => {
      const call = await channel.bidi(methods.ReadBlock);
      const from = isInUfs ? 0 : 500;
      call.send({
        blockId: id(n),
        offset: from,
        length: lengthBytes - from,
        ...(isInUfs ? { openUfsBlockOptions: ufs(n) } : {}),
      });
      let at = from;
      for await (const { chunk } of call.responses) {
        const data = chunk?.data ?? Buffer.alloc(0);
        assert.equal(Buffer.compare(data, contents[n]?.subarray(at, at + data.length) ?? data), 0);
        at += data.length;
        if (await timeouts()) continue;
        if (at % 2 === 0) call.cancel();
        else call.end();
        return;
      }
      assert.equal(at, lengthBytes);
    };
  return [
    writing((n) => ({ id: id(n), spaceToReserve: CHUNK_BYTES })),
    writing((n) => ({
      type: 1,
      id: -1n,
      createUfsFileOptions: { ufsPath: `file://${fixture.ufsFolder}/new/${n}`, mountId: 1n },
    })),
    reading(false),
    reading(true),
    async (channel, n, timeouts) => {
      const call = await channel.bidi(methods.CreateLocalBlock);
      call.send({ blockId: id(n), spaceToReserve: CHUNK_BYTES });
      // The test does not cancel before the file is complete. In Alluxio's protocol a half-close
      // commits the block, and on Node the server cannot always tell a cancel from a half-close.
      const { value } = await call.responses.next();
      appendFileSync(value?.path ?? "", contents[n] ?? "");
      if (!(await timeouts())) return call.cancel();
      call.end();
      if (!(await timeouts())) return call.cancel();
      for await (const _ of call.responses);
    },
    async (channel, n, timeouts) => {
      const call = await channel.bidi(methods.OpenLocalBlock);
      call.send({ blockId: id(n) });
      await call.responses.next();
      if (await timeouts()) call.end();
      else call.cancel();
    },
  ];
}

const EXPECTED = ["ALREADY_EXISTS", "RESOURCE_EXHAUSTED", "NOT_FOUND", "CANCELLED", "UNAVAILABLE"];

async function cancelAtAnyMoment(fixture: Fixture, seed: number): Promise<void> {
  const { port, worker, ufsFolder, blocksFolder } = fixture;
  await mkdir(ufsFolder, { recursive: true });
  for (const [n, bytes] of contents.entries()) writeFileSync(join(ufsFolder, `f${n}`), bytes);
  fixture.master.persistenceOf = () => "PERSISTED";
  const chance = chances(seed);
  const all = acts(fixture);
  const client = async () => {
    const channel = openChannel({
      host: "127.0.0.1",
      port,
      auth: { kind: "simple", user: "tester" },
    });
    for (let step = 0; step < 15; step++) {
      let left = chance(8);
      const timeouts = async () => {
        for (let turns = chance(40); turns > 0; turns--) await setImmediate();
        return left-- > 0;
      };
      try {
        await all[chance(3) === 0 ? chance(all.length) : 1]?.(
          channel,
          chance(contents.length),
          timeouts,
        );
      } catch (error) {
        assert.ok(isRockpoolError(error) && EXPECTED.includes(error.status), String(error));
      }
    }
    // Closed while calls may still run on it.
    channel.close();
  };
  await Promise.all(Array.from({ length: 5 }, client));
  const isQuiet = () => {
    const { counters } = worker.status();
    return counters.readsActive + counters.writesActive === 0 && fixture.heldBytes() === 0;
  };
  const names = (folder: string) =>
    readdirSync(folder).filter((name) => statSync(join(folder, name)).isFile());
  await until(isQuiet);
  await until(() => names(join(blocksFolder, "temp")).length === 0);
  const blocks = () =>
    names(blocksFolder).filter((name) => name !== CLUSTER_FILE && name !== PLACEMENT_FILE);
  const sizeOf = (name: string) => statSync(join(blocksFolder, name)).size;
  // A cold read that found no room for all its ranges leaves a partial block.
  const pagesOf = (name: string) =>
    decodePageTable(readFileSync(join(blocksFolder, "checksums", name))).pages.bytes;
  const sum = (lengths: readonly number[]) => lengths.reduce((all, one) => all + one, 0);
  const storedBytes = () => {
    try {
      return sum([...blocks().map(sizeOf), ...names(join(blocksFolder, "partial")).map(pagesOf)]);
    } catch {
      return null; // a file is being made or renamed
    }
  };
  await until(() => worker.status().tiers[0]?.usedBytes === storedBytes());
  for (const name of blocks()) assert.equal(sizeOf(name), lengthBytes);
  const made = join(ufsFolder, "new");
  // A file that is given up may vanish between `names` and `statSync`.
  const sizeIn = (name: string) => statSync(join(made, name), { throwIfNoEntry: false })?.size;
  if (existsSync(made))
    await until(() => names(made).every((name) => sizeIn(name) === lengthBytes));
  assert.deepEqual(
    fixture.events.filter(({ kind }) => kind === "blockQuarantined" || kind === "handlerFailed"),
    [],
  );
}

for (const seed of [100, 101, 102])
  test(`clients that give up at any moment leave no room, slot, lock or file behind, seed ${seed}`, () =>
    withWorker((fixture) => cancelAtAnyMoment(fixture, seed), { quotaBytes: 9 * CHUNK_BYTES }));
