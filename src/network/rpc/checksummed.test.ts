import assert from "node:assert/strict";
import { test } from "node:test";
import { ReadResponse } from "../proto/gen/block_worker.ts";
import { checksummed } from "./checksummed.ts";

const codec = checksummed(ReadResponse);
const MESSAGE = { chunk: { data: Buffer.from("some bytes") } };
const textOf = ({ chunk }: ReadResponse) => `${Buffer.from(chunk?.data ?? [])}`;

test("builds with and without the checksum read each other's messages", () => {
  for (const writer of [codec, ReadResponse])
    for (const reader of [codec, ReadResponse])
      assert.equal(textOf(reader.decode(writer.encode(MESSAGE))), "some bytes");
});

test("every flipped bit after the checksum's tag is refused", () => {
  for (let bit = 16; bit < 8 * codec.encode(MESSAGE).length; bit++) {
    const flipped = codec
      .encode(MESSAGE)
      .map((byte, at) => (at === bit >> 3 ? byte ^ (1 << (bit & 7)) : byte));
    assert.throws(() => codec.decode(flipped), { reason: "CHECKSUM_MISMATCH" });
  }
});
