import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import { nodeWorld } from "../../../base/world/node_world.ts";
import type { JournalEvent } from "../api/journal_protocol.ts";
import type { CreateTransport, PeerTransport } from "../api/peer_transport.ts";
import {
  Cluster,
  crc32c,
  type Fault,
  faulty,
  Memory,
  type Node,
  rest,
  until,
} from "../journal_fixture.ts";
import { tcpTransport } from "../peers/raft_transport.ts";
import { inProcess } from "../thread_port.ts";
import { indexOfName } from "./checkpoint_file.ts";

const EVERY = { checkpointEntries: 100 };

function checkpointsOf({ folder }: Node): string[] {
  return readdirSync(folder).filter((name) => indexOfName(name) !== null);
}

function countOf({ events }: Node, kind: JournalEvent["kind"]): number {
  return events.filter((event) => event.kind === kind).length;
}

async function started(size: number): Promise<Cluster> {
  const cluster = await Cluster.make(size);
  await Promise.all(cluster.nodes.map((node) => cluster.start(node, undefined, undefined, EVERY)));
  return cluster;
}

let wordCount = 0;

/** Proposes enough data to fill some segments, so that the log can be trimmed. */
async function fill(cluster: Cluster, count: number, bytes = 2000): Promise<string[]> {
  const words = Array.from({ length: count }, () => `${wordCount++} ${"x".repeat(bytes)}`);
  // Few at a time, since all that are proposed together may become one entry.
  for (let at = 0; at < count; at += 10)
    await Promise.all(words.slice(at, at + 10).map((word) => cluster.propose(word)));
  return words;
}

/** Proposes until a master has trimmed its log: how many an entry holds depends on the machine. */
async function fillUntilTrimmed(cluster: Cluster, node: Node): Promise<string[]> {
  const words = await fill(cluster, 500);
  while (countOf(node, "trimmed") === 0) words.push(...(await fill(cluster, 50)));
  return words;
}

test("each master makes checkpoints, keeps two, and trims its log", async () => {
  const cluster = await started(3);
  const words = await fill(cluster, 600);
  // How many proposals an entry holds depends on the machine.
  while (!cluster.nodes.every((node) => countOf(node, "checkpointMade") >= 3))
    words.push(...(await fill(cluster, 50)));
  for (const node of cluster.nodes) {
    await until("two are left", () => checkpointsOf(node).length === 2 || undefined);
    await until("its log is trimmed", () => countOf(node, "trimmed") > 0 || undefined);
    assert.ok(!existsSync(join(node.folder, "wal-0000000000000001")));
  }
  await cluster.settled(words);
  await cluster.stop();
});

test("a state that was lost is put back from a checkpoint and the log behind it", async () => {
  const cluster = await started(1);
  const [node] = cluster.nodes;
  assert.ok(node);
  const words = await fillUntilTrimmed(cluster, node);
  await cluster.kill(node);
  node.machine = new Memory();
  await cluster.start(node);
  await cluster.settled(words);
  assert.equal(node.machine.installCount, 1);
  assert.deepEqual([...node.machine.words()].sort(), [...words].sort());
  // With the newest checkpoint damaged, the previous one is used.
  await cluster.kill(node);
  node.machine = new Memory();
  const newest = join(node.folder, checkpointsOf(node).sort().at(-1) ?? "");
  const bytes = readFileSync(newest);
  bytes[100] = (bytes[100] ?? 0) ^ 1;
  writeFileSync(newest, bytes);
  await cluster.start(node);
  await cluster.settled(words);
  assert.equal(countOf(node, "checkpointDamaged"), 1);
  assert.ok(existsSync(`${newest}.damaged`));
  // With both checkpoints damaged, the master reports that and a remedy.
  await cluster.kill(node);
  node.machine = new Memory();
  for (const name of checkpointsOf(node)) writeFileSync(join(node.folder, name), "");
  await assert.rejects(cluster.start(node), (error) => {
    assert.ok(isRockpoolError(error, "DATA_LOSS"), String(error));
    assert.match(error.remedy, /backup/);
    return true;
  });
  await cluster.kill(node);
  await cluster.stop();
});

