import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { isRockpoolError } from "../../base/common/errors.ts";
import type { Path } from "../../base/common/path.ts";
import type { KeyValueStore } from "../../base/kv/kv.ts";
import { openLmdb } from "../../base/kv/lmdb_kv.ts";
import { nodeWorld } from "../../base/world/node_world.ts";
import type { JournalEvent } from "../../consensus/journal/api/journal_protocol.ts";
import { crc32c, freePort, until } from "../../consensus/journal/journal_fixture.ts";
import { ReplicatedJournal } from "../../consensus/journal/replicated_journal.ts";
import { inProcess } from "../../consensus/journal/thread_port.ts";
import { formatJournal } from "../../consensus/journal/tools/journal_format.ts";
import { digestText } from "../backup/backup_file.ts";
import { stateDigest } from "../backup/state_digest.ts";
import { type Command, encodeEntry } from "../model/command.ts";
import { STORE_SCHEMA_VERSION } from "../model/inode.ts";
import { CREATE_FILE } from "../namespace/master_fixture.ts";
import type { ApplyResult } from "./apply.ts";
import { INITIALIZE } from "./state_fixture.ts";
import { createMasterState, type MasterState } from "./state_machine.ts";

const root = mkdtempSync(join(tmpdir(), "rockpool-raft-state-"));
const world = nodeWorld();
const running = new Set<Master>();
after(async () => {
  for (const master of running) await master.stop();
  rmSync(root, { recursive: true, force: true });
});

/**
 * The journal and state of a master, connected as in production, without the services for clients.
 */
