import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { RockpoolError } from "../../common/errors.ts";
import { at, until } from "../namespace/master_fixture.ts";
import { createMaster, list, REMOVE, root } from "./ufs_fixture.ts";

for (const outcome of ["agrees", "refuses", "is away"])
  test(`a file on its way out of a directory outlives its removal if the store ${outcome}`, async (t) => {
    const master = createMaster();
    const { fileSystem, ufs } = master;
    master.put("tmp/f");
    await list(master, "/", { isRecursive: true });
    const looks = t.mock.method(ufs, "findUnknown");
    if (outcome === "is away")
      looks.mock.mockImplementation(() => Promise.reject(new RockpoolError("UNAVAILABLE", "Away")));
    ufs.before = async (call) => {
      if (!call.startsWith("rename")) return;
      await until(() => looks.mock.callCount() > 0);
      if (outcome !== "agrees") throw new RockpoolError("PERMISSION_DENIED", "No right");
    };
    const renamed = fileSystem.rename(root, at("/tmp/f"), at("/kept"), { isOverwrite: false });
    await until(() => ufs.calls.some((call) => call.startsWith("rename")));
    const removed = fileSystem.remove(root, at("/tmp"), REMOVE);
    await Promise.allSettled([renamed, removed]);
    assert.ok(existsSync(`${master.root}/${outcome === "agrees" ? "kept" : "tmp/f"}`));
    if (outcome === "agrees") await removed;
    else await assert.rejects(removed, { status: "FAILED_PRECONDITION", message: /not moved/ });
  });