test("a peer that lags behind the trimmed log gets a checkpoint while writes go on", async () => {
  const cluster = await started(3);
  const leader = await cluster.leader();
  const [lagging] = rest(cluster, leader);
  assert.ok(lagging);
  const words = await fill(cluster, 50);
  await cluster.kill(lagging);
  words.push(...(await fillUntilTrimmed(cluster, leader)));
  let isOver = false;
  const writer = (async () => {
    while (!isOver) words.push(...(await fill(cluster, 10)));
  })();
  await cluster.start(lagging);
  await until(
    "it has installed one",
    () => countOf(lagging, "checkpointInstalled") > 0 || undefined,
  );
  isOver = true;
  await writer;
  await cluster.settled(words);
  assert.deepEqual(lagging.machine.words(), leader.machine.words());
  assert.ok(countOf(lagging, "checkpointFetched") > 0);
  // After the loss of its disk it needs a checkpoint again, as a new member.
  await cluster.kill(lagging);
  await cluster.format(lagging);
  await cluster.start(lagging, undefined, undefined, EVERY);
  await cluster.settled(words);
  assert.equal(lagging.machine.installCount, 1);
  words.push(...(await fill(cluster, 150)));
  await until(
    "it has made one of its own",
    () => countOf(lagging, "checkpointMade") > 0 || undefined,
  );
  // It votes now, and its own checkpoint restores its state at the next start.
  await cluster.kill(lagging);
  lagging.machine = new Memory();
  await cluster.start(lagging);
  await cluster.settled(words);
  await cluster.stop();
});

/** The real transport, with a changed `fetchCheckpoint`. */
function fetching(
  change: (fetch: PeerTransport["fetchCheckpoint"]) => PeerTransport["fetchCheckpoint"],
) {
  const real = tcpTransport(crc32c, nodeWorld());
  const create: CreateTransport = (options, handlers) => {
    const transport = real(options, handlers);
    const fetch = change((...args) => transport.fetchCheckpoint(...args));
    return {
      start: () => transport.start(),
      setMembership: (membership) => transport.setMembership(membership),
      addSeeds: () => {},
      send: (message) => transport.send(message),
      isConnected: (peer) => transport.isConnected(peer),
      silenceMs: (peer) => transport.silenceMs(peer),
      close: () => transport.close(),
      fetchCheckpoint: fetch,
    };
  };
  return inProcess({ crc32c, createTransport: create });
}

async function withLaggard() {
  const cluster = await started(3);
  const leader = await cluster.leader();
  const [lagging] = rest(cluster, leader);
  assert.ok(lagging);
  await cluster.kill(lagging);
  // Large images, so that a transfer takes several parts of 1 MiB.
  for (const node of cluster.running) node.machine.imagePaddingBytes = 3 * 1024 * 1024;
  const words = await fillUntilTrimmed(cluster, leader);
  // No newer checkpoint may appear while a test observes the transfer.
  await until("the leader's newest checkpoint is the last for now", () => {
    const newest = Math.max(0, ...checkpointsOf(leader).map((name) => indexOfName(name) ?? 0));
    const isTrimmed = countOf(leader, "trimmed") > 0;
    return (isTrimmed && newest + 130 > (leader.journal?.status().appliedIndex ?? 0)) || undefined;
  });
  return { cluster, leader, lagging, words };
}

/**
 * @returns null when another checkpoint was offered after the restart, because a busy machine
 * caused another election
 */
async function offsetAfterCut(): Promise<number | null> {
  const { cluster, lagging, words } = await withLaggard();
  const asked: { readonly index: number; readonly offsetBytes: number }[] = [];
  let partsLeft = 2;
  const cut = fetching((fetch) => async (peer, position, offsetBytes, lengthBytes) => {
    asked.push({ index: position.index, offsetBytes });
    if (partsLeft === 0) throw new RockpoolError("UNAVAILABLE", "cut");
    partsLeft -= 1;
    return await fetch(peer, position, offsetBytes, lengthBytes);
  });
  await cluster.start(lagging, cut);
  await until("it was cut", () => countOf(lagging, "fetchFailed") > 0 || undefined);
  await cluster.kill(lagging);
  const before = asked.splice(0);
  partsLeft = 100;
  await cluster.start(lagging, cut);
  await cluster.settled(words);
  await cluster.stop();
  const [first, second] = before;
  const [resumed] = asked;
  if (first === undefined || second === undefined || resumed === undefined) return null;
  if (second.index !== first.index || resumed.index !== first.index) return null;
  assert.deepEqual([first.offsetBytes, second.offsetBytes], [0, 1024 * 1024]);
  return resumed.offsetBytes;
}

