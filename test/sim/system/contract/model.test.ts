import assert from "node:assert/strict";
import { test } from "node:test";
import { exceptionFor } from "./exceptions.ts";
import { ABSENT, type Call, type History, type Operation, type Snapshot, TORN } from "./history.ts";
import { breachesOf } from "./model.ts";

const [X, Y] = ["/box/x", "/box/y"] as const;
const [OLD, NEW] = ["v1:100", "v2:100"] as const;
const WRITE = {
  kind: "write",
  path: X,
  content: NEW,
  writeType: "THROUGH",
  mode: "staged",
  openMs: 0,
  aborts: false,
} as const;

function persisted(files: Record<string, string>): Snapshot {
  const store = new Map(Object.entries(files));
  const entries = [...store].map(
    ([path, content]) => [path, { id: 1n, content, persistence: "PERSISTED" }] as const,
  );
  return { store, namespace: new Map(entries) };
}

function call(startMs: number, operation: Operation, more: Partial<Omit<Call, "kind">> = {}): Call {
  return {
    ...operation,
    actor: "client1",
    outcome: "ok",
    startMs,
    endMs: startMs + 10,
    storedBefore: OLD,
    storedAfter: NEW,
    ...more,
  };
}

function round(calls: Call[], after: Record<string, string>): History {
  const synced = persisted(after);
  return {
    isConditional: true,
    changesEtags: false,
    before: persisted({ [X]: OLD }),
    calls,
    faults: ["killLeader"],
    settled: synced,
    synced,
  };
}

const broken = (history: History) => [...new Set(breachesOf(history).map(({ rule }) => rule))];
const read = (startMs: number, content: string) =>
  call(startMs, { kind: "read", path: X }, { seen: [content] });

test("a read may see the old version during an overwrite, but not after it, and never a mix", () => {
  const withRead = (one: Call) => broken(round([call(0, WRITE), one], { [X]: NEW }));
  assert.deepEqual(withRead(read(5, OLD)), []);
  assert.deepEqual(withRead(read(20, OLD)), ["current"]);
  assert.deepEqual(withRead(read(5, TORN)), ["current"]);
});

test("a rename without an answer may leave its file at either name, but not at none", () => {
  const calls = [
    call(0, { kind: "rename", path: X, to: Y, overwrites: false }, { outcome: "unknown" }),
  ];
  assert.deepEqual(broken(round(calls, { [X]: OLD })), []);
  assert.deepEqual(broken(round(calls, { [Y]: OLD })), []);
  assert.deepEqual(broken(round(calls, {})), ["retained"]);
});

test("the store must have an acknowledged write-through, and agree with the namespace", () => {
  assert.deepEqual(broken(round([call(0, WRITE, { storedAfter: OLD })], { [X]: NEW })), [
    "durable",
  ]);
  const idle = round([], { [X]: OLD });
  assert.deepEqual(broken({ ...idle, synced: { ...idle.synced, store: new Map() } }), [
    "converged",
  ]);
  assert.deepEqual(broken({ ...idle, settled: persisted({}) }), ["stable"]);
});

test("a delete may take a newer external file only by a named exception, and not for long", () => {
  const excuses = (writtenMs: number, without: string[] = []) => {
    const history = round(
      [
        call(
          0,
          { kind: "delete", path: X, isUnchecked: false },
          { endMs: 9000, storedAfter: ABSENT },
        ),
        call(writtenMs, { kind: "externalWrite", path: X, content: NEW }, { actor: "external" }),
      ],
      {},
    );
    return breachesOf(history).map((breach) => exceptionFor(breach, history, without));
  };
  assert.deepEqual(excuses(100), ["changeByName"]);
  assert.deepEqual(excuses(100, ["changeByName"]), [undefined]);
  assert.deepEqual(excuses(8000), [undefined]);
});
