import assert from "node:assert/strict";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { SimRandom } from "../../../test/sim/random.ts";
import { Spool } from "./scratch.ts";
import { NO_BASE, WriteBuffer } from "./write_buffer.ts";

const MIB = 1024 * 1024;

test("a buffer that passes its tail on keeps the patches, in a spool smaller than the file", async () => {
  for (let seed = 1; seed <= 5; seed++) {
    const random = new SimRandom(seed);
    const buffer = new WriteBuffer(new Spool(tmpdir(), 4 * MIB));
    const wanted = Buffer.alloc(16 * MIB);
    let sent = Buffer.alloc(0);
    const write = (at: number, length: number) =>
      buffer.write(at, wanted.subarray(at, at + length).fill(1 + random.below(255)));
    while (sent.length < 10 * MIB) {
      await write(sent.length, MIB + random.below(MIB));
      await write(random.below(sent.length + 1), 1 + random.below(60_000));
      const tail = await buffer.read(NO_BASE, sent.length, Infinity);
      await buffer.dropFrom(sent.length);
      sent = Buffer.concat([sent, tail]);
    }
    const base = { lengthBytes: sent.length, read: async () => [sent] };
    const found = await buffer.read(base, 0, Infinity);
    await buffer.close();
    assert.ok(wanted.subarray(0, sent.length).equals(found), `seed ${seed}`);
  }
});
