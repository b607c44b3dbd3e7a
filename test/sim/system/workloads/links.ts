/**
 * Files with several names, changed through any of them, also during failovers, and symbolic links
 * to them.
 * @module
 */
import assert from "node:assert/strict";
import { relative } from "node:path/posix";
import { setTimeout as sleep } from "node:timers/promises";
import type { FileSystem } from "../../../../src/client/file_system.ts";
import { bytesOf, contentOf } from "../contract/content.ts";
import { FILES, ROOT } from "../contract/history.ts";
import { list } from "../front_ends/client.ts";
import { CHANGES, Tree } from "./tree.ts";
import { type Context, outcomeOf, type Workload, withFault } from "./workload.ts";

const DIRECTORY = "/symbolic";
const LINKS = [`${DIRECTORY}/a`, `${DIRECTORY}/b`];

/** Links to files, to nothing and to each other. */
class SymbolicLinks {
  readonly #context: Context;
  readonly #tree: Tree;
  /** Unlike the auditor, it follows links. */
  readonly #reader: Promise<FileSystem>;
  /** An absolute target leads nowhere, and is recorded as "". */
  readonly #targets = new Map<string, string>();

  constructor(context: Context, tree: Tree) {
    this.#context = context;
    this.#tree = tree;
    this.#reader = context.cluster.connect();
  }

  async start(): Promise<void> {
    const files = this.#context.cluster.auditor;
    await files.createDirectory(DIRECTORY);
    await files.posix.symlink(`..${ROOT}`, `${DIRECTORY}/root`);
  }

  /** The shortest relative path, or a detour through dots and a link to a directory. */
  #wayTo(path: string): string {
    const viaLink = `root/${relative(ROOT, path)}`;
    return this.#context.dice.pick([relative(DIRECTORY, path), `./../${path}`, viaLink]);
  }

  async make(): Promise<void> {
    const {
      cluster: { auditor: files },
      dice,
      note,
    } = this.#context;
    const [path, to, isAbsolute] = [
      dice.pick(LINKS),
      dice.pick([...FILES, ...LINKS]),
      dice.chance(0.15),
    ];
    const target = isAbsolute ? to : this.#wayTo(to);
    note(path, target);
    if (this.#targets.has(path)) await files.delete(path);
    await files.posix.symlink(target, path, { writeType: "CACHE_THROUGH" });
    this.#targets.set(path, isAbsolute ? "" : to);
    if (dice.chance(0.4)) await files.delete(path, { isAlluxioOnly: true });
    assert.equal(String(Buffer.from((await files.getStatus(path)).linkTarget ?? [])), target);
  }

  async follow(): Promise<void> {
    if (this.#targets.size === 0) await this.make();
    const reader = await this.#reader;
    for (const { path, lengthBytes, linkTarget } of await list(reader, DIRECTORY, "ONCE")) {
      const file = this.#tree.names.get(LINKS.reduce((at) => this.#targets.get(at) ?? at, path));
      assert.equal(lengthBytes, (file === undefined ? linkTarget : bytesOf(file.content))?.length);
      if (file === undefined) assert.notEqual(await outcomeOf(reader.readFile(path)), "ok");
      else assert.equal(contentOf(await reader.readFile(path)), file.content);
    }
  }
}

export function links(context: Context): Workload {
  const tree = new Tree(context);
  const symbolic = new SymbolicLinks(context, tree);
  const change = () => tree.change({ ...CHANGES, link: 12, unlink: 4, renameDirectory: 3 });
  return {
    start: () => tree.start().then(() => symbolic.start()),
    steps: {
      change: [24, () => change().then(() => tree.list())],
      changeUnderFault: [
        1,
        () => withFault(context, ["killLeader", "resetLeader", "slowReply"], change),
      ],
      symlink: [2, () => symbolic.make()],
      follow: [4, () => symbolic.follow()],
      read: [8, () => tree.read()],
      fillCaches: [2, () => context.cluster.fillCaches()],
      wait: [4, () => sleep(context.dice.skewed(20, 2500))],
    },
    finish: () => tree.finish(),
  };
}
