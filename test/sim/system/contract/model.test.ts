import assert from "node:assert/strict";
import { test } from "node:test";
import { bytesOf, contentOf, patched, TORN } from "./content.ts";
import { judge } from "./exceptions.ts";
import type { Actor, Call, History, Operation, Result, Snapshot } from "./history.ts";

const [X, Y] = ["/box/x", "/box/y"] as const;
const [OLD, NEW] = ["1a1b", "2a2b"] as const;
const WRITE = {
  kind: "write",
  path: X,
  content: NEW,
  writeType: "ASYNC_THROUGH",
  mode: "staged",
  openMs: 0,
} as const;

function persisted(files: Record<string, string>): Snapshot {
  const store = new Map(Object.entries(files));
  const entries = [...store].map(
    ([path, content]) =>
      [
        path,
        {
          version: content,
          node: path,
          content,
          persistence: "PERSISTED",
          bits: 0,
          label: "",
          hasMetadata: false,
        },
      ] as const,
  );
  return { store, namespace: new Map(entries) };
}

const BEFORE = persisted({ [X]: OLD });

/** Takes 10 ms, and leaves the store as it is. */
function call(
  startMs: number,
  operation: Operation,
  more: Partial<Result & Pick<Call, "actor" | "endMs" | "storeAfter">> = {},
): Call {
  const { store } = BEFORE;
  return {
    actor: "client1",
    outcome: "ok",
    startMs,
    endMs: startMs + 10,
    storeBefore: store,
    storeAfter: store,
    ...operation,
    ...more,
  };
}

function broken(calls: Call[], after: Record<string, string>, more: Partial<History> = {}): string {
  const synced = persisted(after);
  const { breaches } = judge({
    isConditional: true,
    renamesByCopy: false,
    before: BEFORE,
    calls,
    faults: ["killLeader"],
    lateChanges: [],
    settled: synced,
    synced,
    ...more,
  });
  return [...new Set(breaches.map(({ rule }) => rule))].join();
}

const read = (startMs: number, content: string) =>
  call(startMs, { kind: "read", path: X }, { seen: [content] });
const append = (content: string) =>
  ({ kind: "append", path: X, content, writeType: "ASYNC_THROUGH" }) as const;

test("a content names its bytes exactly", () => {
  const content = patched(OLD, { atCell: 3, content: "17a", truncates: false });
  assert.equal(contentOf(bytesOf(content)), "1a1b_17a");
  assert.equal(contentOf(bytesOf(content).subarray(0, -1)), TORN);
});

test("a read may see the old version during an overwrite, but not once the new one was seen", () => {
  const withReads = (...reads: Call[]) =>
    broken([call(0, WRITE, { endMs: 50 }), ...reads], { [X]: NEW });
  assert.equal(withReads(read(5, OLD), read(20, NEW)), "");
  assert.equal(withReads(read(5, NEW), read(20, OLD)), "linearizable");
  assert.equal(withReads(read(60, OLD)), "linearizable");
  assert.equal(withReads(read(5, "2a1b")), "linearizable");
});

test("a rename without an answer may leave its file at either name, and a rejected one at the old", () => {
  const rename = { kind: "rename", path: X, to: Y, overwrites: false } as const;
  const [unknown, rejected] = [
    call(0, rename, { outcome: "unknown" }),
    call(0, rename, { outcome: "rejected" }),
  ];
  assert.equal(broken([unknown], { [X]: OLD }), "");
  assert.equal(broken([unknown], { [Y]: OLD }), "");
  assert.equal(broken([unknown], {}), "linearizable");
  assert.equal(broken([rejected], { [X]: OLD }), "");
  assert.equal(broken([rejected], { [Y]: OLD }), "linearizable");
  assert.equal(broken([rejected], { [X]: OLD }, { faults: [] }), "linearizable");
});

test("appends arrive once, in order, and under all names", () => {
  const calls = [
    call(0, { kind: "link", path: X, to: Y, writeType: "ASYNC_THROUGH" }),
    call(20, append("3a")),
    call(40, append("4a")),
  ];
  const endingIn = (x: string, y = x) => broken(calls, { [X]: OLD + x, [Y]: OLD + y });
  assert.equal(endingIn("3a4a"), "");
  for (const end of ["4a3a", "3a", "3a3a4a"]) assert.equal(endingIn(end), "linearizable");
  assert.equal(endingIn("3a4a", ""), "linearizable");
});

test("a lock passes on only when its holder has stalled, who then cannot write", () => {
  const lock = { kind: "lock", path: X, isShared: false } as const;
  const both = [call(0, lock, { actor: "mount1" }), call(20, lock, { actor: "mount2" })];
  const late = call(40, { ...append("3a"), isLocked: true }, { actor: "mount1" });
  const stalled = { faults: ["pauseClient mount1"] };
  assert.equal(broken(both, { [X]: OLD }), "linearizable");
  assert.equal(broken(both, { [X]: OLD }, stalled), "");
  assert.equal(broken([...both, late], { [X]: `${OLD}3a` }, stalled), "linearizable");
});

