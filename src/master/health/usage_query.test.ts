import assert from "node:assert/strict";
import { test } from "node:test";
import type { InodeId } from "../../base/common/ids.ts";
import { type ActivityQuery, OTHERS, READ_FOR_PEER } from "../../base/telemetry/activity_report.ts";
import { UsageHistory } from "./usage_history.ts";
import { ADMINISTRATOR, queryUsage } from "./usage_query.ts";

function setUp() {
  const time = { nowMs: 0 };
  const clock = { monotonicMs: () => time.nowMs, wallMs: () => time.nowMs };
  const history = new UsageHistory({ clock, random: { uint32: () => 0 } }, (id) => `/d${id / 10n}`);
  const ask = (query: ActivityQuery, viewer = ADMINISTRATOR) => queryUsage(history, query, viewer);
  const counts = (...asked: Parameters<typeof ask>) =>
    Object.fromEntries(ask(...asked).directories.map(({ name, operations }) => [name, operations]));
  return { time, history, ask, counts };
}

test("sums cover the duration that a report states, in a bounded number of periods", () => {
  const { time, history, ask } = setUp();
  while (time.nowMs < 7_200_000) {
    history.at("ada@h", "mkdir", "/d").operations += 10;
    time.nowMs += 10_000;
    history.endPeriod();
  }
  for (const [seconds, slack] of [
    [60, 0],
    [900, 300],
    [3600, 300],
  ] as const) {
    const { durationMs, clients } = ask({ last: `${seconds}s` });
    assert.equal(clients[0]?.operations, durationMs / 1000);
    assert.ok(durationMs >= 1000 * seconds && durationMs <= 1000 * (seconds + slack));
  }
  assert.ok(history.last(Infinity).periods.length <= 26);
});

test("files, the directories of tasks, and deep ones count for those above", () => {
  const { history, counts } = setUp();
  for (const subject of [11n as InodeId, "/d1/_temporary/0/task", "/d1/k=1", "/d10", "no path"])
    history.at("ada@h", "any", subject).operations++;
  assert.deepEqual(counts({}), { "/d1": 2, "/d1/k=1": 1, "/d10": 1, [OTHERS]: 1 });
  assert.deepEqual(counts({ path: "/d1", depth: "1" }), { "/d1": 3 });
});

test("bytes that an owner fetches for a relay count once, as read from the store", () => {
  const { history, ask } = setUp();
  history.at("ada@h", "readRelayed", "/d").peerBytes += 100;
  history.at(OTHERS, READ_FOR_PEER, "/d").storeBytes += 70;
  const { directories, clients } = ask({});
  assert.deepEqual([directories[0]?.peerBytes, directories[0]?.storeBytes], [30, 70]);
  assert.equal(clients.length, 1);
  history.at("bob@h", "readRelayed", "/d").peerBytes += 100;
  const [own] = ask({}, { user: "ada", maySee: () => true }).clients;
  assert.deepEqual([own?.peerBytes, own?.storeBytes], [65, 35]);
});

test("a filter reveals neither other users nor hidden directories", () => {
  const { history, counts } = setUp();
  history.at("ada@h/s3", "any", "/secret/x").operations++;
  history.at("ada@corp@h", "any", "/open").operations++;
  const ada = { user: "ada", maySee: (path: string) => path === "/open" };
  assert.deepEqual(counts({}, ada), { [OTHERS]: 1 });
  for (const query of [{ path: "/secret" }, { client: "corp" }])
    assert.deepEqual(counts(query, ada), {});
});

test("an invalid option is named", () => {
  for (const query of [{ last: "2h" }, { last: "5" }, { sort: "toString" }, { depth: "0" }])
    assert.throws(() => setUp().ask(query), new RegExp(`Option ${Object.keys(query)} .* Give`));
});
