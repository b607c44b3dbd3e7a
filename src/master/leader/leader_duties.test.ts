import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { at, CREATE_DIRECTORY, createMasterFixture, STATUS } from "../namespace/master_fixture.ts";
import { createMaster, REMOVE, rejects, root } from "./ufs_fixture.ts";

test("the root is read-only as its leader is configured, and stays so without a setting", async () => {
  const { root: rootUfsUri, ufs, put, ...first } = createMaster();
  put("f", "x");
  await first.fileSystem.getStatus(root, at("/f"), STATUS);
  let { journal } = first;
  const leadWith = (isRootUfsReadOnly: boolean | null) => {
    journal.lose();
    const { store } = first.state;
    const next = createMasterFixture({ ufs, rootUfsUri, store, isRootUfsReadOnly });
    journal = next.journal;
    return next.fileSystem;
  };
  for (const isReadOnly of [true, true, null]) {
    const files = leadWith(isReadOnly);
    await rejects(files.remove(root, at("/f"), REMOVE), "PERMISSION_DENIED", /readonly/);
    await rejects(files.createDirectory(root, at("/d"), CREATE_DIRECTORY), "PERMISSION_DENIED");
  }
  assert.ok(existsSync(join(rootUfsUri, "f")));
  await leadWith(false).remove(root, at("/f"), REMOVE);
  assert.ok(!existsSync(join(rootUfsUri, "f")));
});
