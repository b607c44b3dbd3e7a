import assert from "node:assert/strict";
import { test } from "node:test";
import { NAME_BYTES_MAX, PATH_BYTES_MAX, PATH_DEPTH_MAX } from "../../base/common/limits.ts";
import type { Path } from "../../base/common/path.ts";
import { createMaster, list, rejects, root } from "../leader/ufs_fixture.ts";
import { at, CREATE_DIRECTORY, CREATE_FILE, STATUS } from "../namespace/master_fixture.ts";

const levels = (name: string, count: number) => `/${Array(count).fill(name).join("/")}`;
const RENAME = { isOverwrite: false };

test("a rename can move a tree up to exactly the limits for paths", async () => {
  const { fileSystem } = createMaster();
  const make = (path: string) => fileSystem.createDirectory(root, at(path), CREATE_DIRECTORY);
  const deep = levels("r", 150);
  await make(deep);
  await make(levels("q", 50));
  await make(levels("s", 49));
  await fileSystem.createFile(root, at(`${levels("s", 49)}/file`), CREATE_FILE);
  await make(levels("t", 51));
  const move = (from: string, to: string) => fileSystem.rename(root, at(from), at(to), RENAME);
  await rejects(move("/t", `${deep}/t`), "INVALID_ARGUMENT");
  await move("/q", `${deep}/q`);
  await move("/s", `${deep}/s`);
  const file = at(`${deep}${levels("s", 49)}/file`);
  assert.equal(file.split("/").length - 1, PATH_DEPTH_MAX);
  assert.equal((await fileSystem.getStatus(root, file, STATUS)).path, file);

  const name = "ü".repeat((NAME_BYTES_MAX - 1) / 2); // 254 bytes
  const long = `/l${levels(name, 15)}`; // 2 + 15 * 255 bytes
  await make(long);
  const rest = PATH_BYTES_MAX - (2 + 15 * 255) - "/v/".length - 200 - "/".length;
  await make(`/v/${"x".repeat(200)}/${"x".repeat(rest)}`);
  await make(`/z/${"x".repeat(200)}/${"x".repeat(rest + 1)}`);
  await rejects(move("/z", `${long}/z`), "INVALID_ARGUMENT");
  await move("/v", `${long}/v`);
});

test("nothing is created in a tree during its check, which includes earlier changes", async () => {
  const { fileSystem } = createMaster();
  const make = (path: string) => fileSystem.createDirectory(root, at(path), CREATE_DIRECTORY);
  const deep = levels("r", 150);
  await make(deep);
  for (let round = 0; round < 5; round += 1) {
    await make(`/tree${round}/a`);
    const below = `/tree${round}${levels("a", 60)}`;
    const [made, moved] = await Promise.allSettled([
      make(below),
      fileSystem.rename(root, at(`/tree${round}`), at(`${deep}/tree${round}`), RENAME),
    ]);
    assert.ok(made.status === "fulfilled" || moved.status === "fulfilled");
  }
  for (const path of await list({ fileSystem } as never, "/", { isRecursive: true }))
    assert.ok((path as Path).split("/").length - 1 <= PATH_DEPTH_MAX, path);
});

test("entries of an under store that are too deep fail the listing", async () => {
  const { put, fileSystem, ...fixture } = createMaster();
  const folder = levels("d", PATH_DEPTH_MAX - 1).slice(1);
  put(`${folder}/e/too deep`);
  assert.deepEqual(await list({ fileSystem, ...fixture }, `/${folder}`), [`/${folder}/e`]);
  await assert.rejects(list({ fileSystem, ...fixture }, `/${folder}/e`), /"too deep"/);
});
