import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster, memberId, TEST_CONFIG } from "./testing.ts";
import type { TestNode } from "./testing_node.ts";

const { electionTicksMax, heartbeatTicks } = TEST_CONFIG;

function matchOf(cluster: Cluster, number: number): number | undefined {
  const { progress } = cluster.core(1).status();
  return progress.find(({ id }) => id === memberId(number))?.matchIndex;
}

/** Restarts a node with a log that ends at `index`, and an empty state machine. */
function damage(cluster: Cluster, node: TestNode, index: number): void {
  cluster.crash(node);
  cluster.damage(node, index);
  cluster.restart(node, 0);
}

function clusterOfThree(...commands: string[]): Cluster {
  const cluster = new Cluster({ voters: 3 });
  cluster.elect(1);
  cluster.propose(cluster.node(1), ...commands);
  cluster.settle();
  return cluster;
}

test("the leader restores a damaged log, though the follower had acknowledged all of it", () => {
  const cluster = clusterOfThree("a", "b", "c", "d");
  assert.equal(matchOf(cluster, 2), 5);
  const node = cluster.node(2);
  cluster.crash(node);
  node.disk.hardState = { ...node.disk.hardState, commitIndex: 5 };
  cluster.damage(node, 2);
  cluster.restart(node, 0);
  assert.deepEqual(node.disk.promised(), { index: 5, term: 1 });
  assert.equal(node.live.status().commitIndex, 2, "no more than there is");
  // Nothing is proposed, so a heartbeat must reveal the damage.
  cluster.round(heartbeatTicks * 3);
  assert.deepEqual(node.applied, ["a", "b", "c", "d"]);
  assert.equal(node.disk.promised(), null);
  assert.equal(matchOf(cluster, 2), 5);
});

test("a follower whose disk comes back from an old image catches up under the same leader", () => {
  const cluster = new Cluster({ voters: 3, isChecked: false });
  cluster.elect(1);
  cluster.propose(cluster.node(1), "a", "b");
  cluster.settle();
  cluster.preset(2, [1]);
  cluster.restart(cluster.node(2), 0);
  cluster.isolate(3);
  cluster.propose(cluster.node(1), "c");
  cluster.round(heartbeatTicks * 3);
  assert.deepEqual(cluster.node(1).applied, ["a", "b", "c"]);
  assert.deepEqual(cluster.node(2).disk.terms(), [1, 1, 1, 1]);
});

test("a follower whose old image ends with replaced entries commits none of them", () => {
  const cluster = new Cluster({ voters: 3, isChecked: false });
  for (const number of [1, 3]) cluster.preset(number, [1, 2, 2, 2]);
  cluster.preset(2, [1, 1, 1]);
  cluster.elect(1);
  cluster.preset(2, [1, 1, 1]);
  cluster.round(heartbeatTicks * 3);
  assert.deepEqual(cluster.node(2).applied, []);
  cluster.propose(cluster.node(1), "a");
  cluster.round(heartbeatTicks * 3);
  assert.deepEqual(cluster.node(2).disk.terms(), [1, 2, 2, 2, 3, 3]);
  assert.deepEqual(cluster.node(2).applied, cluster.node(1).applied);
});

test("a follower whose damaged log ends with replaced entries commits none of them, and gets the others", () => {
  // They may reach further than the leader's log.
  for (const replaced of [
    [1, 1, 1],
    [1, 1, 1, 1, 1, 1, 1],
  ]) {
    const cluster = new Cluster({ voters: 3, isChecked: false });
    for (const number of [1, 3]) cluster.preset(number, [1, 2, 2, 2]);
    cluster.preset(2, [1, 1, 1]);
    cluster.elect(1);
    assert.equal(matchOf(cluster, 2), 5);
    const lost = { index: 5, term: 3 };
    cluster.preset(2, replaced, { term: lost.term });
    const node = cluster.node(2);
    node.disk.promise = lost;
    cluster.restart(node);
    cluster.round(heartbeatTicks * 3);
    assert.deepEqual(node.disk.terms(), [1, 2, 2, 2, 3]);
    assert.deepEqual(node.applied, cluster.node(1).applied);
  }
});

test("a leader ignores earlier acknowledgements of a peer that reports damage", () => {
  const cluster = clusterOfThree("a");
  cluster.isolate(3);
  const node = cluster.node(2);
  damage(cluster, node, 0);
  cluster.isDiskInstant = false;
  cluster.propose(cluster.node(1), "b");
  cluster.settle();
  assert.equal(matchOf(cluster, 2), 0);
  cluster.persist(cluster.node(1));
  assert.deepEqual(cluster.node(1).applied, ["a"]);
  cluster.persist(node);
  cluster.settle();
  assert.deepEqual(cluster.node(1).applied, ["a", "b"]);
});

