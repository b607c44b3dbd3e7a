import assert from "node:assert/strict";
import { test } from "node:test";
import { ByteReader, ByteWriter } from "../../base/common/bytes.ts";
import { inodeExtras } from "./inode_extras.ts";

test("the fixture of storedMs decodes to its time, and encodes to the same bytes", () => {
  const fixture = Buffer.from("0780d095ffbc3100", "hex");
  const extras = { storedMs: 1_700_000_000_000 };
  assert.deepEqual(inodeExtras.read(new ByteReader(fixture)), extras);
  const writer = new ByteWriter(16);
  inodeExtras.write(writer, extras);
  assert.deepEqual(Buffer.from(writer.take()), fixture);
});
