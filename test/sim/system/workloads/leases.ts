/**
 * Writers that keep files open while others rename, delete and overwrite them, and while time passes.
 * A writer's bytes get a name exactly if its lease is still valid, and at the right path.
 * @module
 */

import assert from "node:assert/strict";
import { dirname } from "node:path/posix";
import { setTimeout as sleep } from "node:timers/promises";
import type { FileSystem } from "../../../../src/client/file_system.ts";
import { LEFT_MS } from "../../../../src/master/leader/writes/lease_keeper.ts";
import {
  ABSENT,
  bytesOf,
  type Content,
  contentOf,
  EMPTY,
  halvesOf,
  INCOMPLETE,
} from "../contract/content.ts";
import { awaitsStore, isThrough, ROOT, storedAt } from "../contract/history.ts";
import type { Dice } from "../dice.ts";
import { list } from "../front_ends/client.ts";
import {
  type Context,
  outcomeOf,
  Remote,
  type Steps,
  type Workload,
  withFault,
} from "./workload.ts";
import { clientProgram, javaProgram, type Program, type Stream, type Write } from "./writers.ts";

type Writer = Write & { readonly host: Remote<Program>; readonly stream: Stream };
/** `holder` has the lease to complete or overwrite it. */
type File = { readonly content: Content; holder?: Writer };

const PATHS = [`${ROOT}/d/x`, `${ROOT}/x`];
const HOSTS = ["client1", "client2", "java1", "java2"];

export class Leases implements Workload {
  readonly #context: Context;
  readonly #dice: Dice;
  readonly #files: FileSystem;
  readonly #names = new Map<string, File>();
  /** Each has at most one open file. */
  readonly #hosts = new Map<string, Remote<Program>>();
  readonly #writers = new Set<Writer>();
  /** Writers of Alluxio's client that did not succeed. The masters never learn of their end. */
  readonly #unfinished = new Set<Writer>();
  /** When each has first lost its connection. */
  readonly #reconnected = new Map<Writer, number>();
  readonly #published = new Set<Content>([ABSENT]);

