/**
 * Masters of which a majority lost committed entries, as after `journal repair` on all of them, or
 * when disks came back from old images. Raft promises nothing then; no copy may differ silently.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isRockpoolError } from "../../base/common/errors.ts";
import type { Term } from "../../base/common/ids.ts";
import type { Message, RaftConfig } from "./messages.ts";
import { Cluster, memberId, SeededRandom, TEST_CONFIG } from "./testing.ts";

const { electionTicksMax } = TEST_CONFIG;
const LOST = { name: "RockpoolError", status: "DATA_LOSS" };

/** Members 2 and 3 have only the first entries of member 1's log, all of which was committed. */
function clusterWithLoss(
  kept: readonly Term[],
  committed: readonly Term[],
  config: Partial<RaftConfig> = {},
): Cluster {
  const cluster = new Cluster({ voters: 3, isChecked: false, config });
  cluster.preset(1, committed, { commitIndex: committed.length });
  for (const number of [2, 3]) cluster.preset(number, kept, { commitIndex: kept.length });
  for (const node of cluster.nodes) cluster.pump(node);
  cluster.network = [];
  return cluster;
}

function acceptedIndex([answer]: readonly Message[]): number | null {
  return answer?.kind === "appendAccepted" ? answer.matchIndex : null;
}

test("a follower ends when the leader has another entry in place of a committed one", () => {
  const cluster = clusterWithLoss([1], [1, 1, 1]);
  cluster.isolate(1);
  cluster.elect(2);
  cluster.propose(cluster.node(2), "a", "b", "c");
  cluster.settle();
  cluster.heal();
  assert.throws(() => cluster.round(electionTicksMax), LOST);
  assert.deepEqual(cluster.node(1).disk.terms(), [1, 1, 1], "what it has is kept");
});

test("a leader does not write in the term of lost entries, which nobody knows but a follower", () => {
  const cluster = clusterWithLoss([1], [1, 2, 2], { termMin: () => 3 });
  cluster.isolate(1);
  cluster.elect(2);
  cluster.propose(cluster.node(2), "a", "b", "c");
  cluster.settle();
  cluster.heal();
  assert.throws(() => cluster.round(electionTicksMax), LOST);
});

test("a follower compares committed entries that it has trimmed by their snapshot's term", () => {
  for (const [prev, terms, isSame] of [
    [[1, 1], [1, 1], true],
    [[1, 1], [2], false],
    [[2, 2], [], false],
    [[3, 1], [1, 1], true],
    [[3, 1], [1, 2], false],
  ] as const) {
    const cluster = clusterWithLoss([1], [1, 1, 1, 1, 1]);
    cluster.trim(cluster.node(1), 4);
    const [prevLogIndex, prevLogTerm] = prev;
    const entries = terms.map((term, at) => {
      const index = prevLogIndex + 1 + at;
      return { index, term, kind: "command", payload: new Uint8Array(0) } as const;
    });
    const body = { prevLogIndex, prevLogTerm, entries, leaderCommit: 0 };
    const ask = () => cluster.ask(2, 1, 3, { kind: "appendEntries", ...body });
    if (!isSame) assert.throws(ask, LOST, JSON.stringify([prev, terms]));
    else assert.equal(acceptedIndex(ask()), prevLogIndex + terms.length);
  }
});

test("a follower ends when it is offered a snapshot of another history", () => {
  const cluster = clusterWithLoss([1], [1, 1, 1]);
  const offer = (term: Term) => () =>
    cluster.ask(2, 1, 3, {
      kind: "snapshot",
      snapshot: { index: 2, term, membership: cluster.membership },
    });
  assert.equal(acceptedIndex(offer(1)()), 2);
  assert.throws(offer(2), LOST);
});

test("a candidate without a voter's committed entries leaves the lead to it", () => {
  const cluster = clusterWithLoss([1], [1, 1, 1]);
  // The other one that lost them would make a majority.
  cluster.tick(cluster.node(2), electionTicksMax + 1);
  cluster.settleOnly(({ from, to }) => [from, to].every((id) => id !== memberId(3)));
  assert.equal(cluster.core(2).status().role, "follower");
  cluster.settle();
  assert.equal(cluster.leader(), null);
  cluster.round(electionTicksMax * 5);
  assert.equal(cluster.leader()?.id, memberId(1));
  for (const node of cluster.nodes) assert.deepEqual(node.disk.terms().slice(0, 3), [1, 1, 1]);
});

test("masters that went on in a later term elect a leader beside one with lost entries", () => {
  const cluster = clusterWithLoss([1, 3, 3], [1, 1, 1, 1]);
  try {
    cluster.round(electionTicksMax * 5);
  } catch (error) {
    assert.ok(isRockpoolError(error, "DATA_LOSS"));
    cluster.crash(cluster.node(1));
  }
  cluster.round(electionTicksMax * 5);
  assert.notEqual(cluster.leader(), null);
  assert.notEqual(cluster.leader()?.id, memberId(1));
});

/** Delivers everything. A node that finds that it has lost entries ends. */
function settleOrEnd(cluster: Cluster): void {
  while (cluster.network.length > 0)
    for (const message of cluster.take(() => true))
      try {
        cluster.deliver(message);
      } catch (error) {
        if (!isRockpoolError(error, "DATA_LOSS")) throw error;
        cluster.crash(cluster.node(Number(message.to)));
      }
}

test("after disks came back from old images no two members differ, for any history", () => {
  let ended = 0;
  for (let seed = 1; seed <= 200; seed += 1) {
    const random = new SeededRandom(seed);
    const cluster = new Cluster({ voters: 3, isChecked: false, seed });
    const work = () => {
      for (let at = random.below(6); at > 0; at -= 1) {
        cluster.round(random.below(2 * electionTicksMax));
        const leader = cluster.leader();
        if (leader !== null) cluster.propose(leader, `${seed} ${random.uint32()}`);
        settleOrEnd(cluster);
        const node = cluster.node(1 + random.below(3));
        if (random.chance(0.3) && node.appliedIndex > 0) cluster.trim(node);
        if (random.chance(0.3) && leader !== null) cluster.crash(leader);
        cluster.round(2 * electionTicksMax);
        for (const each of cluster.nodes) if (each.core === null) cluster.restart(each);
      }
    };
    work();
    const images = cluster.nodes
      .slice(0, 2)
      .map((node) => ({ node, disk: node.disk.clone(), applied: [...node.appliedEntries] }));
    work();
    for (const { node, disk, applied } of images) {
      cluster.crash(node);
      node.disk = disk;
      node.appliedEntries = applied;
      cluster.restart(node);
    }
    cluster.network = [];
    for (let at = 0; at < 10 * electionTicksMax; at += 1) {
      for (const node of cluster.nodes) if (node.core !== null) cluster.tick(node);
      settleOrEnd(cluster);
      const leader = cluster.leader();
      if (leader !== null && random.chance(0.1)) cluster.propose(leader, `new ${at}`);
      for (const node of cluster.nodes) if (node.wanted !== null) cluster.install(node);
    }
    const living = cluster.nodes.filter(({ core }) => core !== null);
    ended += 3 - living.length;
    assert.notEqual(cluster.leader(), null, `seed ${seed}`);
    const [longest = []] = living.map(({ applied }) => applied).sort((a, b) => b.length - a.length);
    for (const { applied } of living)
      assert.deepEqual(applied, longest.slice(0, applied.length), `seed ${seed}`);
  }
  assert.notEqual(ended, 0);
});
