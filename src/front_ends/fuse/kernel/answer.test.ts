/** Answers that Linux accepts; their bytes must stay as they are. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type Attributes,
  attributesAnswer,
  createdAnswer,
  DirectoryAnswer,
  entryAnswer,
  headerOf,
  initAnswer,
  statisticsAnswer,
  statusAnswer,
} from "./answer.ts";

const TIME = { seconds: 1, nanoseconds: 2 };
const BEFORE_1970 = { seconds: -2, nanoseconds: 2 };
const FILE: Attributes = {
  ...{ inode: 5, sizeBytes: 513, accessed: BEFORE_1970, modified: TIME, changed: TIME },
  ...{ mode: 0o100644, linkCount: 1, uid: 7, device: 0, gid: 8 },
};
const ATTRIBUTES =
  "0500000000000000 0102000000000000 0200000000000000 feffffffffffffff 0100000000000000 " +
  "0100000000000000 02000000 02000000 02000000 a4810000 01000000 07000000 08000000 00000000 " +
  "00001000 00000000";
const ENTRY = `0900000000000000 0000000000000000 0100000000000000 0100000000000000 0065cd1d 0065cd1d ${ATTRIBUTES}`;
const plain = (hex: string) => hex.replaceAll(" ", "");
const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");

test("answers have the layout of the kernel's protocol", () => {
  const entry = { node: 9, attributes: FILE, validMs: 1500, attributesValidMs: 1500 };
  const cases = [
    [statusAnswer(3, 2), "10000000 feffffff 0300000000000000"],
    [headerOf(3, 5), "15000000 00000000 0300000000000000"],
    [entryAnswer(3, entry), `90000000 00000000 0300000000000000 ${ENTRY}`],
    [
      createdAnswer(3, entry, 4, 2),
      `a0000000 00000000 0300000000000000 ${ENTRY} 0400000000000000 0200000000000000`,
    ],
    [
      attributesAnswer(3, FILE, 1500),
      `78000000 00000000 0300000000000000 0100000000000000 0065cd1d 00000000 ${ATTRIBUTES}`,
    ],
  ] as const;
  for (const [answer, expected] of cases) assert.equal(hex(answer), plain(expected));
  assert.equal(initAnswer(1, 0).length, 80);
  const room = { capacityBytes: 9 << 20, unusedBytes: 5 << 20, freeBytes: 3 << 20 };
  const statistics = statisticsAnswer(1, room);
  assert.equal(statistics.length, 96);
  const blocks = [16, 24, 32].map((at) => Number(statistics.readBigUInt64LE(at)));
  assert.deepEqual(
    blocks.map((count) => (count * statistics.readUInt32LE(56)) >> 20),
    [9, 5, 3],
  );
});

test("a listing takes entries while there is room, each at a multiple of 8 bytes", () => {
  const answer = new DirectoryAnswer(3, 72, false);
  const name = (text: string, next: number) =>
    ({ name: text, inode: 6, type: 0o040000, next }) as const;
  assert.ok(answer.add(name("ä", 1), null));
  assert.ok(answer.add(name("12345678", 2), null));
  assert.equal(answer.add(name("x", 3), null), false);
  assert.equal(
    hex(answer.end()),
    plain(
      "50000000 00000000 0300000000000000 " +
        "0600000000000000 0100000000000000 02000000 04000000 c3a4000000000000 " +
        "0600000000000000 0200000000000000 08000000 04000000 3132333435363738",
    ),
  );
});

test("a long listing has all its entries, up to the length that the kernel takes", () => {
  const answer = new DirectoryAnswer(3, 100_000, false);
  let count = 0;
  while (answer.add({ name: "name", inode: count, type: 0o100000, next: count + 1 }, null)) count++;
  const bytes = answer.end();
  assert.deepEqual([count, bytes.readUInt32LE(0), bytes.readUInt32LE(8)], [3125, 100_016, 3]);
  for (let at = 0; at < count; at++) assert.equal(bytes.readUInt32LE(16 + 32 * at), at);
});
