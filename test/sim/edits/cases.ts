/**
 * Appends and patches with real masters, workers and client. Time is virtual.
 * @module
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { isRockpoolError } from "../../../src/base/common/errors.ts";
import { WRITE_TYPES } from "../../../src/client/file_status.ts";
import type { FileStatus, FileSystem } from "../../../src/client/file_system.ts";
import type { SimRandom } from "../random.ts";
import type { SimulatedCluster } from "../system/cluster.ts";
import { ABSENT } from "../system/contract/content.ts";
import { machine } from "../system/machine/machine.ts";
import { Bucket } from "../system/stores/bucket.ts";
import { until, untilUncached } from "./until.ts";

export type Case = (cluster: SimulatedCluster, random: SimRandom) => Promise<void>;

const BLOCK_BYTES = 100_000;
const WRITE_BACK = { writeType: "ASYNC_THROUGH" } as const;

const read = async (files: FileSystem, path: string) => Buffer.from(await files.readFile(path));
const readAs = (files: FileSystem, old: FileStatus) =>
  files.openKnown(old).readAt(0, old.lengthBytes);

function assertBytes(actual: Uint8Array, expected: Buffer, what: string): void {
  assert.ok(expected.equals(actual), `${what}: other bytes (${actual.length}, ${expected.length})`);
}

/** Reads the store's file, by evicting all that the cluster has of it. */
async function stored(files: FileSystem, path: string): Promise<Buffer> {
  await files.delete(path, { isAlluxioOnly: true, isUnchecked: true });
  return read(files, path);
}

/** Counts the bytes that workers write into blocks, and the traffic of the bucket. */
async function costOf({ store }: SimulatedCluster, work: () => Promise<unknown>) {
  assert.ok(store instanceof Bucket);
  const cost = { writtenBytes: 0, fetchedBytes: 0, uploads: 0 };
  const [{ writeSync }, { execute }] = [fs, store];
  fs.writeSync = (...values: unknown[]) => {
    const count: number = Reflect.apply(writeSync, fs, values);
    const isBlock = fs.readlinkSync(`/proc/self/fd/${values[0]}`).includes("/temp/");
    if (isBlock && machine().current.name.startsWith("worker")) cost.writtenBytes += count;
    return count;
  };
  store.execute = (command, input) => {
    const output: { ContentLength?: number } = execute.call(store, command, input);
    if (command === "GetObject") cost.fetchedBytes += output.ContentLength ?? 0;
    const isProbe = String(input.Key).includes(".probe."); // a leader tests conditions once
    if (command === "PutObject" && !isProbe) cost.uploads += 1;
    return output;
  };
  await work().finally(() => {
    fs.writeSync = writeSync;
    store.execute = execute;
  });
  return cost;
}

const editsCostTheirBlocks: Case = async (cluster) => {
  const files = await cluster.connect(WRITE_BACK);
  const old = randomBytes(5.7 * BLOCK_BYTES);
  await files.writeFile("/f", old, { writeType: "THROUGH", blockSizeBytes: BLOCK_BYTES });
  const costs = async (work: () => Promise<unknown>, writtenBytes: number, fetchedBytes: number) =>
    assert.deepEqual(await costOf(cluster, work), { writtenBytes, fetchedBytes, uploads: 0 });
  const append = () => files.appendFile("/f", "line\n");
  await costs(append, 70_005, 70_000);
  await costs(() => Promise.all(Array.from({ length: 10 }, append)), 50, 0);
  const usedBytes = (await files.workers()).reduce((sum, worker) => sum + worker.usedBytes, 0);
  assert.ok(usedBytes <= 2 * 70_055, `former tails are freed at once: ${usedBytes}`);
  const patch = () => files.patchFile("/f", { writes: [{ offsetBytes: 250_000, content: "x" }] });
  await costs(patch, BLOCK_BYTES, BLOCK_BYTES);
  await costs(patch, BLOCK_BYTES, 0);
  const persisting = await costOf(cluster, () =>
    until(async () => (await files.getStatus("/f")).persistence === "PERSISTED"),
  );
  assert.deepEqual(persisting, { writtenBytes: 0, fetchedBytes: 4 * BLOCK_BYTES, uploads: 1 });
  await costs(append, 5, 0);
  await costs(() => files.patchFile("/f", { lengthBytes: 3 * BLOCK_BYTES }), 0, 0);
  await files.appendFile("/f", "end", { writeType: "CACHE_THROUGH" });
  old.write("x", 250_000);
  const expected = Buffer.concat([old.subarray(0, 3 * BLOCK_BYTES), Buffer.from("end")]);
  assertBytes(await stored(files, "/f"), expected, "the store");
};

