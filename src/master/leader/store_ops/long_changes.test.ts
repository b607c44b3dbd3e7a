import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import { at, type FakeWorld, until } from "../../namespace/master_fixture.ts";
import { createMaster, list, rejects, root, type WatchedUfs } from "../ufs_fixture.ts";
import { INTENT_WAIT_MS } from "./ufs_intents.ts";

const MINUTE_MS = 60_000;

/** Counts the store's answers about its root. */
function countAnswers(ufs: WatchedUfs, rootPath: string): () => number {
  let answers = 0;
  const { status } = ufs;
  ufs.status = async (asked) => {
    const answer = await status.call(ufs, asked);
    if (asked === rootPath) answers += 1;
    return answer;
  };
  return () => answers;
}

/** A rename that the store has begun, and goes on with until `finish` is called. */
async function beginLongRename() {
  const { put, ufs, root: path, ...fixture } = createMaster();
  const { fileSystem, world } = fixture;
  put("from/f");
  await list(fixture, "/", { isRecursive: true });
  let finish = () => {};
  const end = new Promise<void>((resolve) => {
    finish = resolve;
  });
  let isBegun = false;
  ufs.before = (call) => {
    if (!call.startsWith("rename")) return;
    isBegun = true;
    return end;
  };
  const timerCount = world.timerCount;
  const rename = fileSystem.rename(root, at("/from"), at("/to"), { isOverwrite: false });
  await until(() => isBegun);
  const answers = countAnswers(ufs, path);
  return { ...fixture, ufs, rootPath: path, rename, finish, timerCount, answers };
}

test("a client gets the answer to a change that takes its store many minutes", async () => {
  const { rename, finish, world, answers, timerCount, ...fixture } = await beginLongRename();
  let isAnswered = false;
  const answer = rename.finally(() => {
    isAnswered = true;
  });
  for (let look = 1; look <= 60; look++) {
    world.pass(INTENT_WAIT_MS);
    await until(() => isAnswered || answers() === look);
    assert.equal(isAnswered, false);
  }
  finish();
  await answer;
  assert.equal(world.timerCount, timerCount);
  assert.deepEqual(await list(fixture, "/to"), ["/to/f"]);
});

test("a call on a path that is being changed for minutes waits, and is not refused", async () => {
  const { rename, finish, world, ufs, rootPath, ...fixture } = await beginLongRename();
  // The world's time may pass faster than a busy disk answers.
  const { status } = ufs;
  const rootStatus = await ufs.status(rootPath);
  ufs.status = async (path) => (path === rootPath ? rootStatus : status.call(ufs, path));
  let isOver = false;
  const listing = list(fixture, "/to", { loadMetadata: "always" }).finally(() => {
    isOver = true;
  });
  listing.catch(() => {}); // reported below
  await passUntil(world, () => isOver, MINUTE_MS);
  assert.equal(isOver, false);
  finish();
  await rename;
  assert.deepEqual(await listing, ["/to/f"]);
});

/** Lets time pass in small steps until something holds. @returns how much passed */
async function passUntil(world: FakeWorld, holds: () => boolean, limitMs: number): Promise<number> {
  for (let ms = 0; ms < limitMs; ms += 100) {
    if (holds()) return ms;
    world.pass(100);
    await new Promise((resolve) => setImmediate(resolve));
  }
  return limitMs;
}

test("a client is told to try again when the store of a running change does not answer", async () => {
  const { rename, finish, world, ufs } = await beginLongRename();
  const { before } = ufs;
  ufs.before = (call) => (call.startsWith("status") ? new Promise(() => {}) : before(call));
  let isRefused = false;
  const refused = rejects(rename, "UNAVAILABLE", /has not done this/).finally(() => {
    isRefused = true;
  });
  const ms = await passUntil(world, () => isRefused, 10 * MINUTE_MS);
  assert.ok(ms > 4 * INTENT_WAIT_MS && ms < MINUTE_MS, String(ms));
  await refused;
  finish();
});

test("a change that has failed once and goes on does not fail its client", async () => {
  const { put, ufs, root: path, ...fixture } = createMaster();
  const { fileSystem, world } = fixture;
  put("from/f");
  await list(fixture, "/", { isRecursive: true });
  let attempts = 0;
  let finish = () => {};
  ufs.before = (call) => {
    if (!call.startsWith("rename")) return;
    attempts += 1;
    if (attempts === 1) throw new RockpoolError("UNAVAILABLE", "SlowDown");
    return new Promise<void>((resolve) => {
      finish = resolve;
    });
  };
  let isAnswered = false;
  const options = { isOverwrite: false };
  const timerCount = world.timerCount;
  const rename = fileSystem.rename(root, at("/from"), at("/to"), options).finally(() => {
    isAnswered = true;
  });
  // One timer is the client's, the other one that of the next attempt.
  const isWaiting = () => world.timerCount === timerCount + 2;
  await until(isWaiting);
  while (isWaiting()) world.pass(100);
  await until(() => attempts === 2);
  const answers = countAnswers(ufs, path);
  for (let look = 1; look <= 36; look++) {
    world.pass(INTENT_WAIT_MS);
    await until(() => isAnswered || answers() === look);
    assert.deepEqual([attempts, isAnswered], [2, false]);
  }
  finish();
  await rename;
});
