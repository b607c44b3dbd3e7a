import assert from "node:assert/strict";
import { test } from "node:test";
import { parsePath } from "../../base/common/path.ts";
import { type StoreHealth, withoutNames } from "../../base/telemetry/health_report.ts";
import { type ClusterCondition, problemsOf } from "./problems.ts";

const backlog = { fileCount: 0, bytes: 0, oldestAgeMs: 0 };
const SOUND: ClusterCondition = {
  ...{ stores: [], backlog, hasFailedPersists: false, failedChangeCount: 0, liveWorkerCount: 2 },
  ...{ lostWorkers: [], masters: [], journalWarnings: [] },
};
const STORE: StoreHealth = {
  ...{ path: "/", ufsUri: "s3://b", state: "up" as const, failure: null, requests: 0, errors: 0 },
  ...{ latencyMs: null, backlogFileCount: 0 },
};
const masters = (...states: readonly boolean[]) =>
  states.map((isAvailable, at) => ({ rpc: `m${at}:1`, isAvailable }));
const textsOf = (change: Partial<ClusterCondition>) =>
  problemsOf({ ...SOUND, ...change }).map(({ text }) => text);

const roomWith = (pinnedBytes: number) => ({
  pins: [{ path: null, pinnedBytes, limitBytes: 100 }],
  ...{ sharesBytes: 0, reservableBytes: 100, paths: [] },
});

const SECRET = ["/secret"];
const WORST: ClusterCondition = {
  stores: [
    { ...STORE, state: "down", failure: "Cannot read /secret", backlogFileCount: 1 },
    { ...STORE, state: "degraded", failure: "Cannot read /secret" },
    { ...STORE, silentMs: 2000 },
  ],
  backlog: { fileCount: 1, bytes: 1, oldestAgeMs: 1e6 },
  ...{ hasFailedPersists: true, failedChangeCount: 1, liveWorkerCount: 0 },
  ...{ conflicts: SECRET, blockersOfDeletes: SECRET },
  ...{ lostFiles: { count: 1, paths: SECRET }, cacheOnlyFiles: { count: 1, paths: SECRET } },
  room: {
    pins: [null, parsePath("/secret")].map((path) => ({ path, pinnedBytes: 2, limitBytes: 1 })),
    ...{ sharesBytes: 2, reservableBytes: 1, paths: SECRET },
  },
  degradedWorkers: (["link", "store", "disk"] as const).map((cause) => ({
    ...{
      worker: "w0:1",
      cause,
      text: cause === "store" ? "Cannot read /secret" : "Slow",
      isEjected: false,
    },
  })),
  ...{ lostWorkers: ["w1:1"], silentWorkers: ["w2:1"], journalWarnings: ["Full"] },
  masters: [undefined, "cutOff", "readOnly", "behind"].map((trouble) => ({
    ...{ rpc: "m:1", isAvailable: false, ...(trouble && { trouble }) },
  })),
  leaderless: { masters: masters(true, false, false), votes: true },
  journalFailure: { message: "Denied", remedy: "" },
  held: { mountPaths: ["/"], expiredPath: parsePath("/secret") },
  skewedMasters: [{ master: "m:1", aheadMs: 1e5 }],
};

test("a sound cluster has no problem", () => {
  assert.deepEqual(textsOf({ room: roomWith(90), stores: [{ ...STORE, silentMs: 100 }] }), []);
});

test("a lost quorum is told from an election, and names the missing masters", () => {
  const textFor = (...states: readonly boolean[]) =>
    textsOf({ leaderless: { masters: masters(...states), votes: true } }).join();
  assert.match(textFor(true, false, false), /quorum is lost: 2 of 3 .*\(m1:1, m2:1\)/);
  assert.match(textFor(true, false), /quorum is lost/);
  assert.match(textFor(true, true, false), /an election is running/);
  assert.deepEqual(textsOf({ leaderless: { masters: [], votes: false } }), ["No master leads"]);
});

test("a cache full of pins, and a store that hangs, are problems", () => {
  assert.match(
    textsOf({ room: roomWith(99) }).join(),
    /full of pins: they need 99B, .* at most 100B/,
  );
  assert.match(textsOf({ stores: [{ ...STORE, silentMs: 2000 }] }).join(), /does not answer/);
});

test("each problem names a command", () => {
  const problems = problemsOf(WORST);
  assert.ok(problems.length > 25);
  for (const { remedy } of problems) assert.match(remedy, /`[a-z]+ [^`]+`/);
});

test("without a login, the report names no file", () => {
  const report = {
    ...{ problems: problemsOf(WORST), stores: WORST.stores, backlog },
    degradedWorkers: WORST.degradedWorkers ?? [],
    cache: { hitBytes: 0, missBytes: 0, savedRequests: 0 },
    hotDirectories: [{ path: "/secret", readBytes: 1 }],
  };
  assert.doesNotMatch(JSON.stringify(withoutNames(report)), /secret/);
});
