/**
 * Owners change their own files in shared directories, through the masters and in the store, while
 * readers look them up and list them. The store and the journal take random times. A seed
 * determines a run exactly: `ROCKPOOL_LOOKUP_SEED=17` runs one, `ROCKPOOL_LOOKUP_SEEDS=5000` that
 * many.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { isRockpoolError } from "../../../base/common/errors.ts";
import { SeededRandom } from "../../../consensus/raft/testing.ts";
import type { Call } from "../../model/api.ts";
import { READ } from "../../model/permissions.ts";
import {
  at,
  CREATE_FILE,
  createMasterFixture,
  LIST,
  STATUS,
} from "../../namespace/master_fixture.ts";
import { fingerprintOf, SlowStore } from "../slow_store_fixture.ts";
import { COMPLETE, root } from "../ufs_fixture.ts";

const SEEDS = Number(process.env["ROCKPOOL_LOOKUP_SEEDS"] ?? 20);
const ONLY_SEED = process.env["ROCKPOOL_LOOKUP_SEED"];
const OWNED = [["/d/a"], ["/d/b"], ["/d/c", "/e/c"]];
const STEPS = 15;
const CHANGES = ["through", "cache", "async", "remove", "rename", "drop", "put", "delete"] as const;
type Change = (typeof CHANGES)[number];

const now: Call = { ...root, syncIntervalMs: 0 };
const OPEN = { ...STATUS, accessBits: READ };
const WRITE = { ...CREATE_FILE, blockSizeBytes: 1e6, isOverwrite: true };

/** The true state of a path. It is replaced as a whole, so a reader can tell that it has lasted. */
type Truth = {
  /** Each version has another length; null: there is no file. */
  readonly lengthBytes: number | null;
  readonly isStored: boolean;
  /** The calls that must show it. */
  readonly holdsFor: "none" | "interval 0" | "all";
};
const NO_FILE: Truth = { lengthBytes: null, isStored: false, holdsFor: "all" };

class Run {
  readonly #random: SeededRandom;
  readonly #store = new SlowStore(["/d", "/e"]);
  readonly #master = createMasterFixture({ ufs: this.#store, rootUfsUri: "/" });
  readonly #truths = new Map<string, Truth>();
  readonly #history: string[] = [];
  #versionCount = 0;
  #isOver = false;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
    const slowMs = this.#pick([10, 30, 100]);
    this.#store.before = () => this.#pause(3);
    this.#store.after = () => this.#pause(this.#pick([3, 3, 3, slowMs]));
    this.#commitInBatches(this.#pick([1, 4, 12]));
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[this.#random.below(choices.length)] ?? assert.fail("no choice");
  }

  #some<T>(choices: readonly T[]): T[] {
    return choices.filter(() => this.#random.chance(0.5));
  }

  #pause(limitMs: number): Promise<void> {
    const delayMs = this.#random.below(limitMs);
    return new Promise((resolve) => void this.#master.world.timers.after(delayMs, resolve));
  }

