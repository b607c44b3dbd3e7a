import assert from "node:assert/strict";
import { test } from "node:test";
import type { Message } from "./messages.ts";
import { Cluster, memberId, TEST_CONFIG } from "./testing.ts";

const isBeat = ({ kind }: Message) => kind === "heartbeat";

/** A cluster whose node 3 answered the last read first. */
function cluster3Near(voters = 3) {
  const cluster = new Cluster({ voters, config: { areReadsAskedNearby: true } });
  cluster.elect(1);
  cluster.read(cluster.node(1));
  cluster.settleOnly(({ from, to }) => from === memberId(3) || to === memberId(3));
  cluster.settle();
  assert.equal(cluster.node(1).reads.get(1), 1);
  return cluster;
}

/** Whom the leader asks about its next read. */
function askedOf(cluster: Cluster): readonly bigint[] {
  cluster.read(cluster.node(1));
  return cluster.network.filter(isBeat).map(({ to }) => to);
}

test("the next read asks the voter that answered the last one first, and nobody else", () => {
  const cluster = cluster3Near();
  assert.deepEqual(askedOf(cluster), [3n]);
  cluster.settle();
  assert.equal(cluster.node(1).reads.get(2), 1);
});

test("a heartbeat later all are asked again, so that another voter may become the nearest", () => {
  const cluster = cluster3Near();
  cluster.tick(cluster.node(1), TEST_CONFIG.heartbeatTicks);
  cluster.settle();
  assert.deepEqual(askedOf(cluster), [2n, 3n]);
  cluster.settleOnly(({ from, to }) => from === memberId(2) || to === memberId(2));
  cluster.settle();
  assert.deepEqual(askedOf(cluster), [2n]);
});

test("a voter that does not answer holds up reads until the next heartbeat", () => {
  const cluster = cluster3Near();
  const leader = cluster.node(1);
  cluster.isolate(3);
  cluster.read(leader);
  cluster.settle();
  assert.equal(leader.reads.get(2), "waiting");
  cluster.tick(leader, TEST_CONFIG.heartbeatTicks);
  cluster.settle();
  assert.equal(leader.reads.get(2), 1);
  assert.deepEqual(askedOf(cluster), [2n], "the next ones ask the voter that did answer");
});

test("when the voter that was asked dies, all others are asked at once", () => {
  const cluster = cluster3Near();
  const leader = cluster.node(1);
  cluster.isolate(3);
  cluster.read(leader);
  leader.live.peerDied(memberId(3));
  cluster.pump(leader);
  cluster.settle();
  assert.equal(leader.reads.get(2), 1);
});

test("a read is asked again when the membership changes meanwhile", () => {
  const cluster = cluster3Near(4);
  const leader = cluster.node(1);
  cluster.isolate(3);
  cluster.read(leader);
  const removal = { kind: "remove", id: memberId(3) } as const;
  assert.equal(leader.live.proposeMembership(removal).kind, "accepted");
  cluster.settle();
  assert.equal(leader.reads.get(2), 1);
});
