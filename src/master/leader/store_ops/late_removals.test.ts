/** Removals whose first attempt waits long for its store, while others write there. */
import assert from "node:assert/strict";
import { existsSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { at } from "../../namespace/master_fixture.ts";
import { createMaster, list, REMOVE, root } from "../ufs_fixture.ts";

for (const path of ["/d/f", "/d"])
  for (const when of ["before", "during"])
    test(`a removal of ${path} ${when === "before" ? "takes" : "spares"} a version written ${when} it`, async () => {
      const { ufs, put, world, fileSystem, root: folder } = createMaster();
      for (const name of ["d/f", "d/g"]) put(name, "ours");
      await list({ fileSystem }, "/", { isRecursive: true });
      world.pass(60_000); // after which the listing protects no newer version
      const rewrite = () => {
        world.pass(1000);
        put("d/f", "of others");
        utimesSync(join(folder, "d/f"), 0, new Date(world.clock.wallMs()));
        world.pass(1000);
      };
      if (when === "before") rewrite();
      else ufs.before = (call) => (call.startsWith("remove") ? rewrite() : undefined);
      const removal = fileSystem.remove(root, at(path), REMOVE);
      await (when === "before" ? removal : assert.rejects(removal, /f stays/));
      assert.equal(existsSync(join(folder, "d/f")), when === "during");
    });

test("a removal that is given up during its comparison is not made, and can be repeated", async () => {
  const master = createMaster();
  master.put("d/f");
  await list(master, "/", { isRecursive: true });
  const aborter = new AbortController();
  master.ufs.before = (call) => {
    if (call.startsWith("compare")) aborter.abort();
  };
  const call = { ...root, operationId: { high: 1n, low: 2n } };
  const givenUp = master.fileSystem.remove({ ...call, givenUp: aborter.signal }, at("/d"), REMOVE);
  await assert.rejects(givenUp, { status: "CANCELLED" });
  assert.deepEqual(await list(master, "/d"), ["/d/f"]);
  await master.fileSystem.remove(call, at("/d"), REMOVE);
  assert.deepEqual(await list(master, "/"), []);
});
