import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { PageNotifications } from "./page_notifications.ts";

/** A kernel that holds each notification until it is released, and has locked pages of node 0. */
function setUp() {
  const [held, unlocked] = [[] as (() => void)[], Promise.withResolvers<void>()];
  const sent: number[] = [];
  const send = ([node]: Uint8Array) => {
    sent.push(node ?? -1);
    return new Promise<void>((release) => held.push(release));
  };
  const whenUnlocked = async (node: number) => (node === 0 ? unlocked.promise : undefined);
  const notifications = new PageNotifications(send, whenUnlocked, 8);
  const drop = (node: number) => notifications.drop(node, Uint8Array.of(node));
  const release = async () => {
    for (const one of held.splice(0)) one();
    await turn();
  };
  return { sent, drop, release, unlock: unlocked.resolve };
}

test("a drop waits for locked pages without a thread, and serves all who have asked", async () => {
  const { sent, drop, release, unlock } = setUp();
  const drops = Array.from({ length: 100 }, () => drop(0));
  void drop(1);
  await turn();
  assert.deepEqual(sent, [1]);
  unlock();
  await turn();
  await release();
  await Promise.all(drops);
  assert.deepEqual(sent, [1, 0]);
});

test("a drop that is asked for while one is under way follows that", async () => {
  const { sent, drop, release } = setUp();
  void drop(1);
  await turn();
  void drop(1);
  await turn();
  assert.deepEqual(sent, [1]);
  await release();
  assert.deepEqual(sent, [1, 1]);
});

test("notifications that the kernel holds leave most threads free", async () => {
  const { sent, drop, release } = setUp();
  for (const node of [1, 2, 3]) void drop(node);
  await turn();
  assert.deepEqual(sent, [1, 2]);
  await release();
  assert.deepEqual(sent, [1, 2, 3]);
});
