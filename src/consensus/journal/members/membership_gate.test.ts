import assert from "node:assert/strict";
import { test } from "node:test";
import type { MemberId } from "../../../base/common/ids.ts";
import { NOBODY } from "../../raft/membership.ts";
import { foundersOf, groupIdOf, memberIdOf } from "../api/member_ids.ts";
import type { Greeting } from "../api/peer_transport.ts";
import type { JournalIdentity } from "./journal_folder.ts";
import { type InForce, MembershipGate } from "./membership_gate.ts";

const FOUNDERS = ["a:1", "b:1", "c:1"];
const GROUP = groupIdOf(FOUNDERS);
const JOINER = 77n as MemberId;

class Pins {
  readonly kept = new Map<string, bigint>();
  takenInAsOf: number | null = null;
  noteTakenIn(index: number) {
    this.takenInAsOf = index;
  }
  acquaintance(address: string, incarnation: bigint) {
    const kept = this.kept.get(address);
    return kept === undefined ? "nobody" : kept === incarnation ? "same" : "other";
  }
  keep(address: string, incarnation: bigint, mayReplace: boolean) {
    if (mayReplace || !this.kept.has(address)) this.kept.set(address, incarnation);
  }
}

function gate(options: {
  readonly standing?: JournalIdentity["standing"];
  readonly hasHistory?: boolean;
  readonly inForce?: InForce;
  readonly pins?: Pins;
}): MembershipGate {
  return new MembershipGate({
    identity: {
      standing: options.standing ?? "founder",
      memberId: memberIdOf("a:1"),
      groupId: GROUP,
      incarnation: 1n,
      address: "a:1",
      founders: FOUNDERS,
    },
    pins: options.pins ?? new Pins(),
    founders: options.standing === "joiner" ? [] : FOUNDERS,
    hasHistory: () => options.hasHistory ?? true,
    inForce: () => options.inForce ?? { index: 5, membership: foundersOf(FOUNDERS) },
  });
}

function founder(changes: Partial<Greeting> = {}): Greeting {
  return {
    standing: "founder",
    id: memberIdOf("b:1"),
    address: "b:1",
    incarnation: 2n,
    groupId: GROUP,
    hasHistory: true,
    memberAsOf: 0,
    namesAsOf: null,
    founders: FOUNDERS,
    ...changes,
  };
}

const joiner = (changes: Partial<Greeting> = {}) =>
  founder({ standing: "joiner", id: JOINER, hasHistory: false, memberAsOf: null, ...changes });

const reasonOf = (by: MembershipGate, peer: Greeting) => by.answer(peer).refusal?.reason ?? null;

test("MembershipGate lets members in, and one that knows a newer membership", () => {
  assert.equal(reasonOf(gate({}), founder()), null);
  assert.equal(reasonOf(gate({}), joiner({ hasHistory: true, memberAsOf: 6 })), null);
  const withJoiner = foundersOf(FOUNDERS);
  const membership = {
    ...withJoiner,
    learners: [JOINER],
    addresses: new Map(withJoiner.addresses).set(JOINER, "d:1"),
  };
  assert.equal(reasonOf(gate({ inForce: { index: 9, membership } }), joiner()), null);
});

test("MembershipGate reports removals, but never for a master that was no member yet", () => {
  const membership = foundersOf(["a:1", "c:1"]);
  const later = gate({ inForce: { index: 9, membership } });
  assert.equal(reasonOf(later, founder()), "removed");
  assert.equal(reasonOf(later, founder({ memberAsOf: 9 })), "removed");
  assert.equal(reasonOf(later, joiner()), "notMember");
  // It has entries from the leader, but has not received the one that names it.
  assert.equal(reasonOf(later, joiner({ hasHistory: true })), "notMember");
});

test("MembershipGate without known members accepts a leader that adds this master, but no fresh ones", () => {
  const newcomer = gate({
    standing: "joiner",
    hasHistory: false,
    inForce: { index: 0, membership: NOBODY },
  });
  assert.equal(reasonOf(newcomer, founder()), null);
  assert.equal(reasonOf(newcomer, joiner()), "notMember");
  assert.equal(newcomer.greeting(null).memberAsOf, null);
});

