import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeAttributes } from "../../front_ends/s3/attributes.ts";
import { createMaster, list, root } from "../../master/leader/ufs_fixture.ts";
import { at, CREATE_DIRECTORY, CREATE_FILE } from "../../master/namespace/master_fixture.ts";
import { ExpiredObjects } from "./expired_objects.ts";

test("directories that only an expired S3 object needed are removed", async () => {
  const { fileSystem, state } = createMaster();
  const xattr = Object.fromEntries(encodeAttributes({ isImplied: true }));
  const make = (path: string, more = {}) =>
    fileSystem.createDirectory(root, at(path), { ...CREATE_DIRECTORY, ...more });
  await make("/bucket");
  for (const path of ["/bucket/a", "/bucket/a/b", "/bucket/c"]) await make(path, { xattr });
  await make("/bucket/made");
  await fileSystem.createFile(root, at("/bucket/c/other"), CREATE_FILE);
  const expired = new ExpiredObjects({ view: state.view, fileSystem });
  for (const path of ["/bucket/a/b/x", "/bucket/c/x", "/bucket/made/x"])
    await expired.removed(at(path));
  const paths = await list({ fileSystem }, "/", { isRecursive: true });
  assert.deepEqual(paths, ["/bucket", "/bucket/c", "/bucket/c/other", "/bucket/made"]);
});
