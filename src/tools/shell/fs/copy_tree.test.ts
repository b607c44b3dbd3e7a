import assert from "node:assert/strict";
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { after, test } from "node:test";
import { FakeCluster } from "../../../../test/fake_cluster.ts";
import { isRockpoolError } from "../../../base/common/errors.ts";
import { FileSystem } from "../../../client/file_system.ts";
import type { Console } from "../core/console.ts";
import { Progress } from "../core/progress.ts";
import { type Place, STANDARD } from "./copy_places.ts";
import { TreeCopy } from "./copy_tree.ts";

const folder = mkdtempSync(join(tmpdir(), "rockpool-copy-tree-"));
after(() => rmSync(folder, { recursive: true, force: true }));

const console: Console = {
  out: async () => {},
  err: () => {},
  isTerminal: false,
  ask: null,
  env: {},
  cwd: folder,
  home: folder,
  signal: new AbortController().signal,
};
const OPTIONS = {
  isRecursive: true,
  isPreserving: false,
  isOverwriting: false,
  threads: 2,
  bufferBytes: null,
};

function copy(from: Place, to: Place): Promise<void> {
  return new TreeCopy(console, new Progress(console), OPTIONS).copy(from, to);
}

const isWithinItself = (error: unknown) =>
  isRockpoolError(error, "INVALID_ARGUMENT") && /which is within it$/.test(error.message);

test("copy() refuses to copy a tree into itself, and creates nothing", async () => {
  const tree = join(folder, "tree");
  mkdirSync(join(tree, "in"), { recursive: true });
  writeFileSync(join(tree, "file"), "x");
  const place = (path: string): Place => ({ kind: "local", path });
  // To the tree itself, to a new name in it, and to a directory in it.
  for (const to of [tree, join(tree, "new"), join(tree, "in")])
    await assert.rejects(copy(place(tree), place(to)), isWithinItself, to);
  assert.deepEqual(readdirSync(tree, { recursive: true }).sort(), ["file", "in"]);
  // A path that only begins with the same text is not inside the tree.
  await copy(place(tree), place(`${tree}2`));
  assert.deepEqual(readdirSync(`${tree}2`).sort(), ["file", "in"]);
});

test("sources of the same name do not replace each other's copies", async () => {
  const to = join(folder, "into");
  mkdirSync(to);
  const tree = new TreeCopy(console, new Progress(console), { ...OPTIONS, isOverwriting: true });
  const place = (path: string): Place => ({ kind: "local", path });
  for (const name of ["one", "two"]) {
    mkdirSync(join(folder, name, "d"), { recursive: true });
    writeFileSync(join(folder, name, "file"), name);
    writeFileSync(join(folder, name, "d", "file"), name);
  }
  for (const what of ["file", "d"]) {
    await tree.copy(place(join(folder, "one", what)), place(to));
    const second = tree.copy(place(join(folder, "two", what)), place(to));
    await assert.rejects(second, { status: "ALREADY_EXISTS", message: /just copied from another/ });
  }
  for (const path of ["file", "d/file"]) assert.equal(readFileSync(join(to, path), "utf8"), "one");
});

test("copy() continues after a directory that cannot be created", async () => {
  const [from, to] = [join(folder, "from"), join(folder, "to")];
  for (const name of ["a", "m", "z"]) {
    mkdirSync(join(from, name), { recursive: true });
    writeFileSync(join(from, name, "file"), name);
  }
  mkdirSync(join(to, "from"), { recursive: true });
  writeFileSync(join(to, "from", "m"), "in the way");
  const copied = copy({ kind: "local", path: from }, { kind: "local", path: to });
  await assert.rejects(copied, /from\/m.*\n1 not copied, 2 copied$/s);
  const there = readdirSync(join(to, "from"), { recursive: true }).sort();
  assert.deepEqual(there, ["a", "a/file", "m", "z", "z/file"]);
});