test("MembershipGate of a joiner stores the membership that first names it, and presents that one", () => {
  const pins = new Pins();
  let hasHistory = false;
  const options = { standing: "joiner", pins, inForce: { index: 0, membership: NOBODY } } as const;
  const taken = () => gate({ ...options, hasHistory });
  assert.equal(reasonOf(taken(), joiner({ namesAsOf: 12 })), "notMember");
  assert.equal(reasonOf(taken(), founder({ groupId: 1n, namesAsOf: 12 })), "otherGroup");
  assert.equal(reasonOf(taken(), founder()), null);
  assert.equal(pins.takenInAsOf, null, "who does not name it, or is not let in, is no witness");
  assert.ok(taken().accepts(founder({ namesAsOf: 12 })));
  assert.equal(taken().answer(founder({ namesAsOf: 15 })).refusal, null);
  assert.equal(pins.takenInAsOf, 12);
  hasHistory = true;
  const { memberAsOf } = taken().greeting(null);
  assert.equal(memberAsOf, 12);
  // It was removed before it read of its membership in the log. It is told so, and does not wait
  // for ever.
  const says = joiner({ hasHistory: true, memberAsOf });
  const membership = foundersOf(FOUNDERS);
  assert.equal(reasonOf(gate({ inForce: { index: 13, membership } }), says), "removed");
  // A member that has not yet read of the joiner's membership accepts it.
  assert.equal(reasonOf(gate({ inForce: { index: 11, membership } }), says), null);
});

test("MembershipGate of a joiner refuses a member if it cannot store the membership", () => {
  class FullPins extends Pins {
    override noteTakenIn() {
      throw Object.assign(new Error("ENOSPC"), { code: "ENOSPC" });
    }
  }
  const inForce = { index: 0, membership: NOBODY };
  const by = gate({ standing: "joiner", pins: new FullPins(), inForce });
  assert.equal(reasonOf(by, founder({ namesAsOf: 12 })), "notMember");
});

test("MembershipGate reports the entry by which its membership names the receiver", () => {
  const by = gate({});
  assert.equal(by.greeting(memberIdOf("b:1")).namesAsOf, 5);
  assert.equal(by.greeting(JOINER).namesAsOf, null);
  assert.equal(by.greeting(null).namesAsOf, null);
});

test("MembershipGate keeps out other groups, the undecided, and wiped founders", () => {
  const pins = new Pins();
  const by = gate({ pins });
  assert.equal(reasonOf(by, founder({ groupId: 1n })), "otherGroup");
  assert.equal(reasonOf(by, founder({ standing: "undecided" })), "notMember");
  assert.deepEqual([...pins.kept], [], "a born journal keeps nobody that is undecided");
  assert.equal(reasonOf(by, founder()), null);
  assert.equal(reasonOf(by, founder({ incarnation: 3n })), "wiped");
  assert.equal(by.accepts(founder({ incarnation: 3n })), false);
  assert.equal(
    reasonOf(gate({ standing: "undecided", hasHistory: false }), founder()),
    "notMember",
  );
});

test("MembershipGate calls no master removed that belongs to a cluster founded anew", () => {
  const pins = new Pins();
  pins.keep("b:1", 2n, false);
  const { voters, learners, addresses } = foundersOf(["a:1", "c:1"]);
  const old = gate({ pins, inForce: { index: 90, membership: { voters, learners, addresses } } });
  assert.equal(reasonOf(old, founder({ incarnation: 2n })), "removed");
  assert.equal(reasonOf(old, founder({ incarnation: 3n })), "wiped");
});

test("MembershipGate of a fresh journal remembers the masters at the founding", () => {
  const pins = new Pins();
  const fresh = founder({ standing: "undecided", hasHistory: false, memberAsOf: null });
  assert.equal(gate({ hasHistory: false, pins }).answer(fresh).knownAs, "same");
  assert.equal(gate({ pins }).answer(fresh).knownAs, "same");
  assert.equal(gate({ pins }).answer({ ...fresh, incarnation: 9n }).knownAs, "other");
});

test("MembershipGate of a joiner confirms no founder, since it was not at the founding", () => {
  const inForce = { index: 0, membership: NOBODY };
  const by = gate({ standing: "joiner", hasHistory: false, inForce });
  const wiped = founder({ standing: "undecided", hasHistory: false, memberAsOf: null });
  assert.equal(by.answer(wiped).knownAs, "nobody");
});
