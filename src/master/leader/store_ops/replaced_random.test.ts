/** Random changes of a few files that are persisted later, with refusals and lost leaders. */
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import * as fc from "fast-check";
import { isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import { checkRows } from "../../commands/state_fixture.ts";
import type { Call, FileSystemMaster } from "../../model/api.ts";
import { at, until } from "../../namespace/master_fixture.ts";
import { createMaster, list, persistNext, REMOVE, root, writeAsync } from "../ufs_fixture.ts";

/** What users see at a path, and what its under store has there. */
type Known = { readonly text: string; readonly stored: string | null };

const place = fc.nat(2);
const steps = fc.array(
  fc.oneof(
    { weight: 4, arbitrary: fc.record({ kind: fc.constant("write" as const), place }) },
    {
      weight: 4,
      arbitrary: fc.record({
        kind: fc.constant("persist" as const),
        isRefused: fc.boolean(),
        isLost: fc.boolean(),
      }),
    },
    {
      weight: 3,
      arbitrary: fc.record({
        kind: fc.constant("rename" as const),
        place,
        to: place,
        isLost: fc.boolean(),
      }),
    },
    { weight: 1, arbitrary: fc.record({ kind: fc.constant("moveAll" as const) }) },
    {
      weight: 1,
      arbitrary: fc.record({
        kind: fc.constant("remove" as const),
        place,
        isLost: fc.boolean(),
      }),
    },
    { weight: 1, arbitrary: fc.record({ kind: fc.constant("giveUp" as const), place }) },
  ),
  { minLength: 3, maxLength: 25 },
);
type Step = typeof steps extends fc.Arbitrary<(infer S)[]> ? S : never;

class Run {
  #fixture = createMaster();
  readonly #files = new Map<string, Known>();
  #folder = "/d";
  #count = 0;

  async begin(): Promise<void> {
    for (const path of ["/d/a", "/d/b"]) {
      this.#fixture.put(path, "first");
      this.#files.set(path, { text: "first", stored: "first" });
    }
    await list(this.#fixture, "/", { isRecursive: true });
  }

  #pathOf(number: number): string {
    return [`${this.#folder}/a`, `${this.#folder}/b`, "/c"][number] ?? "/c";
  }

  #storedAt(path: string): string | null {
    const file = join(this.#fixture.root, path);
    return existsSync(file) ? readFileSync(file, "utf8") : null;
  }

  /** Makes a change, and repeats it with the next leader if the first one is lost. */
  async #change(isLost: boolean, make: (master: FileSystemMaster, call: Call) => Promise<void>) {
    this.#count += 1;
    const call = { ...root, operationId: { high: 1n, low: BigInt(this.#count) } };
    if (isLost) this.#fixture.journal.weather = "lostAfterApply";
    try {
      await make(this.#fixture.fileSystem, call);
    } catch (error) {
      if (!isLost || !isRockpoolError(error, "UNAVAILABLE")) throw error;
      this.#takeOver();
      await make(this.#fixture.fileSystem, call);
    }
    this.#fixture.journal.weather = "fine";
  }

  #takeOver(): void {
    this.#fixture = { ...this.#fixture, ...this.#fixture.takeOver() };
  }

  async #persist(isRefused: boolean, isLost: boolean): Promise<void> {
    const { state, persistQueue, ufs, journal } = this.#fixture;
    const [task] = persistQueue.pending(1, null);
    const path = task === undefined ? null : state.view.pathOf(task.fileId);
    const known = path === null ? undefined : this.#files.get(path);
    if (path === null || known === undefined) return;
    ufs.before = (call) => {
      const there = this.#storedAt(path);
      assert.ok(there === known.stored || there === known.text, "one of both versions is there");
      if (isRefused && call.startsWith("rename"))
        throw new RockpoolError("RESOURCE_EXHAUSTED", "The quota is exceeded");
    };
    if (isLost) journal.weather = "lostAfterApply";
    await persistNext(this.#fixture, known.text).catch((error: unknown) => {
      if (!isRefused && !isLost) throw error;
    });
    if (isLost) this.#takeOver();
    await this.#whenSettled();
    ufs.before = () => {};
    if (!isRefused) this.#files.set(path, { ...known, stored: known.text });
  }

  async #whenSettled(): Promise<void> {
    const { view } = this.#fixture.state;
    await until(() => view.intents(0, 100).every(({ row }) => row.refusal !== null));
  }

  async #rename(from: string, to: string, isLost: boolean): Promise<void> {
    const source = this.#files.get(from);
    if (source === undefined || from === to) return;
    const replaced = this.#files.get(to);
    await this.#change(isLost, (master, call) =>
      master.rename(call, at(from), at(to), { isOverwrite: true }),
    );
    this.#files.delete(from);
    const isWaiting = source.stored !== source.text;
    const stored = (isWaiting ? replaced?.stored : null) ?? source.stored;
    this.#files.set(to, { text: source.text, stored });
  }

  async #moveAll(): Promise<void> {
    const from = this.#folder;
    const to = from === "/d" ? "/e" : "/d";
    await this.#fixture.fileSystem.rename(root, at(from), at(to), { isOverwrite: false });
    this.#folder = to;
    for (const [path, known] of [...this.#files])
      if (path.startsWith(`${from}/`)) {
        this.#files.delete(path);
        this.#files.set(to + path.slice(from.length), known);
      }
  }

  async take(step: Step): Promise<void> {
    const path = "place" in step ? this.#pathOf(step.place) : "";
    const known = this.#files.get(path);
    switch (step.kind) {
      case "write": {
        const text = `text ${this.#count++}`;
        await writeAsync(this.#fixture, path, [text.length], true);
        this.#files.set(path, { text, stored: known?.stored ?? null });
        break;
      }
      case "persist":
        await this.#persist(step.isRefused, step.isLost);
        break;
      case "rename":
        await this.#rename(path, this.#pathOf(step.to), step.isLost);
        break;
      case "moveAll":
        await this.#moveAll();
        break;
      case "remove":
        if (known === undefined) break;
        await this.#change(step.isLost, (master, call) => master.remove(call, at(path), REMOVE));
        this.#files.delete(path);
        break;
      case "giveUp": {
        if (known === undefined || known.stored === null) break;
        const options = { isRecursive: false, isAlluxioOnly: true, isUnchecked: true };
        await this.#fixture.fileSystem.remove(root, at(path), options);
        this.#files.set(path, { text: known.stored, stored: known.stored });
      }
    }
    await this.#check();
  }

  async #check(): Promise<void> {
    await this.#whenSettled();
    const { state } = this.#fixture;
    for (const path of ["/d/a", "/d/b", "/e/a", "/e/b", "/c"])
      assert.equal(this.#storedAt(path), this.#files.get(path)?.stored ?? null, path);
    const paths = await list(this.#fixture, "/", { isRecursive: true, loadMetadata: "always" });
    assert.deepEqual(paths, [this.#folder, ...this.#files.keys()].sort());
    checkRows({ state, store: state.store });
  }
}

test("whatever becomes of a waiting file, its store has the version before it", async () => {
  await fc.assert(
    fc.property(steps, async (some) => {
      const run = new Run();
      await run.begin();
      for (const step of some) await run.take(step);
    }),
    { numRuns: 40 },
  );
});
