import assert from "node:assert/strict";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { SimRandom } from "../../../../test/sim/random.ts";
import { Spool } from "./scratch.ts";
import { type Base, NO_BASE, WriteBuffer } from "./write_buffer.ts";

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

test("spilled pages are read, rewritten, cut off and handed over, and each segment is released", async () => {
  for (let seed = 1; seed <= 20; seed++) {
    const random = new SimRandom(seed);
    const spool = new Spool(tmpdir(), 0);
    const held = new Map();
    const store = async (pages: Base) => {
      const bytes = Buffer.concat(await pages.read(0, pages.lengthBytes));
      const saved = Symbol() as never;
      const read = async (at: number, length: number) => [bytes.subarray(at, at + length)];
      const release = async () => assert.ok(held.delete(saved));
      held.set(saved, { saved, lengthBytes: bytes.length, read, release, dropBuffer() {} });
      return held.get(saved);
    };
    let [buffer, lengthBytes] = [new WriteBuffer(spool), 0];
    const wanted = Buffer.alloc(3 * MIB);
    for (let step = 0; step < 100; step++) {
      const at = random.below(2 * MIB) & (random.below(2) === 0 ? -1 : -65_536);
      const bytes = Buffer.alloc(random.below(2) === 0 ? 131_072 : 1 + random.below(200_000), step);
      const write = () => buffer.write(at, bytes);
      await write().catch(() => buffer.spill(store).then(write));
      lengthBytes = Math.max(lengthBytes, at + bytes.copy(wanted, at));
      if (random.below(20) === 0) {
        lengthBytes = random.below(2 * MIB);
        buffer.truncate(lengthBytes);
        wanted.fill(0, lengthBytes);
      }
      if (random.below(20) > 0) continue;
      const saved = buffer.save();
      buffer = new WriteBuffer(spool);
      await buffer.restore(saved, async (lease) => held.get(lease));
    }
    const found = await buffer.read(NO_BASE, 0, Infinity);
    assert.ok(wanted.subarray(0, lengthBytes).equals(found), `seed ${seed}`);
    await buffer.close();
    assert.equal(held.size, 0);
  }
});
