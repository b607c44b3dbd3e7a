import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import type { FileStatus } from "../../client/file_status.ts";
import { compareKeys, type ListingQuery, listKeys, type Tree } from "./key_order.ts";
import { HIDDEN } from "./names.ts";

/**
 * A tree with these keys. Directories that no key names are implied.
 * @param unfinished what uploads have left: incomplete or hidden files, and implied directories
 */
function treeOf(keys: readonly string[], unfinished: readonly string[] = []): Tree {
  const children = new Map<string, Map<string, FileStatus>>([["/b", new Map()]]);
  for (const key of [...keys, ...unfinished]) {
    const isCompleted = keys.includes(key) || key.includes(HIDDEN);
    const names = key.split("/");
    for (const [depth, name] of names.entries()) {
      if (name === "") continue;
      const isDirectory = depth < names.length - 1;
      const parent = ["/b", ...names.slice(0, depth)].join("/");
      const path = `${parent}/${name}`;
      const status = { name, path, isDirectory, isCompleted } as FileStatus;
      children.get(parent)?.set(name, status);
      if (isDirectory && !children.has(path)) children.set(path, new Map());
    }
  }
  const tree: Tree = {
    async *children(path, startAfter) {
      const names = [...(children.get(path)?.keys() ?? [])].sort(compareKeys);
      const later = names.filter((one) => startAfter === "" || compareKeys(one, startAfter) > 0);
      if (later.length === 0 && children.has(path)) yield [];
      for (let at = 0; at < later.length; at += 2)
        yield later.slice(at, at + 2).map((one) => children.get(path)?.get(one) as FileStatus);
    },
    knownChildren: (path) => tree.children(path, ""),
    child: async (path, name) => children.get(path)?.get(name) ?? null,
    isObject: ({ path }) => keys.includes(`${path.slice("/b/".length)}/`),
  };
  return tree;
}

/** What S3 answers for such keys, by its definition. */
function wantedOf(keys: readonly string[], { prefix, delimiter, after }: ListingQuery): string[] {
  const wanted = new Set<string>();
  for (const key of [...keys].sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)))) {
    if (!key.startsWith(prefix)) continue;
    const end = delimiter === "" ? -1 : key.indexOf(delimiter, prefix.length);
    const shown = end < 0 ? key : key.slice(0, end + delimiter.length);
    if (compareKeys(shown, after) > 0) wanted.add(shown);
  }
  return [...wanted];
}

async function joined<T>(pages: AsyncIterable<readonly T[]>): Promise<T[]> {
  const found: T[] = [];
  for await (const page of pages) found.push(...page);
  return found;
}

async function listed(tree: Tree, query: ListingQuery): Promise<string[]> {
  return (await joined(listKeys(tree, query))).map(({ key }) => key);
}

const name = fc.string({
  unit: fc.constantFrom("a", "b", "-", ".", "0", "!", "\uff00", "😀"),
  minLength: 1,
  maxLength: 3,
});
const path = fc
  .array(
    name.filter((one) => !/^\.+$/.test(one)),
    { minLength: 1, maxLength: 3 },
  )
  .map((names) => names.join("/"));

test("listKeys() lists any tree from any marker as S3 defines it", async () => {
  const query = fc.record({
    prefix: fc.oneof(
      fc.constant(""),
      path,
      path.map((one) => `${one}/`),
    ),
    delimiter: fc.constantFrom("", "/", "a", "-"),
    after: fc.oneof(
      fc.constant(""),
      path,
      path.map((one) => `${one}/`),
    ),
  });
  const keys = fc.uniqueArray(
    fc.oneof(
      path,
      path.map((one) => `${one}/`),
    ),
    { maxLength: 20 },
  );
  const ending = fc.constantFrom("/", "/unfinished", `/${HIDDEN}1`, `/${HIDDEN}2/part`);
  const unfinished = fc.array(fc.tuple(path, ending).map((parts) => parts.join("")));
  await fc.assert(
    fc.property(keys, unfinished, query, async (given, left, wanted) => {
      // A name is a file or a directory.
      const all = [...given, ...left];
      const isHeld = (key: string) => !all.some((other) => other.startsWith(`${key}/`));
      const held = given.filter(isHeld);
      const whole = { root: "/b", ...wanted };
      assert.deepEqual(await listed(treeOf(held, left), whole), wantedOf(held, whole));
    }),
    { numRuns: 2000 },
  );
});

test("a directory whose objects only its under store knows is a common prefix", async () => {
  const all = treeOf(["empty/", "stored/a"]);
  const tree: Tree = {
    ...all,
    knownChildren: treeOf(["empty/", "stored/"]).knownChildren,
    isObject: () => false,
  };
  const query = { root: "/b", prefix: "", delimiter: "/", after: "" };
  assert.deepEqual(await listed(tree, query), ["stored/"]);
});

test("a directory that is closed to the user, or was just renamed, keeps its prefixes", async () => {
  const all = treeOf(["closed/a", "outer/closed/a"], ["left/over/"]);
  async function* children(path: string, startAfter = "") {
    if (!path.endsWith("/closed")) yield* all.children(path, startAfter);
  }
  const tree: Tree = { ...all, children, knownChildren: children };
  const query = { root: "/b", prefix: "", delimiter: "/", after: "" };
  assert.deepEqual(await listed(tree, query), ["closed/", "outer/"]);
});

test("a search gives up among many directories without objects, and their prefix is listed", async () => {
  const left = (top: string, length: number) => Array.from({ length }, (_, n) => `${top}/${n}/`);
  const tree = treeOf([], [...left("few", 63), ...left("many", 64)]);
  const query = { root: "/b", prefix: "", delimiter: "/", after: "" };
  assert.deepEqual(await listed(tree, query), ["many/"]);
});

test("implied directories are looked into some at a time, as far as keys are read", async () => {
  const all = treeOf(Array.from({ length: 100 }, (_, n) => `d${100 + n}/a`));
  const looks = { count: 0, running: 0, runningMax: 0 };
  const tree: Tree = {
    ...all,
    async *children(path, startAfter) {
      yield await joined(all.children(path, startAfter));
    },
    async *knownChildren(path) {
      looks.count += 1;
      looks.running += 1;
      looks.runningMax = Math.max(looks.runningMax, looks.running);
      const found = await joined(all.knownChildren(path));
      looks.running -= 1;
      yield found;
    },
  };
  const query = { root: "/b", prefix: "", delimiter: "/", after: "" };
  for await (const page of listKeys(tree, query)) if (page.length > 0) break;
  assert.deepEqual([looks.count, looks.runningMax], [16, 16]);
  assert.equal((await listed(tree, query)).length, 100);
});