  #commitInBatches(limitMs: number): void {
    const { journal } = this.#master;
    const commit = journal.propose.bind(journal);
    let batch: Promise<void> | null = null;
    journal.propose = (payload) => {
      batch ??= this.#pause(limitMs).then(() => {
        batch = null;
      });
      return batch.then(() => commit(payload));
    };
  }

  #truthAt(path: string): Truth {
    return this.#truths.get(path) ?? NO_FILE;
  }

  #judge(call: Call, what: string, path: string, before: Truth, found: number | null): void {
    const holds = before.holdsFor === "all" || (before.holdsFor === "interval 0" && call === now);
    if (!holds || before !== this.#truthAt(path) || found === before.lengthBytes) return;
    const changes = this.#history.filter((line) => line.includes(path)).slice(-4);
    assert.fail(
      `${what} with the interval ${call.syncIntervalMs ?? -1} shows ${path} as ${found}, ` +
        `not ${before.lengthBytes}, after ${changes.join(", ")}`,
    );
  }

  async #lookUp(call: Call, path: string): Promise<void> {
    const before = this.#truthAt(path);
    const info = await this.#master.fileSystem.getStatus(call, at(path), OPEN).catch((error) => {
      if (!isRockpoolError(error, "NOT_FOUND")) throw error;
    });
    this.#judge(call, "a lookup", path, before, info?.lengthBytes ?? null);
  }

  async #list(call: Call, directory: string): Promise<void> {
    const truths = [...this.#truths].filter(([path]) => path.startsWith(directory));
    const found = new Map<string, number>();
    for await (const batch of this.#master.fileSystem.listStatus(call, at(directory), LIST))
      for (const { path, lengthBytes } of batch) found.set(path, lengthBytes);
    for (const [path, before] of truths)
      this.#judge(call, "a listing", path, before, found.get(path) ?? null);
  }

  async #write(how: "through" | "cache" | "async", path: string, lengthBytes: number) {
    const { fileSystem, blockNamespace, persistQueue, state } = this.#master;
    const ufsFingerprint = fingerprintOf(lengthBytes);
    const isAsyncPersist = how === "async";
    const isThrough = how === "through";
    const { ufsPath } = await fileSystem.createFile(root, at(path), {
      ...WRITE,
      isThrough,
      isAsyncPersist,
    });
    if (isThrough) {
      this.#store.files.set(ufsPath, lengthBytes);
      const stored = { ufsLengthBytes: lengthBytes, contentHash: ufsFingerprint };
      await fileSystem.completeFile(root, at(path), { ...COMPLETE, ...stored });
      return;
    }
    await blockNamespace.commitBlock(await fileSystem.newBlockId(root, at(path)), lengthBytes);
    await fileSystem.completeFile(root, at(path), { ...COMPLETE, isAsyncPersist });
    if (!isAsyncPersist) return;
    await this.#pause(8);
    const { fileId, tempUfsPath } =
      persistQueue.pending(100, null).find((task) => state.view.pathOf(task.fileId) === path) ??
      assert.fail(`${path} does not wait`);
    this.#store.files.set(tempUfsPath, lengthBytes);
    await persistQueue.persisted(fileId, { lengthBytes, ufsFingerprint, tempUfsPath });
  }

  /** Changes a file in the store, and makes the masters know that. */
  async #changeInStore(path: string, lengthBytes: number | null): Promise<Truth> {
    if (lengthBytes === null) this.#store.files.delete(path);
    else this.#store.files.set(path, lengthBytes);
    const truth = { lengthBytes, isStored: lengthBytes !== null };
    this.#truths.set(path, { ...truth, holdsFor: "interval 0" });
    await this.#pick([() => this.#lookUp(now, path), () => this.#pause(20)])();
    await this.#lookUp(now, path);
    return { ...truth, holdsFor: "all" };
  }

  /** @returns what is true of `path` afterwards */
  async #change(change: Change, path: string, to: string): Promise<Truth> {
    const { fileSystem } = this.#master;
    const before = this.#truthAt(path);
    const isThere = before.lengthBytes !== null;
    const lengthBytes = ++this.#versionCount;
    const begin = (...paths: string[]) => {
      this.#history.push(`${change} ${paths.join(" ")} (${lengthBytes})`);
      for (const one of paths) this.#truths.set(one, { ...NO_FILE, holdsFor: "none" });
    };
    switch (change) {
      case "remove":
      case "drop": {
        if (!isThere) return before;
        begin(path);
        const isAlluxioOnly = change === "drop";
        await fileSystem.remove(root, at(path), { isRecursive: false, isAlluxioOnly });
        return { ...(isAlluxioOnly && before.isStored ? before : NO_FILE) };
      }
      case "rename":
        if (!isThere || to === path) return before;
        begin(path, to);
        await fileSystem.rename(root, at(path), at(to), { isOverwrite: true });
        this.#truths.set(to, { ...before });
        return { ...NO_FILE };
      case "put":
      case "delete":
        if (isThere && !before.isStored) return before;
        begin(path);
        return this.#changeInStore(path, change === "put" ? lengthBytes : null);
      default:
        begin(path);
        await this.#write(change, path, lengthBytes);
        return { lengthBytes, isStored: change !== "cache", holdsFor: "all" };
    }
  }

  async #own(paths: readonly string[], changes: readonly Change[]): Promise<void> {
    for (const path of paths) this.#truths.set(path, { ...NO_FILE });
    for (let step = 0; step < STEPS; step++) {
      const path = this.#pick(paths);
      this.#truths.set(path, await this.#change(this.#pick(changes), path, this.#pick(paths)));
      await this.#pause(this.#pick([1, 1, 1, 40]));
      for (const one of paths) {
        const { isStored, lengthBytes } = this.#truthAt(one);
        assert.equal(this.#store.files.get(one), isStored ? lengthBytes : undefined, one);
      }
    }
  }

  async #keepReading(read: () => Promise<void>): Promise<void> {
    while (!this.#isOver) {
      await read();
      await this.#pause(20);
    }
  }

  async #work(): Promise<void> {
    // Each run has its own mixture, so that some have only a few kinds of changes and readers.
    const changes = [...this.#some(CHANGES), "put", "drop"] as const;
    const owners = OWNED.map((paths) => this.#own(paths, changes));
    const paths = [...this.#truths.keys()];
    const lookUp = (call: Call) => () => this.#lookUp(call, this.#pick(paths));
    const list = (call: Call) => () => this.#list(call, this.#pick(["/d", "/d", "/e"]));
    const calls = [root, root, now, now];
    const reads = this.#some([...calls.map(lookUp), ...calls.map(lookUp), list(root), list(now)]);
    const changed = Promise.all(owners).then(() => {
      this.#isOver = true;
    });
    await Promise.all([changed, ...reads.map((read) => this.#keepReading(read))]);
    for (const directory of ["/d", "/e"]) await this.#list(root, directory);
  }

  async run(): Promise<void> {
    let hasEnded = false;
    const end = () => {
      hasEnded = true;
    };
    const work = this.#work();
    work.then(end, end);
    while (!hasEnded) {
      await new Promise(setImmediate);
      this.#master.world.pass(1);
    }
    await work;
  }
}

test("lookups and listings show what was true during the whole call", async () => {
  const seeds = ONLY_SEED === undefined ? Array(SEEDS).keys() : [Number(ONLY_SEED)];
  for (const seed of seeds)
    await new Run(seed).run().catch((cause: unknown) => {
      throw new Error(`ROCKPOOL_LOOKUP_SEED=${seed}: ${cause}`, { cause });
    });
});
