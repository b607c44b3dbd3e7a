import assert from "node:assert/strict";
import { test } from "node:test";
import { groupIdOf, memberIdOf } from "../api/member_ids.ts";
import type { Greeting } from "../api/peer_transport.ts";
import { type Acquaintance, Founding } from "./founding.ts";

const ADDRESSES = ["a:1", "b:1", "c:1"];

function greeting(address: string, changes: Partial<Greeting> = {}): Greeting {
  return {
    standing: "undecided",
    id: memberIdOf(address),
    address,
    incarnation: 1n,
    groupId: groupIdOf(ADDRESSES),
    hasHistory: false,
    memberAsOf: null,
    namesAsOf: null,
    founders: ADDRESSES,
    ...changes,
  };
}

function decisionAfter(heard: readonly (readonly [Greeting, Acquaintance | null])[]) {
  const founding = new Founding(greeting("a:1"), ADDRESSES);
  for (const [peer, knownAs] of heard) founding.heard(peer, knownAs);
  return founding;
}

test("Founding: a master that is configured alone is the founder", () => {
  const founding = new Founding(greeting("a:1", { groupId: groupIdOf(["a:1"]) }), ["a:1"]);
  assert.deepEqual(founding.decision, { standing: "founder" });
});

test("Founding: all fresh masters found a cluster, and a quorum of them does not", () => {
  const two = decisionAfter([[greeting("b:1"), null]]);
  assert.equal(two.decision, null);
  assert.deepEqual(two.missing, ["c:1"]);
  const all = decisionAfter([
    [greeting("b:1"), null],
    [greeting("c:1"), "nobody"],
  ]);
  assert.deepEqual(all.decision, { standing: "founder" });
  const founder = greeting("b:1", { standing: "founder", memberAsOf: 0 });
  assert.equal(decisionAfter([[founder, "same"]]).decision, null, "it has to know each one itself");
});

test("Founding: one master with history outweighs all fresh ones", () => {
  const born = { standing: "founder", hasHistory: true, memberAsOf: 0 } as const;
  for (const knownAs of ["other", "nobody"] as const)
    assert.deepEqual(
      decisionAfter([
        [greeting("b:1"), null],
        [greeting("c:1", born), knownAs],
      ]).decision,
      { standing: "joiner", groupId: groupIdOf(ADDRESSES) },
    );
  // The master was up at the founding, but has not decided since.
  assert.deepEqual(decisionAfter([[greeting("c:1", born), "same"]]).decision, {
    standing: "founder",
  });
  // A cluster other than the configured one: the master joins that group.
  assert.deepEqual(decisionAfter([[greeting("c:1", { ...born, groupId: 9n }), "same"]]).decision, {
    standing: "joiner",
    groupId: 9n,
  });
  // A call is not enough. The peer must also say how it knows this master.
  assert.equal(decisionAfter([[greeting("c:1", born), null]]).decision, null);
});

test("Founding: masters that join, are not configured, or have another configuration do not count", () => {
  const founding = decisionAfter([
    [greeting("b:1", { groupId: 9n }), "nobody"],
    [greeting("c:1", { standing: "joiner" }), "nobody"],
    [greeting("d:1"), "nobody"],
    [greeting("b:1", { standing: "founder" }), null],
  ]);
  assert.equal(founding.decision, null);
});

test("Founding: a master becomes a joiner if a founder knew it with another journal", () => {
  const waiting = greeting("b:1", { standing: "founder", memberAsOf: 0 });
  assert.equal(decisionAfter([[waiting, "other"]]).decision?.standing, "joiner");
});
