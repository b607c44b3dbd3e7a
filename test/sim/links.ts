/**
 * Random operations on hard and symbolic links, compared with a map from names to files. At the end
 * the metadata is evicted, so every name has to come back from the under store.
 * @module
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { FileSystem, WriteType } from "../../src/client/file_system.ts";
import { untilUncached } from "./edits/until.ts";
import { SimRandom } from "./random.ts";

type File = { text: string; mode: number; readonly target?: string };
type Step = (path: string, other: string) => Promise<void>;

const TOP = "/links";
const DIRECTORIES = ["a", "b", "c"].map((name) => `${TOP}/${name}`);
const PATHS = DIRECTORIES.flatMap((directory) => [`${directory}/x`, `${directory}/y`]);
const WRITE_TYPES: readonly WriteType[] = [
  "ASYNC_THROUGH",
  "CACHE_THROUGH",
  "THROUGH",
  "MUST_CACHE",
];
const STEPS = 60;

class LinkWorkload {
  readonly #files: FileSystem;
  readonly #random: SimRandom;
  readonly #names = new Map<string, File>();
  readonly log: string[] = [];

  constructor(files: FileSystem, seed: number) {
    this.#files = files;
    this.#random = new SimRandom(seed);
  }

  #text(): string {
    return `${this.log.length};`.repeat(this.#random.pick([0, 1, 1, 400]));
  }

  #writeType(): WriteType {
    const writeType = this.#random.pick(WRITE_TYPES);
    this.log.push(`  ${writeType}`);
    return writeType;
  }

  #regular(path: string): File | undefined {
    const file = this.#names.get(path);
    return file?.target === undefined ? file : undefined;
  }

  #followed(path: string, hopsLeft = PATHS.length): File | undefined {
    const target = this.#names.get(path)?.target;
    if (target === undefined || hopsLeft === 0) return this.#regular(path);
    return this.#followed(target.replace("..", TOP), hopsLeft - 1);
  }

  /** Steps for a path that exists. */
  readonly #steps: Readonly<Record<string, Step>> = {
    overwrite: (path) => this.#write(path),
    link: async (path, other) => {
      const link = () => this.#files.posix.link(path, other);
      const results = await Promise.allSettled([link(), link()]);
      const errors = results.flatMap((one) => (one.status === "rejected" ? one.reason.status : []));
      assert.deepEqual(errors, Array(this.#names.has(other) ? 2 : 1).fill("ALREADY_EXISTS"));
      if (!this.#names.has(other)) this.#names.set(other, this.#names.get(path) as File);
    },
    symlink: async (path, other) => {
      if (this.#names.has(other)) return;
      const target = path.replace(TOP, "..");
      await this.#files.posix.symlink(target, other, { writeType: this.#writeType() });
      this.#names.set(other, { text: "", mode: 0o777, target });
    },
    rewrite: async (path) => {
      const file = this.#regular(path);
      if (file === undefined) return;
      file.text = this.#text();
      await this.#files.writeFile(path, file.text, {
        isRewrite: true,
        writeType: this.#writeType(),
      });
    },
    append: async (path) => {
      const [file, text] = [this.#regular(path), this.#text()];
      if (file === undefined) return;
      await this.#files.appendFile(path, text, { writeType: this.#writeType() });
      file.text += text;
    },
    chmod: async (path) => {
      const file = this.#regular(path);
      if (file === undefined) return;
      file.mode = this.#random.pick([0o600, 0o640, 0o755]);
      await this.#files.posix.setAttributes(path, { mode: file.mode });
    },
    rename: async (path, other) => {
      await this.#files.rename(path, other, { isOverwrite: true });
      this.#move(path, other);
    },
    unlinkBoth: async (path, other) => {
      const existing = [path, other].filter((one) => this.#names.delete(one));
      await Promise.all(existing.map((one) => this.#files.delete(one)));
    },
    replaceDirectory: async (path, other) => {
      const [from, to] = [path.slice(0, -2), other.slice(0, -2)];
      if (from === to) return;
      await this.#files.delete(to, { isRecursive: true });
      await this.#files.posix.mkdir(to, { writeType: this.#writeType() });
      await this.#files.rename(from, to, { replacesEmptyDirectory: true });
      await this.#files.posix.mkdir(from);
      for (const name of ["/x", "/y"]) this.#move(from + name, to + name);
    },
    free: async (path) => {
      if (this.#regular(path) === undefined) return;
      await this.#persist(path);
      await this.#files.free(path);
      await untilUncached(this.#files, path);
    },
  };

  #move(from: string, to: string): void {
    const file = this.#names.get(from);
    this.#names.delete(from);
    if (file === undefined) this.#names.delete(to);
    else this.#names.set(to, file);
  }

  async #write(path: string): Promise<void> {
    const file = { text: this.#text(), mode: 0o644 };
    await this.#files.writeFile(path, file.text, {
      isOverwrite: true,
      writeType: this.#writeType(),
    });
    this.#names.set(path, file);
  }

  async #persist(path: string): Promise<void> {
    await this.#files.persist(path);
    await this.#files.getStatus(path, { awaitsPersist: true });
  }

  async #verify(hasMetadata: boolean): Promise<void> {
    const listed: string[] = [];
    for await (const status of this.#files.listStatus(TOP, { isRecursive: true })) {
      const { path, isDirectory, linkTarget, linkCount, mode, lengthBytes } = status;
      if (isDirectory) continue;
      listed.push(path);
      assert.equal(
        linkTarget ? `${Buffer.from(linkTarget)}` : undefined,
        this.#names.get(path)?.target,
      );
      const file = this.#followed(path);
      assert.equal(lengthBytes, file?.text.length ?? linkTarget?.length, `length of ${path}`);
      if (file === undefined) await assert.rejects(this.#files.readFile(path), /symbolic link/);
      else
        assert.equal(
          `${Buffer.from(await this.#files.readFile(path))}`,
          file.text,
          `bytes of ${path}`,
        );
      const count = [...this.#names.values()].filter((one) => one === file).length;
      if (hasMetadata && file !== undefined)
        assert.deepEqual([path, linkCount, mode], [path, count, file.mode]);
    }
    assert.deepEqual(listed, [...this.#names.keys()].sort());
  }

  async run(mount: FileSystem): Promise<void> {
    const random = this.#random;
    const kinds = [...Object.keys(this.#steps), ...Array<string>(6).fill("link")];
    for (const directory of DIRECTORIES) await this.#files.createDirectory(directory);
    for (let count = 0; count < STEPS; count++) {
      const isFew = this.#names.size < 2;
      const path = random.pick(isFew ? PATHS : [...this.#names.keys()]);
      const [kind, other] = [isFew ? "overwrite" : random.pick(kinds), random.pick(PATHS)];
      this.log.push(`${kind} ${path} ${other}`);
      await this.#steps[kind]?.(path, other);
      await sleep(random.pick([0, 0, 0, 100, 1100]));
      if (random.pick([true, false, false])) await this.#verify(true);
    }
    this.log.push("evict");
    await this.#files.persist(TOP);
    for (const path of this.#names.keys()) await this.#persist(path);
    for (const path of this.#names.keys()) await mount.getStatus(path, { awaitsPersist: true });
    await this.#files.delete(TOP, { isRecursive: true, isAlluxioOnly: true });
    await this.#verify(false);
  }
}

/** @param mount a client that does not follow symbolic links, and so can wait for them */
export async function playLinks(files: FileSystem, mount: FileSystem, seed: number): Promise<void> {
  const workload = new LinkWorkload(files, seed);
  try {
    await workload.run(mount);
  } catch (cause) {
    throw new Error(`${cause}\nafter\n${workload.log.slice(-24).join("\n")}`, { cause });
  }
}
