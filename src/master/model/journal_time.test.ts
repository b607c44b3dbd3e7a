import assert from "node:assert/strict";
import { test } from "node:test";
import { INITIALIZE, Replica } from "../commands/state_fixture.ts";
import { at, CREATE_FILE } from "../namespace/master_fixture.ts";
import { decodeEntry, encodeEntry } from "./command.ts";
import { stateRow } from "./inode.ts";
import { lastOf } from "./inode_tree.ts";
import { earliestAfterCreation, steadyMsOf } from "./journal_time.ts";

const STEP_MS = 8 * 3_600_000;

test("a journal that holds a time of a wrong clock returns to the right one with rules 15", () => {
  const replica = new Replica();
  const { view } = replica.state;
  const create = (path: string) => {
    replica.run({ kind: "createFile", path: at(path), ...CREATE_FILE });
    return lastOf(view.walk(at(path)));
  };
  const steadyMs = () => steadyMsOf(view.state(), 0);
  replica.run(INITIALIZE);
  replica.run({ kind: "adoptRules", rules: 14 });
  const before = create("/before");
  replica.waitMs(STEP_MS);
  const ahead = create("/ahead");
  replica.waitMs(-STEP_MS);
  assert.equal(create("/stuck").createdMs, ahead.createdMs);

  replica.run({ kind: "adoptRules", rules: 15 });
  replica.run({ kind: "noteTime" });
  assert.equal(steadyMs(), ahead.createdMs);
  replica.waitMs(5000);
  const after = create("/after");
  assert.ok(after.createdMs - before.createdMs < 6000);
  assert.ok(steadyMs() >= ahead.createdMs + 5000, "delays go on");
  const earliest = [before, ahead, after].map((one) => earliestAfterCreation(view.state(), one));
  assert.deepEqual([earliest[0], earliest[2]], [before.createdMs, after.createdMs]);
  assert.ok(Number(earliest[1]) < after.createdMs, "a delete still waits for newer files");
});

test("the formats of a time that was set back", () => {
  const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");
  const setBack = { totalMs: 5, earliestMs: 6, nextContainerId: 7 };
  const counters = { nextIntentId: 2, nextDedupeNumber: 3, refusedIntentCount: 4 };
  const state = { lastTimeMs: 1, ...counters, clusterId: "c", setBack };
  assert.equal(hex(stateRow.encode(state)), "02010203040163050607");
  assert.deepEqual(stateRow.decode(stateRow.encode(state)), state);
  const principal = { user: "", groups: [], isSuperuser: true };
  const entry = { timeMs: 1, operationId: null, principal, command: { kind: "noteTime" } } as const;
  assert.equal(hex(encodeEntry(entry)), "01010000000161");
  assert.deepEqual(decodeEntry(encodeEntry(entry)), entry);
});
