import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { isRockpoolError } from "../../base/common/errors.ts";
import { nodeWorld } from "../../base/world/node_world.ts";
import type { JournalEvent } from "../journal/api/journal_protocol.ts";
import { crc32c, encoder, Memory } from "../journal/journal_fixture.ts";
import { nodeFileSystem } from "../journal/log/file_system.ts";
import { ReplicatedJournal } from "../journal/replicated_journal.ts";
import { Checkpoints } from "./checkpoints.ts";
import type { Candidate, Elector, ElectorListener, Readiness } from "./elector.ts";
import {
  MemoryLogStore,
  SharedObjects,
  type StoreCall,
  type StoreFate,
} from "./memory_log_store.ts";
import { onThisThread } from "./on_this_thread.ts";
import { SharedJournalLoop } from "./shared_journal_loop.ts";
import { UfsLog } from "./ufs_log.ts";

const root = mkdtempSync(join(tmpdir(), "rockpool-ufs-journal-"));
const open = new Set<Master>();
after(async () => {
  for (const master of open) await master.journal.abandon();
  rmSync(root, { recursive: true, force: true });
});

/**
 * An election in which the first candidate is chosen. Tests can choose others, too, or cut one off.
 */
class Election {
  line: TestElector[] = [];

  tell(): void {
    const [first] = this.line;
    if (first !== undefined && !first.isChosen) first.choose();
    for (const each of this.line) each.listener?.onCandidates();
  }
}

class TestElector implements Elector {
  readonly address: string;
  readonly election: Election;
  listener: ElectorListener | null = null;
  isChosen = false;
  isSure = true;
  isSilent = false;
  announceCount = 0;
  readiness: Readiness | null = null;

  constructor(address: string, election: Election) {
    this.address = address;
    this.election = election;
  }

  async start(listener: ElectorListener): Promise<void> {
    this.listener = listener;
    this.election.line.push(this);
    this.election.tell();
  }

  choose(): void {
    this.isChosen = true;
    setImmediate(() => this.listener?.onChosen());
  }

  /** Its session ends. */
  depose(): void {
    this.isChosen = false;
    this.election.line = this.election.line.filter((each) => each !== this);
    this.listener?.onDeposed("the test says so");
    this.election.tell();
  }

  stand(): void {
    this.election.line.push(this);
    this.election.tell();
  }

  async confirm(): Promise<boolean> {
    if (this.isSilent) await new Promise(() => {});
    return this.isChosen && this.isSure;
  }

  async announce(): Promise<void> {
    this.announceCount += 1;
  }

  async resign(): Promise<void> {
    this.depose();
    this.stand();
  }

  candidates(): readonly Candidate[] {
    return this.election.line.map((each, at) => ({
      address: each.address,
      isSelf: each === this,
      isChosen: at === 0,
      readiness: each.readiness,
    }));
  }

  publish(readiness: Readiness): void {
    this.readiness = readiness;
  }

  lost(): readonly string[] {
    return [];
  }

  async forget(): Promise<void> {}

  async close(): Promise<void> {
    this.listener = null;
    this.election.line = this.election.line.filter((each) => each !== this);
    this.election.tell();
  }
}

class Master {
  readonly machine = new Memory();
  readonly events: JournalEvent[] = [];
  readonly elector: TestElector;
  readonly journal: ReplicatedJournal<string>;
  fate: (call: StoreCall) => StoreFate = () => ({});
  /** Added to its monotonic clock. */
  skippedMs = 0;

