import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { Activity, INTERVAL_MS, type Reported } from "./activity.ts";

const metric = (name: string, value: number, tags: Record<string, string> = {}) => ({
  name,
  value,
  tags: new Map(Object.entries(tags)),
});

function setUp() {
  let nowMs = 0;
  const clock = { monotonicMs: () => nowMs, wallMs: () => nowMs };
  const activity = new Activity(clock);
  return {
    activity,
    report: (source: string, ...metrics: readonly Reported[]) =>
      activity.report(source, metrics, () => source === "old"),
    pass(ms: number) {
      for (const endMs = nowMs + ms; nowMs < endMs; activity.endInterval(0)) nowMs += INTERVAL_MS;
    },
  };
}

test("increases count for an hour, over a worker's restart, and without its past", () => {
  const { activity, report, pass } = setUp();
  for (const bytes of [100, 150, 20]) report("new", metric("BytesReadCache", bytes));
  for (const bytes of [9000, 9005]) report("old", metric("BytesReadCache", bytes));
  pass(3_600_000);
  assert.equal(activity.cacheUse().hitBytes, 175);
  pass(INTERVAL_MS);
  assert.equal(activity.cacheUse().hitBytes, 0);
  assert.equal(activity.history.length, 360);
});

test("requests are those sent, not the calls of a driver", () => {
  const { activity, report, pass } = setUp();
  const store = { store: "s3://b" };
  report("a", metric("StoreRequests", 1, store), metric("StoreSentRequests", 20, store));
  pass(2 * INTERVAL_MS);
  report("b", metric("StoreSentRequests", 3, store));
  assert.equal(activity.requestsWithin("s3://b", 2 * INTERVAL_MS), 23);
  assert.equal(activity.requestsWithin("s3://b", INTERVAL_MS), 3);
});

test("in an outage all calls count as errors, however often each was retried", () => {
  const { activity, report } = setUp();
  const store = { store: "s3://b" };
  const counts = { StoreRequests: 4, StoreErrors: 4, StoreSentRequests: 10 };
  report("a", ...Object.entries(counts).map(([name, value]) => metric(name, value, store)));
  const { errors, calls, requests } = activity.totalsOf("s3://b");
  assert.deepEqual([errors / calls, requests], [1, 10]);
  const alerts = readFileSync("conf/alerts.yml", "utf8");
  assert.ok(alerts.includes("rate(Rockpool_StoreErrors[5m]) / rate(Rockpool_StoreCalls[5m])"));
});

test("a store is down until any process reaches it, and degraded for a minute", () => {
  const { activity, report, pass } = setUp();
  const store = "s3://lake";
  const failed = [
    metric("StoreRequests", 1, { store, failure: "refused" }),
    metric("StoreErrors", 1, { store }),
  ];
  assert.equal(activity.stateOf(store).state, "unknown");
  report("a", ...failed);
  assert.deepEqual(activity.stateOf(store), { state: "down", failure: "refused" });
  report("b", metric("StoreRequests", 1, { store, failure: "" }));
  report("a", ...failed);
  assert.equal(activity.stateOf(store).state, "degraded");
  pass(60_000);
  assert.deepEqual(activity.stateOf(store), { state: "up", failure: null });
});

test("requests count as added unless a reader would have sent them, too", () => {
  const { activity, report } = setUp();
  const store = { store: "s3://b" };
  report("master", metric("StoreListedPages", 3, store), metric("StoreTimedRequests", 2, store));
  report("worker", metric("StoreTimedRequests", 100, store), metric("ReadsMissed", 40));
  assert.equal(activity.addedRequests(), 3 + 2 + 60);
});
