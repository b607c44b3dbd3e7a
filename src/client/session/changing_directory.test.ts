import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { parsePath } from "../../base/common/path.ts";
import type { FileStatus } from "../file_status.ts";
import type { FileSystem } from "../file_system.ts";
import type { MasterPort } from "../ports.ts";
import { DirectoryCache } from "./directory_cache.ts";
import { isBefore, LeasedPage, partitionPoint } from "./leased_page.ts";
import { Session, type Watch } from "./session.ts";

const [ANN, SET] = [{ key: "ann" }, parsePath("/set")];
const NO_ROW = new Uint8Array(0);
const nameAt = (n: number) => `${10_000 + ((n * 193) % 10_000)}`;

class CoveredPage extends LeasedPage {
  override at(): FileStatus {
    return { isLeased: true } as FileStatus;
  }
}

/** A cache on a virtual clock that has listed a directory of 10,000 files. */
async function fixture(t: TestContext) {
  const state = { nowMs: 0, calls: 0, recalls: new Set<string>() };
  Object.defineProperty(performance, "now", { value: () => state.nowMs, configurable: true });
  const names = Array.from({ length: 10_000 }, (_, n) => nameAt(n)).sort();
  const countUpTo = (name: string) => partitionPoint(names, (other) => !isBefore(name, other));
  const leasePage = (_: string, startAfter: string, watch: Watch) => {
    state.calls += 1;
    const shown = names.slice(countUpTo(startAfter), countUpTo(startAfter) + 1000);
    const nextAfter = shown.at(-1) === names.at(-1) ? undefined : shown.at(-1);
    const facts = { durationMs: 60_000, childCount: names.length, isListed: true, nextAfter };
    const answer = { names: shown, rows: shown.map(() => NO_ROW), ...facts } as never;
    return new CoveredPage({ startAfter, watch }, answer, state.nowMs);
  };
  const renewLeases = (_: string[], watch: Watch) => [leasePage(SET, "z", watch)];
  const files = { sessions: { leasePage, renewLeases } } as unknown as FileSystem;
  const unary = async (_: unknown, { waits }: { waits: boolean }) => {
    if (waits) await new Promise(() => {});
    const recalledPaths = [...state.recalls];
    state.recalls.clear();
    return { recalledPaths, leaseMs: 250 };
  };
  const session = new Session({ unary } as unknown as MasterPort, 1n, {});
  t.after(() => session.close().then(() => Reflect.deleteProperty(performance, "now")));
  const cache = new DirectoryCache({ session: () => session, as: async (_, call) => call(files) });
  for (let after: string | null = ""; after !== null;)
    after = (await cache.list(ANN, SET, after))?.nextAfter ?? null;
  state.calls = 0;
  const add = (name: string) => {
    names.splice(countUpTo(name), 0, name);
    state.recalls.add("/set/./.");
  };
  const read = async (name: string) => {
    if ((await cache.find(ANN, SET, name)) === null) state.calls += 1;
  };
  return { state, session, cache, add, read };
}

test("pages that age beside ten new files a second cost under one call for 20 reads", async (t) => {
  const { state, add, read } = await fixture(t);
  const readCount = 40_000;
  for (let n = 0; n < readCount; n++, state.nowMs += 50) {
    if (n % 2 === 0) add(`${nameAt(n * 7)}.${n}`);
    await read(nameAt(n));
  }
  assert.ok(state.calls <= readCount / 20, `${state.calls} calls`);
});

test("a partial listing beside a producer keeps the other pages", async (t) => {
  const { state, session, cache, add, read } = await fixture(t);
  add("0");
  await session.renew();
  assert.equal((await cache.list(ANN, SET, ""))?.names[0], "0");
  for (let n = 0; n < 1000; n++) await read(nameAt(n));
  assert.ok(state.calls <= 2, `${state.calls} calls`);
});

test("many recalled names of one directory cost no other its pages", async (t) => {
  const { state, session, read } = await fixture(t);
  const watch = session.watch(1000);
  for (let n = 0; n < 12_000; n++)
    if (state.recalls.add(`/busy/./${n}`).size === 400) await session.renew();
  await read(nameAt(0));
  assert.deepEqual([state.calls, session.isWatching("/busy/./0", watch)], [0, false]);
});
