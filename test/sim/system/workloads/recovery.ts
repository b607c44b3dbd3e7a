/**
 * Programs on a mount whose process crashes or is replaced at any moment. No write is lost without
 * an error, no change is made twice, and a file whose first content was lost does not pass for
 * complete. A handover fails nothing.
 * @module
 */
import assert from "node:assert/strict";
import { constants } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import {
  ABSENT,
  bytesOf,
  CELL_BYTES,
  type Content,
  cellsOf,
  EMPTY,
  halvesOf,
} from "../contract/content.ts";
import { awaitsStore, ROOT, storedAt } from "../contract/history.ts";
import type { Descriptor } from "../front_ends/kernel.ts";
import { COMMIT_INTERVAL_MS, type RecoveringMount } from "../front_ends/mount_process.ts";
import { machine } from "../machine/machine.ts";
import { SESSION_TIMEOUT_MS } from "../scenario.ts";
import { libraryHost, mountHost } from "./hosts.ts";
import {
  type Context,
  eventually,
  outcomeOf,
  type Steps,
  type Workload,
  withFault,
} from "./workload.ts";

const { O_APPEND, O_CREAT, O_EXCL, O_RDONLY, O_TRUNC, O_WRONLY } = constants;
const REDIRECT = O_WRONLY | O_CREAT | O_TRUNC;
const SPOOL_BYTES = 20 * CELL_BYTES;
/** No program waits for a release, which may have to wait for two restarts of the mount. */
const RELEASE_MS = 20_000;
const REPORT = `${ROOT}/report`;

/** Lets time pass between two calls of a program, or its mount's process end. */
type Pause = () => Promise<void>;

/** All that a file can hold if `content` was added to `base`, up to some write. */
const prefixesOf = (base: Content, content: Content) => [
  base,
  base + halvesOf(content)[0],
  base + content,
];

