import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster, memberId, TEST_CONFIG } from "./testing.ts";

const HEARTBEAT_TICKS = 3;

/** A cluster whose node 3 was the first to accept the last entry. */
function cluster3Near() {
  assert.ok(HEARTBEAT_TICKS < TEST_CONFIG.electionTicksMin);
  const config = { areAppendsThrifty: true, heartbeatTicks: HEARTBEAT_TICKS };
  const cluster = new Cluster({ voters: 3, config });
  cluster.elect(1);
  const leader = cluster.node(1);
  /** @returns who gets it at once */
  const append = () => {
    cluster.propose(leader, "entry");
    return cluster.network.filter(({ kind }) => kind === "appendEntries").map(({ to }) => to);
  };
  const race = (winner: number) => {
    cluster.tick(leader, HEARTBEAT_TICKS);
    cluster.settle();
    assert.deepEqual(append(), [2n, 3n]);
    cluster.settleOnly(({ from, to }) => [from, to].includes(memberId(winner)));
    cluster.settle();
  };
  const lagOf = (number: number) =>
    leader.live.status().lastIndex - cluster.node(number).live.status().lastIndex;
  const isCommitted = () => leader.live.status().commitIndex === leader.live.status().lastIndex;
  race(3);
  return { cluster, leader, append, race, lagOf, isCommitted };
}

test("the nearest voter commits each entry, and the other gets them with the heartbeat", () => {
  const { cluster, leader, append, lagOf, isCommitted } = cluster3Near();
  for (let count = 0; count < 4; count++) {
    assert.deepEqual(append(), [3n]);
    cluster.settle();
    assert.ok(isCommitted());
  }
  assert.equal(lagOf(2), 4);
  cluster.tick(leader, HEARTBEAT_TICKS);
  cluster.settle();
  assert.equal(lagOf(2), 0);
});

test("after each heartbeat, another voter may become the nearest", () => {
  const { append, race } = cluster3Near();
  race(2);
  assert.deepEqual(append(), [2n]);
});

test("a voter that stalls holds up a commit for two ticks, and later ones not at all", () => {
  const { cluster, leader, append, isCommitted } = cluster3Near();
  cluster.isolate(3);
  append();
  assert.equal(leader.live.ticksToEffect(), 2);
  cluster.tick(leader, 1);
  assert.equal(leader.live.ticksToEffect(), 1);
  cluster.tick(leader, 1);
  cluster.settle();
  assert.ok(isCommitted());
  for (let count = 0; count < 2; count++) {
    append();
    cluster.settle();
    assert.ok(isCommitted());
  }
});

test("when the nearest voter dies, the other gets the entry at once", () => {
  const { cluster, leader, append, isCommitted } = cluster3Near();
  cluster.isolate(3);
  append();
  leader.live.peerDied(memberId(3));
  cluster.pump(leader);
  cluster.settle();
  assert.ok(isCommitted());
});

test("a transfer of leadership does not wait for the heartbeat", () => {
  const { cluster, leader, append } = cluster3Near();
  append();
  cluster.settle();
  assert.ok(leader.live.transferLeadership(memberId(2)));
  cluster.pump(leader);
  cluster.settle();
  assert.equal(cluster.leader(), cluster.node(2));
});
