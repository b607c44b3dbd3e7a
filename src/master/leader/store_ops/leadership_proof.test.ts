import assert from "node:assert/strict";
import { test } from "node:test";
import { LeadershipProof } from "./leadership_proof.ts";

/** A proof, with clocks that the test moves, and the number of times that others were asked. */
function scene() {
  const now = { monotonicMs: 5000, wallMs: 1_000_000 };
  const clock = { monotonicMs: () => now.monotonicMs, wallMs: () => now.wallMs };
  const asked = { count: 0 };
  const proof = new LeadershipProof(clock, async () => {
    asked.count += 1;
  });
  const pass = (monotonicMs: number, wallMs = monotonicMs) => {
    now.monotonicMs += monotonicMs;
    now.wallMs += wallMs;
  };
  return { proof, asked, pass };
}

test("confirm() asks the others when the last proof is 100 ms old", async () => {
  const { proof, asked, pass } = scene();
  await Promise.all([proof.confirm(), proof.confirm()]);
  assert.equal(asked.count, 1);
  pass(99);
  await proof.confirm();
  assert.equal(asked.count, 1);
  pass(1);
  await proof.confirm();
  assert.equal(asked.count, 2);
});

test("a commit proves that its proposal was made by the leader, and no more", async () => {
  const { proof, asked, pass } = scene();
  await proof.during(async () => {
    pass(60);
    proof.noteCommit();
  });
  await proof.confirm();
  assert.equal(asked.count, 0);
  pass(40);
  await proof.confirm();
  assert.equal(asked.count, 1);
});

test("after the suspension of a machine, whose monotonic clock stood still, the others are asked", async () => {
  const { proof, asked, pass } = scene();
  await proof.confirm();
  pass(1, 60_000);
  await proof.confirm();
  assert.equal(asked.count, 2);
  pass(1, -60_000); // a wall clock that is set back proves nothing either
  await proof.confirm();
  assert.equal(asked.count, 3);
});
