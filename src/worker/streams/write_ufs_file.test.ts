import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../common/errors.ts";
import { isFullStore } from "../../common/full_store.ts";
import { SLOT_BYTES } from "../../common/limits.ts";
import { writeBlockShape } from "../../rpc/write_messages.ts";
import { LocalUnderFileSystem } from "../../ufs/local/local_ufs.ts";
import { withWorker } from "../worker_fixture.ts";
import { writeBlock } from "./block_calls_fixture.ts";

test("writing a file again after a lost answer succeeds if the bytes are equal, and leaves other files alone", (t) =>
  withWorker(async ({ channel, ufsFolder }) => {
    const bytes = randomBytes(2 * SLOT_BYTES + 5);
    const command = (name: string) => ({
      ...{ type: 1 as const, id: -1n },
      createUfsFileOptions: { ufsPath: `file://${ufsFolder}/${name}`, mountId: 1n },
    });
    const write = async (name: string, content: Uint8Array, isRepeat: boolean) => {
      const call = await channel.bidi(writeBlockShape);
      call.send({ command: command(name), isCommitExplicit: true, isRepeat });
      for (let at = 0; at < content.length; at += SLOT_BYTES)
        call.send({ chunk: { data: content.subarray(at, at + SLOT_BYTES) } });
      call.send({ commitLength: content.length });
      call.end();
      let hash: string | undefined;
      for await (const { contentHash } of call.responses) hash = contentHash;
      return hash;
    };
    const repeat = (name: string, content: Uint8Array) => write(name, content, true);
    const first = await write("f", bytes, false);
    assert.ok(first !== undefined);
    const sync = t.mock.method(LocalUnderFileSystem.prototype, "sync");
    assert.equal(await repeat("f", bytes), first);
    assert.equal(sync.mock.callCount(), 1, "the first worker may not have synced the name");
    await assert.rejects(write("f", bytes, false), { status: "ALREADY_EXISTS" });
    const others = [
      bytes.subarray(0, -1),
      Buffer.concat([bytes, Buffer.of(1)]),
      Buffer.concat([bytes.subarray(0, -1), Buffer.of(~(bytes.at(-1) ?? 0))]),
    ];
    for (const other of others)
      await assert.rejects(repeat("f", other), { status: "ALREADY_EXISTS" });
    assert.deepEqual(readFileSync(join(ufsFolder, "f")), bytes);
    // The first worker may have died before it gave the file its name.
    await repeat("new", bytes);
    assert.deepEqual(readFileSync(join(ufsFolder, "new")), bytes);
    assert.deepEqual(readdirSync(ufsFolder), ["f", "new"]);
  }));

test("a full under store is told apart from a full worker", (t) =>
  withWorker(async ({ channel, ufsFolder }) => {
    t.mock.method(LocalUnderFileSystem.prototype, "create", async () => {
      throw new RockpoolError("RESOURCE_EXHAUSTED", "ENOSPC");
    });
    const createUfsFileOptions = { ufsPath: `file://${ufsFolder}/f`, mountId: 1n };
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
    await writeBlock(channel, command, Buffer.of(1));
    await assert.rejects(writeBlock(channel, command, Buffer.of(1)), /ts=10%3A00/);
    const call = await channel.bidi(writeBlockShape);
    call.send({ command });
    call.end();
    await assert.rejects(call.responses[Symbol.asyncIterator]().next(), /ts=10%%3A00/);
  }));
