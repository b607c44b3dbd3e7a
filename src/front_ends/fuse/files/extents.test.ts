import assert from "node:assert/strict";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { SimRandom } from "../../../../test/sim/random.ts";
import { type Bytes, Extents, NO_BYTES } from "./extents.ts";
import { Spool } from "./scratch.ts";

const MIB = 1024 * 1024;

const bytesOf = (all: Buffer): Bytes => ({
  lengthBytes: all.length,
  read: async (at, length) => [all.subarray(at, at + length)],
});
const contentOf = async (bytes: Bytes) => Buffer.concat(await bytes.read(0, Infinity));

test("extents read as a buffer would, through spills, streamed ranges and truncations", async () => {
  for (let seed = 1; seed <= 20; seed++) {
    const random = new SimRandom(seed);
    const extents = new Extents(new Spool(tmpdir(), seed % 2 === 0 ? 0 : 2 * MIB));
    const base = bytesOf(Buffer.alloc(MIB, "base"));
    const wanted = Buffer.concat([await contentOf(base)], 3 * MIB);
    let lengthBytes = MIB;
    const spill = () => extents.move(null, async (bytes) => bytesOf(await contentOf(bytes)));
    for (let step = 0; step < 100; step++) {
      const at = random.below(2 * MIB) & (random.below(2) === 0 ? -1 : -65_536);
      const bytes = Buffer.alloc(random.below(2) === 0 ? 131_072 : 1 + random.below(200_000), step);
      const write = () => extents.write(at, bytes);
      if (random.below(5) > 0) await write().catch(() => spill().then(write));
      else {
        extents.put({ start: at, end: at + bytes.length, source: bytesOf(bytes), position: 0 });
        await extents.compact();
      }
      lengthBytes = Math.max(lengthBytes, at + bytes.copy(wanted, at));
      if (random.below(20) > 0) continue;
      lengthBytes = random.below(2 * MIB);
      extents.truncate(lengthBytes);
      wanted.fill(0, lengthBytes);
    }
    const found = await contentOf(extents.over(base));
    assert.ok(wanted.subarray(0, lengthBytes).equals(found), `seed ${seed}`);
    await spill();
    assert.deepEqual([extents.localBytes, extents.uses(null)], [0, false]);
  }
});

test("the amendment of a stream has what was overwritten, and zeros for what was cut off", async () => {
  const [extents, stream] = [new Extents(new Spool(tmpdir(), 0)), bytesOf(Buffer.from("01234567"))];
  extents.put({ start: 0, end: 8, source: stream, position: 0 });
  await extents.write(1, Buffer.from("ab"));
  extents.truncate(5);
  extents.extend(7);
  assert.equal(String(await contentOf(extents.over(NO_BYTES))), "0ab34\0\0");
  const { writes = [], lengthBytes } = extents.asAmendmentOf(stream);
  assert.deepEqual([writes.map(({ offsetBytes }) => offsetBytes), lengthBytes], [[1, 5], 7]);
});
