/**
 * The way from `close` to the store. Only a closed state of a file is ever stored, and a
 * conflict with an external file ends by itself, with both files in the store.
 * @module
 */

import assert from "node:assert/strict";
import { constants } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { FileEdits } from "../../../../src/network/proto/gen/edits.ts";
import {
  ABSENT,
  bytesOf,
  CELL_BYTES,
  type Content,
  cellsOf,
  EMPTY,
  patched,
} from "../contract/content.ts";
import { ROOT } from "../contract/history.ts";
import { list } from "../front_ends/client.ts";
import type { Descriptor, Kernel } from "../front_ends/kernel.ts";
import { COMMIT_INTERVAL_MS } from "../front_ends/mount_process.ts";
import { type Host, libraryHost, mountHost } from "./hosts.ts";
import {
  type Context,
  eventually,
  outcomeOf,
  type Steps,
  type Workload,
  withFault,
} from "./workload.ts";

const { O_APPEND, O_CREAT, O_TRUNC, O_WRONLY } = constants;
const WRITING = O_WRONLY | O_CREAT | O_TRUNC;
const FAULTS = ["killLeader", "killWorker", "resetLeader", "lostReply", "outage"] as const;
/** Enough for a mount to stream the file. */
const STREAMED_CELLS = 20;
const SPOOL_BYTES = STREAMED_CELLS * CELL_BYTES;
/** Longer than the lease of a worker's PUT. */
const SLOW_UPLOAD_MS = 10_000;

async function writeCells(kernel: Kernel, file: Descriptor, content: Content, atCell: number) {
  for (const [at, cell] of cellsOf(content).entries())
    await kernel.write(file, bytesOf(cell), (atCell + at) * CELL_BYTES);
}

