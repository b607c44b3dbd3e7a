/**
 * A dataset that others change in the store, while the library, two mounts and the S3 API read it.
 * No answer is older than the sync interval, whichever cache gives it, and a change that is made
 * through the cluster shows at once. A delete or overwrite spares a version that nobody was shown.
 * @module
 */

import assert from "node:assert/strict";
import { basename, dirname } from "node:path/posix";
import { setTimeout as sleep } from "node:timers/promises";
import { orNull } from "../../../../src/base/common/or_null.ts";
import { ABSENT, bytesOf } from "../contract/content.ts";
import { ATTRIBUTES_MS, ROOT, storedAt, typed } from "../contract/history.ts";
import { list } from "../front_ends/client.ts";
import type { RecoveringMount } from "../front_ends/mount_process.ts";
import { type Host, libraryHost, mountHost, type Reader, s3Reader } from "./hosts.ts";
import { Timelines } from "./timelines.ts";
import { walkTree } from "./walk.ts";
import { type Context, outcomeOf, type Steps, type Workload, withFault } from "./workload.ts";

const NAMES = ["a", "b", "c", "d", "e", "f", "g"];
/** The interval that paces the steps if there is no positive one. */
const PACE_MS = 2000;
const BATCHES_PER_INTERVAL = 12;
const VERSION_LOST = /^(OUT_OF_RANGE|ESTALE)$/;

type Named = readonly [name: string, reader: Reader];

/** The kernel keeps a mount's names for its own time, on top of the interval. */
const kernelMsOf = (name: string) => (name.startsWith("mount") ? ATTRIBUTES_MS : 0);
const filesIn = (directory: string) => NAMES.map((name) => `${directory}/${name}`);

