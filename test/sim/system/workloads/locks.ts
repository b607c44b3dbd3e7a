/**
 * flock(2) and fcntl(2) locks of several owners on several hosts, on a file that gets new names and
 * versions. Locks survive failovers, end with their session, and order the writes made under them.
 * @module
 */
import assert from "node:assert/strict";
import { dirname } from "node:path/posix";
import { setTimeout as sleep } from "node:timers/promises";
import { TO_END } from "../../../../src/base/common/file_lock.ts";
import { bytesOf, contentOf, patched } from "../contract/content.ts";
import { ROOT } from "../contract/history.ts";
import type { Dice } from "../dice.ts";
import { SESSION_TIMEOUT_MS } from "../scenario.ts";
import { type HostLock, LOCKED_BYTES, LockTable } from "./lock_table.ts";
import { clientLocker, type Locker, mountLocker } from "./lockers.ts";
import { type File, Tree } from "./tree.ts";
import {
  type Context,
  outcomeOf,
  Remote,
  type Steps,
  type Workload,
  withFault,
} from "./workload.ts";

const WHOLE = { startBytes: 0, endBytes: TO_END };
const EXPIRY_MS = SESSION_TIMEOUT_MS + 2500;

export class Locks implements Workload {
  readonly #context: Context;
  readonly #dice: Dice;
  readonly #tree: Tree;
  readonly #table = new LockTable();
  readonly #hostNames: readonly string[];
  readonly #hosts = new Map<string, Remote<Locker>>();
  #file: File = { content: "", isCacheOnly: true };

