import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { RockpoolError } from "../../../base/common/errors.ts";
import { parsePath } from "../../../base/common/path.ts";
import { LocalUnderFileSystem } from "../../../ufs/local/local_ufs.ts";
import { createMasterFixture, STATUS } from "../../namespace/master_fixture.ts";
import { root as superuser } from "../ufs_fixture.ts";

test("while a store is unavailable, only paths that it has cleared pass", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "store-links-"));
  t.after(() => rmSync(root, { recursive: true }));
  for (const name of ["a/plain", "a/swapped", "a/unasked", "b"])
    mkdirSync(join(root, name), { recursive: true });
  const ufs = new LocalUnderFileSystem(root);
  const { storeLinks, fileSystem } = createMasterFixture({ ufs, rootUfsUri: root });
  await fileSystem.exists(superuser, parsePath("/a"), STATUS);
  const leadsOut = (name: string) =>
    storeLinks.isLinkOutOf(parsePath(`/a/${name}`), parsePath("/a"));
  assert.deepEqual([await leadsOut("plain"), await leadsOut("swapped")], [false, false]);
  rmSync(join(root, "a/swapped"), { recursive: true });
  symlinkSync("../b", join(root, "a/swapped"));
  assert.equal(await leadsOut("swapped"), true);

  t.mock.method(ufs, "isLink", () => Promise.reject(new RockpoolError("UNAVAILABLE", "away")));
  assert.equal(await leadsOut("plain"), false);
  for (const name of ["swapped", "unasked"])
    await assert.rejects(leadsOut(name), { status: "UNAVAILABLE" });
});
