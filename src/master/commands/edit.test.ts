import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { encode } from "../../base/common/codec.ts";
import { type InodeId, ROOT_INODE_ID } from "../../base/common/ids.ts";
import { SERIAL_MAX, serialOf } from "../../base/common/revisions.ts";
import { type Command, type CommandOf, decodeEntry, encodeEntry } from "../model/command.ts";
import { editState } from "../model/edits/edit_state.ts";
import { editsOf, queuedVersionOf, withEdits } from "../model/edits/revisions.ts";
import { blockIdsOf } from "../model/file_blocks.ts";
import type { FileInode } from "../model/inode.ts";
import { RULES } from "../model/rules.ts";
import { at, BOB, ROOT_USER } from "../namespace/master_fixture.ts";
import type { ApplyResult } from "./apply.ts";
import { NO_ATTRIBUTES } from "./change.ts";
import { needsNewId } from "./edit.ts";
import { INITIALIZE, Replica } from "./state_fixture.ts";

const appending = (fileId: InodeId): CommandOf<"beginEdit"> => ({
  kind: "beginEdit",
  fileId,
  ifRevision: null,
  truncateBytes: null,
  ranges: [{ offsetBytes: 0, lengthBytes: 2 }],
  isFromEnd: true,
  lengthMinBytes: 0,
});

const errorOf = (result: ApplyResult) => (result.isOk ? null : (result.reason ?? result.status));

/** A namespace with the stored file /f, in blocks of 10 bytes. */
function withFile(lengthBytes = 25) {
  const replica = new Replica();
  replica.run({ kind: "adoptRules", rules: RULES });
  replica.run(INITIALIZE);
  const facts = [
    {
      name: "f",
      isDirectory: false,
      lengthBytes,
      lastModifiedMs: 1,
      owner: "alice",
      group: "",
      mode: 0o644,
      fingerprint: "v",
    },
  ];
  replica.run({
    kind: "loadedFromUfs",
    directoryId: ROOT_INODE_ID,
    childVersion: 0,
    facts,
    blockSizeBytes: 10,
    isListed: true,
  });
  const file = () => replica.state.view.child(ROOT_INODE_ID, "f") as FileInode;
  /** @returns the command that commits it */
  const begin = (shape: Partial<CommandOf<"beginEdit">> = {}): CommandOf<"commitEdit"> => {
    const result = replica.run({ ...appending(file().id), ...shape });
    assert.ok(result.isOk && result.value.kind === "edit", `${errorOf(result)}`);
    return { ...result.value, kind: "commitEdit", persistWaitMs: 0 };
  };
  return { replica, file, begin };
}

test("only the newest edit commits, and only once", () => {
  const { replica, file, begin } = withFile();
  const [displaced, newest] = [begin(), begin()];
  assert.equal(errorOf(replica.run(displaced, 1n)), "EDIT_EXPIRED");
  assert.equal(errorOf(replica.run(newest, 2n, BOB)), "PERMISSION_DENIED");
  for (const _ of ["first", "retry"]) assert.equal(errorOf(replica.run(newest, 2n)), null);
  assert.equal(file().lengthBytes, 27);
  assert.deepEqual(blockIdsOf(file()).map(serialOf), [0, 0, 2]);
  assert.deepEqual(replica.removedBlocks.map(serialOf), [1, 0]);
});

test("the revision in the persist queue keeps its blocks until the file goes", () => {
  const { replica, file, begin } = withFile();
  replica.run(begin());
  replica.run({ kind: "schedulePersist", path: at("/f") });
  replica.removedBlocks.length = 0;
  replica.run(begin({ truncateBytes: 0, ranges: [] }));
  begin();
  assert.deepEqual([file().lengthBytes, queuedVersionOf(file()).lengthBytes], [0, 27]);
  assert.equal(replica.removedBlocks.length, 0);
  replica.run({ kind: "remove", path: at("/f"), isRecursive: false, isAlluxioOnly: true });
  assert.deepEqual(replica.removedBlocks.map(serialOf), [0, 0, 1, 3]);
});

test("a file that has outgrown its id gets a new one once it is persisted", () => {
  const { replica, file, begin } = withFile(300_000);
  const { id } = file();
  const scattered = (from: number) => ({
    isFromEnd: false,
    ranges: Array.from({ length: 6000 }, (_, n) => ({
      offsetBytes: from + 20 * n,
      lengthBytes: 1,
    })),
  });
  assert.ok(
    needsNewId(replica.state.view, withEdits(file(), { lastSerial: SERIAL_MAX }), appending(id)),
  );
  replica.run(begin(scattered(0)));
  assert.equal(errorOf(replica.run({ ...appending(id), ...scattered(150_000) })), "NOT_EDITABLE");
  replica.run({ kind: "setAttribute", ids: [id], ...NO_ATTRIBUTES, isPersisted: true });
  assert.equal(errorOf(replica.run(begin(scattered(150_000)))), null);
  assert.notEqual(file().id, id);
  assert.equal(errorOf(replica.run({ ...appending(id), ifRevision: 6000 })), "ABORTED");
  assert.equal(errorOf(replica.run(appending(id))), null);
});

test("an edit drops an object's digests and keeps its other attributes", () => {
  const { replica, file, begin } = withFile();
  const xattr = {
    "user.a": Buffer.from("1"),
    "rockpool.s3": Buffer.from('{"v":1,"etag":"e","tags":[]}'),
  };
  replica.run({ kind: "setXattr", ids: [file().id], strategy: "TRUNCATE", xattr });
  replica.run(begin());
  const values = Object.values(file().xattr).map((value) => String(Buffer.from(value)));
  assert.deepEqual(values, ["1", '{"v":1,"tags":[]}']);
});

test("commands and the inode's field keep their encoding", () => {
  const { replica, file, begin } = withFile();
  replica.run(begin());
  replica.run({ kind: "schedulePersist", path: at("/f") });
  replica.run(begin({ isFromEnd: false }));
  const fileId = file().id;
  const commands: Command[] = [
    { ...appending(fileId), ifRevision: 2, truncateBytes: 9 },
    begin(),
    { kind: "abortEdit", fileId, revision: 3 },
  ];
  const entries = commands.map((command) =>
    encodeEntry({ timeMs: 1, operationId: null, principal: ROOT_USER, command }),
  );
  assert.deepEqual(
    entries.map((entry) => decodeEntry(entry).command),
    commands,
  );
  const lines = [...entries, encode(editState, editsOf(file()))].map(
    (bytes) => `${Buffer.from(bytes).toString("hex")}\n`,
  );
  assert.equal(lines.join(""), readFileSync("test/fixtures/edits-v1.hex", "utf8"));
});
