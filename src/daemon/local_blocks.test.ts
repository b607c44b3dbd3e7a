import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { isRockpoolError } from "../base/common/errors.ts";
import { CHUNK_BYTES, PAGE_BYTES } from "../base/common/limits.ts";
import { pageCountOf } from "../base/kernels/block_kernel.ts";
import { openKernels } from "../base/kernels/load.ts";
import { encodePageChecksums } from "../worker/store/page_checksums.ts";
import { LocalBlocks } from "./local_blocks.ts";

const folder = mkdtempSync(join(tmpdir(), "rockpool-local-blocks-"));
after(() => rmSync(folder, { recursive: true }));
const kernels = openKernels({ flavour: "wasm", arenaBytes: CHUNK_BYTES });
const blocks = new LocalBlocks();

/** Writes a block as a worker keeps it. */
function store(blockId: bigint, content: Buffer): string {
  mkdirSync(join(folder, "checksums"), { recursive: true });
  const crcs = Uint32Array.from({ length: pageCountOf(content.length) }, (_, page) =>
    kernels.crc32c(content.subarray(page * PAGE_BYTES, (page + 1) * PAGE_BYTES)),
  );
  const side = encodePageChecksums({ blockId, lengthBytes: content.length, crcs });
  writeFileSync(join(folder, "checksums", `${blockId}`), side);
  writeFileSync(join(folder, `${blockId}`), content);
  return join(folder, `${blockId}`);
}

async function bytesOf(
  path: string,
  blockId: bigint,
  start: number,
  end: number,
  reusesMemory = false,
) {
  const range = { blockId, startBytes: start, lengthBytes: end - start, reusesMemory };
  const pieces: Uint8Array[] = [];
  for await (const piece of blocks.read([path], range))
    pieces.push(reusesMemory ? Buffer.from(piece) : piece);
  return Buffer.concat(pieces);
}

test("LocalBlocks gives any range of a block", async () => {
  const content = randomBytes(3 * CHUNK_BYTES + 7);
  const path = store(1n, content);
  const places = [0, 1, PAGE_BYTES, CHUNK_BYTES - 1, CHUNK_BYTES + 5, content.length];
  for (const start of places)
    for (const end of places.filter((place) => place > start))
      for (const reusesMemory of [false, true]) {
        const bytes = await bytesOf(path, 1n, start, end, reusesMemory);
        assert.ok(content.subarray(start, end).equals(bytes));
      }
});

test("LocalBlocks gives no byte of a damaged page, nor of another block", async () => {
  const content = randomBytes(2 * CHUNK_BYTES);
  const path = store(2n, content);
  const isLost = (error: unknown) => isRockpoolError(error, "DATA_LOSS");
  await assert.rejects(bytesOf(path, 3n, 0, 10), isLost);
  await assert.rejects(bytesOf(path, 2n, 0, content.length + 1), isLost);
  content[CHUNK_BYTES + 5] = (content[CHUNK_BYTES + 5] ?? 0) ^ 1;
  writeFileSync(path, content);
  assert.equal((await bytesOf(path, 2n, 0, CHUNK_BYTES)).length, CHUNK_BYTES);
  await assert.rejects(bytesOf(path, 2n, CHUNK_BYTES, CHUNK_BYTES + 1), isLost);
});
