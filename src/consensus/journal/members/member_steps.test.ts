import assert from "node:assert/strict";
import { test } from "node:test";
import type { MemberId } from "../../../base/common/ids.ts";
import type { Membership, MembershipChange, Raft } from "../../raft/messages.ts";
import type { Greeting } from "../api/peer_transport.ts";
import { MemberSteps } from "./member_steps.ts";

const A = 1n as MemberId;
const B = 2n as MemberId;

/** A leader that commits its proposals at once. */
function leaderOf(voters: readonly MemberId[]): { raft: Raft; membership: () => Membership } {
  const addresses = new Map(voters.map((id) => [id, `m${id}:1`]));
  let membership: Membership = { voters: [...voters], learners: [], addresses };
  const raft = {
    status: () => ({
      membership,
      lastIndex: 5,
      progress: membership.learners.map((id) => ({ id, matchIndex: 5, isActive: true })),
    }),
    proposeMembership(change: MembershipChange) {
      const { id } = change;
      const others = (ids: readonly MemberId[]) => ids.filter((each) => each !== id);
      const next = new Map(membership.addresses);
      if (change.kind === "remove") next.delete(id);
      else next.set(id, change.address);
      membership = {
        voters: [...others(membership.voters), ...(change.kind === "addVoter" ? [id] : [])],
        learners: [...others(membership.learners), ...(change.kind === "addLearner" ? [id] : [])],
        addresses: next,
      };
      return { kind: "accepted", index: 1, term: 1 };
    },
  };
  // The tests call no other methods.
  return { raft: raft as unknown as Raft, membership: () => membership };
}

test("a master that is removed right after it joined is not added again because of an old greeting", () => {
  const steps = new MemberSteps(() => {});
  const { raft, membership } = leaderOf([A]);
  // Only these two fields are used.
  steps.joinerSeen({ id: B, address: "m2:1" } as Greeting, 0);
  for (let tick = 0; tick < 5; tick++) steps.tick(raft, tick, () => true);
  assert.deepEqual(membership().voters, [A, B]);
  const answers: unknown[] = [];
  steps.remove("m2:1", (error) => answers.push(error));
  for (let tick = 5; tick < 10; tick++) {
    steps.tick(raft, tick, (id) => id === A);
    steps.changed(membership());
  }
  assert.deepEqual(answers, [null]);
  assert.deepEqual([...membership().addresses.keys()], [A]);
});

test("a member is replaced by a joiner at its address only if that one has answered a call to the member", () => {
  const steps = new MemberSteps(() => {});
  const { raft, membership } = leaderOf([A, B]);
  // Only these two fields are used.
  const joiner = { id: 3n as MemberId, address: "m2:1" } as Greeting;
  const isAvailable = (id: MemberId) => id === A;
  for (let nowMs = 0; nowMs < 5; nowMs++) {
    // These may be old greetings of a master that B has replaced.
    steps.joinerSeen(joiner, nowMs);
    steps.tick(raft, nowMs, isAvailable);
  }
  assert.deepEqual([...membership().addresses.keys()], [A, B]);
  steps.answeredInstead(joiner, 6);
  for (let nowMs = 6; nowMs < 10; nowMs++) steps.tick(raft, nowMs, isAvailable);
  assert.deepEqual([...membership().addresses.keys()], [A, 3n]);
});

test("a joiner that does not know the leader's address is found by the leader's call", () => {
  const steps = new MemberSteps(() => {});
  const { raft, membership } = leaderOf([A, B]);
  steps.answeredInstead({ id: 3n as MemberId, address: "m2:1" } as Greeting, 0); // as above
  for (let nowMs = 0; nowMs < 5; nowMs++) steps.tick(raft, nowMs, (id) => id === A);
  assert.deepEqual([...membership().addresses.keys()], [A, 3n]);
});
