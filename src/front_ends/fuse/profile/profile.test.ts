import assert from "node:assert/strict";
import { test } from "node:test";
import type { Operation } from "../kernel/request.ts";
import { NodeTrace } from "./node_trace.ts";
import { ProfileFile } from "./profile_file.ts";

test("requests share a stream, and each part of their time is booked once", () => {
  let nowMs = 0;
  const trace = new NodeTrace(() => nowMs);
  const first = trace.beginRequest();
  const ends = [trace.begin("leader"), trace.begin("call")];
  nowMs = 10;
  trace.noteStoreWait(6);
  for (const end of ends) end();
  nowMs = 11;
  trace.begin("call");
  nowMs = 40;
  const second = trace.beginRequest();
  nowMs = 50;
  trace.noteStoreWait(30);
  trace.noteStoreWait(30);
  nowMs = 52;
  assert.deepEqual(first(), { tookMs: 52, leaderMs: 4, workersMs: 11, storeMs: 36 });
  assert.deepEqual(second(), { tookMs: 12, leaderMs: 0, workersMs: 2, storeMs: 10 });
});

test("a user reads only own records, and learns how many were dropped", () => {
  const file = new ProfileFile();
  const uid = 54_321;
  const ask = (operation: Operation) =>
    file.answer({ unique: 2, node: 0, uid, gid: 0, pid: 1, operation });
  const times = { atMs: 0, tookMs: 0, leaderMs: 0, workersMs: 0, storeMs: 0 };
  const record = { ...times, operation: "open", pid: 1, program: "cat", bytes: 0, error: null };
  ask({ kind: "open", flags: 0 });
  file.publish({ ...record, uid: uid + 1, path: "/theirs" });
  for (let count = 0; count < 6; count++)
    file.publish({ ...record, uid, path: "x".repeat(2 ** 20) });
  const text = ask({ kind: "read", handle: 2, offsetBytes: 0, lengthBytes: 2 ** 23 }).toString();
  assert.ok(!text.includes("/theirs"));
  assert.ok(text.endsWith('\n{"droppedCount":2}\n'));
  ask({ kind: "release", handle: 2 });
  assert.equal(file.isOpen, false);
});

test("users can neither lock root out nor have the requests of others recorded", () => {
  const file = new ProfileFile();
  let unique = 0;
  const operation = { kind: "open", flags: 0 } as const;
  const opens = (uid: number) =>
    file.answer({ unique: ++unique, node: 0, uid, gid: 0, pid: 1, operation }).readInt32LE(4) === 0;
  for (let uid = 54_321; opens(uid); uid++) while (opens(uid));
  assert.equal(file.isWatching(7), false);
  assert.ok(opens(0));
  assert.equal(file.isWatching(7), true);
});