const growingFileIsPersisted: Case = async (cluster) => {
  const files = await cluster.connect(WRITE_BACK);
  const { status: first } = await files.appendFile("/log", "0\n");
  const { uploads } = await costOf(cluster, async () => {
    for (let line = 1; line < 100; line++)
      await Promise.all([files.appendFile(first, `${line}\n`), sleep(100)]);
  });
  assert.ok(uploads >= 2 && uploads <= 5, `${uploads} uploads`);
  assertBytes(await readAs(files, first), Buffer.from("0\n"), "the first revision");
  assert.match(String(await stored(files, "/log")), /^0\n1\n.*\n50\n/s);
};

const conditionsAndLimitsHold: Case = async ({ auditor: files }) => {
  await files.writeFile("/d/f", "abc", { writeType: "MUST_CACHE", replicationMin: 2 });
  const before = await files.getStatus("/d/f");
  const options = { ifRevision: before.revision, writeType: "MUST_CACHE" } as const;
  const { status } = await files.appendFile(before, "d", options);
  assert.deepEqual([status.persistence, status.blocks[0]?.locations.length], ["NOT_PERSISTED", 2]);
  await assert.rejects(files.patchFile(before, { lengthBytes: 0 }, options), { status: "ABORTED" });
  await assert.rejects(files.delete("/d/f", { ifUnchanged: before }), { status: "ABORTED" });
  await files.quotas.set({ path: "/d" }, { bytesMax: 5 });
  await until(async () => (await files.quotas.at("/d")).isCounted);
  await assert.rejects(files.appendFile("/d/f", "ef"), { reason: "QUOTA_EXCEEDED" });
  const broken = { lengthBytes: 1, read: () => Promise.reject(new Error("unreadable")) };
  await assert.rejects(files.appendFile("/d/f", broken), /unreadable/);
  const writes = [0, 1].map((offsetBytes) => ({ offsetBytes, content: "xx" }));
  for (const patch of [{ writes }, { lengthBytes: -1 }, { lengthBytes: 2 ** 50 }])
    await assert.rejects(files.patchFile("/d/f", patch), { status: "INVALID_ARGUMENT" });
  await assert.rejects(files.appendFile("/d", "x"), { status: "INVALID_ARGUMENT" });
  await assert.rejects(files.patchFile("/none", {}), { status: "NOT_FOUND" });
  const slow = { lengthBytes: 1, read: () => sleep(8000).then(() => Buffer.from("e")) };
  const last = await files.appendFile("/d/f", slow);
  assert.equal(String(await read(files, "/d/f")), "abcde");
  await files.delete("/d/f", { ifUnchanged: last.status });
  await assert.rejects(files.appendFile(before, "x"), { status: "NOT_FOUND" });
};

/** The open's first read of the store is held up until the file is renamed and overwritten. */
const openKeepsToItsName: Case = async (cluster) => {
  const files = cluster.auditor;
  await files.writeFile("/a", "old", { writeType: "THROUGH" });
  const faults = [{ kind: "slowRequest", on: "request", nth: 1, durationMs: 900 }] as const;
  cluster.injectFaults({ salt: 1, given: {}, tasks: [], faults });
  const reading = cluster.perform("mount1", { kind: "read", path: "/a" });
  await until(async () => cluster.hasStruck);
  await files.rename("/a", "/b");
  await files.writeFile("/b", "new", { isOverwrite: true, writeType: "CACHE_THROUGH" });
  assert.deepEqual(await reading, { outcome: "ok", seen: [ABSENT] });
};

export const FIXED_CASES = [
  editsCostTheirBlocks,
  growingFileIsPersisted,
  conditionsAndLimitsHold,
  openKeepsToItsName,
];

/** A file, and all contents that it has had. */
class EditedFile {
  path = "/f";
  bytes: Buffer;
  readonly past: { status: FileStatus; bytes: Buffer; isPatchedSince: boolean }[] = [];
  readonly #files: FileSystem;
  readonly #random: SimRandom;

  constructor(files: FileSystem, random: SimRandom) {
    this.#files = files;
    this.#random = random;
    this.bytes = randomBytes(this.#position());
  }

  /** Often at the boundary of a block. */
  #position(): number {
    return this.#random.chance(0.3) ? 100 * this.#random.below(8) : this.#random.below(800);
  }

