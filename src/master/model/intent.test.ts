import assert from "node:assert/strict";
import { test } from "node:test";
import { fileIdOf } from "../../base/common/ids.ts";
import { parsePath } from "../../base/common/path.ts";
import { type Command, decodeEntry, encodeEntry } from "./command.ts";
import { type IntentRow, intentRow } from "./intent.ts";

const principal = { user: "u", groups: [], isSuperuser: false };
const entryOf = (command: Command) => ({ timeMs: 5, operationId: null, principal, command });
const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");
const inodeId = fileIdOf(1n);

test("an intent that holds an entry keeps its bytes", () => {
  const fixture =
    "030cffffff0f042f732f61042f732f6201017603000005000105000175000007022f61022f620102042f732f61042f732f6200";
  const [path, dstPath] = [parsePath("/a"), parsePath("/b")];
  const source = [{ ufsFingerprint: "v", lengthBytes: 3 }];
  const row: IntentRow = {
    action: {
      kind: "move",
      inodeId,
      fromUfsPath: "/s/a",
      toUfsPath: "/s/b",
      source,
      target: [],
      isSuperseded: false,
    },
    madeMs: 5,
    refusal: null,
    held: {
      entry: entryOf({ kind: "rename", path, dstPath, isOverwrite: true }),
      ufsPaths: ["/s/a", "/s/b"],
      isExpiry: false,
    },
  };
  assert.equal(hex(intentRow.encode(row)), fixture);
  assert.deepEqual(intentRow.decode(Buffer.from(fixture, "hex")), row);
});

const OUTCOMES: readonly [Command, string][] = [
  [
    {
      kind: "intentsResolved",
      outcomes: [{ id: 1, refusal: "no", ufsFingerprint: "v", conflict: "uncertain" }],
    },
    "0105000175000038010101026e6f01760101",
  ],
  [{ kind: "partlyDeleted", gone: [inodeId], kept: [] }, "010500017500003901ffffff0f00"],
  [{ kind: "fileStaged", fileId: inodeId, ufsFingerprint: "v" }, "010500017500003affffff0f0176"],
];

for (const [command, fixture] of OUTCOMES)
  test(`${command.kind} keeps its bytes`, () => {
    assert.equal(hex(encodeEntry(entryOf(command))), fixture);
    assert.deepEqual(decodeEntry(Buffer.from(fixture, "hex")), entryOf(command));
  });
