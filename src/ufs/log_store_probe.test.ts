import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { LocalLogStore } from "./local/local_log_store.ts";

test("no race of the probe waits for the losers of another", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "rockpool-probe-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const begun = new Set<string>();
  const begunAtAnswers = new Set<number>();
  class Watched extends LocalLogStore {
    override async create(name: string, bytes: Uint8Array) {
      begun.add(name);
      const made = await super.create(name, bytes);
      begunAtAnswers.add(begun.size);
      return made;
    }
  }
  await new Watched(folder).probe();
  assert.ok(begun.size > 1);
  assert.deepEqual([...begunAtAnswers], [begun.size]);
});
