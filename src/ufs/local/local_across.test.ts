import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { moveAcross } from "./local_across.ts";
import { LocalUnderFileSystem } from "./local_ufs.ts";

test("a version that others write right before the original is removed is moved, too", async (context) => {
  const root = mkdtempSync(join(tmpdir(), "rockpool-across-"));
  context.after(() => rmSync(root, { recursive: true }));
  const [from, to] = [join(root, "from"), join(root, "to")];
  writeFileSync(from, "first");
  const store = new LocalUnderFileSystem(root);
  const remove = store.remove.bind(store);
  store.remove = (...words) => {
    store.remove = remove;
    writeFileSync(from, "the second");
    return remove(...words);
  };
  await moveAcross(store, from, to, { replaces: false, check: () => {} });
  assert.deepEqual([readdirSync(root), readFileSync(to, "utf8")], [["to"], "the second"]);
});

test("only a repeated move takes a file with the same bytes for its copy", async (context) => {
  const root = mkdtempSync(join(tmpdir(), "rockpool-across-"));
  context.after(() => rmSync(root, { recursive: true }));
  const [from, to] = [join(root, "from"), join(root, "to")];
  for (const path of [from, to]) writeFileSync(path, "same");
  const move = (isFirst: boolean) =>
    moveAcross(new LocalUnderFileSystem(root), from, to, {
      replaces: false,
      check: () => {},
      isFirst,
    });
  await assert.rejects(move(true), { status: "ALREADY_EXISTS" });
  assert.deepEqual(readdirSync(root), ["from", "to"]);
  await move(false);
  assert.deepEqual(readdirSync(root), ["to"]);
});
