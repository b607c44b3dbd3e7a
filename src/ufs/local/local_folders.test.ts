import assert from "node:assert/strict";
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { setImmediate as pause } from "node:timers/promises";
import { removeTree } from "./local_folders.ts";

const root = mkdtempSync(join(tmpdir(), "rockpool-folders-"));
after(() => rmSync(root, { recursive: true, force: true }));

/** A tree of 20 folders with one file each. */
function createTree(name: string): string {
  const tree = join(root, name);
  for (let number = 0; number < 20; number++) {
    mkdirSync(join(tree, `below/${number}`), { recursive: true });
    writeFileSync(join(tree, `below/${number}/file`), "");
  }
  return tree;
}

test("a tree is removed with eight calls at a time, and without what its links lead to", async () => {
  const [tree, other] = [createTree("removed"), createTree("other")];
  symlinkSync(other, join(tree, "below/link"));
  let waitingCount = 0;
  let waitingMax = 0;
  const confirm = async () => {
    waitingMax = Math.max(waitingMax, ++waitingCount);
    await pause();
    waitingCount -= 1;
  };
  await removeTree(Buffer.from(tree), { confirm, check: () => {} });
  assert.equal(waitingMax, 8);
  assert.deepEqual([existsSync(tree), existsSync(join(other, "below/0/file"))], [false, true]);
});

test("the first failure ends a removal, once the calls under way have ended", async () => {
  const tree = createTree("kept");
  let begunCount = 0;
  let endedCount = 0;
  const confirm = async () => {
    if (++begunCount === 12) throw new Error("Deposed");
    await pause();
    endedCount += 1;
  };
  await assert.rejects(removeTree(Buffer.from(tree), { confirm, check: () => {} }), /Deposed/);
  assert.equal(endedCount, begunCount - 1);
  assert.ok(begunCount < 12 + 8);
  assert.equal(existsSync(join(tree, "below")), true);
});
