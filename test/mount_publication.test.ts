/**
 * The table in docs/reference/mount.md names all triggers of the function that decides what others
 * get of an open file. test/process/mount_triggers.test.ts tests the system calls behind them.
 * @module
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import {
  type DraftFacts,
  type Order,
  publicationOf,
  type Trigger,
} from "../src/front_ends/fuse/files/publication.ts";

const EARLY: Record<string, Trigger> = {
  ...{ timer: "timer", "full spool": "fullSpool", read: "read" },
  ...{ "mixed write": "mixedWrite", unlink: "unlink" },
};

const PLACED: readonly Order[] = ["sequential", "random", "overwriting"];
const ORDERS = {
  new: ["appended", ...PLACED],
  rewrite: PLACED,
  append: ["appended"],
  patch: PLACED,
} as const;

function* allFacts(): Generator<DraftFacts> {
  for (const kind of ["new", "rewrite", "append", "patch"] as const)
    for (const order of ORDERS[kind])
      for (let bits = 0; bits < 16; bits++) {
        const has = (bit: number) => (bits & bit) !== 0;
        const isStreamed = has(1) && (kind === "new" || kind === "rewrite");
        yield { kind, order, isStreamed, hasHoles: has(2), isSlow: has(4), hidesOldBytes: has(8) };
      }
}

function rowOf({ kind, order, hidesOldBytes }: DraftFacts): string {
  if (order === "appended") return "log, written with `O_APPEND`";
  if (kind === "patch") return order === "sequential" ? "other writes at the end" : "patch";
  return kind === "rewrite" && (order !== "sequential" || hidesOldBytes) ? "rewrite" : "new file";
}

const ROWS = Map.groupBy(allFacts(), rowOf);

test("the manual names exactly the triggers that publish each kind of open file", () => {
  const text = readFileSync("docs/reference/mount.md", "utf8");
  const table = /^\| changes since the last commit .*?\n\n/ms.exec(text)?.[0] ?? assert.fail();
  const lines = table.trim().split("\n").slice(2);
  const stated = lines.map((line) => line.slice(2, -2).split(" | "));
  const actual = [...ROWS].map(([row, files]) => {
    const publishes = (by: Trigger) => files.some((file) => publicationOf(file, by) !== "nothing");
    const early = Object.entries(EARLY).flatMap(([name, by]) => (publishes(by) ? name : []));
    const atStop = new Set(files.map((file) => publicationOf(file, "stop")));
    return [row, early.join(", "), [...atStop].join().replace("all", "published")];
  });
  assert.deepEqual(stated.toSorted(), actual.toSorted());
});

test("a close publishes every file, and an unlink only a streamed one", () => {
  for (const file of allFacts()) {
    assert.equal(publicationOf(file, "close"), "all");
    assert.equal(publicationOf(file, "unlink"), file.isStreamed ? "all" : "nothing");
  }
});

test("a new file is published early only if it is slow, or is read while it is streamed", () => {
  for (const file of ROWS.get("new file") ?? assert.fail()) {
    const { order, isSlow, isStreamed, hasHoles } = file;
    const isInOrder = order === "sequential";
    const part = hasHoles && !isInOrder ? "empty" : order === "overwriting" ? "nothing" : "all";
    assert.equal(publicationOf(file, "timer"), isSlow ? part : "nothing");
    assert.equal(publicationOf(file, "read"), isInOrder && isStreamed ? "all" : "nothing");
  }
});

test("a partly lost file is set aside at its close, unless it keeps its name", () => {
  for (const trigger of ["close", "stop", ...Object.values(EARLY)] as const)
    for (const keepsName of [false, true]) {
      const expected = trigger === "close" && !keepsName ? "aside" : "nothing";
      assert.equal(publicationOf({ kind: "lost", keepsName }, trigger), expected);
    }
});
