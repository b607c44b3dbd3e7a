/**
 * Random changes of a few files and their hard links, with an exact model of the result. Workloads
 * add their own steps to these.
 * @module
 */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { type EffectiveWriteType, withDelay } from "../../../../src/client/file_status.ts";
import type { FileSystem } from "../../../../src/client/file_system.ts";
import {
  ABSENT,
  bytesOf,
  CELL_BYTES,
  type Content,
  cellsOf,
  contentOf,
  patched,
} from "../contract/content.ts";
import {
  awaitsStore,
  DIRECTORIES,
  FILES,
  isWithin,
  ROOT,
  storedAt,
  typed,
} from "../contract/history.ts";
import type { Dice, Weights } from "../dice.ts";
import { LABEL, list, versionOf } from "../front_ends/client.ts";
import { type Context, eventually, outcomeOf } from "./workload.ts";

/** Shared by the names of a file. Attributes that are left out are unspecified. */
export type File = { content: Content; isCacheOnly: boolean; mode?: number; label?: string };

const CELLS_MAX = 12;
export const CHANGES = {
  overwrite: 4,
  rewrite: 3,
  append: 4,
  patch: 3,
  chmod: 2,
  label: 1,
  link: 4,
  rename: 3,
  renameDirectory: 1,
  unlink: 2,
  persist: 1,
  evict: 1,
  replaceInStore: 1,
};
export type Changes = Weights<keyof typeof CHANGES>;

export class Tree {
  readonly names = new Map<string, File>();
  readonly #context: Context;
  readonly #files: FileSystem;
  readonly #dice: Dice;
  readonly #contentsByVersion = new Map<string, Content>();

  constructor(context: Context) {
    this.#context = context;
    this.#files = context.cluster.auditor;
    this.#dice = context.dice;
  }

  async start(): Promise<void> {
    for (const path of DIRECTORIES)
      await this.#files.createDirectory(path, { writeType: "THROUGH", allowExists: true });
    await this.refill();
  }

  async refill(): Promise<void> {
    while (this.names.size < 2)
      await this.overwrite(this.#dice.pick(FILES.filter((path) => !this.names.has(path))));
  }

  anyName(): string {
    return this.#dice.pick([...this.names.keys()]);
  }

  fileAt(path: string): File {
    return this.names.get(path) ?? assert.fail(`the model has no ${path}`);
  }

  namesOf(file: File): string[] {
    return FILES.filter((path) => this.names.get(path) === file);
  }

  async change(kinds: Changes = CHANGES, path = this.anyName()): Promise<void> {
    const kind = this.#dice.weighted(kinds);
    const target = kind === "overwrite" && this.#dice.chance(0.3) ? this.#dice.pick(FILES) : path;
    this.#context.note(kind, target);
    await this[kind](target);
    await this.refill();
  }

  #draw(cellCounts?: number[]) {
    const [content, writeType] = [this.#dice.version(cellCounts), this.#dice.writeType("client1")];
    this.#context.note(content, writeType);
    return { content, writeType };
  }

  #isStored(path: string): boolean {
    const stored = storedAt(this.#context.cluster.store.contents(), path);
    return stored === (this.names.get(path)?.content ?? ABSENT);
  }

  #assertStored(path: string): void {
    assert.ok(this.#isStored(path), `the store lags behind at ${path}`);
  }

  #written(path: string, content: Content, writeType: EffectiveWriteType): void {
    const file = Object.assign(this.fileAt(path), { content });
    if (awaitsStore(writeType)) for (const name of this.namesOf(file)) this.#assertStored(name);
  }