test("copy() enters no link that leads back to a directory above it", async () => {
  const from = join(folder, "looped");
  mkdirSync(join(from, "in"), { recursive: true });
  writeFileSync(join(from, "file"), "x");
  symlinkSync(".", join(from, "itself"));
  symlinkSync("..", join(from, "in", "up"));
  symlinkSync("in", join(from, "twice"));
  const to = join(folder, "unlooped");
  await copy({ kind: "local", path: from }, { kind: "local", path: to });
  assert.deepEqual(readdirSync(to, { recursive: true }).sort(), ["file", "in", "twice"]);
});

test("copy() continues after a link that cannot be followed", async () => {
  const [from, to] = [join(folder, "knotted"), join(folder, "unknotted")];
  mkdirSync(from);
  for (const name of ["a", "z"]) writeFileSync(join(from, name), name);
  symlinkSync("m", join(from, "m"));
  const copied = copy({ kind: "local", path: from }, { kind: "local", path: to });
  await assert.rejects(copied, /knotted\/m: ELOOP.*\n1 not copied, 2 copied$/);
  assert.deepEqual(readdirSync(to).sort(), ["a", "z"]);
});

test("copy() gives a directory its mode after it was filled", async () => {
  const from = join(folder, "closed");
  mkdirSync(join(from, "in"), { recursive: true });
  writeFileSync(join(from, "in", "file"), "x");
  for (const name of ["in", "."]) chmodSync(join(from, name), 0o550);
  const to = join(folder, "closed2");
  const tree = new TreeCopy(console, new Progress(console), { ...OPTIONS, isPreserving: true });
  await tree.copy({ kind: "local", path: from }, { kind: "local", path: to });
  assert.equal(readFileSync(join(to, "in", "file"), "utf8"), "x");
  for (const name of [".", "in"]) {
    assert.equal(statSync(join(to, name)).mode & 0o777, 0o550, name);
    for (const top of [from, to]) chmodSync(join(top, name), 0o750); // so that it can be removed
  }
});

test("copy() names the folder that does not exist, not the source", async () => {
  const from = join(folder, "there");
  writeFileSync(from, "x");
  const to = join(folder, "none", "file");
  await assert.rejects(copy({ kind: "local", path: from }, { kind: "local", path: to }), {
    status: "NOT_FOUND",
    message: `Path "file://${join(folder, "none")}" does not exist.`,
  });
});

test("directories of a copy get no default time to live, which would end that of newer files", async () => {
  const cluster = await FakeCluster.start({ masters: 1, workers: ["w1"] });
  const files = await FileSystem.connect({ masters: cluster.masters });
  const create = files.createDirectory.bind(files);
  const made: (readonly [string, number | undefined])[] = [];
  files.createDirectory = (path, options) => {
    made.push([path, options?.ttlMs]);
    return create(path, options);
  };
  try {
    const from = join(folder, "kept");
    mkdirSync(join(from, "in"), { recursive: true });
    await copy({ kind: "local", path: from }, { kind: "cluster", path: "/kept", files });
    assert.deepEqual(made, [
      ["/kept", -1],
      ["/kept/in", -1],
    ]);
  } finally {
    await files.close();
    await cluster.stop();
  }
});

test("input that ends by the same Ctrl-C as its copy replaces no file", async () => {
  const cluster = await FakeCluster.start({ masters: 1, workers: ["w1"] });
  const files = await FileSystem.connect({ masters: cluster.masters });
  const aborter = new AbortController();
  // Node reports a signal after the input that is ready at the same time.
  const input = () =>
    new Readable({
      read() {
        setImmediate(() => aborter.abort());
        this.push(null);
      },
    });
  try {
    await files.writeFile("/dump", "whole");
    const interrupted = { ...console, input, signal: aborter.signal };
    const tree = new TreeCopy(interrupted, new Progress(console), {
      ...OPTIONS,
      isOverwriting: true,
    });
    await assert.rejects(tree.copy(STANDARD, { kind: "cluster", path: "/dump", files }));
    assert.equal(Buffer.from(await files.readFile("/dump")).toString(), "whole");
  } finally {
    await files.close();
    await cluster.stop();
  }
});