export class WriteBack implements Workload {
  readonly steps: Steps = {
    archive: [4, () => this.#archive()],
    record: [1, () => this.#record()],
    logThrough: [1, () => this.#logThrough()],
    fillHoles: [1, () => this.#fillHoles()],
    conflict: [4, () => this.#conflict()],
    renameDuringUpload: [1, () => this.#renameDuringUpload()],
    cutOffWorker: [1, () => this.#cutOffWorker()],
    deleteDuringUpload: [2, () => this.#deleteDuringUpload()],
    rivalChmod: [3, () => this.#rivalChmod()],
    emptyInbox: [1, () => this.#emptyInbox()],
  };
  readonly #context: Context;
  /** Both have chosen write-back. */
  #library!: Host;
  #kernel!: Kernel;
  /** Its close waits for the store. */
  #through!: Kernel;
  #count = 0;

  constructor(context: Context) {
    this.#context = context;
  }

  get #files() {
    return this.#context.cluster.auditor;
  }

  async start(): Promise<void> {
    const { cluster, dice } = this.#context;
    await this.#files.createDirectory(ROOT, { writeType: "THROUGH", allowExists: true });
    this.#library = libraryHost(await cluster.connect({ writeType: "ASYNC_THROUGH" }));
    this.#kernel = await cluster.mountWith("ASYNC_THROUGH", SPOOL_BYTES);
    this.#through = await cluster.mountWith(
      dice.pick(["DEFAULT", "DEFAULT", "THROUGH", "CACHE_THROUGH"]),
      SPOOL_BYTES,
    );
  }

  async finish(): Promise<void> {
    await this.#conflictOfMarker();
    await this.#xattrAfterChmod();
    await this.#foreignAmendment();
    await eventually(
      "no file is stuck",
      async () => (await this.#files.admin.unfinishedInStores()).files.length === 0,
    );
  }

  #newPath(): string {
    return `${ROOT}/n${this.#count++}`;
  }

  #stored(path: string): Content {
    return this.#context.cluster.store.contents([path]).get(path) ?? ABSENT;
  }

  #untilStored(path: string, content: Content): Promise<void> {
    return eventually(`${path} is stored`, () => this.#stored(path) === content);
  }

  #perhapsWithFault(work: () => Promise<unknown>): Promise<unknown> {
    return this.#context.dice.chance(0.5) ? withFault(this.#context, FAULTS, work) : work();
  }

  /** Writes members, and goes back to their headers. @returns the final content */
  async #writeArchive(kernel: Kernel, file: Descriptor): Promise<Content> {
    const { dice } = this.#context;
    let whole = dice.version([STREAMED_CELLS]);
    await writeCells(kernel, file, whole, 0);
    for (let left = 1 + dice.below(4); left > 0; left--) {
      const { length } = cellsOf(whole);
      const atCell = dice.pick([0, dice.below(length), length - 1, length + dice.below(2)]);
      const patch = {
        atCell,
        content: dice.version([1, 2, 26]),
        truncates: dice.chance(0.25),
      };
      const change = { sizeBytes: atCell * CELL_BYTES };
      if (patch.truncates)
        await kernel.send(file.node, { kind: "setAttributes", handle: file.handle, change });
      await writeCells(kernel, file, patch.content, atCell);
      whole = patched(whole, patch);
    }
    return whole;
  }

  /** Fills the spool twice, and still commits nothing. */
  async #writePreallocated(kernel: Kernel, file: Descriptor): Promise<Content> {
    const { dice } = this.#context;
    const content = dice.version([26]) + dice.version([26]);
    const [bytes, { node, handle }] = [bytesOf(content), file];
    for (const share of [0.25, 0.5, 0.75, 1])
      await kernel.send(node, {
        kind: "allocate",
        handle,
        mode: 0,
        endBytes: share * bytes.length,
      });
    await writeCells(kernel, file, content, 0);
    return content;
  }

  async #archive(): Promise<void> {
    const { cluster, dice } = this.#context;
    const [path, old] = [this.#newPath(), dice.pick([ABSENT, dice.version([2])])];
    if (old !== ABSENT) await this.#files.writeFile(path, bytesOf(old), { writeType: "THROUGH" });
    const seen = new Set([old]);
    cluster.onStoreChange(() => seen.add(this.#stored(path)));
    const kernel = dice.chance(0.5) ? this.#through : this.#kernel;
    const file = await kernel.open(path, WRITING);
    const content = await (dice.chance(0.2)
      ? this.#writePreallocated(kernel, file)
      : this.#writeArchive(kernel, file));
    if (dice.chance(0.3)) {
      const read = { kind: "read", handle: file.handle, offsetBytes: 0 } as const;
      const bytes = bytesOf(content);
      assert.ok(bytes.equals(await kernel.send(file.node, { ...read, lengthBytes: bytes.length })));
    }
    if (old !== ABSENT) {
      await sleep(dice.pick([0, 8000])); // time to store an early commit
      assert.equal(await this.#library.read(path), old, "others see a state that was never closed");
    }
    await kernel.send(file.node, {
      kind: "setAttributes",
      handle: null,
      change: { mode: 0o755 },
    });
    await this.#perhapsWithFault(async () => {
      await kernel.close(file);
      if (kernel === this.#through) assert.equal(this.#stored(path), content);
    });
    assert.equal(await this.#library.read(path), content);
    assert.equal((await this.#files.getStatus(path)).mode, 0o755);
    await this.#untilStored(path, content);
    assert.deepEqual([...seen], [old, content], "the store has had a state that was never closed");
  }

  /** An overwritten new file is private, until it only grows again. */
  async #record(): Promise<void> {
    const { dice } = this.#context;
    const [path, kernel] = [this.#newPath(), dice.pick([this.#kernel, this.#through])];
    const [header, line] = [dice.version([1]), dice.version([1])];
    const file = await kernel.open(path, WRITING);
    for (const pass of [dice.version([1]), header]) await writeCells(kernel, file, pass, 0);
    await sleep(3 * COMMIT_INTERVAL_MS);
    assert.equal((await this.#files.getStatus(path)).isCompleted, false);
    await writeCells(kernel, file, line, 1);
    await sleep(2 * COMMIT_INTERVAL_MS);
    assert.equal(await this.#library.read(path), header + line);
    await kernel.close(file);
  }

  /** The store gets the lines of an open write-through late, so one worker must not be needed. */
  async #logThrough(): Promise<void> {
    const { dice } = this.#context;
    const [path, kernel, lines] = [this.#newPath(), this.#through, dice.version([2])];
    const file = await kernel.open(path, O_WRONLY | O_CREAT | O_APPEND);
    for (const [at, line] of cellsOf(lines).entries()) {
      await writeCells(kernel, file, line, at);
      await eventually("a line is shown", async () => {
        const { lengthBytes } = await this.#files.getStatus(path);
        return lengthBytes === (at + 1) * CELL_BYTES;
      });
    }
    const { isPersisted, blocks } = await this.#files.getStatus(path);
    const count = blocks.at(-1)?.locations.length ?? 0;
    assert.ok(isPersisted || count >= Math.min(2, dice.setup.workers), "one worker has the log");
    await kernel.close(file);
    assert.equal(this.#stored(path), lines);
  }

  /** Another host fills the hole of an open new file, and sees none of its unclosed bytes. */
  async #fillHoles(): Promise<void> {
    const { dice } = this.#context;
    const path = this.#newPath();
    const [first, second] = dice.shuffled([this.#kernel, this.#through]) as [Kernel, Kernel];
    const head = dice.version([1, STREAMED_CELLS]);
    const [middle, tail, holeCell] = [dice.version([1]), dice.version([1]), cellsOf(head).length];
    const file = await first.open(path, WRITING);
    await writeCells(first, file, head, 0);
    await writeCells(first, file, tail, holeCell + 1);
    await sleep(3 * COMMIT_INTERVAL_MS);
    assert.equal(await this.#library.read(path), EMPTY);
    await second.using(path, O_WRONLY, (theirs) => writeCells(second, theirs, middle, holeCell));
    await first.close(file);
    await this.#untilStored(path, head + middle + tail);
  }

  async #conflict(): Promise<void> {
    const { cluster, dice } = this.#context;
    const directory = this.#newPath();
    const [path, neighbour, marker] = [
      `${directory}/result`,
      `${directory}/old`,
      `${directory}/_SUCCESS`,
    ];
    const [ours, theirs] = [dice.version([0, 1, 8]), dice.version([2])];
    await this.#files.writeFile(neighbour, bytesOf(dice.version([1])), { writeType: "THROUGH" });
    const file = await this.#kernel.open(path, WRITING);
    const { node, handle } = file;
    await this.#kernel.write(file, bytesOf(ours), 0);
    const conflictPath = `${directory}/.result.conflict-${(await this.#files.getStatus(path)).id}`;
    cluster.store.set(path, theirs);
    const fsync = async () =>
      assert.equal(await outcomeOf(this.#kernel.send(node, { kind: "fsync", handle })), "EIO");
    const succeed = () => outcomeOf(this.#files.writeFile(marker, ""));
    const failJob = async () => assert.equal(await succeed(), "FAILED_PRECONDITION");
    const calls = [fsync, failJob, () => this.#files.delete(neighbour), () => sleep(1000)];
    await this.#kernel.send(node, { kind: "flush", handle, lockOwner: 0n });
    await this.#perhapsWithFault(dice.pick(calls));
    await this.#untilStored(conflictPath, ours);
    assert.deepEqual([this.#stored(path), await this.#library.read(path)], [theirs, theirs]);
    await fsync();
    await failJob();
    await this.#kernel.close(file);
    assert.equal(await mountHost(this.#kernel).read(path), theirs);
    const { changes } = await this.#files.admin.unfinishedInStores();
    assert.ok(
      changes.some(({ reason }) => reason?.includes(path) && reason.includes(conflictPath)),
    );
    await this.#library.rename(conflictPath, path);
    assert.deepEqual([await succeed(), this.#stored(path)], ["ok", ours]);
  }

  async #conflictOfMarker(): Promise<void> {
    const { cluster, dice } = this.#context;
    const [top, ours] = [this.#newPath(), dice.version([1])];
    const marker = `${top}/job/_SUCCESS`;
    await this.#files.writeFile(`${top}/job/part`, bytesOf(ours), { writeType: "THROUGH" });
    const file = await this.#kernel.open(marker, WRITING);
    await this.#kernel.write(file, bytesOf(ours), 0);
    const { id } = await this.#files.getStatus(marker);
    cluster.store.set(marker, dice.version([2]));
    await this.#kernel.close(file);
    const conflictPath = `${top}/job/._SUCCESS.conflict-${id}`;
    await this.#untilStored(conflictPath, ours);
    assert.equal(await outcomeOf(this.#files.writeFile(`${top}/_SUCCESS`, "")), "ok");
    await this.#files.delete(conflictPath);
  }

  /** The masters check the change against the mode, so they must have it. */
  async #xattrAfterChmod(): Promise<void> {
    const [path, value] = [this.#newPath(), bytesOf(this.#context.dice.version([1]))];
    const file = await this.#kernel.open(path, WRITING);
    const { node } = file;
    await this.#kernel.write(file, value, 0);
    await this.#kernel.send(node, { kind: "setAttributes", handle: null, change: { mode: 0o755 } });
    await this.#kernel.send(node, {
      kind: "setXattr",
      name: "user.a",
      value: Buffer.of(1),
      flags: 0,
    });
    assert.equal((await this.#files.getStatus(path)).mode, 0o755);
    await this.#kernel.close(file);
  }

  /** The last chmod wins, also if it changes nothing at the masters. */
  async #rivalChmod(): Promise<void> {
    const { dice } = this.#context;
    const [path, kernel] = [this.#newPath(), dice.pick([this.#kernel, this.#through])];
    const file = await kernel.open(path, WRITING);
    await kernel.write(file, bytesOf(dice.version([1])), 0);
    let { mode } = await this.#files.getStatus(path);
    const [modes, modified] = [[mode, 0o600, 0o755, 0o777], { seconds: 7, nanoseconds: 0 }];
    const set = (change: object) =>
      kernel.send(file.node, { kind: "setAttributes", handle: null, change });
    const theirs = dice.pick([
      () => this.#files.posix.setAttributes(path, { mode }),
      () => this.#files.setAttribute(path, { mode }),
    ]);
    for (const chmod of dice.shuffled([() => set({ mode }), () => set({ mode }), theirs])) {
      mode = dice.pick(modes);
      await chmod();
      if (chmod === theirs) await sleep(500); // longer than the open took
    }
    await set({ modified });
    await this.#perhapsWithFault(() => kernel.close(file));
    const status = await this.#files.getStatus(path);
    assert.deepEqual([status.mode, status.mtime], [mode, modified]);
  }

  /** Nobody has written the blocks of this amendment. */
  async #foreignAmendment(): Promise<void> {
    const { cluster, dice } = this.#context;
    const out = await this.#files.createFile(this.#newPath(), { writeType: "ASYNC_THROUGH" });
    out.write(bytesOf(dice.version([2])));
    assert.ok(await out.amend({ writes: [{ offsetBytes: 0, content: Buffer.of(1) }] }));
    const ranges = [{ offsetBytes: 1, lengthBytes: 1 }];
    const request = { fileId: out.status.id, ranges, lengthMinBytes: 0, isFromEnd: false };
    await cluster.connectPorts().masters.unary(FileEdits.methods.Amend, request, null);
    assert.equal(await outcomeOf(out.publish()), "ABORTED");
    out.destroy();
  }

  async #renameDuringUpload(): Promise<void> {
    const { cluster, dice } = this.#context;
    const [from, to, content] = [this.#newPath(), this.#newPath(), dice.version([2, 26])];
    cluster.slowDown(new RegExp(`${from.slice(1)}/shard`), 1000);
    await this.#library.write(`${from}/shard`, content);
    await sleep(dice.below(1000));
    await this.#library.rename(from, to);
    await this.#untilStored(`${to}/shard`, content);
    assert.equal(this.#stored(`${from}/shard`), ABSENT);
  }

  /** The worker may not learn that the leader has given its upload up. */
  async #deleteDuringUpload(): Promise<void> {
    const { cluster, dice } = this.#context;
    if (dice.setup.store !== "bucket") return;
    const [path, content] = [this.#newPath(), dice.version([1])];
    cluster.slowDown(new RegExp(`${path.slice(1)}\\b`), SLOW_UPLOAD_MS);
    await this.#files.writeFile(path, bytesOf(content), { writeType: "ASYNC_THROUGH" });
    await sleep(1500 + dice.below(2000));
    if (dice.chance(0.25)) return this.#untilStored(path, content);
    cluster.isolateWorkers(SLOW_UPLOAD_MS);
    await withFault(this.#context, ["killLeader", "resetLeader"]);
    await this.#files.delete(path);
    await sleep(SLOW_UPLOAD_MS);
    assert.equal(this.#stored(path), ABSENT, "a deleted file has come back");
  }

  async #cutOffWorker(): Promise<void> {
    const { cluster, dice } = this.#context;
    if (dice.setup.workers === 1) return;
    const [path, content] = [this.#newPath(), dice.version([1, 8])];
    await this.#files.writeFile(path, bytesOf(content), { writeType: "MUST_CACHE" });
    cluster.cutOff(
      (await this.#files.getStatus(path)).blocks[0]?.locations[0]?.address.host ?? null,
    );
    await this.#files.persist(path);
    await this.#untilStored(path, content);
    cluster.cutOff(null);
  }

  async #emptyInbox(): Promise<void> {
    const { cluster, dice } = this.#context;
    const [top, mount, content] = [this.#newPath(), mountHost(this.#kernel), dice.version([1])];
    const job = `${top}/inbox/job`;
    const sync = () => list(this.#files, ROOT, "ALWAYS");
    for (const take of [() => mount.rename(job, this.#newPath()), () => mount.unlink(job)]) {
      cluster.store.set(job, content);
      await sync();
      await take();
      await sync();
      assert.deepEqual(await this.#library.list(top), ["inbox"]);
    }
    await this.#kernel.unlink(`${top}/inbox`, "removeDirectory");
    await sync();
    await this.#kernel.unlink(top, "removeDirectory");
  }
}
