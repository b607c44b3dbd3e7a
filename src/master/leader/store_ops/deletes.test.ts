/** Removals of directories that are empty in the namespace, but not in their store. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { TEMPORARY_PREFIX } from "../../../ufs/under_file_system.ts";
import { at } from "../../namespace/master_fixture.ts";
import { createMaster, list, REMOVE, rejects, root } from "../ufs_fixture.ts";

const LEFTOVER = `${TEMPORARY_PREFIX}0123456789ab.f`;

/** A master that has listed `/d`, which holds only a file of a killed writer. */
async function withLeftover() {
  const fixture = createMaster();
  fixture.put(`d/${LEFTOVER}`, "half");
  await list(fixture, "/", { isRecursive: true });
  return fixture;
}

for (const isRecursive of [false, true])
  test(`rm${isRecursive ? " -R" : ""} takes a directory that a killed writer has left a file in`, async () => {
    const fixture = await withLeftover();
    await fixture.fileSystem.remove(root, at("/d"), { ...REMOVE, isRecursive });
    assert.deepEqual(readdirSync(fixture.root), []);
  });

test("a directory stays whole when others have put a file there, which the refusal names", async () => {
  const fixture = await withLeftover();
  fixture.put("d/theirs", "of others");
  const removal = fixture.fileSystem.remove(root, at("/d"), { ...REMOVE, isRecursive: false });
  await rejects(removal, "FAILED_PRECONDITION", /\/d\/theirs stays/);
  assert.deepEqual(readdirSync(join(fixture.root, "d")).sort(), [LEFTOVER, "theirs"]);
});