  constructor(cluster: Cluster, address: string, areReadsStrict: boolean) {
    const { shared, election } = cluster;
    const real = nodeWorld();
    const monotonicMs = () => real.clock.monotonicMs() + this.skippedMs;
    const world = { ...real, clock: { ...real.clock, monotonicMs } };
    const workFolder = mkdtempSync(join(root, "work-"));
    const fileSystem = nodeFileSystem();
    this.elector = new TestElector(address, election);
    const fate = (call: StoreCall) => this.fate(call);
    const store = new MemoryLogStore({ shared, world, files: fileSystem, fate });
    const groupId = 9n;
    this.journal = new ReplicatedJournal<string>({
      ...{ folder: workFolder, address, addresses: [address], bindHost: "", bindPort: 0 },
      ...{ stateMachine: this.machine, world },
      onEvent: (event) => this.events.push(event),
      connect: onThisThread(world.timers, (post) => {
        const log = new UfsLog({ store, groupId, crc32c, windowEntries: 8 });
        const checkpoints = new Checkpoints({
          ...{ log, store, groupId, crc32c, world, fileSystem, workFolder, post },
          ...{ entries: 1e9, intervalMs: 1e9, merging: { lag: 0, countMin: 2 } },
        });
        const { elector } = this;
        const tailMs = 5;
        return new SharedJournalLoop({
          ...{ log, elector, checkpoints, world, address, tailMs, areReadsStrict, post },
        });
      }),
    });
    open.add(this);
  }

  propose(word: string): Promise<string> {
    return this.journal.propose(encoder.encode(word));
  }

  count(kind: JournalEvent["kind"]): number {
    return this.events.filter((event) => event.kind === kind).length;
  }
}

class Cluster {
  readonly shared = new SharedObjects();
  readonly election = new Election();
  #count = 0;

  async started(areReadsStrict = false): Promise<Master> {
    this.#count += 1;
    const master = new Master(this, `m${this.#count}:19998`, areReadsStrict);
    await master.journal.start();
    return master;
  }

  async pair(areReadsStrict = false): Promise<readonly [Master, Master]> {
    const first = await this.started(areReadsStrict);
    await until(() => first.journal.isServing());
    return [first, await this.started(areReadsStrict)];
  }
}

async function until(isSo: () => boolean): Promise<void> {
  while (!isSo()) await new Promise((resolve) => setTimeout(resolve, 2));
}

const isUnavailable = (error: unknown) => isRockpoolError(error, "UNAVAILABLE");

test("who is chosen leads and is announced; the other one follows, and refuses", async () => {
  const [one, two] = await new Cluster().pair();
  assert.equal(await one.propose("a"), "done a");
  assert.deepEqual(await Promise.all(["b", "c"].map((word) => one.propose(word))), [
    "done b",
    "done c",
  ]);
  await until(() => two.machine.words().length === 3);
  assert.deepEqual(two.machine.words(), ["a", "b", "c"]);
  assert.equal(one.elector.announceCount, 1);
  await assert.rejects(two.propose("x"), isUnavailable);
  await assert.rejects(two.journal.readBarrier(), isUnavailable);
  await one.journal.readBarrier();
  assert.equal(two.journal.status().members.length, 2);
});

test("the next one takes over where the one before has ended, and that one follows it", async () => {
  const [one, two] = await new Cluster().pair();
  await one.propose("a");
  one.elector.depose();
  await until(() => two.journal.isServing());
  assert.equal(await two.propose("b"), "done b");
  assert.equal(two.journal.status().term, 2);
  await until(() => one.machine.words().length === 2);
  assert.deepEqual(one.machine.words(), ["a", "b"]);
  await assert.rejects(one.propose("c"), isUnavailable);
});

test("a leader that does not know of its end collides with the fence, answers nobody, and steps down", async () => {
  const cluster = new Cluster();
  const [one, two] = await cluster.pair();
  await one.propose("a");
  await until(() => two.machine.words().length === 1);
  // Its next create is on its way for long.
  one.fate = ({ kind }) => (kind === "create" ? { delayMs: 200 } : {});
  const late = one.propose("late");
  two.elector.choose();
  await until(() => two.journal.isServing());
  await assert.rejects(late, isUnavailable);
  one.fate = () => ({});
  assert.equal(await two.propose("b"), "done b");
  await until(() => one.machine.words().length === 2);
  assert.deepEqual(one.machine.words(), ["a", "b"]);
  assert.ok(one.count("deposed") > 0);
});