  async overwrite(path: string): Promise<void> {
    const { content, writeType } = this.#draw();
    const options = { ...typed(writeType), isOverwrite: true, isStaged: this.#dice.chance(0.5) };
    const persistWaitMs = this.#dice.pick([0, 0, 0, 1500]);
    await this.#files.writeFile(path, bytesOf(content), { ...options, persistWaitMs });
    this.names.set(path, { content, isCacheOnly: writeType === "MUST_CACHE", label: "" });
    this.#written(path, content, withDelay(writeType, persistWaitMs));
  }

  async rewrite(path: string): Promise<void> {
    const { content, writeType } = this.#draw();
    await this.#files.writeFile(path, bytesOf(content), { ...typed(writeType), isRewrite: true });
    this.fileAt(path).isCacheOnly = writeType === "MUST_CACHE";
    this.#written(path, content, writeType);
  }

  async append(path: string): Promise<void> {
    const old = this.fileAt(path).content;
    if (cellsOf(old).length >= CELLS_MAX) return this.rewrite(path);
    const { content, writeType } = this.#draw([1, 1, 4]);
    await this.#files.appendFile(path, bytesOf(content), typed(writeType));
    this.#written(path, old + content, writeType);
  }

  async patch(path: string): Promise<void> {
    const { content, writeType } = this.#draw([1, 2]);
    const patch = { content, atCell: this.#dice.below(6), truncates: this.#dice.chance(0.3) };
    const offsetBytes = patch.atCell * CELL_BYTES;
    const writes = [{ offsetBytes, content: bytesOf(content) }];
    const truncateBytes = patch.truncates ? offsetBytes : undefined;
    await this.#files.patchFile(path, { writes, truncateBytes }, typed(writeType));
    this.#written(path, patched(this.fileAt(path).content, patch), writeType);
  }

  async chmod(path: string): Promise<void> {
    const mode = 0o600 + this.#dice.below(0o100);
    if (this.#dice.chance(0.5)) await this.#files.setAttribute(path, { mode });
    else await this.#files.posix.setAttributes(path, { mode });
    this.fileAt(path).mode = mode;
  }

  async label(path: string): Promise<void> {
    const label = this.#dice.version([1]);
    await this.#files.setAttribute(path, { xattr: new Map([[LABEL, Buffer.from(label)]]) });
    this.fileAt(path).label = label;
  }

  async link(path: string): Promise<void> {
    const to = this.#dice.pick(FILES);
    const writeType = this.#dice.writeType("client1");
    this.#context.note(to, writeType);
    const outcome = await outcomeOf(this.#files.posix.link(path, to, typed(writeType)));
    assert.equal(outcome, this.names.has(to) ? "ALREADY_EXISTS" : "ok");
    if (outcome !== "ok") return;
    const file = this.fileAt(path);
    this.names.set(to, file);
    if (awaitsStore(writeType) && !file.isCacheOnly) this.#assertStored(to);
  }

  move(from: string, to: string): void {
    this.names.set(to, this.fileAt(from));
    this.names.delete(from);
    this.#assertStored(from);
  }

  async rename(path: string): Promise<void> {
    const to = this.#dice.pick(FILES.filter((other) => other !== path));
    const isOverwrite = this.#dice.chance(0.8);
    this.#context.note(to);
    const outcome = await outcomeOf(this.#files.rename(path, to, { isOverwrite }));
    assert.equal(outcome, this.names.has(to) && !isOverwrite ? "ALREADY_EXISTS" : "ok");
    if (outcome === "ok") this.move(path, to);
  }

  /** Deletes a tree, or moves it deeper into a trash directory first, as Hadoop does. */
  async #discard(path: string): Promise<void> {
    const top = this.#dice.pick([path, `${ROOT}/trash`]);
    if (top !== path) {
      await this.#files.createDirectory(`${top}/current`, typed(this.#dice.writeType("client1")));
      await this.#files.rename(path, `${top}/current/tree`);
    }
    await this.#files.delete(top, { isRecursive: true, isUnchecked: this.#dice.chance(0.3) });
  }

  async renameDirectory(): Promise<void> {
    const [from = "", to = ""] = this.#dice.shuffled(DIRECTORIES);
    const below = (top: string) => [...this.names.keys()].filter((path) => isWithin(path, top));
    this.#context.note(from, to);
    await this.#discard(to);
    for (const path of below(to)) this.names.delete(path);
    await this.#files.rename(from, to);
    for (const path of below(from)) this.move(path, path.replace(from, to));
    await this.#files.createDirectory(from, { writeType: "THROUGH" });
  }

  async unlink(path: string): Promise<void> {
    await this.#files.delete(path);
    this.names.delete(path);
    this.#assertStored(path);
  }

  /** Waits until the store has all names of a file. */
  async persist(path: string): Promise<void> {
    const file = this.fileAt(path);
    if (file.isCacheOnly) await this.#files.persist(path);
    file.isCacheOnly = false;
    for (const name of this.namesOf(file)) {
      await this.#files.getStatus(name, { awaitsPersist: true });
      this.#assertStored(name);
    }
  }

  /** Separates the name from the file's others. */
  async evict(path: string): Promise<void> {
    await this.persist(path);
    await this.#files.delete(path, { isAlluxioOnly: true, isUnchecked: !!this.fileAt(path).label });
    this.names.set(path, { content: this.fileAt(path).content, isCacheOnly: false });
    await this.#files.getStatus(path);
  }

  /** @param meanwhile runs before the masters are told to look */
  async replaceInStore(path: string, meanwhile?: () => Promise<unknown>): Promise<void> {
    await this.persist(path);
    await sleep(2); // a folder tells versions apart by their times
    const content = this.#dice.version();
    this.#context.cluster.store.set(path, content);
    this.names.set(path, { content, isCacheOnly: false });
    await meanwhile?.();
    await this.#files.getStatus(path, { loadMetadata: "ALWAYS", accessBits: 4 });
  }

  async read(path = this.anyName()): Promise<void> {
    const readType = this.#dice.pick(["CACHE", "CACHE_PROMOTE", "NO_CACHE"] as const);
    const seen = contentOf(await this.#files.readFile(path, { readType }));
    const { content } = this.fileAt(path);
    assert.equal(seen, content, `${path} has "${seen}", not "${content}"`);
  }

  async readAll(): Promise<void> {
    for (const path of this.names.keys()) await this.read(path);
  }

  /** Compares all metadata with the model. */
  async list(): Promise<void> {
    const all = await list(this.#files, ROOT, this.#dice.pick(["ONCE", "ONCE", "ALWAYS"]));
    const listed = all.filter(({ isDirectory }) => !isDirectory);
    assert.deepEqual(
      listed.map(({ path }) => path),
      FILES.filter((path) => this.names.has(path)),
    );
    for (const status of listed) {
      const { path, lengthBytes, linkCount, mode, nodeId } = status;
      const file = this.fileAt(path);
      const names = listed.filter((other) => other.nodeId === nodeId).map((other) => other.path);
      const label = Buffer.from(status.xattr.get(LABEL) ?? []).toString();
      const content = this.#contentsByVersion.get(versionOf(status)) ?? file.content;
      this.#contentsByVersion.set(versionOf(status), content);
      assert.deepEqual(
        [path, content, lengthBytes, names, linkCount, mode, label],
        [
          path,
          file.content,
          bytesOf(content).length,
          this.namesOf(file),
          names.length,
          file.mode ?? mode,
          file.label ?? label,
        ],
      );
    }
  }

  /** The store catches up by itself, and then has all that the cache may drop. */
  async finish(): Promise<void> {
    for (const path of FILES.filter((one) => !this.names.get(one)?.isCacheOnly))
      await eventually(`the store catches up at ${path}`, () => this.#isStored(path));
    await this.#context.cluster.fillCaches();
    await this.list();
    await this.readAll();
  }
}
