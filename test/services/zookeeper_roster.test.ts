/**
 * The election on a real ZooKeeper, beyond who is chosen: the roster of masters, the return of the
 * servers after an outage, and a chroot that does not exist yet.
 * @module
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, describe, type TestContext, test } from "node:test";
import { nodeWorld } from "../../src/base/world/node_world.ts";
import { poll } from "../../src/base/world/waiting.ts";
import {
  LeaderElection,
  type LeaderElectionOptions,
} from "../../src/consensus/zookeeper/leader_election.ts";
import { ZooKeeper } from "../../src/consensus/zookeeper/zookeeper.ts";
import { CutLine } from "./cut_line.ts";
import { ZooKeeperServers } from "./zookeeper_servers.ts";

const why = ZooKeeperServers.missing();
if (why !== null && process.env["ROCKPOOL_REQUIRE_JAVA"] === "1")
  throw new Error(`These tests need a JDK and Maven: ${why}`);

const GROUP = "00000000000000aa";
const until = async (holds: () => boolean | Promise<boolean>) =>
  assert.ok(await poll(holds, { everyMs: 5, timeoutMs: 30_000 }), String(holds));
const seen = (election: LeaderElection) =>
  election
    .candidates()
    .map(({ address, readiness }) => `${address} ${readiness}`)
    .join();

describe("the roster of masters", { skip: why === null ? false : `NOT RUN: ${why}` }, () => {
  const real = nodeWorld();
  let servers: ZooKeeperServers;
  let keeper: ZooKeeper;
  let count = 0;
  before(async () => {
    servers = await ZooKeeperServers.start(1);
    keeper = new ZooKeeper({
      connect: servers.connectString,
      sessionTimeoutMs: 60_000,
      world: real,
    });
  });
  after(async () => {
    await keeper?.close();
    await servers?.stop();
  });

  /** Each test has a chroot of its own, which nobody has made. */
  function scene(t: TestContext) {
    const chroot = `/clusters/${++count}`;
    const add = async (address: string, more: Partial<LeaderElectionOptions> = {}) => {
      const election = new LeaderElection({
        ...{ electionPath: "/election", leaderPath: "/leader", address, world: real },
        ...{ sessionTimeoutMs: 60_000, connectionTimeoutMs: 15_000 },
        connect: `${servers.connectString}${chroot}`,
        journal: { group: GROUP, folder: "/journal" },
        ...more,
      });
      t.after(() => election.close());
      await election.start({ onChosen() {}, onDeposed() {}, onCandidates() {} });
      return election;
    };
    return { chroot, add };
  }

  test("a master that dies is lost until it is forgotten; one that closes is not", async (t) => {
    const { add, chroot } = scene(t);
    const line = await CutLine.to(servers.connectString);
    t.after(() => line.close());
    const a = await add("a:1");
    const b = await add("b:1", {
      connect: `${line.connectString}${chroot}`,
      sessionTimeoutMs: 2000,
    });
    const c = await add("c:1");
    b.publish("cutOff");
    c.publish("current");
    await until(() => seen(a) === "a:1 starting,b:1 cutOff,c:1 current");
    line.cut();
    await c.close();
    await until(() => seen(a) === "a:1 starting");
    assert.deepEqual(a.lost(), ["b:1"]);
    const later = await add("d:1");
    await until(() => later.lost().join() === "b:1");
    await a.forget("b:1");
    await until(() => later.lost().length === 0);
  });

  test("a dead standby is passed over, but a silent leader keeps its session", async (t) => {
    const { add, chroot } = scene(t);
    const [one, two] = [
      await CutLine.to(servers.connectString),
      await CutLine.to(servers.connectString),
    ];
    t.after(() => Promise.all([one.close(), two.close()]));
    const a = await add("a:1");
    await add("b:1", { connect: `${one.connectString}${chroot}` });
    const c = await add("c:1", {
      connect: `${two.connectString}${chroot}`,
      sessionTimeoutMs: 4000,
    });
    const d = await add("d:1");
    await until(() => seen(d) === "a:1 starting,b:1 starting,c:1 starting,d:1 starting");
    one.cut();
    await a.close();
    await until(() => c.confirm());
    assert.deepEqual(c.lost(), ["b:1"]);
    two.cut();
    await until(() => d.confirm());
    assert.equal(await c.confirm(), false);
  });

  test("entries of the first format are read, unless they are of another journal", async (t) => {
    const { add, chroot } = scene(t);
    const fixture = readFileSync("test/fixtures/roster_entry_v1.json", "utf8");
    const entries = { "x:1": fixture, "y:1": fixture.replace(GROUP, "bb"), "z:1": "no entry" };
    await keeper.ensurePath(`${chroot}/election-members`);
    for (const [address, text] of Object.entries(entries))
      await keeper.create(`${chroot}/election-members/${address}`, Buffer.from(text));
    const a = await add("a:1");
    await until(() => a.confirm());
    assert.deepEqual(a.lost(), ["x:1"]);
  });

  test("masters that may not write the roster are elected without it", async (t) => {
    const { add, chroot } = scene(t);
    await keeper.ensurePath(chroot);
    const acl = [{ permissions: 1, scheme: "world", id: "anyone" }];
    await keeper.create(`${chroot}/election-members`, new Uint8Array(), { acl });
    const a = await add("a:1");
    await until(() => a.confirm());
    assert.equal(seen(a), "a:1 null");
  });

  test("a master does not wait behind a session that it has given up, nor removes another's", async (t) => {
    const { add } = scene(t);
    let skippedMs = 0;
    const clock = { ...real.clock, wallMs: () => real.clock.wallMs() + skippedMs };
    const a = await add("a:1", { world: { ...real, clock } });
    const b = await add("b:1");
    await until(() => a.confirm());
    await a.announce();
    // The servers keep the session for another minute, as after their own outage.
    skippedMs = 61_000;
    await until(() => b.confirm());
    await until(() => seen(b) === "b:1 starting,a:1 starting");
    assert.equal(await a.confirm(), false);
  });
});
