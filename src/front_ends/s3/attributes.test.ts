import assert from "node:assert/strict";
import { test } from "node:test";
import type { FileStatus } from "../../client/file_status.ts";
import {
  ATTRIBUTE,
  decodeAttributes,
  describedBy,
  encodeAttributes,
  etagOf,
  NO_ATTRIBUTES,
  type ObjectAttributes,
  runsOf,
} from "./attributes.ts";

const of = (text: string) => decodeAttributes(new Map([[ATTRIBUTE, Buffer.from(text)]]));

const FULL: ObjectAttributes = {
  etag: "cbef631248542ae5cf5ae64dd9b9a408-3",
  headers: { "content-type": "text/plain" },
  meta: { colour: "grün" },
  tags: { team: "a b" },
  checksum: { algorithm: "CRC32", value: "NhCmhg==", type: "COMPOSITE" },
  parts: [
    [2, 6_291_456],
    [1, 10],
  ],
  uploadId: "019b2c7f3a10-0123456789abcdef01234567",
  isImplied: false,
  lock: { retention: { mode: "COMPLIANCE", untilMs: 1_800_000_000_000 }, isHeld: false },
  locks: null,
};

/** Stored by clusters: these texts must decode for ever. */
const STORED: readonly (readonly [text: string, wanted: ObjectAttributes])[] = [
  [
    '{"v":1,"etag":"cbef631248542ae5cf5ae64dd9b9a408-3","headers":{"content-type":"text/plain"},"meta":{"colour":"grün"},"tags":{"team":"a b"},"sum":["CRC32","NhCmhg==","COMPOSITE"],"parts":[[2,6291456],[1,10]],"upload":"019b2c7f3a10-0123456789abcdef01234567"}',
    { ...FULL, lock: NO_ATTRIBUTES.lock },
  ],
  [
    '{"v":1,"retain":["COMPLIANCE",1800000000000],"hold":false}',
    { ...NO_ATTRIBUTES, lock: FULL.lock },
  ],
  ['{"v":1,"locks":[]}', { ...NO_ATTRIBUTES, locks: { retention: null } }],
  [
    '{"v":1,"locks":["GOVERNANCE","Years",2]}',
    { ...NO_ATTRIBUTES, locks: { retention: { mode: "GOVERNANCE", unit: "Years", count: 2 } } },
  ],
  ['{"v":1,"implied":true}', { ...NO_ATTRIBUTES, isImplied: true }],
];

test("decodeAttributes() reads everything that was ever stored, and encodeAttributes() writes it", () => {
  for (const [text, wanted] of STORED) {
    assert.deepEqual(of(text), wanted);
    assert.equal(Buffer.from(encodeAttributes(wanted).get(ATTRIBUTE) ?? []).toString(), text);
  }
});

test("decodeAttributes() ignores what it does not know, and damaged values", () => {
  for (const text of ["", "{", "null", "7", '{"v":2,"new":1}', '{"sum":["SHA9","x"]}'])
    assert.deepEqual(of(text), NO_ATTRIBUTES, text);
  assert.deepEqual(decodeAttributes(new Map()), NO_ATTRIBUTES);
});

test("etagOf() changes with a file that was not written through S3", () => {
  const file = { isDirectory: false, lengthBytes: 3, modifiedMs: 1000 } as FileStatus;
  const etag = etagOf(file, NO_ATTRIBUTES);
  assert.match(etag, /^[0-9a-f]{32}-0$/);
  assert.equal(etagOf({ ...file }, NO_ATTRIBUTES), etag);
  assert.notEqual(etagOf({ ...file, modifiedMs: 1001 }, NO_ATTRIBUTES), etag);
  assert.notEqual(etagOf({ ...file, id: 7n }, NO_ATTRIBUTES), etag);
  assert.equal(etagOf(file, FULL), FULL.etag);
});

test("runsOf() counts equal neighbours", () => {
  assert.deepEqual(runsOf([5, 5, 5, 2]), [
    [3, 5],
    [1, 2],
  ]);
  assert.deepEqual(runsOf([]), []);
});

test("describedBy() keeps what describes the object, and limits metadata", () => {
  const headers = new Map([
    ["content-type", "text/plain"],
    ["content-encoding", "aws-chunked,gzip"],
    ["content-length", "5"],
    ["x-amz-meta-a", "1"],
  ]);
  assert.deepEqual(describedBy(headers), {
    headers: { "content-type": "text/plain", "content-encoding": "gzip" },
    meta: { a: "1" },
  });
  for (const [sent, kept] of [
    ["gzip,aws-chunked", "gzip"],
    ["gzip, aws-chunked, br", "gzip,br"],
    ["AWS-chunked", undefined],
  ] as const) {
    headers.set("content-encoding", sent);
    assert.equal(describedBy(headers).headers["content-encoding"], kept, sent);
  }
  headers.set("x-amz-meta-b", "x".repeat(2048));
  assert.throws(() => describedBy(headers), { code: "MetadataTooLarge" });
});