  readonly steps: Steps = {
    open: [36, () => this.#open()],
    close: [24, () => this.#withWriter((writer) => this.#close(writer))],
    abort: [4, () => this.#withWriter((writer) => this.#abort(writer))],
    kill: [1, () => this.#withWriter((writer) => this.#kill(writer))],
    rename: [8, () => this.#rename()],
    delete: [6, () => this.#delete(this.#dice.pick(PATHS))],
    // The writers have their space by then, and so displace no old version.
    fillCaches: [2, () => sleep(150).then(() => this.#context.cluster.fillCaches())],
    wait: [1, () => sleep(1.3 * LEFT_MS)],
    fault: [4, () => this.#fault()],
  };

  constructor(context: Context) {
    this.#context = context;
    this.#dice = context.dice;
    this.#files = context.cluster.auditor;
  }

  async start(): Promise<void> {
    for (const path of PATHS)
      await this.#files.createDirectory(dirname(path), { writeType: "THROUGH", allowExists: true });
  }

  async finish(): Promise<void> {
    while (this.#writers.size > 0) await this.#withWriter((writer) => this.#close(writer));
  }

  #fault() {
    for (const writer of this.#writers)
      if (!this.#reconnected.has(writer)) this.#reconnected.set(writer, performance.now());
    return withFault(this.#context, ["killLeader", "resetLeader"]);
  }

  #host(name: string): Remote<Program> {
    const { cluster } = this.#context;
    const start = async () => {
      const files = await cluster.connect();
      if (name.startsWith("client")) return clientProgram(files);
      return javaProgram(cluster.connectPorts(), this.#dice.pick(await files.workers()).address);
    };
    const host = this.#hosts.get(name) ?? new Remote(name, start);
    this.#hosts.set(name, host);
    return host;
  }

  async #open(): Promise<void> {
    const name = this.#dice.pick(HOSTS);
    const host = this.#host(name);
    if ([...this.#writers].some((writer) => writer.host === host)) return;
    const write = this.#dice.write(
      name.startsWith("java") ? "java1" : "client1",
      this.#dice.pick(PATHS),
    );
    const { path, mode, content, writeType } = write;
    this.#context.note(name, mode, path, content, writeType);
    const opening = host.run((open) => open(write, bytesOf(halvesOf(content)[0])));
    if (mode === "create" && this.#names.has(path)) {
      const outcome = await outcomeOf(opening);
      if (outcome !== "ok" || !this.#seemsAbandoned(path))
        return assert.equal(outcome, "ALREADY_EXISTS");
    }
    if (this.#hasDroppedEmpty(host, path) && (await outcomeOf(opening)) === "FAILED_PRECONDITION")
      return;
    const holder = { ...write, host, stream: await opening };
    this.#writers.add(holder);
    if (name.startsWith("java")) this.#unfinished.add(holder);
    if (mode !== "staged")
      this.#names.set(path, { content: INCOMPLETE, ...this.#names.get(path), holder });
  }

  /** A stream of Alluxio's client that was dropped before its first byte counts as open. */
  #hasDroppedEmpty(host: Remote<Program>, path: string): boolean {
    return [...this.#unfinished].some(
      (one) => one.host === host && one.path === path && one.content === EMPTY,
    );
  }

  /** Alluxio's client does not renew, so its lease runs from the end of its connection. */
  #seemsAbandoned(path: string): boolean {
    const { content, holder } = this.#names.get(path) ?? {};
    if (content !== INCOMPLETE || !holder?.host.process.name.startsWith("java")) return false;
    return performance.now() - (this.#reconnected.get(holder) ?? Infinity) >= LEFT_MS;
  }

  async #withWriter(end: (writer: Writer) => Promise<void>): Promise<void> {
    if (this.#writers.size === 0) return;
    const writer = this.#dice.pick([...this.#writers]);
    this.#writers.delete(writer);
    this.#context.note(writer.host.process.name);
    await end(writer);
    await this.#verify();
  }

  /** Undefined if the lease is revoked. */
  #targetOf(writer: Writer): string | undefined {
    if (writer.mode === "staged") return writer.path;
    return PATHS.find((path) => this.#names.get(path)?.holder === writer);
  }

  #incompleteOf(writer: Writer): string | undefined {
    return [...this.#names].find(
      ([, file]) => file.holder === writer && file.content === INCOMPLETE,
    )?.[0];
  }

  async #close(writer: Writer): Promise<void> {
    const { host, stream, content, writeType } = writer;
    const path = this.#targetOf(writer);
    const closing = host.run(() => stream.close(bytesOf(halvesOf(content)[1])));
    const outcome = await outcomeOf(closing);
    this.#context.note(outcome);
    if (path === undefined) return assert.notEqual(outcome, "ok", "a revoked writer succeeds");
    if (outcome !== "ok" && this.#mayFail(writer, path)) return this.#abort(writer);
    const isUnidentified = await closing.then(
      () => false,
      (error) => /cannot tell/.test(error.message),
    );
    if (isUnidentified && this.#isAmbiguous(writer)) return this.#abort(writer);
    await closing;
    this.#unfinished.delete(writer);
    this.#names.set(path, { content });
    this.#published.add(content);
    if (awaitsStore(writeType))
      assert.equal(this.#context.cluster.store.contents().get(path), content);
  }

  /** In a bucket, a renamed write-through needs its first name to be free. */
  #mayFail({ path, writeType }: Writer, target: string): boolean {
    const { store } = this.#context.cluster;
    return target !== path && isThrough(writeType) && store.renamesByCopy && this.#names.has(path);
  }

  /** On a new connection, nothing tells a writer from an earlier one of its host and path. */
  #isAmbiguous(writer: Writer): boolean {
    const isRival = (other: Writer) =>
      other !== writer && other.host === writer.host && other.path === writer.path;
    return this.#reconnected.has(writer) && [...this.#unfinished].some(isRival);
  }

  async #abort(writer: Writer): Promise<void> {
    await writer.host.run(() => writer.stream.abort());
    const path = this.#incompleteOf(writer);
    if (path === undefined) return;
    // Alluxio's client leaves its incomplete file behind.
    if (writer.host.process.name.startsWith("java")) await this.#files.delete(path);
    this.#names.delete(path);
  }

  /** The name of a dead writer becomes free, but not at once. */
  async #kill(writer: Writer): Promise<void> {
    const { process } = writer.host;
    const path = this.#incompleteOf(writer);
    if (process.name.startsWith("java")) return this.#abort(writer);
    process.kill();
    this.#hosts.delete(process.name);
    if (path === undefined) return;
    const content = this.#dice.version();
    const create = () => outcomeOf(this.#files.writeFile(path, bytesOf(content)));
    await sleep(LEFT_MS / 10);
    assert.equal(await create(), "ALREADY_EXISTS");
    await sleep(LEFT_MS);
    assert.equal(await create(), "ok");
    this.#names.set(path, { content });
    this.#published.add(content);
  }

  async #rename(): Promise<void> {
    const [from = "", to = ""] = this.#dice.shuffled(PATHS);
    const file = this.#names.get(from);
    if (file === undefined) return;
    this.#context.note(from, to);
    // The store would keep the replaced file, which an abort brings back.
    if (file.content === INCOMPLETE) await this.#delete(to);
    await this.#files.rename(from, to, { isOverwrite: true });
    this.#names.set(to, file).delete(from);
  }

  async #delete(path: string): Promise<void> {
    this.#context.note(path);
    if (this.#names.delete(path)) await this.#files.delete(path);
  }

  async #verify(): Promise<void> {
    const listed = await list(this.#files, ROOT, this.#dice.pick(["ONCE", "ONCE", "ALWAYS"]));
    const seen = new Map<string, Content>();
    for (const { path, isCompleted } of listed.filter(({ isDirectory }) => !isDirectory))
      seen.set(path, isCompleted ? contentOf(await this.#files.readFile(path)) : INCOMPLETE);
    assert.deepEqual(
      seen,
      new Map(Array.from(this.#names, ([path, { content }]) => [path, content])),
    );
    const store = this.#context.cluster.store.contents();
    for (const path of PATHS)
      assert.ok(
        this.#published.has(storedAt(store, path)),
        `unpublished bytes are stored at ${path}`,
      );
  }
}