  readonly steps: Steps = {
    set: [30, () => this.#set(this.#anyLock())],
    setSeveral: [12, () => this.#setSeveral()],
    test: [8, () => this.#test(this.#anyLock("exclusive"))],
    probe: [4, () => this.#probe()],
    close: [8, () => this.#close(this.#anyLock())],
    flush: [4, () => this.#flush(this.#anyLock())],
    race: [4, () => this.#race()],
    writeLocked: [8, () => this.#writeLocked()],
    change: [8, () => this.#change()],
    evict: [2, () => this.#evict()],
    stall: [1, () => this.#stall()],
    expire: [2, () => this.#expire()],
    setUnderFault: [
      2,
      () =>
        withFault(this.#context, ["killLeader", "resetLeader"], () => this.#set(this.#anyLock())),
    ],
  };

  constructor(context: Context) {
    this.#context = context;
    this.#dice = context.dice;
    this.#tree = new Tree(context);
    this.#hostNames = this.#dice.shuffled(["client1", "client2", "mount1", "mount2"]).slice(1);
  }

  async start(): Promise<void> {
    await this.#tree.start();
    this.#file = this.#tree.fileAt(this.#tree.anyName());
  }

  finish = () => this.#probe().then(() => this.#tree.readAll());

  #anyName(): string {
    return this.#dice.pick(this.#tree.namesOf(this.#file));
  }

  #host(name: string): Remote<Locker> {
    const { cluster } = this.#context;
    const target = {
      anyName: () => this.#anyName(),
      anyWriteType: () => this.#dice.writeType("client1"),
    };
    const start = async () =>
      name.startsWith("mount")
        ? mountLocker(await cluster.mount(), target)
        : clientLocker(await cluster.connect(), target);
    const host = this.#hosts.get(name) ?? new Remote(name, start);
    this.#hosts.set(name, host);
    return host;
  }

  /** Often of an owner that has locks, so that ranges are split, merged and converted. */
  #anyLock(type = this.#dice.weighted({ shared: 3, exclusive: 3, unlock: 2 })): HostLock {
    const [dice, { held }] = [this.#dice, this.#table];
    const { host, owner } =
      held.length > 0 && dice.chance(0.4)
        ? dice.pick(held)
        : { host: dice.pick(this.#hostNames), owner: dice.pick([1n, 2n]) };
    if (dice.chance(0.25)) return { host, owner, type, pid: 1, family: "flock", ...WHOLE };
    const startBytes = dice.below(dice.pick([3, LOCKED_BYTES]));
    const end = startBytes + dice.pick([1, 1, 2, 4, LOCKED_BYTES]);
    const endBytes = end < LOCKED_BYTES ? end : TO_END;
    return { host, owner, type, pid: 1, family: "posix", startBytes, endBytes };
  }

  #request({ host, ...lock }: HostLock, waits = false): Promise<boolean> {
    this.#context.note(host, lock.owner, lock.family, lock.type, lock.startBytes, lock.endBytes);
    return this.#host(host).run((locker) => locker.set(lock, waits));
  }

  #answered(lock: HostLock, isGranted: boolean): void {
    const isFree = this.#table.blockersOf(lock).length === 0;
    assert.equal(isGranted, isFree, isFree ? "a free lock is refused" : "a held lock is granted");
    if (isGranted) this.#table.set(lock);
    // As on Linux, a conversion gives the old lock up.
    else if (lock.family === "flock" && lock.host.startsWith("mount"))
      this.#table.set({ ...lock, type: "unlock" });
  }

  async #set(lock: HostLock): Promise<void> {
    this.#answered(lock, await this.#request(lock));
  }

  /** One owner reshapes its locks, and another looks at the result. */
  async #setSeveral(): Promise<void> {
    const own = this.#anyLock();
    const { host, owner } = own;
    for (const holder of this.#table.blockersOf({ ...own, ...WHOLE }).slice(0, 2))
      await this.#close(holder);
    for (let count = 0; count < 4; count++) await this.#set({ ...this.#anyLock(), host, owner });
    await this.#probe({ ...this.#anyLock("exclusive"), owner: 3n });
  }

  async #test(lock: HostLock): Promise<void> {
    const isFree = await this.#host(lock.host).run((locker) => locker.isFree(lock));
    const message = `${lock.family} ${lock.type} at ${lock.startBytes} is ${isFree ? "free" : "held"}`;
    assert.equal(isFree, this.#table.blockersOf(lock).length === 0, message);
  }

  /** Tests each byte. */
  async #probe(lock = this.#anyLock(this.#dice.pick(["shared", "exclusive"]))): Promise<void> {
    await this.#test({ ...lock, family: "flock", ...WHOLE });
    await Promise.all(
      Array.from({ length: LOCKED_BYTES }, (_, at) =>
        this.#test({ ...lock, family: "posix", startBytes: at, endBytes: at + 1 }),
      ),
    );
  }

  async #close({ host, owner }: HostLock): Promise<void> {
    this.#context.note("close", host, owner);
    await this.#host(host).run((locker) => locker.close(owner));
    this.#table.release((lock) => lock.host === host && lock.owner === owner);
  }

  async #flush(lock: HostLock): Promise<void> {
    this.#context.note(lock.host, lock.owner);
    await this.#host(lock.host).run((locker) => locker.flush(lock.owner));
    this.#table.set({ ...lock, ...WHOLE, family: "posix", type: "unlock" });
  }

  async #race(): Promise<void> {
    const wanted = { ...this.#anyLock("exclusive"), family: "posix" } as const;
    const locks = this.#hostNames.map((host) => ({ ...wanted, host }));
    const answers = await Promise.all(locks.map((lock) => this.#request(lock)));
    for (const isGranted of [true, false])
      for (const lock of locks.filter((_, at) => answers[at] === isGranted))
        this.#answered(lock, isGranted);
  }

  /** Waits for a lock while its holders leave one by one. The file is then read as it is now. */
  async #acquire(): Promise<HostLock> {
    const lock = this.#anyLock("exclusive");
    let isGranted = false;
    const wait = async () => {
      isGranted = await this.#request(lock, true);
    };
    const leave = async () => {
      for (
        let [holder] = this.#table.blockersOf(lock);
        holder;
        [holder] = this.#table.blockersOf(lock)
      ) {
        await sleep(this.#dice.below(30));
        assert.ok(!isGranted, "a held lock is granted to a waiter");
        await this.#close(holder);
      }
    };
    await Promise.all([wait(), leave()]);
    this.#table.set(lock);
    const seen = await this.#host(lock.host).run((locker) => locker.read(lock.owner));
    assert.equal(contentOf(seen), this.#file.content);
    return lock;
  }

  async #writeLocked(): Promise<void> {
    const [lock, content] = [await this.#acquire(), this.#dice.version([1])];
    await this.#host(lock.host).run((locker) => locker.write(lock.owner, bytesOf(content)));
    await (this.#dice.chance(0.7) ? this.#set({ ...lock, type: "unlock" }) : this.#close(lock));
    this.#file.isCacheOnly = true; // perhaps, after a rewrite
    this.#file.content = patched(this.#file.content, { atCell: 0, content, truncates: false });
    await this.#tree.read(this.#anyName());
  }

  #change(): Promise<void> {
    const unlink = this.#tree.namesOf(this.#file).length - 1;
    return this.#tree.change(
      { rewrite: 2, append: 1, link: 2, rename: 2, unlink },
      this.#anyName(),
    );
  }

  /** Metadata eviction would give the file another identity. */
  async #evict(): Promise<void> {
    if (this.#table.held.length === 0) return;
    const name = this.#anyName();
    await this.#tree.persist(name); // for a cache-only file, it is a delete
    const path = dirname(name) !== ROOT && this.#dice.chance(0.5) ? dirname(name) : name;
    const evicting = this.#context.cluster.auditor.delete(path, {
      isAlluxioOnly: true,
      isRecursive: true,
    });
    assert.notEqual(await outcomeOf(evicting), "ok", `${path} is evicted despite a lock`);
  }

  /** Neither a short silence of a client nor a long one of the leader ends a session. */
  async #stall(): Promise<void> {
    const { cluster } = this.#context;
    if (this.#dice.setup.masters === 1 && this.#dice.chance(0.5))
      cluster.inject({ kind: "pauseLeader", on: "ms", nth: 1, durationMs: EXPIRY_MS });
    else this.#host(this.#anyLock().host).isolate(SESSION_TIMEOUT_MS / 2);
    await sleep(SESSION_TIMEOUT_MS / 2);
    await cluster.heal();
    await this.#probe();
  }

  /** A holder is cut off until its session has ended. Its write must then fail. */
  async #expire(): Promise<void> {
    const { host: name, owner } = await this.#acquire();
    const [host, bytes] = [this.#host(name), bytesOf(this.#dice.version([1]))];
    if (this.#dice.chance(0.25)) {
      host.process.kill();
      await withFault(this.#context, ["killLeader"]);
      await sleep(EXPIRY_MS + SESSION_TIMEOUT_MS);
    } else {
      host.isolate(EXPIRY_MS);
      await sleep(this.#dice.pick([0, EXPIRY_MS + 100]));
      const writing = host.run((locker) =>
        locker.write(owner, bytes).then(() => locker.close(owner)),
      );
      assert.notEqual(await outcomeOf(writing), "ok", "a write under a lost lock succeeds");
      host.process.kill();
    }
    this.#hosts.delete(name);
    this.#table.release((lock) => lock.host === name);
    await this.finish();
  }
}
