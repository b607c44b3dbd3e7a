import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { PLACEMENT_FILE, PlacementId } from "./placement_id.ts";

test("the first id stays, while one folder has it", async (context) => {
  const folders = [0, 1].map(() => mkdtempSync(join(tmpdir(), "rockpool-placement-")));
  context.after(() => folders.map((folder) => rmSync(folder, { recursive: true })));
  const [torn = "", sound = ""] = folders.map((folder) => join(folder, PLACEMENT_FILE));
  assert.equal(await new PlacementId(folders).of(123n), 123n);
  assert.equal(readFileSync(sound, "utf8"), "1 123\n");
  writeFileSync(torn, "1 12");
  assert.equal(await new PlacementId([join(torn, "unwritable"), ...folders]).of(456n), 123n);
  assert.equal(readFileSync(torn, "utf8"), "1 123\n");
});