test("copy() refuses it within the cluster too", async () => {
  const cluster = await FakeCluster.start({ masters: 1, workers: ["w1"] });
  const other = await FakeCluster.start({ masters: 1, workers: ["w1"] });
  const files = await FileSystem.connect({ masters: cluster.masters });
  const place = (path: string): Place => ({ kind: "cluster", path, files });
  try {
    await files.createDirectory("/t");
    await files.createDirectory("/t/in");
    for (const to of ["/t", "/t/new", "/t/in", "/t//new/"])
      await assert.rejects(copy(place("/t"), place(to)), isWithinItself, to);
    // The same path in another cluster is not inside the tree.
    const elsewhere = await FileSystem.connect({ masters: other.masters });
    try {
      await elsewhere.createDirectory("/t");
      await copy(place("/t"), { kind: "cluster", path: "/t/new", files: elsewhere });
      assert.ok(other.files.has("/t/new/in"));
    } finally {
      await elsewhere.close();
    }
  } finally {
    await files.close();
    await cluster.stop();
    await other.stop();
  }
});

test("copy() refuses to put a file of the cluster over itself", async () => {
  const cluster = await FakeCluster.start({ masters: 1, workers: ["w1"] });
  const files = await FileSystem.connect({ masters: cluster.masters });
  const place = (path: string): Place => ({ kind: "cluster", path, files });
  try {
    await files.createDirectory("/t");
    await files.writeFile("/t/f", "cached");
    for (const to of ["/t/f", "/t"]) {
      const tree = new TreeCopy(console, new Progress(console), {
        ...OPTIONS,
        isOverwriting: true,
      });
      await assert.rejects(tree.copy(place("/t/f"), place(to)), /onto itself/, to);
    }
  } finally {
    await files.close();
    await cluster.stop();
  }
});

test("two files whose targets are one local file are copied only if they are equal", async () => {
  const [from, to] = [join(folder, "versions"), join(folder, "restored")];
  for (const name of ["latest", "v1"]) {
    mkdirSync(join(from, name), { recursive: true });
    writeFileSync(join(from, name, "same"), "same");
    writeFileSync(join(from, name, "other"), name);
  }
  mkdirSync(join(to, "versions", "v1"), { recursive: true });
  symlinkSync("v1", join(to, "versions", "latest"));
  const tree = new TreeCopy(console, new Progress(console), { ...OPTIONS, threads: 4 });
  const failure = await tree.copy({ kind: "local", path: from }, { kind: "local", path: to }).then(
    () => "",
    (error: Error) => error.message,
  );
  assert.match(failure, /other was just copied under another name.*\n1 not copied, 3 copied$/s);
  const kept = failure.includes("latest/other") ? "v1" : "latest";
  assert.equal(readFileSync(join(to, "versions", "v1", "other"), "utf8"), kept);
  assert.deepEqual(readdirSync(join(to, "versions", "v1")).sort(), ["other", "same"]);
});

test("a local name that is not UTF-8 is reported, and not taken for another file", async () => {
  const [from, to] = [join(folder, "encodings"), join(folder, "encodings2")];
  mkdirSync(from);
  writeFileSync(join(from, "a\uFFFD"), "UTF-8");
  writeFileSync(Buffer.concat([Buffer.from(join(from, "a")), Buffer.of(0xe4)]), "Latin-1");
  writeFileSync(join(from, "z"), "z");
  const copied = copy({ kind: "local", path: from }, { kind: "local", path: to });
  await assert.rejects(copied, /is not UTF-8.*\n1 not copied, 2 copied$/s);
  assert.equal(readFileSync(join(to, "a\uFFFD"), "utf8"), "UTF-8");
});

test("a local file that cannot be opened fails its copy, and makes no file", async () => {
  const cluster = await FakeCluster.start({ masters: 1, workers: ["w1"] });
  const files = await FileSystem.connect({ masters: cluster.masters });
  const path = join(folder, "vanishing");
  writeFileSync(path, "x");
  const getStatus = files.getStatus.bind(files);
  files.getStatus = (target, options) => {
    rmSync(path, { force: true });
    return getStatus(target, options);
  };
  try {
    const copied = copy({ kind: "local", path }, { kind: "cluster", path: "/none", files });
    await assert.rejects(copied, { status: "NOT_FOUND", message: /vanishing/ });
    await assert.rejects(getStatus("/none"), { status: "NOT_FOUND" });
  } finally {
    await files.close();
    await cluster.stop();
  }
});