for (const kind of ["create", "read"] as const)
  test(`what a store has lost in an outage that a ${kind} met comes back with a checkpoint`, async () => {
    const cluster = new Cluster();
    const one = await cluster.started();
    await until(() => one.journal.isServing());
    await one.propose("a");
    const synced = new Set(cluster.shared.objects.keys());
    await one.propose("b");
    for (const name of cluster.shared.objects.keys())
      if (!synced.has(name)) cluster.shared.remove(name);
    one.fate = (call) => (call.kind === kind ? { failure: "before" } : {});
    const words = kind === "create" ? ["c"] : [];
    const waiting = words.map((word) => one.propose(word));
    await until(() => one.count("storeTrouble") > 0);
    one.fate = () => ({});
    await Promise.all(waiting);
    await until(() => one.count("checkpointMade") > 0);
    const two = await cluster.started();
    one.elector.depose();
    await until(() => two.journal.isServing());
    assert.deepEqual(two.machine.words(), ["a", "b", ...words]);
    assert.equal(one.count("checkpointMade"), 1);
  });

test("a master before a damaged object, or in it, goes on from a later checkpoint", async () => {
  const cluster = new Cluster();
  const one = await cluster.started();
  await until(() => one.journal.isServing());
  await one.propose("a");
  await one.journal.checkpoint();
  const [name = ""] = [...cluster.shared.objects.keys()].filter((each) => /log.*2$/.test(each));
  cluster.shared.objects.set(name, new Uint8Array());
  const two = await cluster.started();
  await until(() => two.count("sharedJournalDamaged") > 0);
  await one.propose("b");
  await one.journal.checkpoint();
  await until(() => two.machine.words().length === 2);
  const three = await cluster.started();
  await until(() => three.machine.words().length === 2);
});

for (const fork of ["of a later epoch", "of the same epoch", "unlisted", "still listed", "damaged"])
  test(`who knows entries that the store has lost does not lead behind a fork: ${fork}`, async () => {
    const cluster = new Cluster();
    const { objects } = cluster.shared;
    const one = await cluster.started();
    await until(() => one.journal.isServing());
    const synced = new Set(objects.keys());
    if (fork === "of the same epoch") {
      one.elector.depose();
      one.elector.stand();
      await until(() => one.count("fenced") === 2 && one.journal.isServing());
    }
    for (const word of ["a", "b", "c"]) await one.propose(word);
    const lost = [...objects.keys()].filter((name) => !synced.has(name));
    for (const name of lost) cluster.shared.remove(name);
    one.elector.depose();
    const two = await cluster.started();
    await until(() => two.journal.isServing());
    await two.propose("later");
    two.elector.depose();
    if (fork === "unlisted") one.fate = () => ({ hides: (name) => !synced.has(name) });
    if (fork === "still listed") one.fate = () => ({ stillListed: lost });
    if (fork === "damaged") objects.set(lost[1] ?? "", new Uint8Array());
    one.elector.stand();
    await until(() => one.journal.isServing() || one.count("sharedJournalDamaged") > 0);
    assert.equal(one.journal.isServing(), false);
  });

test("who was started in lost entries does not lead behind a fork of an earlier epoch", async () => {
  const cluster = new Cluster();
  const { objects } = cluster.shared;
  const one = await cluster.started();
  await until(() => one.journal.isServing());
  const synced = new Set(objects.keys());
  for (const count of [2, 3]) {
    await one.elector.resign();
    await until(() => one.count("fenced") === count && one.journal.isServing());
  }
  await one.propose("a");
  await one.journal.close();
  const again = new Master(cluster, "m1:19998", false);
  Object.assign(again.machine, { position: () => one.machine.position() });
  await again.journal.start();
  await until(() => again.journal.isServing());
  again.elector.depose();
  for (const name of objects.keys()) if (!synced.has(name)) cluster.shared.remove(name);
  const two = await cluster.started();
  await until(() => two.journal.isServing());
  await two.propose("later");
  two.elector.depose();
  again.elector.stand();
  await until(() => again.journal.isServing() || again.count("sharedJournalDamaged") > 0);
  assert.equal(again.journal.isServing(), false);
});

test("who knows lost entries does not lead behind a fork that is merged and not listed", async () => {
  const cluster = new Cluster();
  const { objects } = cluster.shared;
  const one = await cluster.started();
  await until(() => one.journal.isServing());
  const synced = new Set(objects.keys());
  one.fate = ({ name }) => (/merged/.test(name) ? { failure: "before" } : {});
  for (const word of "abcdefghi") await one.propose(word);
  for (const name of objects.keys()) if (!synced.has(name)) cluster.shared.remove(name);
  one.elector.depose();
  const two = await cluster.started();
  await until(() => two.journal.isServing());
  for (const word of "1234") await two.propose(word);
  await until(() => two.count("logMerged") > 0);
  two.elector.depose();
  one.fate = () => ({ hides: (name) => !synced.has(name) });
  one.elector.stand();
  await until(() => one.journal.isServing() || one.count("storeTrouble") > 0);
  assert.equal(one.journal.isServing(), false);
});

