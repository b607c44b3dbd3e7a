/**
 * The table in docs/semantics.md is the function that decides what others get of an open file.
 * @module
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import {
  type DraftFacts,
  type LostFacts,
  type Order,
  type Publication,
  publicationOf,
  type Trigger,
} from "../src/front_ends/fuse/files/publication.ts";

type Facts = DraftFacts | LostFacts;

const COLUMNS: Record<string, Trigger> = {
  ...{ close: "close", timer: "timer", "full spool": "fullSpool", read: "read" },
  ...{ "mixed write": "mixedWrite", unlink: "unlink", stop: "stop" },
};

const CELLS: Record<string, (file: Partial<DraftFacts>) => Publication> = {
  all: () => "all",
  aside: () => "aside",
  "–": () => "nothing",
  "if slow": ({ isSlow }) => (isSlow ? "all" : "nothing"),
  "empty, if slow": ({ isSlow }) => (isSlow ? "empty" : "nothing"),
  "if streamed": ({ isStreamed }) => (isStreamed ? "all" : "nothing"),
};

const PLACED: readonly Order[] = ["sequential", "random", "overwriting"];
const ORDERS = {
  new: ["appended", ...PLACED],
  rewrite: PLACED,
  append: ["appended"],
  patch: PLACED,
} as const;

function* allFacts(): Generator<Facts> {
  for (const keepsName of [false, true]) yield { kind: "lost", keepsName };
  for (const kind of ["new", "rewrite", "append", "patch"] as const)
    for (const order of ORDERS[kind])
      for (let bits = 0; bits < 16; bits++) {
        const has = (bit: number) => (bits & bit) !== 0;
        const isStreamed = has(1) && (kind === "new" || kind === "rewrite");
        yield { kind, order, isStreamed, hasHoles: has(2), isSlow: has(4), hidesOldBytes: has(8) };
      }
}

function rowOf(file: Facts): string {
  if (file.kind === "lost")
    return file.keepsName
      ? "the same, empty or made with `O_EXCL`"
      : "first content, partly lost in a crash";
  const { kind, order } = file;
  if (kind === "append") return "appends by `O_APPEND`";
  if (kind === "patch") return order === "sequential" ? "other writes at the end" : "patch";
  if (kind === "rewrite" && (order !== "sequential" || file.hidesOldBytes)) return "rewrite";
  if (order === "appended") return "new file, by `O_APPEND`";
  if (order === "sequential") return "new file, in order";
  if (file.hasHoles) return "new file, with holes";
  return order === "random" ? "new file, in another order" : "new file, being overwritten";
}

test("each state and trigger of an open file has the outcome that the manual states", () => {
  const text = readFileSync("docs/semantics.md", "utf8");
  const table = /^\| changes since the last commit .*?\n\n/ms.exec(text)?.[0] ?? assert.fail();
  const cellsOf = (line: string) => line.slice(2, -2).split(" | ");
  const [[, ...columns] = [], , ...lines] = table.trim().split("\n").map(cellsOf);
  const rows = new Map(lines.map(([name, ...cells]) => [name, cells]));
  assert.deepEqual(columns, Object.keys(COLUMNS));
  assert.deepEqual(new Set(rows.keys()), new Set([...allFacts()].map(rowOf)));
  for (const file of allFacts())
    for (const [at, trigger] of Object.values(COLUMNS).entries()) {
      const stated = CELLS[rows.get(rowOf(file))?.[at] ?? ""]?.(file.kind === "lost" ? {} : file);
      assert.equal(publicationOf(file, trigger), stated, `${trigger} of ${JSON.stringify(file)}`);
    }
});