test("an interrupted transfer continues from the same place, even after a restart", async () => {
  // The usual time limit. On a constantly busy machine, more attempts would not help.
  const untilMs = Date.now() + 60_000;
  let offset: number | null = null;
  while (offset === null && Date.now() < untilMs) offset = await offsetAfterCut();
  assert.equal(offset, 2 * 1024 * 1024);
});

test("a checkpoint that arrives damaged is refused and fetched again", async () => {
  const { cluster, lagging, words } = await withLaggard();
  let count = 0;
  const damaging = fetching((fetch) => async (peer, position, offsetBytes, lengthBytes) => {
    const chunk = await fetch(peer, position, offsetBytes, lengthBytes);
    count += 1;
    if (count === 2) chunk.bytes[7] = (chunk.bytes[7] ?? 0) ^ 1;
    return chunk;
  });
  await cluster.start(lagging, damaging);
  await cluster.settled(words);
  assert.equal(countOf(lagging, "checkpointDamaged"), 1);
  assert.equal(lagging.machine.installCount, 1);
  await cluster.stop();
});

test("a checkpoint without room on the disk is reported, and made later", async () => {
  const cluster = await Cluster.started(1);
  const node = await cluster.leader();
  await cluster.propose("one");
  node.machine.imageFault = "ENOSPC";
  const refused = node.journal?.checkpoint() ?? Promise.reject(new Error("no journal"));
  await assert.rejects(refused, (error) => isRockpoolError(error, "RESOURCE_EXHAUSTED"));
  assert.equal(countOf(node, "checkpointFailed"), 1);
  assert.equal(await cluster.propose("two"), "done two");
  node.machine.imageFault = null;
  const position = await node.journal?.checkpoint();
  assert.equal(position?.index, node.journal?.status().appliedIndex);
  assert.equal(checkpointsOf(node).length, 1);
  await cluster.stop();
});

test("a log that is damaged where it was acknowledged is repaired from the others", async () => {
  const cluster = await Cluster.started(3);
  const leader = await cluster.leader();
  const [victim, other] = rest(cluster, leader);
  assert.ok(victim && other);
  const words = await fill(cluster, 60);
  await cluster.settled(words);
  for (const node of [victim, other]) {
    await node.journal?.close();
    node.journal = null;
  }
  // Damages an entry in the middle of the log. The state, which would cover it, is lost, too.
  const path = join(victim.folder, "wal-0000000000000001");
  const bytes = readFileSync(path);
  const at = bytes.indexOf(words[20]?.slice(0, 300) ?? "");
  assert.ok(at > 0);
  bytes.fill(0xee, at, at + 300);
  writeFileSync(path, bytes);
  victim.machine = new Memory();
  // Without the leader, the remaining two must not elect the one that lacks acknowledged entries.
  await cluster.kill(leader);
  await cluster.start(victim);
  const found = victim.events.find((event) => event.kind === "damageFound");
  assert.ok(found?.kind === "damageFound" && found.verdict === "promised");
  await cluster.start(other);
  await cluster.settled(words);
  await until("it is repaired", () => countOf(victim, "repaired") > 0 || undefined);
  assert.deepEqual(victim.machine.words(), other.machine.words());
  const repairing = victim.events.find((event) => event.kind === "repairing");
  assert.ok(repairing?.kind === "repairing" && repairing.fromAddress === other.address);
  await cluster.propose("after");
  await cluster.stop();
});

