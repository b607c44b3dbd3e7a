import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { SMALL_FILE_BYTES } from "../../../base/common/limits.ts";
import type { OpenedFile } from "../../../client/read/opened_file.ts";
import { Payload } from "../../../data_plane/payload.ts";
import { VersionReader } from "./version_reader.ts";

test("close() ends a stream that waits for the next read", async () => {
  let openCount = 0;
  const file = {
    lengthBytes: 2 * SMALL_FILE_BYTES,
    payloadsAt: async () => [Payload.of(new Uint8Array(1))],
    async *payloads() {
      openCount += 1;
      try {
        yield Payload.of(new Uint8Array(1));
      } finally {
        openCount -= 1;
      }
    },
  } as unknown as OpenedFile;
  const reader = new VersionReader(file);
  for (const at of [0, 1]) await reader.read(at, 1);
  assert.equal(openCount, 1);
  reader.close();
  await setImmediate();
  assert.equal(openCount, 0);
});

test("a predicted part answers the first read, unless that reaches beyond it", async () => {
  const lengthBytes = 2 * SMALL_FILE_BYTES;
  const readAt = async (offsetBytes: number) => {
    const texts = ["header", "fetched"];
    const payloadsAt = async () => [Payload.of(Buffer.from(texts.shift() ?? ""))];
    const reader = new VersionReader({ lengthBytes, payloadsAt } as unknown as OpenedFile);
    await reader.prefetchPredicted({ kind: "part", startBytes: 10, lengthBytes: 6 });
    return String(Buffer.concat(await reader.read(offsetBytes, 3)));
  };
  assert.deepEqual(await Promise.all([9, 10, 13, 14].map(readAt)), [
    "fetched",
    "hea",
    "der",
    "fetched",
  ]);
});
