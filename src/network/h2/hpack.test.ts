import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { DecodeError } from "../../base/common/bytes.ts";
import { encodeFields, HpackDecoder } from "./hpack.ts";

const text = (fields: readonly { readonly name: string; readonly value: string }[]) =>
  fields.map(({ name, value }) => `${name}: ${value}`);
const bytes = (hex: string) => Buffer.from(hex.replaceAll(" ", ""), "hex");

const REQUESTS = [
  [":method: GET", ":scheme: http", ":path: /", ":authority: www.example.com"],
  [
    ":method: GET",
    ":scheme: http",
    ":path: /",
    ":authority: www.example.com",
    "cache-control: no-cache",
  ],
  [
    ":method: GET",
    ":scheme: https",
    ":path: /index.html",
    ":authority: www.example.com",
    "custom-key: custom-value",
  ],
];

test("the requests in RFC 7541 C.3 and C.4 are decoded, with and without Huffman codes", () => {
  const plain = [
    "8286 8441 0f77 7777 2e65 7861 6d70 6c65 2e63 6f6d",
    "8286 84be 5808 6e6f 2d63 6163 6865",
    "8287 85bf 400a 6375 7374 6f6d 2d6b 6579 0c63 7573 746f 6d2d 7661 6c75 65",
  ];
  const huffman = [
    "8286 8441 8cf1 e3c2 e5f2 3a6b a0ab 90f4 ff",
    "8286 84be 5886 a8eb 1064 9cbf",
    "8287 85bf 4088 25a8 49e9 5ba9 7d7f 8925 a849 e95b b8e8 b4bf",
  ];
  for (const blocks of [plain, huffman]) {
    const decoder = new HpackDecoder(4096, 16_384);
    assert.deepEqual(
      blocks.map((hex) => text(decoder.decode(bytes(hex)).fields)),
      REQUESTS,
    );
  }
});

test("the responses in RFC 7541 C.6 are decoded with a table of 256 B, which evicts rows", () => {
  const decoder = new HpackDecoder(256, 16_384);
  const blocks = [
    "4882 6402 5885 aec3 771a 4b61 96d0 7abe 9410 54d4 44a8 2005 9504 0b81 66e0 82a6 2d1b ff6e 919d 29ad 1718 63c7 8f0b 97c8 e9ae 82ae 43d3",
    "4883 640e ffc1 c0bf",
    "88c1 6196 d07a be94 1054 d444 a820 0595 040b 8166 e084 a62d 1bff c05a 839b d9ab 77ad 94e7 821d d7f2 e6c7 b335 dfdf cd5b 3960 d5af 2708 7f36 72c1 ab27 0fb5 291f 9587 3160 65c0 03ed 4ee5 b106 3d50 07",
  ];
  const rest = ["date: Mon, 21 Oct 2013 20:13:21 GMT", "location: https://www.example.com"];
  assert.deepEqual(
    blocks.map((hex) => text(decoder.decode(bytes(hex)).fields)),
    [
      [":status: 302", "cache-control: private", ...rest],
      [":status: 307", "cache-control: private", ...rest],
      [
        ":status: 200",
        "cache-control: private",
        "date: Mon, 21 Oct 2013 20:13:22 GMT",
        "location: https://www.example.com",
        "content-encoding: gzip",
        "set-cookie: foo=ASDJKHQKBZXOQWEOPIUAXQWEOIU; max-age=3600; version=1",
      ],
    ],
  );
});

test("the decoder reads back any fields that encodeFields() has written", async () => {
  const latin1 = fc
    .uint8Array({ maxLength: 300 })
    .map((codes) => Buffer.from(codes).toString("latin1"));
  const name = fc.oneof(latin1, fc.constantFrom(":status", ":path", "content-type", "te"));
  const value = fc.oneof(latin1, fc.constantFrom("200", "/", ""));
  const field = fc.record({ name, value }, { noNullPrototype: true });
  await fc.assert(
    fc.property(fc.array(field), (fields) => {
      const decoder = new HpackDecoder(0, 1e9);
      const decoded = { fields, isTooLong: false, validAs: null };
      assert.deepEqual(decoder.decode(encodeFields(fields)), decoded);
    }),
  );
});

test("a repeated block is decoded once, unless it changes or reads the dynamic table", () => {
  const decoder = new HpackDecoder(4096, 16_384);
  const block = () => encodeFields([{ name: "a", value: "0" }]);
  assert.equal(decoder.decode(block()), decoder.decode(block()));
  const [addOne, addTwo, readNewest] = ["40 01 61 01 31", "40 01 61 01 32", "be"];
  const read = [addOne, readNewest, addTwo, readNewest, addOne, readNewest].flatMap((hex) =>
    text(decoder.decode(bytes(hex)).fields),
  );
  assert.deepEqual(read, ["a: 1", "a: 1", "a: 2", "a: 2", "a: 1", "a: 1"]);
});

test("invalid blocks cause a DecodeError", () => {
  const faults = {
    "80": /no index 0/,
    be: /no index 62/,
    ff: /cut off/,
    "ff ff ff ff ff 0f": /too large/,
    "00 01": /cut off/,
    "00 01 61": /cut off/,
    "82 20": /resized in the middle/,
    "3f e2 1f": /larger than allowed/,
    "00 81 04 00": /ends in the middle/, // "0", and bits that are not padding
    "00 82 ff ff 00": /ends in the middle/, // padding of more than 7 bits
    "00 84 ff ff ff ff 00": /end of strings/,
  };
  for (const [hex, message] of Object.entries(faults))
    assert.throws(
      () => new HpackDecoder(4096, 16_384).decode(bytes(hex)),
      (error) => {
        assert.ok(error instanceof DecodeError, hex);
        assert.match(error.message, message, hex);
        return true;
      },
    );
});

test("a small block that expands to a long list is reported and not kept, and the table stays right", () => {
  const decoder = new HpackDecoder(4096, 16_384);
  const long = Buffer.concat([bytes("40 01 61 7f 81 1d"), Buffer.alloc(3840, "x")]);
  const bomb = Buffer.concat([long, Buffer.alloc(60_000, 0xbe)]);
  const { fields, isTooLong } = decoder.decode(bomb);
  assert.equal(isTooLong, true);
  assert.ok(fields.length <= 5, `${fields.length} fields`);
  assert.equal(decoder.decode(bytes("be")).fields[0]?.value.length, 3840);
});