  async append(): Promise<void> {
    const content = randomBytes(Math.floor(this.#random.skewed(1, 300)));
    const writeType = this.#random.chance(0.8) ? "ASYNC_THROUGH" : this.#random.pick(WRITE_TYPES);
    const { offsetBytes } = await this.#files.appendFile(this.path, content, { writeType });
    assert.equal(offsetBytes, this.bytes.length);
    this.bytes = Buffer.concat([this.bytes, content]);
  }

  async patch(): Promise<void> {
    const sometimes = () => (this.#random.chance(0.2) ? this.#position() : undefined);
    const [truncateBytes, lengthBytes] = [sometimes(), sometimes()];
    const next = Buffer.alloc(this.bytes.length + 3000);
    let endBytes = this.bytes.copy(next, 0, 0, truncateBytes);
    const writes = [];
    for (let left = this.#random.below(3), at = 0; left > 0; left--) {
      const write = {
        offsetBytes: at + this.#position(),
        content: randomBytes(1 + this.#random.below(150)),
      };
      at = write.offsetBytes + write.content.copy(next, write.offsetBytes);
      endBytes = Math.max(endBytes, at);
      writes.unshift(write);
    }
    const options = this.#random.chance(0.7) ? WRITE_BACK : {};
    await this.#files.patchFile(this.path, { truncateBytes, lengthBytes, writes }, options);
    this.bytes = next.subarray(0, lengthBytes ?? endBytes);
    for (const old of this.past) old.isPatchedSince = true;
  }

  async free(): Promise<void> {
    await this.#files.getStatus(this.path, { awaitsPersist: true });
    await this.#files.free(this.path);
    await untilUncached(this.#files, this.path);
  }

  /** The next edits meet a persist under way. */
  async persist(): Promise<void> {
    await this.#files.persist(this.path);
    await sleep(this.#random.below(200));
  }

  async renameOver(): Promise<void> {
    await this.#files.writeFile(`${this.path}x`, "other", { writeType: "THROUGH" });
    await this.#files.rename(this.path, `${this.path}x`, { isOverwrite: true });
    this.path += "x";
  }

  async read(): Promise<void> {
    assertBytes(await read(this.#files, this.path), this.bytes, "the file");
  }

  async readOld(): Promise<void> {
    const { status, bytes, isPatchedSince } = this.#random.pick(this.past.slice(-8));
    try {
      assertBytes(await readAs(this.#files, status), bytes, `revision ${status.revision}`);
    } catch (error) {
      if (!isPatchedSince || !isRockpoolError(error, "OUT_OF_RANGE")) throw error;
    }
  }
}

const OFTEN = ["append", "append", "patch", "readOld"] as const;
const STEPS = [...OFTEN, ...OFTEN, "free", "persist", "renameOver", "read"] as const;

export const randomEdits: Case = async (cluster, random) => {
  const files = cluster.auditor;
  const file = new EditedFile(files, random);
  const writeType = random.pick(["THROUGH", "ASYNC_THROUGH"] as const);
  await files.writeFile(file.path, file.bytes, { writeType, blockSizeBytes: 100 });
  for (let left = 60; left > 0; left--) {
    const status = await files.getStatus(file.path);
    file.past.push({ status, bytes: file.bytes, isPatchedSince: false });
    const step = random.pick(STEPS);
    cluster.note(`STEP ${step} at revision ${status.revision}`);
    await file[step]();
  }
  await file.free();
  await until(async () => (await files.workers()).every(({ usedBytes }) => usedBytes === 0));
  await file.read();
  assertBytes(await stored(files, file.path), file.bytes, "the store");
};

const FAULTS = ["killLeader", "resetLeader", "pauseLeader", "killWorker", "outage"] as const;

export const appendsUnderFaults: Case = async (cluster, random) => {
  const files = cluster.auditor;
  await files.writeFile("/log", "", { blockSizeBytes: 100 });
  const expected = Buffer.alloc(FAULTS.length * 3 * 4 * 7);
  const seen: Buffer[] = [];
  const appender = async (name: string) => {
    for (let count = 0; count < 4; count++) {
      const line = `${name}: ${count}.\n`;
      expected.write(line, (await files.appendFile("/log", line)).offsetBytes);
      if (random.chance(0.3)) seen.push(await read(files, "/log"));
    }
  };
  for (const [round, kind] of random.shuffled(FAULTS).entries()) {
    const fault = { kind, on: "ms", nth: 1 + random.below(30), durationMs: 2500 } as const;
    cluster.injectFaults({ salt: random.below(1000), given: {}, tasks: [], faults: [fault] });
    await Promise.all(["a", "b", "c"].map((name) => appender(name + round)));
    assert.deepEqual((await cluster.heal()).faults, [kind]);
  }
  for (const prefix of seen) assertBytes(prefix, expected.subarray(0, prefix.length), "a follower");
  await files.getStatus("/log", { awaitsPersist: true });
  assertBytes(await stored(files, "/log"), expected, "the store");
};
