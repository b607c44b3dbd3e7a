import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { LocalUnderFileSystem } from "./local/local_ufs.ts";
import { TEMPORARY_PREFIX } from "./under_file_system.ts";

for (const isStaged of [true, false])
  test(`a file that appears in a tree during its delete ${isStaged ? "goes if it is staged" : "stays"}`, async (t) => {
    const root = mkdtempSync(join(tmpdir(), "rockpool-known-"));
    t.after(() => rmSync(root, { recursive: true }));
    const tree = join(root, "d");
    const late = join(tree, isStaged ? `${TEMPORARY_PREFIX}key.lease-1` : "external");
    mkdirSync(tree);
    writeFileSync(join(tree, "f"), "");
    // Called once the directory has been listed.
    const child = () => {
      writeFileSync(late, "");
      return "file" as const;
    };
    const left = await new LocalUnderFileSystem(root).removeKnown(tree, { child });
    assert.deepEqual([left, readdirSync(root)], isStaged ? [null, []] : [late, ["d"]]);
  });