test("a chosen master says so when the name of its fence is taken and cannot be read", async () => {
  const cluster = new Cluster();
  cluster.shared.create = () => "exists";
  const one = await cluster.started();
  await until(() => /0001 exists, but cannot be read/.test(JSON.stringify(one.events)));
  await one.journal.abandon();
});

test("a leader does not make way for a failure that ended before its leadership", async () => {
  const [one] = await new Cluster().pair();
  for (const round of [1, 2]) {
    one.fate = () => {
      one.fate = () => ({});
      return { failure: "before" };
    };
    await until(() => one.count("storeWorksAgain") === round);
    assert.equal(one.count("deposed"), 0);
    await until(() => one.journal.isServing() && one.count("checkpointMade") > 0);
    one.skippedMs += 11_000;
  }
});

test("a leader whose store fails again and again makes way after 10 s of it in all", async () => {
  const [one, two] = await new Cluster().pair();
  for (const round of [1, 2, 3]) {
    await until(() => one.journal.isServing());
    one.skippedMs += 5000;
    let left = 3;
    one.fate = ({ name }) => {
      if (!/\/log\//.test(name) || left-- <= 0) return {};
      if (left === 1) one.skippedMs += 3500;
      return { failure: "before" };
    };
    await until(() => one.count("storeWorksAgain") === round);
    assert.equal(one.count("deposed"), round === 3 ? 1 : 0);
  }
  await until(() => two.journal.isServing());
});

test("a chosen master says so when the merged file after its end is missing", async () => {
  const cluster = new Cluster();
  const { objects } = cluster.shared;
  const [one, two] = await cluster.pair();
  await one.propose("a");
  await until(() => two.machine.words().length === 1);
  two.fate = () => ({ failure: "before" });
  await until(() => two.count("storeTrouble") > 0);
  await one.propose("b");
  const next = [...objects.keys()].find((name) => /log.*4$/.test(name)) ?? "";
  while (objects.has(next)) await one.propose("c");
  await one.journal.abandon();
  one.elector.depose();
  for (const name of objects.keys()) if (/merged/.test(name)) cluster.shared.remove(name);
  two.fate = () => ({});
  await until(() => /do not show yet where entry 4 /.test(JSON.stringify(two.events)));
  assert.equal(two.journal.isServing(), false);
});

test("an append of which nothing is known is answered once, whether it had its effect or not", async () => {
  const [one, two] = await new Cluster().pair();
  for (const failure of ["after", "before"] as const) {
    let left = 1;
    one.fate = ({ kind }) => {
      if (kind !== "create" || left === 0) return {};
      left -= 1;
      return { failure };
    };
    assert.equal(await one.propose(failure), `done ${failure}`);
  }
  await until(() => two.machine.words().length === 2);
  assert.deepEqual(two.machine.words(), ["after", "before"]);
  assert.ok(one.count("storeTrouble") >= 1 && one.count("storeWorksAgain") >= 1);
});

test("a read is confirmed by the elector if that answers, else by the store; never by one who was deposed", async () => {
  for (const areReadsStrict of [false, true]) {
    const [one, two] = await new Cluster().pair(areReadsStrict);
    await one.propose("a");
    await one.journal.readBarrier();
    one.elector.isSure = false;
    await one.journal.readBarrier();
    one.elector.isSilent = true;
    await one.journal.readBarrier();
    one.elector.isSilent = false;
    two.elector.choose();
    await until(() => two.journal.isServing());
    await two.propose("b");
    await assert.rejects(one.journal.readBarrier(), isUnavailable);
  }
});

test("a store that is full refuses changes, answers reads, and takes changes again once there is room", async () => {
  const one = await new Cluster().started();
  await until(() => one.journal.isServing());
  await one.propose("a");
  one.fate = ({ kind }) => (kind === "create" ? { failure: "full" } : {});
  await assert.rejects(one.propose("b"), (error) => isRockpoolError(error, "RESOURCE_EXHAUSTED"));
  assert.equal(one.count("readOnly"), 1);
  await one.journal.readBarrier();
  one.fate = () => ({});
  assert.equal(await one.propose("c"), "done c");
  assert.equal(one.count("writableAgain"), 1);
  assert.deepEqual(one.machine.words(), ["a", "c"]);
});

test("an empty master begins from a checkpoint when what is before it was trimmed", async () => {
  const cluster = new Cluster();
  const one = await cluster.started();
  await until(() => one.journal.isServing());
  for (let at = 0; at < 12; at++) await one.propose(`a${at}`);
  await one.journal.checkpoint();
  for (let at = 0; at < 12; at++) await one.propose(`b${at}`);
  const { index } = await one.journal.checkpoint();
  await until(
    () =>
      ![...cluster.shared.objects.keys()].some((name) => name.endsWith("/log/0000000000000002")),
  );
  await one.propose("last");
  const two = await cluster.started();
  await until(() => two.machine.words().length === 25);
  assert.equal(two.machine.installCount, 1);
  assert.deepEqual(two.machine.words(), one.machine.words());
  assert.ok(
    two.events.some((event) => event.kind === "checkpointInstalled" && event.index === index),
  );
});

test("a checkpoint that can't be installed is tried again, and nothing is lost or applied twice", async () => {
  const cluster = new Cluster();
  const one = await cluster.started();
  await until(() => one.journal.isServing());
  for (let at = 0; at < 12; at++) await one.propose(`a${at}`);
  await one.journal.checkpoint();
  for (let at = 0; at < 12; at++) await one.propose(`b${at}`);
  await one.journal.checkpoint();
  await until(
    () =>
      ![...cluster.shared.objects.keys()].some((name) => name.endsWith("/log/0000000000000002")),
  );
  const two = new Master(cluster, "m2:19998", false);
  two.machine.installFault = new Error("EIO");
  const started = two.journal.start();
  await until(() => two.count("storeTrouble") > 0);
  two.machine.installFault = null;
  await started;
  await until(() => two.machine.words().length === 24);
  assert.deepEqual(two.machine.words(), one.machine.words());
});

test("closing hands over at once", async () => {
  const [one, two] = await new Cluster().pair();
  await one.propose("a");
  await one.journal.close();
  await until(() => two.journal.isServing());
  assert.equal(await two.propose("b"), "done b");
  assert.deepEqual(two.machine.words(), ["a", "b"]);
});

test("who was chosen and could not be sure of it makes no fence", async () => {
  const cluster = new Cluster();
  const one = new Master(cluster, "m1:19998", false);
  one.elector.isSure = false;
  let readCount = 0;
  one.fate = () => {
    readCount += 1;
    return {};
  };
  await one.journal.start();
  await until(() => readCount > 20);
  assert.equal(cluster.shared.objects.size, 0);
  one.elector.isSure = true;
  await until(() => one.journal.isServing());
});

test("one whose state the log does not know says so, and does not stand for election", async () => {
  const cluster = new Cluster();
  const first = await cluster.started();
  await until(() => first.journal.isServing());
  await first.propose("a");
  const two = new Master(cluster, "m2:19998", false);
  Object.assign(two.machine, { position: () => ({ index: 2, term: 1, membership: null }) });
  await assert.rejects(two.journal.start());
  assert.equal(cluster.election.line.length, 1);
});

test("who was deposed and chosen again while its fence was looked at begins no leadership by that fence", async () => {
  const [one, two] = await new Cluster().pair();
  await one.propose("a");
  await until(() => two.machine.words().length === 1);
  let isLooking = false;
  two.fate = ({ kind, name }) => {
    const isMark = kind === "read" && name.includes("/passed/");
    if (isMark && !isLooking) {
      isLooking = true;
      return { delayMs: 300 };
    }
    return isLooking && kind === "read" && name.includes("/log/") ? { delayMs: 100 } : {};
  };
  one.elector.depose();
  one.elector.stand();
  await until(() => isLooking);
  // Another one leads, acknowledges, and goes, all while the second hears nothing of the store.
  two.elector.depose();
  await until(() => one.journal.isServing());
  await one.propose("b");
  two.elector.stand();
  one.elector.depose();
  await until(() => two.journal.isServing());
  await two.journal.readBarrier();
  assert.deepEqual(two.machine.words(), ["a", "b"]);
});

test("a standby that cannot read is reported, and yields to one that has caught up", async () => {
  const cluster = new Cluster();
  const [one, two] = await cluster.pair();
  const three = await cluster.started();
  const troubles = () => one.journal.status().members.map(({ trouble }) => trouble ?? "none");
  await until(() => troubles().join() === "none,none,none");
  two.fate = () => ({ failure: "before" });
  await until(() => two.count("storeTrouble") > 0);
  two.skippedMs += 6000;
  await until(() => troubles().join() === "none,cutOff,none");
  await one.journal.close();
  await until(() => three.journal.isServing());
  assert.match(JSON.stringify(two.events), /another master has caught up/);
});

test("a chosen master that is behind keeps its place while no other has caught up", async () => {
  const cluster = new Cluster();
  const [one, two] = await cluster.pair();
  const three = await cluster.started();
  for (const standby of [two, three]) {
    standby.fate = () => ({ failure: "before" });
    await until(() => standby.count("storeTrouble") > 0);
    standby.skippedMs += 6000;
    await until(() => standby.elector.readiness === "cutOff");
  }
  await one.propose("a");
  await one.journal.close();
  await until(() => two.journal.status().role === "candidate");
  two.fate = () => ({});
  await until(() => two.journal.isServing());
  assert.deepEqual([two.count("deposed"), two.machine.words()], [0, ["a"]]);
});

test("a standby that ends an old listing is not current by that", async () => {
  const cluster = new Cluster();
  const one = await cluster.started();
  await until(() => one.journal.isServing());
  one.fate = ({ name }) => (/merged/.test(name) ? { failure: "before" } : {});
  for (let at = 0; at < 20; at++) await one.propose(`a${at}`);
  const two = new Master(cluster, "m2:19998", false);
  let readCount = 0;
  // The listed objects take 6 s to read, and then the store is lost.
  two.fate = ({ kind, name }) => {
    if (kind === "read" && /\/log\//.test(name) && ++readCount === 2) two.skippedMs += 6000;
    return readCount > 21 ? { failure: "before" } : {};
  };
  await two.journal.start();
  await until(() => two.machine.words().length === 20 && two.count("storeTrouble") > 0);
  const count = readCount;
  await until(() => readCount > count + 1);
  assert.equal(two.elector.readiness, "cutOff");
});

const refusing = ({ kind }: StoreCall): StoreFate => (kind === "create" ? { failure: "full" } : {});

test("a standby that cannot write yields at its first refusal, and is reported afterwards", async () => {
  const cluster = new Cluster();
  const [one, two] = await cluster.pair();
  const three = await cluster.started();
  await until(() => [two, three].every(({ elector }) => elector.readiness === "current"));
  let refusalCount = 0;
  two.fate = (call) => {
    if (call.kind === "create") refusalCount += 1;
    return refusing(call);
  };
  await one.journal.close();
  await until(() => three.journal.isServing());
  await three.propose("a");
  await until(() => two.machine.words().length === 1);
  assert.equal(refusalCount, 1);
  const troubles = () => three.journal.status().members.map(({ trouble }) => trouble ?? "none");
  await until(() => troubles().join() === "none,readOnly");
});

test("masters on a full store do not pass the lead back and forth, and one leads when it has space", async () => {
  const cluster = new Cluster();
  const [one, two] = await cluster.pair();
  const three = await cluster.started();
  await until(() => [two, three].every(({ elector }) => elector.readiness === "current"));
  let refusalCount = 0;
  for (const standby of [two, three])
    standby.fate = (call) => {
      if (call.kind === "create") refusalCount += 1;
      return refusing(call);
    };
  await one.journal.close();
  await until(() => refusalCount >= 5);
  three.fate = () => ({});
  await until(() => three.journal.isServing());
  assert.deepEqual([two.count("deposed"), three.count("deposed")], [1, 0]);
});
