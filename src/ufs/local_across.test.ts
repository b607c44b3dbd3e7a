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
