import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import { parsePath } from "../../base/common/path.ts";
import type { FileSystem } from "../file_system.ts";
import { DirectoryCache } from "./directory_cache.ts";
import { LeasedPage } from "./leased_page.ts";
import type { Session, Watch } from "./session.ts";

const ANN = { key: "ann" };

/** A cache on a virtual clock. Its leader grants leases of a minute on /MOUNT/CHILDREN/NAME. */
function fixture(t: TestContext) {
  const clock = { nowMs: 0 };
  Object.defineProperty(performance, "now", { value: () => clock.nowMs, configurable: true });
  t.after(() => Reflect.deleteProperty(performance, "now"));
  const batches: string[][] = [];
  const grant = (path: string, startAfter: string, watch: Watch) => {
    const [, mountId, childCount] = path.split("/").map(Number);
    const answer = { names: [], rows: [], durationMs: 60_000, mountId, childCount } as never;
    return new LeasedPage({ startAfter, watch }, answer, clock.nowMs);
  };
  const renewLeases = (paths: string[], watch: Watch) => {
    batches.push(paths);
    return paths.map((path) => grant(path, "", watch));
  };
  const leasePage = t.mock.fn(grant);
  const files = { sessions: { leasePage, renewLeases } } as unknown as FileSystem;
  const session = {
    watch: (durationMs: number) => ({ sessionId: 1n, endMs: clock.nowMs + durationMs }),
    isCurrent: () => true,
  } as unknown as Session;
  const cache = new DirectoryCache({ session: () => session, as: async (_, call) => call(files) });
  const use = (path: string, name: number, user = ANN) =>
    cache.find(user, parsePath(path), `${name}`);
  const lease = async (path: string, useCount: number, user = ANN) => {
    await cache.list(user, parsePath(path), "");
    for (let name = 0; name < useCount; name++) await use(path, name, user);
  };
  return { clock, batches, use, lease, pages: leasePage.mock };
}

test("at 200 files a second in 1,000 directories, renewals take one call for 50 files", async (t) => {
  const { clock, batches, use, lease } = fixture(t);
  for (let n = 0; n < 1000; n++, clock.nowMs += 40) await lease(`/1/1000/${n}`, 0);
  const fileCount = 36_000;
  for (let n = 0; n < fileCount; n++, clock.nowMs += 5) await use(`/1/1000/${(n * 193) % 1000}`, n);
  assert.ok(batches.flat().length >= 3000);
  assert.ok(batches.length <= fileCount / 50, `${batches.length} calls`);
});

test("a renewal leaves out leases that are unused, early, large, or of another user or mount", async (t) => {
  const { clock, batches, use, lease } = fixture(t);
  for (const path of ["/1/9/a", "/1/9/b", "/2/9/mount", "/1/40000/large"]) await lease(path, 200);
  await lease("/1/9/unused", 1);
  await lease("/1/9/user", 9, { key: "bob" });
  clock.nowMs = 30_000;
  await lease("/1/9/early", 9);
  clock.nowMs = 55_000;
  await use("/1/9/a", 0);
  await new Promise(setImmediate);
  assert.deepEqual(batches, [["/1/9/a", "/1/9/b"]]);
});

test("an expired lease is renewed alone", async (t) => {
  const { clock, batches, use, lease } = fixture(t);
  for (const path of ["/1/9/a", "/1/9/b"]) await lease(path, 9);
  clock.nowMs = 60_000;
  await use("/1/9/a", 0);
  assert.deepEqual(batches, [["/1/9/a"]]);
});

test("the renewal of a huge directory begins earlier", async (t) => {
  const { clock, batches, use, lease } = fixture(t);
  for (const path of ["/1/9/small", "/1/1000000/huge"]) await lease(path, 5000);
  clock.nowMs = 48_000;
  for (const path of ["/1/9/small", "/1/1000000/huge"]) await use(path, 0);
  await new Promise(setImmediate);
  assert.deepEqual(batches, [["/1/1000000/huge"]]);
});

test("a page is fetched again every quarter of an hour, while the old one serves", async (t) => {
  const { clock, use, lease, pages } = fixture(t);
  await lease("/1/9/a", 0);
  for (; clock.nowMs < 1_800_000; clock.nowMs += 1000) await use("/1/9/a", clock.nowMs);
  assert.equal(pages.callCount(), 2);
  pages.mockImplementation(() => new Promise(() => {}) as never);
  for (; pages.callCount() === 2; clock.nowMs += 1000) await use("/1/9/a", clock.nowMs);
  assert.ok(clock.nowMs < 1_830_000);
});

test("a failed refetch keeps the lease, and is repeated with a backoff", async (t) => {
  const { clock, batches, use, lease, pages } = fixture(t);
  await lease("/1/9/a", 0);
  pages.mockImplementation(() => Promise.reject(new RockpoolError("UNAVAILABLE", "away")) as never);
  for (; clock.nowMs < 1_800_000; clock.nowMs += 1000) await use("/1/9/a", clock.nowMs);
  assert.ok(batches.length >= 30, `${batches.length} renewals`);
  assert.ok(pages.callCount() > 2 && pages.callCount() < 45, `${pages.callCount()} pages`);
});

test("no lookup waits for the first page that misses have paid for", async (t) => {
  const { use, pages } = fixture(t);
  pages.mockImplementation(() => new Promise(() => {}) as never);
  for (let name = 0; name < 100; name++) assert.equal(await use("/1/9/a", name), null);
  assert.equal(pages.callCount(), 1);
});

test("a refused page is requested again when the misses have doubled", async (t) => {
  const { use, pages } = fixture(t);
  const requestedAt: number[] = [];
  let missCount = 0;
  pages.mockImplementation(() => (requestedAt.push(missCount) && null) as never);
  while (++missCount <= 5000) {
    await use("/1/9/a", missCount);
    await new Promise(setImmediate);
  }
  assert.deepEqual(requestedAt, [6, 12, 24, 48, 96, 192, 384, 768, 1536, 2816, 4096]);
});
