/** Requests that Linux 6.18 sent, which must decode for ever. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { FuseError } from "./errno.ts";
import { decodeRequest, type Operation } from "./request.ts";

/** Header of a request by root: length, opcode, unique 66, node 2, uid 0, gid 0, pid 14609. */
const HEADER = (length: string, opcode: string) =>
  `${length}000000${opcode}00000042000000000000000200000000000000000000000000000011390000 00000000`;

const decoded = (hex: string): Operation =>
  decodeRequest(Buffer.from(hex.replaceAll(" ", ""), "hex")).operation;

test("decodeRequest() reads who asks for what", () => {
  const lookup = Buffer.from(
    "2d00000001000000180000000000000001000000000000000000000000000000023900000000000066696c6500",
    "hex",
  );
  assert.deepEqual(decodeRequest(lookup), {
    ...{ unique: 24, node: 1, uid: 0, gid: 0, pid: 14_594 },
    operation: { kind: "lookup", name: "file" },
  });
});

test("decodeRequest() reads the bodies of the kernel's requests", () => {
  const cases: readonly (readonly [string, Operation])[] = [
    [
      `${HEADER("68", "1a")} 07000000 2d000000 00000200 fbffff73 fd050000${"0".repeat(88)}`,
      { kind: "init", minor: 45, readaheadBytes: 131_072 },
    ],
    [`${HEADER("30", "0e")} 00800000 00000000`, { kind: "open", flags: 0x8000 }],
    [
      `${HEADER("50", "0f")} 0700000000000000 0000000000000000 00100000 00000000 0000000000000000 0080000000000000`,
      { kind: "read", handle: 7, offsetBytes: 0, lengthBytes: 4096, isPaged: true },
    ],
    [
      `${HEADER("3d", "23")} 41820000 a4810000 12000000 00000000 6d61646500`,
      { kind: "create", name: "made", mode: 0o100644, flags: 0x8241 },
    ],
    [
      `${HEADER("54", "10")} 0900000000000000 0000000000000000 04000000 00000000 0000000000000000 0180000000000000 6162630a`,
      {
        kind: "write",
        handle: 9,
        offsetBytes: 0,
        data: Buffer.from("abc\n"),
        isAppended: false,
        isMapped: false,
        isPaged: true,
        isSynchronous: false,
      },
    ],
    [
      `${HEADER("54", "10")} 0900000000000000 0400000000000000 04000000 00000000 0000000000000000 0184000000000000 6162630a`,
      {
        kind: "write",
        handle: 9,
        offsetBytes: 4,
        data: Buffer.from("abc\n"),
        isAppended: true,
        isMapped: false,
        isPaged: true,
        isSynchronous: false,
      },
    ],
    [
      `${HEADER("54", "10")} 0900000000000000 0000000000000000 04000000 01000000 0000000000000000 0000000000000000 6162630a`,
      {
        kind: "write",
        handle: 9,
        offsetBytes: 0,
        data: Buffer.from("abc\n"),
        isAppended: false,
        isMapped: true,
        isPaged: true,
        isSynchronous: false,
      },
    ],
    [
      `${HEADER("54", "10")} 0900000000000000 0400000000000000 04000000 02000000 0100000000000000 0194000000000000 6162630a`,
      {
        kind: "write",
        handle: 9,
        offsetBytes: 4,
        data: Buffer.from("abc\n"),
        isAppended: true,
        isMapped: false,
        isPaged: false,
        isSynchronous: true,
      },
    ],
    [
      `${HEADER("32", "09")} e8010000 12000000 6400`,
      { kind: "makeDirectory", name: "d", mode: 0o750 },
    ],
    [
      `${HEADER("3a", "08")} 80810000 00000000 12000000 00000000 6e00`,
      { kind: "makeFile", name: "n", mode: 0o100600, device: 0 },
    ],
    [
      `${HEADER("3f", "15")} 04000000 00000000 757365722e636f6c6f7200 626c7565`,
      { kind: "setXattr", name: "user.color", value: Buffer.from("blue"), flags: 0 },
    ],
    [
      `${HEADER("80", "04")} 30000000${"0".repeat(56)}0100000000000000 0200000000000000${"0".repeat(80)}`,
      {
        kind: "setAttributes",
        handle: null,
        change: {
          accessed: { seconds: 1, nanoseconds: 0 },
          modified: { seconds: 2, nanoseconds: 0 },
        },
      },
    ],
    [
      `${HEADER("50", "2c")} 0700000000000000 0000000000000000 00001000 00000000 0000000000000000 8801000000000000`,
      { kind: "readDirectory", handle: 7, offset: 0, lengthBytes: 1_048_576, isPlus: true },
    ],
    [`${HEADER("30", "02")} 0300000000000000`, { kind: "forget", nodes: [{ node: 2, count: 3 }] }],
    [`${HEADER("2c", "06")} 62006100`, { kind: "makeSymbolicLink", name: "b", target: "a" }],
    [`${HEADER("40", "34")}${"0".repeat(48)}`, { kind: "unknown", opcode: 52 }],
  ];
  for (const [hex, operation] of cases) assert.deepEqual(decoded(hex), operation);
});

test("decodeRequest() refuses names that the cluster cannot keep", () => {
  const isRefused = (error: unknown) => error instanceof FuseError && error.code === "EILSEQ";
  assert.throws(() => decoded(`${HEADER("2a", "01")} ff00`), isRefused);
  assert.deepEqual(decoded(`${HEADER("2c", "01")} efbfbd00`), { kind: "lookup", name: "\ufffd" });
});
