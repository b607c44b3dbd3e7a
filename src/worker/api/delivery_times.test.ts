import assert from "node:assert/strict";
import { test } from "node:test";
import { DeliveryTimes } from "./delivery_times.ts";

test("a connection has one sample under way, and other reads count as the latest one", async () => {
  let nowMs = 0;
  const times = new DeliveryTimes({ monotonicMs: () => nowMs });
  const answers: (() => void)[] = [];
  const booked: number[] = [];
  const delivered = () => new Promise<void>((resolve) => answers.push(resolve));
  const read = (atMs: number, peer = "a:1") => {
    nowMs = atMs;
    times.estimate({ peer, delivered }, (ms) => booked.push(ms));
  };
  const answer = async (atMs: number) => {
    nowMs = atMs;
    answers.shift()?.();
  };
  read(0);
  await answer(5);
  read(10);
  read(1000);
  read(1500);
  await answer(1900);
  assert.deepEqual([booked, answers.length], [[5, 5, 5, 900], 0]);
  read(1900);
  read(1900, "b:1");
  assert.equal(answers.length, 2);
});