class Master {
  readonly address: string;
  readonly journalFolder = mkdtempSync(join(root, "journal-"));
  readonly storeFolder = mkdtempSync(join(root, "store-"));
  readonly events: JournalEvent[] = [];
  discardReason: string | null = null;
  #opened: {
    store: KeyValueStore;
    state: MasterState;
    journal: ReplicatedJournal<ApplyResult>;
  } | null = null;

  constructor(address: string) {
    this.address = address;
  }

  get state(): MasterState {
    assert.ok(this.#opened !== null);
    return this.#opened.state;
  }

  get journal(): ReplicatedJournal<ApplyResult> {
    assert.ok(this.#opened !== null);
    return this.#opened.journal;
  }

  get storeFile(): string {
    return join(this.storeFolder, "store.mdb");
  }

  async start(addresses: readonly string[]): Promise<void> {
    const { address } = this;
    const { store, discardReason } = openLmdb(this.storeFolder, {
      schemaVersion: STORE_SCHEMA_VERSION,
    });
    this.discardReason = discardReason;
    const state = createMasterState({ store, onBlocksRemoved: () => {} });
    const journal = new ReplicatedJournal<ApplyResult>({
      folder: this.journalFolder,
      address,
      addresses,
      bindHost: "127.0.0.1",
      bindPort: Number(address.split(":")[1]),
      stateMachine: state.stateMachine,
      world,
      connect: inProcess({ crc32c }),
      onEvent: (event) => this.events.push(event),
      segmentBytes: 64 * 1024,
      checkpointEntries: 100,
    });
    this.#opened = { store, state, journal };
    running.add(this);
    await journal.start();
  }

  /** Simulates a crash, as far as that is possible within one process. */
  async stop(): Promise<void> {
    const opened = this.#opened;
    this.#opened = null;
    running.delete(this);
    await opened?.journal.abandon();
    await opened?.store.close();
  }

  countOf(kind: JournalEvent["kind"]): number {
    return this.events.filter((event) => event.kind === kind).length;
  }
}

class Cluster {
  readonly masters: Master[] = [];
  #number = 0;

  static async started(size: number): Promise<Cluster> {
    const cluster = new Cluster();
    const ports = new Set<number>();
    while (ports.size < size) ports.add(await freePort());
    for (const port of ports) cluster.masters.push(new Master(`127.0.0.1:${port}`));
    for (const { address, journalFolder } of cluster.masters)
      await formatJournal(journalFolder, {
        ...{ address, addresses: cluster.addresses, crc32c, nowMs: 1 },
        segmentBytes: 64 * 1024,
      });
    await Promise.all(cluster.masters.map((master) => cluster.start(master)));
    await cluster.run(INITIALIZE);
    return cluster;
  }

  get addresses(): string[] {
    return this.masters.map(({ address }) => address);
  }

  start(master: Master): Promise<void> {
    return master.start(this.addresses);
  }

  /** Retries with every leader until it succeeds; the operation id prevents a second execution. */
  async run(command: Command, number = ++this.#number): Promise<ApplyResult> {
    const payload = encodeEntry({
      timeMs: 1000 + number,
      operationId: { high: 1n, low: BigInt(number) },
      principal: { user: "root", groups: ["root"], isSuperuser: true },
      command,
    });
    for (;;) {
      const leader = await until("somebody leads", () =>
        this.masters.find((master) => running.has(master) && master.journal.isServing()),
      );
      try {
        return await leader.journal.propose(payload);
      } catch (error) {
        if (!isRockpoolError(error, "UNAVAILABLE")) throw error;
      }
      await new Promise((resolve) => setImmediate(resolve));
    }
  }

  /** @returns the numbers of the operations */
  async createFiles(count: number): Promise<number[]> {
    const numbers = Array.from({ length: count }, () => ++this.#number);
    const results = await Promise.all(
      numbers.map((number) => this.run(createFile(`/d${number % 9}/f${number}`), number)),
    );
    for (const result of results) assert.ok(result.isOk);
    return numbers;
  }

  /** Creates files until these masters have made checkpoints and trimmed their logs. */
  async createUntilTrimmed(masters: readonly Master[]): Promise<number[]> {
    const numbers: number[] = [];
    while (!masters.every((master) => master.countOf("trimmed") > 0)) {
      assert.ok(numbers.length < 5000, "the logs are trimmed");
      numbers.push(...(await this.createFiles(150)));
      await Promise.all(masters.map(({ journal }) => journal.checkpoint()));
    }
    return numbers;
  }

  /** Waits until all masters have applied the same entries, and compares their states. */
  async digest(): Promise<string> {
    const indices = () => this.masters.map(({ state }) => state.stateMachine.position().index);
    await until("all have applied everything", () => {
      const last = Math.max(...this.masters.map(({ journal }) => journal.status().lastIndex));
      return indices().every((index) => index === last) || undefined;
    });
    const digests = await Promise.all(
      this.masters.map(async ({ state }) => {
        const { digest } = await stateDigest(state, world);
        return digestText(digest);
      }),
    );
    assert.equal(new Set(digests).size, 1, digests.join());
    return digests[0] ?? "";
  }
}

/** A command that is large enough for the log to get many segments. */
function createFile(path: string): Command {
  const xattr = { "user.filler": new Uint8Array(1000) };
  return { ...CREATE_FILE, kind: "createFile", path: path as Path, xattr };
}

test("a master that lost its metadata recovers from its checkpoint and the log after it", async () => {
  const cluster = await Cluster.started(1);
  const [master] = cluster.masters;
  assert.ok(master !== undefined);
  const numbers = await cluster.createUntilTrimmed([master]);
  const { index } = await master.journal.checkpoint();
  numbers.push(...(await cluster.createFiles(60)));
  const before = await cluster.digest();
  const first = await cluster.run(createFile("/once"), 1_000_000);
  const last = await cluster.digest();
  assert.notEqual(last, before);

  await master.stop();
  rmSync(master.storeFile);
  await cluster.start(master);
  assert.match(master.discardReason ?? "", /its file is missing/);
  assert.equal(await cluster.digest(), last);
  assert.ok(master.state.stateMachine.position().index > index);
  // A retry of the first operation gets its first answer.
  assert.deepEqual(await cluster.run(createFile("/once"), 1_000_000), first);
  assert.equal(await cluster.digest(), last);
  for (const number of numbers)
    assert.equal(master.state.view.walk(`/d${number % 9}/f${number}` as Path).missing.length, 0);
  await cluster.createFiles(10);

  // Metadata that a machine crash tore, or that was overwritten, is recovered in the same way.
  const torn = await cluster.digest();
  await master.stop();
  writeFileSync(master.storeFile, readFileSync(master.storeFile).fill(0, 0, 40_000));
  await cluster.start(master);
  assert.match(master.discardReason ?? "", /LMDB cannot open it/);
  assert.equal(await cluster.digest(), torn);
  await master.stop();
});

test("three masters become equal again after one loses its metadata and another has corrupt rows", async () => {
  const cluster = await Cluster.started(3);
  await cluster.createFiles(100);
  const [lost, rotten] = cluster.masters;
  assert.ok(lost !== undefined && rotten !== undefined);
  await lost.stop();
  rmSync(lost.storeFile);
  await cluster.createUntilTrimmed(cluster.masters.slice(1));
  await cluster.start(lost);
  await cluster.digest();

  await rotten.stop();
  const file = readFileSync(rotten.storeFile);
  // Corrupts every row with that name, in used and in old pages.
  const name = Buffer.from("f40");
  for (let from = file.indexOf(name); from > 0; from = file.indexOf(name, from + 1))
    file[from + 3] = (file[from + 3] ?? 0) ^ 0x01;
  writeFileSync(rotten.storeFile, file);
  await cluster.start(rotten);
  assert.match(rotten.discardReason ?? "", /damage was found in it/);
  await cluster.createFiles(20);
  await cluster.digest();
  for (const master of cluster.masters) {
    assert.deepEqual(master.countOf("fatal"), 0);
    assert.deepEqual(
      readdirSync(master.storeFolder).filter((name) => name.startsWith("incoming")),
      [],
    );
    await master.stop();
  }
});