test("the store must have an acknowledged write-through, and agree with the namespace", () => {
  assert.equal(broken([call(0, { ...WRITE, writeType: "THROUGH" })], { [X]: NEW }), "durable");
  assert.equal(broken([], { [X]: OLD }, { synced: { ...BEFORE, store: new Map() } }), "converged");
  assert.equal(broken([], { [X]: OLD }, { settled: persisted({}) }), "stable");
});

test("an overwrite may take an earlier external file, but not a later one", () => {
  const writtenAt = (ms: number) =>
    broken(
      [
        call(20, WRITE),
        call(ms, { kind: "external", path: X, content: "3a" }, { actor: "external" }),
      ],
      { [X]: NEW },
    );
  assert.equal(writtenAt(0), "");
  assert.equal(writtenAt(50), "retained");
});

test("a store without conditions loses an external file only between a check and its change", () => {
  const external = call(50, { kind: "external", path: X, content: "3a" }, { actor: "external" });
  const checkedAt = (fromMs: number, isConditional = false) =>
    broken(
      [call(20, WRITE), external],
      { [X]: NEW },
      { isConditional, checkWindows: [{ path: X, fromMs, toMs: 60 }] },
    );
  assert.equal(checkedAt(45), "");
  assert.equal(checkedAt(55), "retained");
  assert.equal(checkedAt(45, true), "retained");
});

test("a failure is excused only by a fault or a call that can reach it", () => {
  const failed = call(100, { kind: "read", path: X }, { outcome: "unknown" });
  const under = (fault: string, toMs: number) =>
    broken([failed], { [X]: OLD }, { faults: [fault], faultSpans: [{ fromMs: 0, toMs }] });
  assert.equal(under("outage", 105), "");
  assert.equal(under("outage", 50), "available");
  assert.equal(under("fullStore", 105), "available");
  assert.equal(under("killClient client2", 105), "available");
  const beside = (path: string) =>
    broken([failed, call(95, { ...WRITE, path })], { [X]: OLD, [path]: NEW }, { faults: [] });
  assert.equal(beside(X), "");
  assert.equal(beside(Y), "available");
});

test("a range of a version has that version's bytes", () => {
  const range = { kind: "read", path: X, fromCell: 1, cellCount: 1 } as const;
  const seeing = (cell: string, version: string) =>
    broken([call(0, WRITE), call(5, range, { seen: [cell], version })], { [X]: NEW });
  assert.equal(seeing("2b", NEW), "");
  assert.equal(seeing("2b", OLD), "immutable");
});

test("a file that is open on a mount may stay with a hard link when its name is overwritten", () => {
  const calls = [
    call(0, { kind: "link", path: X, to: Y, writeType: "ASYNC_THROUGH" }),
    call(20, { ...WRITE, content: "3a3b", mode: "overwrite" }, { actor: "mount1", endMs: 90 }),
    call(40, WRITE),
    call(60, { kind: "read", path: Y }, { seen: [OLD] }),
  ];
  assert.equal(broken(calls, { [X]: NEW, [Y]: "3a3b" }), "");
  assert.equal(broken(calls, { [X]: NEW, [Y]: OLD }), "linearizable");
  assert.equal(broken(calls, { [X]: "3a", [Y]: "3a3b" }), "linearizable");
});

test("only a file that is open on a mount shows an append that follows its rename", () => {
  const changes = [
    call(
      20,
      { kind: "rename", path: X, to: Y, overwrites: true },
      { storeAfter: new Map([[Y, OLD]]) },
    ),
    call(40, { kind: "append", path: Y, content: NEW, writeType: "ASYNC_THROUGH" }),
  ];
  const after = { [Y]: OLD + NEW };
  const judged = (actor: Actor, startMs: number) =>
    broken([{ ...read(startMs, OLD + NEW), actor, endMs: 100 }, ...changes], after);
  assert.equal(judged("mount1", 0), "");
  assert.equal(judged("mount1", 35), "linearizable");
  assert.equal(judged("client2", 0), "linearizable");
});

test("a mount takes a deleted hard link for its file, but only while the name is cached", () => {
  const judged = (actor: Actor, startMs: number, name: Operation) =>
    broken(
      [
        call(0, name),
        call(20, { kind: "delete", path: Y, isRecursive: false }, { actor }),
        call(
          startMs,
          { kind: "rename", path: X, to: Y, overwrites: true },
          { actor: "mount1", outcome: "rejected", error: "EEXIST" },
        ),
      ],
      { [X]: OLD },
      { faults: [] },
    );
  const link = { kind: "link", path: X, to: Y, writeType: "ASYNC_THROUGH" } as const;
  assert.equal(judged("client1", 40, link), "");
  assert.equal(judged("client1", 2000, link), "linearizable");
  assert.equal(judged("mount1", 40, link), "linearizable");
  assert.equal(judged("client1", 40, { ...WRITE, path: Y }), "linearizable");
});
