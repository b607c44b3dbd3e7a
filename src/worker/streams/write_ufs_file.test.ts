import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import { isFullStore } from "../../base/common/full_store.ts";
import { decodeReceipt } from "../../base/common/staging.ts";
import { writeBlockShape } from "../../network/rpc/write_messages.ts";
import { LocalUnderFileSystem } from "../../ufs/local/local_ufs.ts";
import { withWorker } from "../worker_fixture.ts";
import { STAGING_NAME, writeBlock } from "./block_calls_fixture.ts";

test("bytes are staged again after a lost reply, and in the mount's root if their directory is gone", () =>
  withWorker(async ({ channel, ufsFolder }) => {
    const bytes = randomBytes(1000);
    const name = ".rockpool.tmp.ab.lease-7";
    for (const directory of ["", "", "/gone"]) {
      const createUfsFileOptions = { ufsPath: `${ufsFolder}${directory}/${name}`, mountId: 1n };
      const call = await channel.bidi(writeBlockShape);
      call.send({ command: { type: 1, id: -1n, createUfsFileOptions } });
      call.send({ chunk: { data: bytes } });
      call.end();
      let hash = "";
      for await (const { contentHash = "" } of call.responses) hash = contentHash;
      const receipt = decodeReceipt(hash);
      assert.deepEqual(
        [receipt?.fileId, receipt?.lengthBytes, receipt?.staged.kind],
        [7n, 1000, "file"],
      );
      assert.deepEqual(readdirSync(ufsFolder), [name]);
      assert.deepEqual(readFileSync(join(ufsFolder, name)), bytes);
    }
  }));

test("a full under store is told apart from a full worker", (t) =>
  withWorker(async ({ channel, ufsFolder }) => {
    t.mock.method(LocalUnderFileSystem.prototype, "create", async () => {
      throw new RockpoolError("RESOURCE_EXHAUSTED", "ENOSPC");
    });
    const createUfsFileOptions = { ufsPath: `file://${ufsFolder}/${STAGING_NAME}`, mountId: 1n };
    const call = await channel.bidi(writeBlockShape);
    call.send({ command: { type: 1, id: -1n, createUfsFileOptions } });
    call.end();
    await assert.rejects(async () => {
      for await (const _ of call.responses) assert.fail("It was written");
    }, isFullStore);
  }));

test("percent signs of an error are doubled only for Alluxio's client, which formats it", () =>
  withWorker(async ({ channel, ufsFolder }) => {
    const createUfsFileOptions = { ufsPath: `${ufsFolder}/ts=10%3A00`, mountId: 1n };
    const command = { type: 1 as const, id: -1n, createUfsFileOptions };
    await assert.rejects(writeBlock(channel, command, Buffer.of(1)), /ts=10%3A00/);
    const call = await channel.bidi(writeBlockShape);
    call.send({ command });
    call.end();
    await assert.rejects(call.responses[Symbol.asyncIterator]().next(), /ts=10%%3A00/);
  }));