test("a single master makes a checkpoint before it drops a damaged log, so that a power cut loses nothing", async () => {
  const cluster = await Cluster.make(1);
  const [node] = cluster.nodes;
  assert.ok(node);
  await cluster.start(node);
  const words = await fill(cluster, 150);
  await cluster.kill(node);
  const first = join(node.folder, "wal-0000000000000001");
  const bytes = readFileSync(first);
  bytes.fill(0x55, 100_000, 100_064);
  writeFileSync(first, bytes);
  // Without space for the checkpoint, nothing is dropped.
  node.machine.imageFault = "ENOSPC";
  await assert.rejects(cluster.start(node), (error) => {
    assert.ok(isRockpoolError(error, "RESOURCE_EXHAUSTED"), String(error));
    assert.match(error.remedy, /Make room/);
    return true;
  });
  assert.equal(countOf(node, "damageFound"), 0);
  node.machine.imageFault = null;
  await cluster.start(node);
  assert.equal(countOf(node, "damageFound"), 1);
  await cluster.kill(node);
  node.machine = new Memory();
  await cluster.start(node);
  await cluster.settled(words);
  await cluster.stop();
});

test("a checkpoint of another build is reported with a remedy, and the master goes on without it", async () => {
  const { cluster, lagging, words } = await withLaggard();
  const refusal = new RockpoolError("FAILED_PRECONDITION", "of version 99", "Start that build");
  lagging.machine.installFault = refusal;
  await cluster.start(lagging);
  const told = await until("it says so", () =>
    lagging.events.find(
      (event) => event.kind === "fetchFailed" && event.message === refusal.message,
    ),
  );
  assert.ok(told.kind === "fetchFailed" && told.remedy === refusal.remedy);
  assert.equal(countOf(lagging, "fatal"), 0);
  // The checkpoint is in the master's folder now. At the next start its log suffices, since that
  // begins earlier.
  await cluster.kill(lagging);
  await cluster.start(lagging);
  assert.equal(countOf(lagging, "fatal"), 0);
  await cluster.kill(lagging);
  lagging.machine.installFault = null;
  await cluster.start(lagging);
  await cluster.settled(words);
  // If the state must be rebuilt and nothing else is there, the master refuses to start, and names
  // the build that it needs.
  await cluster.kill(lagging);
  lagging.machine = new Memory();
  lagging.machine.installFault = refusal;
  await assert.rejects(cluster.start(lagging), (error) => {
    assert.ok(isRockpoolError(error, "FAILED_PRECONDITION"), String(error));
    assert.equal(error.remedy, refusal.remedy);
    return true;
  });
  await cluster.stop();
});

test("entries that were dropped for an image that failed are sent again", async () => {
  const { cluster, lagging, words } = await withLaggard();
  lagging.machine.installFault = new RockpoolError("UNAVAILABLE", "not now");
  await cluster.start(lagging);
  await until("it failed", () => countOf(lagging, "fetchFailed") > 0 || undefined);
  lagging.machine.installFault = null;
  await cluster.settled(words);
  assert.equal(countOf(lagging, "fatal"), 0);
  await cluster.stop();
});

test("a partly fetched checkpoint is removed when the log has no room", async () => {
  const cluster = await Cluster.make(1);
  const [node] = cluster.nodes;
  assert.ok(node);
  const fault: Fault = { code: null };
  await cluster.start(node, inProcess({ crc32c, fileSystem: faulty(fault) }));
  await cluster.propose("before");
  const incoming = join(node.folder, "checkpoint-0000000000000050-00000000000000ff.incoming");
  writeFileSync(incoming, "so far");
  fault.code = "ENOSPC";
  fault.freeBytes = 0;
  const refused = node.journal?.propose(new Uint8Array(10)) ?? Promise.resolve("");
  await assert.rejects(refused, (error) => isRockpoolError(error, "RESOURCE_EXHAUSTED"));
  await until("it is dropped", () => !existsSync(incoming) || undefined);
  fault.code = null;
  fault.freeBytes = 1e9;
  await until("it is writable", () => countOf(node, "writableAgain") > 0 || undefined);
  assert.equal(await cluster.propose("after"), "done after");
  await cluster.stop();
});
