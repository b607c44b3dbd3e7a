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

test("a prefetched footer answers the first read, unless that begins before it or it has failed", async () => {
  const lengthBytes = 2 * SMALL_FILE_BYTES;
  const readBy = async (footer: () => Promise<Uint8Array>, restBytes: number) => {
    const payloadsAt = async (at: number) => [
      Payload.of(at === lengthBytes - 6 ? await footer() : Buffer.from("fetched")),
    ];
    const reader = new VersionReader({ lengthBytes, payloadsAt } as unknown as OpenedFile);
    reader.prefetchFooter(6);
    return String(Buffer.concat(await reader.read(lengthBytes - restBytes, 3)));
  };
  const footer = async () => Buffer.from("footer");
  assert.equal(await readBy(footer, 5), "oot");
  assert.equal(await readBy(footer, 2), "er");
  assert.equal(await readBy(footer, 7), "fetched");
  assert.equal(await readBy(() => Promise.reject(new Error("away")), 5), "fetched");
});
