import assert from "node:assert/strict";
import { test } from "node:test";
import type { RockpoolError } from "../../base/common/errors.ts";
import { INITIALIZE, Replica } from "../commands/state_fixture.ts";
import { Proposer } from "../leader/proposer.ts";
import { minimumRulesAdoption, RulesAdoption, type RulesEvent } from "../leader/rules_adoption.ts";
import { COMPLETE, createMaster } from "../leader/ufs_fixture.ts";
import { at, CREATE_FILE, until } from "../namespace/master_fixture.ts";
import { ConfigReports, revisionOfRules } from "../services/config_reports.ts";
import { decodeEntry } from "./command.ts";
import { lastOf } from "./inode_tree.ts";
import { MINIMUM_RULES, RULES, SINCE } from "./rules.ts";

const MINUTE_MS = 60_000;

test("a new cluster uses the newest rules, one of the first release its old ones", async () => {
  const { view } = createMaster().state;
  await until(() => view.isInitialized());
  assert.equal(view.rules(), RULES);
  const released = new Replica();
  released.run(INITIALIZE);
  assert.equal(released.state.view.rules(), 0);
});

test("rules never go back to older ones, and a master that does not know them exits", () => {
  const replica = new Replica();
  replica.run(INITIALIZE);
  replica.run({ kind: "adoptRules", rules: RULES });
  replica.run({ kind: "adoptRules", rules: 0 });
  assert.equal(replica.state.view.rules(), RULES);
  for (const rules of [1, 10, RULES + 1])
    assert.throws(
      () => replica.run({ kind: "adoptRules", rules }),
      (error: RockpoolError) =>
        error.status === "FAILED_PRECONDITION" && /build/.test(error.message),
    );
});

test("a rename over a persisted file names its version only once all masters can read that", () => {
  const kinds = [0, 11].map((rules) => {
    const replica = new Replica();
    replica.run(INITIALIZE);
    replica.run({ kind: "adoptRules", rules });
    for (const path of [at("/a"), at("/b")]) {
      replica.run({ kind: "createFile", path, ...CREATE_FILE });
      replica.run({ kind: "completeFile", path, ...COMPLETE, ufsLengthBytes: 0 });
    }
    replica.run({ kind: "rename", path: at("/a"), dstPath: at("/b"), isOverwrite: true });
    return replica.state.view.intents(0, 9).map(({ row }) => row.action.kind);
  });
  assert.deepEqual(kinds, [["rename"], ["renameOverVersions"]]);
});

test("the root's mount and the action of an ended FREE change only under rules 11", () => {
  const results = [0, 11].map((rules) => {
    const replica = new Replica();
    const { view } = replica.state;
    replica.run(INITIALIZE);
    replica.run({ kind: "adoptRules", rules });
    const path = at("/f");
    replica.run({ kind: "createFile", path, ...CREATE_FILE, ttlMs: 0, ttlAction: "FREE" });
    replica.run({ kind: "completeFile", path, ...COMPLETE, ufsLengthBytes: 0 });
    const file = () => lastOf(view.walk(path));
    const ended = [{ id: file().id, path }];
    replica.run({ kind: "expire", ended, action: "FREE", throughMs: Number.MAX_SAFE_INTEGER });
    const options = { isReadOnly: true, isShared: true, properties: [] };
    replica.run({ kind: "updateMount", path: at("/"), ...options });
    return [file().ttlAction, view.mounts().resolve(path).mount.isReadOnly];
  });
  assert.deepEqual(results, [
    ["DELETE", false],
    ["FREE", true],
  ]);
});

test("a leader adopts the minimum level first, and only in a namespace that lacks it", () => {
  const replica = new Replica();
  const { view } = replica.state;
  const events: RulesEvent[] = [];
  const opening = () => minimumRulesAdoption(view, (event) => events.push(event));
  assert.equal(opening(), null);
  replica.run(INITIALIZE);
  const { payload, onApplied } = opening() ?? assert.fail("level 0 is too low");
  replica.run(decodeEntry(payload).command);
  onApplied();
  assert.equal(view.rules(), MINIMUM_RULES);
  assert.deepEqual(events, [{ kind: "rulesAdopted", rules: MINIMUM_RULES }]);
  assert.equal(opening(), null);
});

test("new rules are adopted once every other master reports that it knows them", async () => {
  const master = createMaster();
  const released = new Replica();
  released.run(INITIALIZE);
  const reports = new ConfigReports(master.world.clock, () => MINUTE_MS);
  const events: RulesEvent[] = [];
  const proposer = new Proposer(master.journal, master.state, master.world.clock);
  const asked: number[] = [];
  let hasOldWorker = true;
  const adoption = new RulesAdoption({
    state: released.state,
    proposer: {
      async propose(principal, command) {
        if (command.kind === "adoptRules") asked.push(command.rules);
        released.run(command);
        return proposer.propose(principal, command);
      },
    },
    timers: master.world.timers,
    doAllKnow: (rules) => reports.doAllKnow(rules, "m1:19998", 2),
    hasUnprovedMembers: () => hasOldWorker,
    onEvent: (event) => events.push(event),
  });
  adoption.start();
  const said = (address: string, revision?: string) =>
    reports.registerMaster(reports.masterIdOf(address), [], revision);
  const look = () => master.world.pass(1000);
  said("m2:19998", revisionOfRules(RULES));
  look();
  said("m3:19998"); // still runs the old build
  look();
  assert.deepEqual(asked, []);
  said("m3:19998", revisionOfRules(RULES));
  look();
  look();
  assert.deepEqual(
    asked,
    [SINCE.provedCallers - 1],
    "a worker without the key keeps the cluster open",
  );
  hasOldWorker = false;
  look();
  await until(() => events.length > 1);
  assert.deepEqual(events.at(-1), { kind: "rulesAdopted", rules: RULES });
  assert.equal(released.state.view.rules(), RULES);
  look();
  assert.deepEqual(asked, [SINCE.provedCallers - 1, RULES]);
});

test("a directory whose stored file has left loses its mark", () => {
  const replica = new Replica();
  const { view } = replica.state;
  replica.run(INITIALIZE);
  replica.run({ kind: "adoptRules", rules: 11 });
  const path = at("/d/f");
  replica.run({ kind: "createFile", path, ...CREATE_FILE });
  replica.run({ kind: "completeFile", path, ...COMPLETE, ufsLengthBytes: 0 });
  replica.run({ kind: "remove", path, isRecursive: false, isAlluxioOnly: true });
  assert.equal(lastOf(view.walk(path)).ufsFingerprint, "");
});