test("an old report of repaired damage only causes a probe", () => {
  const cluster = clusterOfThree("a", "b");
  damage(cluster, cluster.node(2), 1);
  cluster.tick(cluster.node(1), heartbeatTicks);
  cluster.settleOnly(({ kind }) => kind === "heartbeat");
  const [report] = cluster.take(({ kind }) => kind === "appendRejected");
  assert.ok(report?.kind === "appendRejected" && report.isRepairing);
  cluster.network.push(report);
  cluster.settle();
  assert.equal(matchOf(cluster, 2), 3);
  cluster.deliver(report);
  assert.equal(matchOf(cluster, 2), 0);
  cluster.propose(cluster.node(1), "c");
  cluster.settle();
  assert.deepEqual([matchOf(cluster, 2), cluster.node(2).applied.at(-1)], [4, "c"]);
});

test("a node that lost entries votes only for logs that are up to date with them", () => {
  const table: [index: number, term: number, isGranted: boolean][] = [
    [1, 1, false],
    [4, 2, false],
    [5, 2, true],
    [9, 1, false],
    [1, 3, true],
  ];
  for (const [lastLogIndex, lastLogTerm, isGranted] of table)
    for (const kind of ["requestVote", "requestPreVote"] as const) {
      const cluster = new Cluster({ voters: 3, isChecked: false });
      cluster.preset(1, [1, 1, 2, 2, 2]);
      damage(cluster, cluster.node(1), 1);
      const request = { kind, lastLogIndex, lastLogTerm, isTransfer: false };
      const [answer] = cluster.ask(2, 1, 4, request);
      assert.ok(answer !== undefined && "isGranted" in answer);
      assert.equal(answer.isGranted, isGranted, `${lastLogIndex}/${lastLogTerm}`);
    }
});

test("a node that lost entries never campaigns", () => {
  const cluster = clusterOfThree("a", "b");
  const node = cluster.node(2);
  damage(cluster, node, 1);
  cluster.network = [];
  cluster.tick(node, electionTicksMax * 3);
  cluster.ask(1, 2, 1, { kind: "timeoutNow" });
  cluster.ask(1, 2, 1, { kind: "heartbeat", commitIndex: 0, readContext: 0 });
  node.live.peerDied(memberId(1));
  cluster.tick(node, electionTicksMax * 3);
  assert.equal(node.live.status().role, "follower");
  assert.equal(cluster.network.length, 0);
});

test("a committed entry whose only other copy was damaged is not lost", () => {
  const cluster = clusterOfThree("a");
  cluster.isolate(3);
  cluster.propose(cluster.node(1), "b");
  cluster.settle();
  cluster.heal();
  cluster.network = [];
  cluster.crash(cluster.node(1));
  damage(cluster, cluster.node(2), 2);
  cluster.round(electionTicksMax * 10);
  assert.equal(cluster.leader(), null, "nobody has it: better nobody leads");
  cluster.restart(cluster.node(1));
  cluster.round(electionTicksMax * 10);
  for (const node of cluster.nodes) assert.deepEqual(node.applied, ["a", "b"]);
});

test("a damaged log counts as repaired when it has durably reached the lost position", () => {
  const cluster = new Cluster({ voters: 3, isChecked: false });
  cluster.preset(1, [1, 2, 2, 2]);
  const node = cluster.node(1);
  damage(cluster, node, 1);
  cluster.isDiskInstant = false;
  const entry = { index: 2, term: 3, kind: "noop", payload: new Uint8Array(0) } as const;
  const append = {
    kind: "appendEntries",
    prevLogIndex: 1,
    prevLogTerm: 1,
    entries: [entry],
    leaderCommit: 0,
  } as const;
  cluster.ask(2, 1, 3, append);
  const request = (lastLogIndex: number, lastLogTerm: number) =>
    cluster.ask(3, 1, 3, { kind: "requestPreVote", lastLogIndex, lastLogTerm, isTransfer: true });
  assert.notEqual(node.disk.promised(), null);
  cluster.persist(node);
  assert.equal(node.disk.promised(), null);
  const [answer] = request(2, 3);
  assert.ok(answer !== undefined && "isGranted" in answer);
  cluster.tick(node, electionTicksMax + 1);
  assert.equal(node.live.status().role, "preCandidate");
});

test("a snapshot repairs a damaged log when the leader has trimmed the entries", () => {
  const cluster = clusterOfThree("a", "b", "c");
  cluster.propose(cluster.node(1), "d");
  cluster.settle();
  cluster.trim(cluster.node(1));
  const node = cluster.node(2);
  damage(cluster, node, 1);
  for (let rounds = 0; node.wanted === null; rounds += 1) {
    assert.ok(rounds < 50);
    cluster.round();
  }
  cluster.install(node);
  cluster.round(heartbeatTicks * 2);
  assert.deepEqual(node.applied, ["a", "b", "c", "d"]);
  assert.equal(node.disk.promised(), null);
});

test("a node with a damaged log uses the membership of the remaining entries", () => {
  const cluster = clusterOfThree("a");
  cluster.change(cluster.node(1), { kind: "addLearner", id: memberId(4), address: "host4:19200" });
  cluster.settle();
  const node = cluster.node(2);
  damage(cluster, node, 2);
  assert.deepEqual(node.live.status().membership.learners, []);
  cluster.round(heartbeatTicks * 3);
  assert.deepEqual(node.live.status().membership.learners, [memberId(4)]);
});
