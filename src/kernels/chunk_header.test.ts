import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { PAGE_BYTES, SLOT_BYTES } from "../common/limits.ts";
import { ReadResponse } from "../proto/gen/block_worker.ts";
import { pageCountOf } from "./kernels.ts";
import { openKernels } from "./load.ts";

const content = randomBytes(SLOT_BYTES - 5);

for (const flavour of ["wasm", "js"] as const) {
  const kernels = openKernels({ flavour, arenaBytes: 64 + SLOT_BYTES });
  const offsetBytes = kernels.arenaOffset + 64;
  const lengthBytes = content.length;
  const load = (start: number, dataBytes: number) => {
    kernels.memory.set(content, offsetBytes);
    const crcs = new Uint32Array(pageCountOf(lengthBytes, PAGE_BYTES));
    kernels.pageCrcsInMemory(offsetBytes, lengthBytes, PAGE_BYTES, crcs);
    const dataOffset = offsetBytes + start;
    return { offsetBytes, lengthBytes, pageBytes: PAGE_BYTES, crcs, dataOffset, dataBytes };
  };

  test(`${flavour} frameChunkInMemory() agrees with the generated encoder`, () => {
    for (const start of [0, 1, 65_535])
      for (const length of [1, 125, 126, 127, 128, 16_380, 16_381, 16_384, lengthBytes - start]) {
        const chunk = load(start, length);
        const begin = chunk.dataOffset - kernels.frameChunkInMemory(chunk);
        const message = kernels.memory.subarray(begin, chunk.dataOffset + length);
        const data = content.subarray(start, start + length);
        assert.equal(Buffer.compare(message, ReadResponse.encode({ chunk: { data } })), 0);
      }
  });

  test(`${flavour} frameChunkInMemory() names the damaged page`, () => {
    for (const at of [0, PAGE_BYTES - 1, PAGE_BYTES, lengthBytes - 1]) {
      const chunk = load(10, 20);
      kernels.memory[offsetBytes + at] = ~content.readUInt8(at);
      assert.equal(~kernels.frameChunkInMemory(chunk), Math.floor(at / PAGE_BYTES));
    }
  });
}