export class Freshness implements Workload {
  readonly steps: Steps = {
    look: [3, () => this.#look(this.#anyReader(), this.#anyFile())],
    changeInStore: [3, async () => this.#changeInStore(this.#anyFile())],
    expire: [6, () => this.#expire(this.#anyFile())],
    train: [2, () => this.#train(this.#anyReader())],
    changeDuringSync: [4, () => this.#changeDuringSync(this.#anyFile())],
    changeInCluster: [4, () => this.#changeInCluster(this.#anyFile())],
    destroyUnshown: [3, () => this.#destroyUnshown(dirname(this.#anyFile()))],
    unload: [1, () => this.#unload(this.#anyFile())],
    sync: [1, () => this.#sync(dirname(this.#anyFile()))],
    replaceDirectory: [2, () => this.#replaceDirectory()],
    moveDirectory: [1, () => this.#moveDirectory()],
    fault: [1, () => withFault(this.#context, ["killLeader", "resetLeader", "killWorker"])],
    crashMount: [1, () => this.#context.dice.pick(this.#mounts).crash(10)],
  };
  readonly #context: Context;
  readonly #timelines = new Timelines();
  readonly #readers: Named[] = [];
  readonly #hosts: (readonly [name: string, host: Host])[] = [];
  readonly #mounts: RecoveringMount[] = [];
  readonly #directories: string[] = [];
  readonly #intervalMs: number;
  readonly #paceMs: number;
  #directoryCount = 0;

  constructor(context: Context) {
    const { syncIntervalMs } = context.dice.setup;
    this.#context = context;
    this.#intervalMs = syncIntervalMs < 0 ? Infinity : syncIntervalMs;
    this.#paceMs = syncIntervalMs > 0 ? syncIntervalMs : PACE_MS;
  }

  get #files() {
    return this.#context.cluster.auditor;
  }

  async start(): Promise<void> {
    const { cluster } = this.#context;
    this.#fill(this.#newDirectory());
    this.#fill(this.#newDirectory());
    this.#hosts.push(["library", libraryHost(await cluster.connect())]);
    for (const name of ["mount1", "mount2"]) {
      const mount = await cluster.recoveringMount(name);
      this.#mounts.push(mount);
      this.#hosts.push([name, mountHost(mount.kernel)]);
    }
    this.#readers.push(...this.#hosts, ["s3", s3Reader(cluster.gateway)]);
  }

  async finish(): Promise<void> {
    for (const directory of this.#directories) await this.#sync(directory);
    const walker = mountHost(this.#context.dice.pick(this.#mounts).kernel);
    await walkTree(this.#context, walker, libraryHost(this.#files));
  }

  #anyReader(): Named {
    return this.#context.dice.pick(this.#readers);
  }

  #anyFile(): string {
    return this.#context.dice.pick(this.#directories.flatMap(filesIn));
  }

  #newDirectory(): string {
    const directory = `${ROOT}/set${++this.#directoryCount}`;
    this.#directories.push(directory);
    return directory;
  }

  #fill(directory: string): void {
    for (const path of filesIn(directory).slice(2)) this.#changeInStore(path);
  }

  /** The last name stays, since a bucket's directory would vanish with it. */
  #nextContent(path: string) {
    const { dice } = this.#context;
    const mayGo = this.#timelines.current(path) !== ABSENT && basename(path) !== NAMES.at(-1);
    return mayGo && dice.chance(0.4) ? ABSENT : dice.version([1, 1, 2, 4]);
  }

  #changeInStore(path: string, content = this.#nextContent(path)): void {
    this.#context.note(`${path}=${content}`);
    this.#context.cluster.store.set(path, content);
    this.#timelines.change(path, content);
  }

  #oldestMs(name: string): number {
    return performance.now() - this.#intervalMs - kernelMsOf(name);
  }

  async #read([name, reader]: Named, path: string): Promise<void> {
    const [calledMs, oldestMs] = [performance.now(), this.#oldestMs(name)];
    const read = reader.read(path);
    const seen = await read.catch(() => outcomeOf(read));
    const recent = this.#timelines.since(path, oldestMs);
    this.#context.cluster.note(`${name} reads ${path}: ${seen}`);
    // A version that the store has lost is unreadable unless it is cached.
    const mayBeLost = recent.slice(0, -1).some((content) => content !== ABSENT);
    if (mayBeLost && VERSION_LOST.test(seen)) return;
    const mustBeCurrent = seen === ABSENT && !this.#context.dice.setup.cachesAbsence;
    const allowed = mustBeCurrent ? this.#timelines.since(path, calledMs) : recent;
    assert.ok(allowed.includes(seen), `${name} reads ${seen} at ${path}, not ${allowed}`);
  }

  async #list([name, reader]: Named, directory: string): Promise<void> {
    const oldestMs = this.#oldestMs(name);
    const names = await reader.list(directory);
    this.#context.cluster.note(`${name} lists ${directory}: ${names}`);
    assert.deepEqual(
      names,
      NAMES.filter((one) => names.includes(one)),
    );
    for (const path of filesIn(directory)) {
      const recent = this.#timelines.since(path, oldestMs);
      const fits = recent.some(
        (content) => (content !== ABSENT) === names.includes(basename(path)),
      );
      assert.ok(fits, `${name} lists ${names}, while ${path} is ${recent}`);
    }
  }

  #look(reader: Named, path: string): Promise<void> {
    return this.#context.dice.chance(0.25)
      ? this.#list(reader, dirname(path))
      : this.#read(reader, path);
  }

  /** In turn, since the first one to sync would otherwise refresh the caches of all. */
  async #lookEverywhere(path: string): Promise<void> {
    for (const reader of this.#context.dice.shuffled(this.#readers)) await this.#look(reader, path);
  }

  /** Refreshes the leader's knowledge of a path, by a lookup or a listing. */
  #refresh(path: string): Promise<unknown> {
    return this.#context.dice.chance(0.6)
      ? orNull(list(this.#files, dirname(path), "ALWAYS"))
      : this.#look(this.#anyReader(), path);
  }

  /** Changes a path, and looks again as soon as the change must show. */
  async #outwait(path: string): Promise<void> {
    const { dice } = this.#context;
    const reader = this.#anyReader();
    const looks = [() => this.#read(reader, path), () => this.#list(reader, dirname(path))];
    const readOthers = () =>
      Promise.all(filesIn(dirname(path)).map((one) => this.#read(reader, one)));
    this.#changeInStore(path);
    const due = sleep(this.#paceMs + kernelMsOf(reader[0]) + 1);
    // A cache that is filled from another one must inherit its age.
    await sleep(dice.unit() * this.#paceMs);
    await dice.pick([...looks, readOthers, async () => {}])();
    await due;
    for (const look of dice.shuffled(looks)) await look();
  }

  async #expire(path: string): Promise<void> {
    await this.#refresh(path);
    await this.#read(this.#anyReader(), path);
    await this.#outwait(path);
  }

  /** Steady use, so that leases and listings are renewed before they end. */
  async #train(reader: Named): Promise<void> {
    const changed = this.#anyFile();
    const changeAt = this.#context.dice.below(BATCHES_PER_INTERVAL);
    for (const directory of this.#directories) await this.#list(reader, directory);
    for (let batch = 0; batch <= changeAt + BATCHES_PER_INTERVAL + 1; batch++) {
      if (batch === changeAt) this.#changeInStore(changed);
      const paths = new Set([changed, this.#anyFile(), this.#anyFile()]);
      await Promise.all(Array.from(paths, (path) => this.#read(reader, path)));
      await sleep(this.#paceMs / BATCHES_PER_INTERVAL);
    }
  }

  /** A slow answer of the store is as old as its request. */
  async #changeDuringSync(path: string): Promise<void> {
    const { cluster, dice } = this.#context;
    // A first listing is no sync: calls share it for as long as it runs.
    await orNull(list(this.#files, dirname(path), "ONCE"));
    await this.#read(this.#anyReader(), path);
    cluster.inject({ kind: "slowReply", on: "request", nth: 1 + dice.below(4), durationMs: 2500 });
    await Promise.all([
      this.#refresh(path),
      sleep(dice.below(100)).then(() => this.#outwait(path)),
    ]);
    await cluster.heal();
  }

  /** Syncs first, as the manual asks for on shared paths. */
  async #changeInCluster(path: string): Promise<void> {
    const { dice, note } = this.#context;
    const content = this.#nextContent(path);
    const writeType = dice.pick([
      "DEFAULT",
      "DEFAULT",
      "ASYNC_THROUGH",
      "CACHE_THROUGH",
      "THROUGH",
    ] as const);
    note(path, content, writeType);
    await orNull(this.#files.getStatus(path, { loadMetadata: "ALWAYS" }));
    await this.#look(this.#anyReader(), path);
    if (content === ABSENT) await this.#files.delete(path);
    else
      await this.#files.writeFile(path, bytesOf(content), {
        isOverwrite: true,
        ...typed(writeType),
      });
    this.#timelines.confirm(path, content);
    await this.#lookEverywhere(path);
    await orNull(this.#files.getStatus(path, { awaitsPersist: true }));
  }

  /** A program reads a file, and deletes or overwrites it after an external writer has replaced it. */
  async #destroyUnshown(directory: string): Promise<void> {
    const { cluster, dice, note } = this.#context;
    const path = `${directory}/${dice.pick(NAMES.slice(0, -1))}`;
    const [name, host] = dice.pick(this.#hosts);
    const [shown, unshown] = [dice.version([1]), dice.version([2])];
    // A cache-only file would hide the later changes in the store.
    const isCacheOnly = name !== "library" && dice.setup.mountWriteType === "MUST_CACHE";
    const content = dice.chance(0.5) || isCacheOnly ? ABSENT : dice.version([1, 4]);
    const stored = () => storedAt(cluster.store.contents([path]), path);
    const destroy = () => (content === ABSENT ? host.unlink(path) : host.write(path, content));
    note(name, path, content);
    this.#changeInStore(path, shown);
    await this.#sync(directory);
    await sleep(kernelMsOf(name) + 1);
    assert.equal(await host.read(path), shown);
    this.#changeInStore(path, unshown);
    await assert.rejects(destroy(), `${name} destroys ${unshown}, but has read ${shown}`);
    assert.equal(stored(), unshown);
    await destroy();
    await orNull(this.#files.getStatus(path, { awaitsPersist: true }));
    assert.equal(stored(), content);
    this.#timelines.confirm(path, content);
  }

  /** An unloaded file is still in the store, so no cache may take it for absent. */
  async #unload(path: string): Promise<void> {
    this.#context.note(path);
    await orNull(this.#files.delete(path, { isAlluxioOnly: true }));
    await this.#lookEverywhere(path);
  }

  async #sync(directory: string): Promise<void> {
    this.#context.note(directory);
    await orNull(list(this.#files, directory, "ALWAYS"));
    for (const path of filesIn(directory)) this.#timelines.confirm(path);
    await this.#list(this.#anyReader(), directory);
  }

  /** The leader knows a directory that it has made without a listing, but only for one interval. */
  async #replaceDirectory(): Promise<void> {
    const { dice, note } = this.#context;
    this.#directories.shift();
    const directory = this.#newDirectory();
    const writeType = dice.pick(["ASYNC_THROUGH", "THROUGH", undefined] as const);
    note(directory, writeType);
    if (writeType !== undefined) await this.#files.createDirectory(directory, { writeType });
    await this.#look(this.#anyReader(), dice.pick(filesIn(directory)));
    this.#fill(directory);
  }

  /** The new names were known to be absent, and the old ones to be present. */
  async #moveDirectory(): Promise<void> {
    const [from = "", to] = [this.#directories.shift(), this.#newDirectory()];
    const name = this.#context.dice.pick(NAMES);
    await this.#sync(from);
    await this.#look(this.#anyReader(), `${to}/${name}`);
    await this.#files.rename(from, to);
    for (const path of filesIn(from)) {
      this.#timelines.confirm(path.replace(from, to), this.#timelines.current(path));
      this.#timelines.confirm(path, ABSENT);
    }
    for (const directory of [from, to]) await this.#lookEverywhere(`${directory}/${name}`);
  }
}