export class Recovery implements Workload {
  readonly steps: Steps = {
    publish: [6, () => this.#disturb((pause) => this.#publish(pause))],
    rewrite: [2, () => this.#disturb((pause) => this.#rewrite(pause))],
    writeTwice: [2, () => this.#disturb((pause) => this.#writeTwice(pause))],
    append: [4, () => this.#disturb((pause) => this.#append(pause))],
    writeAfterSync: [2, () => this.#disturb((pause) => this.#writeAfterSync(pause))],
    changeNames: [2, () => this.#disturb((pause) => this.#changeNames(pause))],
    readReplaced: [1, () => this.#disturb((pause) => this.#readReplaced(pause))],
    failover: [1, () => withFault(this.#context, ["killLeader"])],
  };
  readonly #context: Context;
  readonly #contents = new Map<string, Content>();
  /** The users' default, or one that ends the session while the mount is down. */
  readonly #sessionTimeoutMs = machine().seed % 2 === 1 ? 30_000 : SESSION_TIMEOUT_MS;
  #mount!: RecoveringMount;
  /** In the present step. */
  #hasCrashed = false;
  #downMs = 0;
  #nameCount = 0;

  constructor(context: Context) {
    this.#context = context;
  }

  get #kernel() {
    return this.#mount.kernel;
  }

  get #report(): Content {
    return this.#contents.get(REPORT) ?? ABSENT;
  }

  async start(): Promise<void> {
    const { cluster } = this.#context;
    await cluster.auditor.createDirectory(ROOT, { writeType: "THROUGH", allowExists: true });
    this.#mount = await cluster.recoveringMount("mount1", {
      spoolBytes: SPOOL_BYTES,
      sessionTimeoutMs: this.#sessionTimeoutMs,
    });
    await this.#rewrite(async () => {});
  }

  async finish(): Promise<void> {
    const { cluster, dice } = this.#context;
    for (const [path, content] of this.#contents) {
      await this.#expect(path, [content]);
      if (dice.setup.mountWriteType !== "MUST_CACHE")
        await eventually(
          `${path} is stored`,
          () => storedAt(cluster.store.contents([path]), path) === content,
        );
    }
  }

  /** Runs a program. The mount's process ends between its calls, within them, or while it resumes. */
  async #disturb(program: (pause: Pause) => Promise<void>): Promise<void> {
    const { dice, note } = this.#context;
    const how = dice.weighted({ crash: 3, handOver: 1 });
    const end = async () => {
      do {
        await sleep(dice.pick([0, 2, 8, 30]) * dice.unit());
        note(how);
        this.#hasCrashed ||= how === "crash";
        const downMs = dice.pick([1, 1, 200, 5000]);
        this.#downMs += downMs;
        await this.#mount[how](downMs);
      } while (dice.chance(0.25));
    };
    const slowShare = dice.pick([0, 0.2, 0.6]);
    let ended = Promise.resolve();
    this.#hasCrashed = false;
    this.#downMs = 0;
    await program(async () => {
      if (dice.chance(slowShare)) await sleep(COMMIT_INTERVAL_MS + dice.pick([-5, 500]));
      if (dice.chance(0.3)) ended = ended.then(end);
      if (dice.chance(0.5)) await ended;
    });
    await ended;
  }

  /** Only a crash excuses a failure. */
  async #succeeds(name: string, call: Promise<unknown>, mayBeGone = false): Promise<boolean> {
    const outcome = await outcomeOf(call);
    this.#context.note(`${name}:${outcome}`);
    const isLoss = outcome === "EIO" || (mayBeGone && outcome === "ENOENT");
    assert.ok(outcome === "ok" || (this.#hasCrashed && isLoss), `${name} gets ${outcome}`);
    return outcome === "ok";
  }

  /** The mount and another host must agree. */
  async #expect(path: string, allowed: readonly Content[]): Promise<void> {
    const seen = await mountHost(this.#kernel).read(path);
    assert.ok(allowed.includes(seen), `${path} is "${seen}", and none of ${allowed}`);
    assert.equal(await libraryHost(this.#context.cluster.auditor).read(path), seen);
    this.#contents.set(path, seen);
  }

  #newPath(): string {
    return `${ROOT}/new${++this.#nameCount}`;
  }

  /** Writes in two pieces. @param between runs after the first one */
  async #write(
    file: Descriptor,
    content: Content,
    pause: Pause,
    atBytes = 0,
    between?: () => Promise<unknown>,
  ): Promise<boolean> {
    const [head, tail] = halvesOf(content).map(bytesOf) as [Buffer, Buffer];
    const write = (bytes: Buffer, at: number) =>
      pause().then(() => this.#succeeds("write", this.#kernel.write(file, bytes, at)));
    if (!(await write(head, atBytes))) return false;
    await between?.();
    return write(tail, atBytes + head.length).finally(pause);
  }

  /**
   * Perhaps syncs a written file, and closes it.
   * @param states all that the file may hold after an error; the last one is the whole content
   */
  async #complete(
    path: string,
    file: Descriptor,
    written: Promise<boolean>,
    states: readonly Content[],
  ): Promise<void> {
    const { cluster, dice } = this.#context;
    const { mountWriteType } = dice.setup;
    const syncs = dice.chance(0.4);
    const isWritten =
      (await written) && (!syncs || (await this.#succeeds("fsync", this.#send(file, "fsync"))));
    const isWhole = (await this.#succeeds("close", this.#kernel.close(file))) && isWritten;
    const isDurable = awaitsStore(mountWriteType) || (syncs && mountWriteType !== "MUST_CACHE");
    if (isWhole && isDurable)
      assert.equal(cluster.store.contents([path]).get(path), states.at(-1), "it is not stored");
    await this.#expect(path, isWhole ? states.slice(-1) : states);
  }

  #send({ node, handle }: Descriptor, kind: "flush" | "fsync"): Promise<unknown> {
    return this.#kernel.send(node, { kind, handle, lockOwner: 0n });
  }

  /**
   * `script > new && mv new report`. Nobody checks a close, the shell closes copies of the
   * descriptor on the way, and it may hold the last one until the end.
   */
  async #publish(pause: Pause): Promise<void> {
    const { cluster, dice } = this.#context;
    const [path, content] = [this.#newPath(), dice.version()];
    if (dice.chance(0.3)) await mountHost(this.#kernel).write(path, EMPTY); // as mktemp(1)
    await pause();
    const file = await this.#kernel.open(path, REDIRECT);
    const closeCopy = () => this.#succeeds("flush", this.#send(file, "flush"));
    const release = () => this.#kernel.send(file.node, { kind: "release", handle: file.handle });
    if (dice.chance(0.3)) await closeCopy();
    let hasCommitted = false;
    const isWritten = await this.#write(file, content, pause, 0, async () => {
      hasCommitted = dice.chance(0.4) && (await closeCopy());
    });
    const [isClosed, isHeld] = [await closeCopy(), dice.chance(0.3)];
    if (!isHeld) await release();
    await pause();
    const moving = () => this.#succeeds("mv", this.#kernel.rename(path, REPORT), !isHeld);
    const isMoved = isWritten && (await moving());
    if (isHeld && !isMoved)
      assert.ok(await cluster.auditor.exists(path), "an open file has lost its name");
    if (isHeld) await release();
    assert.ok(isMoved || !(isWritten && isClosed), "a closed file is gone");
    await this.#expect(REPORT, [isMoved ? content : this.#report]);
    if (isMoved) return;
    const left = await this.#leftOf(path);
    if (hasCommitted) await this.#expect(left, prefixesOf(EMPTY, content).slice(1));
    // It may never have been closed, and so need not be stored.
    for (const name of [path, left]) this.#contents.delete(name);
  }

  /** Where a closed file is that has lost writes. Under its own name, no part of it can be read. */
  async #leftOf(path: string): Promise<string> {
    const { auditor } = this.#context.cluster;
    await sleep(RELEASE_MS);
    const names = (await libraryHost(auditor).list(ROOT)).map((name) => `${ROOT}/${name}`);
    const [left, ...more] = names.filter((one) => one === path || one.startsWith(`${path}.`));
    assert.ok(left !== undefined && more.length === 0, "a recovered file is gone");
    const { xattr, lengthBytes } = await auditor.getStatus(left);
    if (xattr.has("rockpool.unfinished"))
      assert.equal(left === path, lengthBytes === 0, "a partial file passes for complete");
    return left;
  }

  /** Streams a file, goes back to all of it, and overflows the spool. The store gets only its end. */
  async #writeTwice(pause: Pause): Promise<void> {
    const { cluster, dice } = this.#context;
    const path = dice.pick([REPORT, this.#newPath()]);
    const [first, second] = [dice.version([26]), dice.version([26])];
    const old = path === REPORT ? this.#report : ABSENT;
    const stored = () => storedAt(cluster.store.contents([path]), path);
    if (dice.setup.mountWriteType !== "MUST_CACHE")
      await eventually(`${path} is stored`, () => stored() === old);
    const before = stored();
    const file = await this.#kernel.open(path, REDIRECT);
    let isWritten = true;
    for (const content of [first, second])
      for (const [at, cell] of cellsOf(content).entries()) {
        // A timer shows a new file to others as long as it only grows.
        if (at % 13 === 12 && (old !== ABSENT || content === second)) await pause();
        const write = () => this.#kernel.write(file, bytesOf(cell), at * CELL_BYTES);
        isWritten &&= await this.#succeeds("write", write());
      }
    assert.equal(stored(), before, "the store has a state that was never closed");
    const isClosed = await this.#succeeds("close", this.#kernel.close(file));
    if (isWritten && isClosed) await this.#expect(path, [second]);
    else if (old !== ABSENT) await this.#expect(path, [old, second]);
  }

  async #rewrite(pause: Pause): Promise<void> {
    const content = this.#context.dice.version();
    await pause();
    const file = await this.#kernel.open(REPORT, REDIRECT);
    await this.#complete(REPORT, file, this.#write(file, content, pause), [this.#report, content]);
  }

  async #append(pause: Pause): Promise<void> {
    const [old, content] = [this.#report, this.#context.dice.version([2])];
    const file = await this.#kernel.open(REPORT, O_WRONLY | O_APPEND);
    await this.#complete(REPORT, file, this.#write(file, content, pause), prefixesOf(old, content));
  }

  /** A synced file stays, whatever becomes of later writes. */
  async #writeAfterSync(pause: Pause): Promise<void> {
    const { dice } = this.#context;
    const [path, synced, content] = [this.#newPath(), dice.version([0, 2]), dice.version([2])];
    const file = await this.#kernel.open(path, REDIRECT);
    await this.#kernel.write(file, bytesOf(synced), 0);
    await this.#send(file, "fsync");
    const written = this.#write(file, content, pause, bytesOf(synced).length);
    await this.#complete(path, file, written, prefixesOf(synced, content));
  }

  /** Each of these would fail if it were made twice. */
  async #changeNames(pause: Pause): Promise<void> {
    const [kernel, directory, link, moved] = [
      this.#kernel,
      this.#newPath(),
      this.#newPath(),
      this.#newPath(),
    ];
    const calls = {
      mkdir: () => kernel.mkdir(directory),
      rmdir: () => kernel.unlink(directory, "removeDirectory"),
      link: () => kernel.link(REPORT, link),
      rename: () => kernel.rename(link, moved),
      unlink: () => kernel.unlink(moved),
      create: async () =>
        outcomeOf(kernel.close(await kernel.open(this.#newPath(), O_WRONLY | O_CREAT | O_EXCL))),
    };
    for (const [name, call] of Object.entries(calls)) {
      await pause();
      this.#context.note(name);
      await call();
    }
    for (const path of [link, moved]) await this.#expect(path, [ABSENT]);
  }

  async #readReplaced(pause: Pause): Promise<void> {
    const old = this.#report;
    await this.#kernel.using(REPORT, O_RDONLY, async (file) => {
      await this.#publish(pause);
      const reading = this.#kernel.read(file);
      const isStale = (await outcomeOf(reading)) === "ESTALE";
      // Only its session keeps a file that the spool cannot take, and only for a holder of the key.
      const isSpooled = bytesOf(old).length <= SPOOL_BYTES;
      const { requiresLogins } = this.#context.dice.setup;
      const isKept = !requiresLogins && this.#downMs < this.#sessionTimeoutMs;
      if (isStale && !isSpooled && !isKept) return;
      assert.ok(bytesOf(old).equals(await reading), "an open file changes");
    });
  }
}
