import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { test } from "node:test";
import { BlockWorker } from "../../network/proto/gen/block_worker.ts";
import { LocalUnderFileSystem } from "../../ufs/local/local_ufs.ts";
import { StoreError } from "../../ufs/store_error.ts";
import { pathWithinStore } from "../../ufs/ufs_uri.ts";
import { stageFile, until, withWorker } from "../worker_fixture.ts";

test("a file counts as being persisted until it is in the under store", () =>
  withWorker(async ({ channel, master, ufsFolder, worker }) => {
    const active = () => worker.status().counters.persistsActive;
    const tempUfsPath = `file://${ufsFolder}/.tmp`;
    master.isLeader = false; // the worker asks for the mount until one leads
    const done = stageFile(channel, {
      ...{ fileId: 1n, tempUfsPath, blocks: [], mountId: 1n },
    });
    await until(() => active() === 1);
    master.isLeader = true;
    await done;
    assert.equal(active(), 0);
  }));

test("the master hears whether a refusal is about the file, or about all calls for now", async () => {
  let isPassing = true;
  const ufs = (uri: string) => {
    const store = new LocalUnderFileSystem(pathWithinStore(uri));
    store.create = async () => {
      throw new StoreError("PERMISSION_DENIED", "ExpiredToken", "Renew it", isPassing);
    };
    return store;
  };
  await withWorker(
    async ({ channel, ufsFolder }) => {
      const request = { fileId: 1n, tempUfsPath: `file://${ufsFolder}/.tmp`, blocks: [] };
      const persist = () => stageFile(channel, { ...request, mountId: 1n });
      await assert.rejects(persist(), { status: "ABORTED", message: /ExpiredToken/ });
      isPassing = false;
      await assert.rejects(persist(), { status: "PERMISSION_DENIED" });
    },
    { ufs },
  );
});

test("files and blocks of a store that hangs do not hold up those of another one", async () => {
  const releases: (() => void)[] = [];
  const hang = () =>
    new Promise<never>((_, reject) =>
      releases.push(() => reject(new StoreError("UNAVAILABLE", "released", "", true))),
    );
  const ufs = (uri: string) => {
    const store = new LocalUnderFileSystem(pathWithinStore(uri));
    return uri.endsWith("/dead") ? Object.assign(store, { create: hang, open: hang }) : store;
  };
  await withWorker(
    async ({ channel, master, folder, ufsFolder }) => {
      master.mounts.set(2n, { uri: `file://${folder}/dead`, isReadOnly: false });
      const persist = (mountId: bigint, tempUfsPath: string) =>
        stageFile(channel, {
          ...{ fileId: 1n, tempUfsPath, blocks: [], mountId },
        });
      const cache = (blockId: bigint, mountId: bigint, ufsPath: string) =>
        channel.unary(BlockWorker.methods.Cache, {
          ...{ blockId, length: 5, async: false },
          openUfsBlockOptions: { ufsPath, mountId, offsetInFile: 0, blockSize: 5 },
        });
      const numbers = Array.from({ length: 32 }, (_, number) => number);
      const hanging = numbers.flatMap((number) => [
        persist(2n, `file://${folder}/dead/${number}`),
        cache(BigInt(number + 1) << 24n, 2n, `file://${folder}/dead/${number}`),
      ]);
      const ended = Promise.allSettled(hanging);
      await until(() => releases.length === 32 + 8);
      await persist(1n, `file://${ufsFolder}/.tmp`);
      await writeFile(`${ufsFolder}/file`, "hello");
      await cache(99n << 24n, 1n, `file://${ufsFolder}/file`);
      for (let isOver = false; !isOver;) {
        for (const release of releases.splice(0)) release();
        isOver = await Promise.race([
          ended.then(() => true),
          new Promise<boolean>((go) => setImmediate(go, false)),
        ]);
      }
    },
    { ufs },
  );
});
