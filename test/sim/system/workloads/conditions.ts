/**
 * Conditional calls of the client and the S3 API. Each succeeds if the file is as its caller saw it,
 * and otherwise changes nothing. Of several that saw the same version, one wins.
 * @module
 */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { FileStatus, FileSystem } from "../../../../src/client/file_system.ts";
import { closed } from "../../../../src/client/write/closed.ts";
import { bytesOf, CELL_BYTES, contentOf, sliceOf } from "../contract/content.ts";
import { FILES, typed } from "../contract/history.ts";
import type { Dice } from "../dice.ts";
import { LABEL } from "../front_ends/client.ts";
import { send } from "../front_ends/s3.ts";
import { Tree } from "./tree.ts";
import { type Context, outcomeOf, type Steps, type Workload, withFault } from "./workload.ts";

type Seen = { readonly path: string; readonly status: FileStatus; readonly etag: string };
/** Updates the model if it succeeds. */
type Attempt = (seen: Seen) => Promise<unknown>;

const REFUSED = /ABORTED|NOT_FOUND|ALREADY_EXISTS|404|409|412/;

export class Conditions implements Workload {
  readonly #context: Context;
  readonly #dice: Dice;
  readonly #files: FileSystem;
  readonly #tree: Tree;

  readonly steps: Steps = {
    change: [6, () => this.#tree.change()],
    current: [5, () => this.#seeing((seen) => this.#attempt(seen))],
    retried: [
      1,
      () =>
        this.#seeing((seen) =>
          withFault(this.#context, ["resetLeader"], () => this.#attempt(seen)),
        ),
    ],
    outdated: [10, () => this.#seeing((seen) => this.#outdated(seen))],
    outdatedInStore: [3, () => this.#outdatedInStore()],
    overtaken: [5, () => this.#overtaken()],
    outdatedAttribute: [2, () => this.#seeing((seen) => this.#outdatedAttribute(seen))],
    outdatedNode: [2, () => this.#seeing((seen) => this.#outdatedNode(seen))],
    race: [5, () => this.#seeing((seen) => this.#race(seen))],
    raceToCreate: [4, () => this.#raceToCreate()],
  };

  /** Each of these outdates what it has seen. */
  readonly #changes: Readonly<Record<string, Attempt>> = {
    publish: ({ path, status }) => this.#publish(path, status),
    put: ({ path, etag }) => this.#put(path, { "if-match": etag }),
    delete: async ({ path, status }) => {
      await this.#files.delete(path, { ifUnchanged: status });
      this.#tree.names.delete(path);
    },
    rename: async ({ path, status }) => {
      const to = this.#dice.pick(FILES.filter((other) => other !== path));
      const persists = this.#dice.chance(0.3);
      await this.#files.rename(path, to, { ifUnchanged: status, isOverwrite: true, persists });
      this.#tree.move(path, to);
    },
  };

  readonly #attempts: Readonly<Record<string, Attempt>> = {
    ...this.#changes,
    chmod: async ({ path, status }) => {
      const mode = 0o600 + this.#dice.below(0o100);
      await this.#files.setAttribute(path, { mode }, { ifUnchanged: status });
      this.#tree.fileAt(path).mode = mode;
    },
    label: async ({ path, status }) => {
      await this.#files.setAttribute(
        path,
        { xattr: new Map([[LABEL, Buffer.from("x")]]) },
        { ifUnchanged: status },
      );
      this.#tree.fileAt(path).label = "x";
    },
    deleteObject: async ({ path, etag }) => {
      await send(this.#context.cluster.gateway, `DELETE ${path}`, { "if-match": etag });
      this.#tree.names.delete(path);
      await this.#tree.start();
    },
  };

  constructor(context: Context) {
    this.#context = context;
    this.#dice = context.dice;
    this.#files = context.cluster.auditor;
    this.#tree = new Tree(context);
  }

  start = () => this.#tree.start();
  finish = () => this.#tree.finish();

  async #seeing(
    work: (seen: Seen) => Promise<unknown>,
    path = this.#tree.anyName(),
  ): Promise<void> {
    this.#context.note(path);
    const { etag, body } = await send(this.#context.cluster.gateway, `GET ${path}`, {
      range: `bytes=0-${CELL_BYTES - 1}`,
    });
    assert.equal(contentOf(body), sliceOf(this.#tree.fileAt(path).content, { cellCount: 1 }));
    await work({ path, etag, status: await this.#files.getStatus(path) });
    await this.#tree.list();
    await this.#tree.refill();
  }

  #attempt(seen: Seen, among = this.#attempts): Promise<unknown> {
    const [name, attempt] = this.#dice.pick(Object.entries(among));
    this.#context.note(name);
    return attempt(seen);
  }

  /** @param seen null: the path must be free */
  async #publish(
    path: string,
    seen: FileStatus | null,
    writeType = this.#dice.writeType("client1"),
  ): Promise<void> {
    const content = this.#dice.version();
    const isStaged = seen !== null || this.#dice.chance(0.6);
    this.#context.note(writeType);
    const out = await this.#files.createFile(path, {
      ...typed(writeType),
      isStaged,
      isOverwrite: seen !== null,
    });
    out.on("error", () => {}).write(bytesOf(content));
    await out
      .publish(seen === null ? {} : { ifUnchanged: [seen] })
      .finally(() => closed(out.destroy()));
    this.#tree.names.set(path, { content, isCacheOnly: writeType === "MUST_CACHE" });
  }

  async #put(path: string, condition: Record<string, string>): Promise<void> {
    const content = this.#dice.version([2, 4]);
    await send(this.#context.cluster.gateway, `PUT ${path}`, condition, (sent) =>
      sent.end(bytesOf(content)),
    );
    this.#tree.names.set(path, { content, isCacheOnly: false });
  }

  async #append({ path, status }: Seen): Promise<void> {
    const [content, file] = [this.#dice.version([1]), this.#tree.fileAt(path)];
    await this.#files.appendFile(status, bytesOf(content), { ifRevision: status.revision });
    file.content += content;
  }

  async #outdated(seen: Seen): Promise<void> {
    const { path, etag } = seen;
    const kind = this.#dice.pick(["overwrite", "rewrite", "append", "patch"] as const);
    this.#context.note(kind);
    await this.#tree[kind](path);
    for (let count = 0; count < 2; count++)
      assert.match(await outcomeOf(this.#attempt(seen)), REFUSED);
    assert.equal(
      await outcomeOf(send(this.#context.cluster.gateway, `GET ${path}`, { "if-match": etag })),
      "412",
    );
    if (kind === "patch") assert.match(await outcomeOf(this.#append(seen)), REFUSED);
  }

  async #outdatedInStore(): Promise<void> {
    const path = this.#tree.anyName();
    await this.#tree.persist(path);
    const refused = async (seen: Seen) =>
      assert.match(await outcomeOf(this.#attempt(seen)), REFUSED);
    await this.#seeing((seen) => this.#tree.replaceInStore(path, () => refused(seen)), path);
    await this.#tree.read(path);
  }

  /** An external write survives a conditional change that is held up on its way to the store. */
  async #overtaken(): Promise<void> {
    const { cluster, note } = this.#context;
    const [path, content] = [this.#tree.anyName(), this.#dice.version()];
    const change = this.#dice.pick(["create", "replace", "delete"] as const);
    await (change === "create" ? this.#tree.unlink(path) : this.#tree.replaceInStore(path));
    const seen = change === "create" ? null : await this.#files.getStatus(path);
    // Only the store can stop a request that has been sent.
    const kind = cluster.store.isConditional && this.#dice.chance(0.7) ? "slowRequest" : "outage";
    note(path, change, kind);
    cluster.inject({ kind, on: "change", nth: this.#dice.pick([1, 1, 1, 2]), durationMs: 1000 });
    const call =
      change === "delete"
        ? this.#files.delete(path, { ifUnchanged: seen ?? undefined })
        : this.#publish(path, seen, "CACHE_THROUGH");
    await Promise.all([outcomeOf(call), sleep(900).then(() => cluster.store.set(path, content))]);
    await cluster.heal();
    assert.equal(cluster.store.contents().get(path), content, "an external file is lost");
    await this.#files.getStatus(path, { loadMetadata: "ALWAYS" });
    this.#tree.names.set(path, { content, isCacheOnly: false });
    await this.#tree.read(path);
  }

  async #outdatedAttribute({ path, status }: Seen): Promise<void> {
    const xattr = new Map([[LABEL, status.xattr.get(LABEL) ?? new Uint8Array()]]);
    await this.#tree.label(path);
    const ifUnchanged = { ...status, xattr };
    const call = this.#dice.chance(0.5)
      ? this.#files.delete(path, { ifUnchanged })
      : this.#publish(path, ifUnchanged);
    assert.equal(await outcomeOf(call), "ABORTED");
  }

  /** Another file takes the name that a guard is about. */
  async #outdatedNode({ path, status: { nodeId } }: Seen): Promise<void> {
    await this.#tree.unlink(path);
    await this.#tree.overwrite(path);
    const guarded = this.#files.guarded({ nodes: [{ path, nodeId }] });
    const writeType = this.#dice.writeType("client1");
    const call = this.#dice.pick<() => Promise<unknown>>([
      () => guarded.delete(path),
      () => guarded.rename(path, `${path}2`),
      () => guarded.posix.link(path, `${path}2`),
      () => guarded.posix.setAttributes(path, { mode: 0o700 }),
      () => guarded.appendFile(path, "x", typed(writeType)),
      () => guarded.writeFile(path, "x", { ...typed(writeType), isRewrite: true }),
    ]);
    assert.equal(await outcomeOf(call()), "ABORTED");
  }

  async #assertWinners(count: number, call: () => Promise<unknown>): Promise<void> {
    const delaysMs = [0, this.#dice.below(3), this.#dice.below(20)];
    const outcomes = await Promise.all(delaysMs.map((ms) => outcomeOf(sleep(ms).then(call))));
    assert.deepEqual(
      outcomes.filter((one) => !REFUSED.test(one)),
      Array(count).fill("ok"),
    );
  }

  #race(seen: Seen): Promise<void> {
    if (this.#dice.chance(0.25)) return this.#assertWinners(1, () => this.#append(seen));
    return this.#assertWinners(1, () => this.#attempt(seen, this.#changes));
  }

  async #raceToCreate(): Promise<void> {
    const path = this.#dice.pick(FILES);
    this.#context.note(path);
    await this.#assertWinners(this.#tree.names.has(path) ? 0 : 1, () =>
      this.#dice.chance(0.5)
        ? this.#publish(path, null)
        : this.#put(path, { "if-none-match": "*" }),
    );
    await this.#tree.read(path);
  }
}
