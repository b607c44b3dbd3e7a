import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { RockpoolError } from "../../../base/common/errors.ts";
import { CHUNK_BYTES } from "../../../base/common/limits.ts";
import type { ClientContext } from "../../../client/context.ts";
import type { FileStatus } from "../../../client/file_status.ts";
import type { FileSystem } from "../../../client/file_system.ts";
import { FileOutStream } from "../../../client/write/file_out_stream.ts";
import type { Identity } from "../host/identities.ts";
import { Upload } from "./upload.ts";

/** A new file whose writes are refused. Its removal emits "asked", and ends with "answered". */
async function begin() {
  const removal = new EventEmitter();
  const master = {
    pathOf: () => Promise.reject(new RockpoolError("RESOURCE_EXHAUSTED", "Over the quota")),
    completeFile: async () => null,
    async removeIncomplete() {
      removal.emit("asked");
      await once(removal, "answered");
    },
  };
  const smallFileSlots = { run: (_: unknown, work: () => Promise<unknown>) => work() };
  const context = { master, smallFileSlots, timeouts: { settleMs: 60_000 } } as unknown;
  const status = { id: 1n, path: "/f", blockSizeBytes: CHUNK_BYTES } as FileStatus;
  const out = new FileOutStream(
    context as ClientContext,
    { status, isNamed: true, firstBlockId: 0n, quotaLeftBytes: 0 },
    { writeType: "MUST_CACHE", persistWaitMs: 0, signal: null },
  );
  const files = { guarded: () => ({ createFile: async () => out }) } as unknown as FileSystem;
  return { upload: await Upload.begin(files, "/f", {}, {} as Identity), out, removal };
}

test("a failed upload is discarded only when its name is free again", async () => {
  const { upload, out, removal } = await begin();
  await Promise.all([once(removal, "asked"), upload.append(Buffer.alloc(CHUNK_BYTES))]);
  const discarded = upload.discard().then(() => out.fate);
  await turn();
  removal.emit("answered");
  assert.equal(await discarded, "removed");
});

test("a published upload is not discarded", async () => {
  const { upload, out, removal } = await begin();
  removal.on("asked", () => assert.fail("the file is removed"));
  await upload.publish({});
  await upload.discard();
  assert.equal(out.fate, "complete");
});
