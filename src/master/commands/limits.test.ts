import assert from "node:assert/strict";
import { test } from "node:test";
import { parseAclEntries } from "../../base/common/acl.ts";
import {
  ACL_NAME_LENGTH_MAX,
  ACL_NAMES_MAX,
  CONFIGURED_PATH_BYTES_MAX,
  FILE_BLOCKS_MAX,
  XATTR_BYTES_MAX,
} from "../../base/common/limits.ts";
import type { Path } from "../../base/common/path.ts";
import { createMaster, rejects, root } from "../leader/ufs_fixture.ts";
import { pathConfigurationRow } from "../model/inode.ts";
import { pathConfigurationKey } from "../model/row_keys.ts";
import {
  at,
  CREATE_DIRECTORY,
  CREATE_FILE,
  NO_CHANGE,
  STATUS,
} from "../namespace/master_fixture.ts";
import { INITIALIZE, Replica } from "./state_fixture.ts";

test("extended attributes can have exactly the maximum size", async () => {
  const { fileSystem } = createMaster();
  const half = new Uint8Array(XATTR_BYTES_MAX / 2 - 1);
  await fileSystem.createFile(root, at("/f"), { ...CREATE_FILE, xattr: { a: half } });
  const add = (value: Uint8Array) =>
    fileSystem.setAttribute(root, at("/f"), {
      ...NO_CHANGE,
      xattr: { strategy: "UNION_REPLACE", xattr: { b: value } },
    });
  await rejects(add(new Uint8Array(half.length + 1)), "INVALID_ARGUMENT", /would take 65537 bytes/);
  await add(half);
  const { xattr } = await fileSystem.getStatus(root, at("/f"), STATUS);
  assert.deepEqual(xattr, { a: half, b: half });
});

test("both ACLs of a directory can have the maximum number of names of maximum length", async () => {
  const { fileSystem } = createMaster();
  await fileSystem.createDirectory(root, at("/d"), CREATE_DIRECTORY);
  const add = (prefix: string, numbers: readonly number[], length = ACL_NAME_LENGTH_MAX) => {
    const names = numbers.map((number) => String(number).padEnd(length, "ü"));
    const text = names.map((name) => `${prefix}user:${name}:r--`).join(",");
    const entries = parseAclEntries(text, { hasBits: true, isDefault: false });
    return fileSystem.setAcl(root, at("/d"), { action: "MODIFY", entries, isRecursive: false });
  };
  const all = Array.from({ length: ACL_NAMES_MAX }, (_, number) => number);
  for (const prefix of ["", "default:"]) {
    await add(prefix, all);
    await rejects(add(prefix, [ACL_NAMES_MAX]), "INVALID_ARGUMENT", /cannot have 101 named/);
    await rejects(add(prefix, [0], ACL_NAME_LENGTH_MAX + 1), "INVALID_ARGUMENT", /129 characters/);
  }
  const { acl, defaultAcl } = await fileSystem.getStatus(root, at("/d"), STATUS);
  for (const entries of [acl, defaultAcl?.entries ?? []])
    assert.equal(entries.filter(({ type }) => type === "NAMED_USER").length, ACL_NAMES_MAX);
});

test("a file can have exactly the maximum number of blocks", async () => {
  const { fileSystem } = createMaster();
  const complete = async (name: string, ufsLengthBytes: number) => {
    await fileSystem.createFile(root, at(name), CREATE_FILE);
    const options = { ufsLengthBytes, isAsyncPersist: false, contentHash: "v1" };
    await fileSystem.completeFile(root, at(name), options);
  };
  const lengthMax = FILE_BLOCKS_MAX * CREATE_FILE.blockSizeBytes;
  await complete("/most", lengthMax);
  await rejects(complete("/more", lengthMax + 1), "INVALID_ARGUMENT", /have 1000001 blocks/);
});

test("path configurations can have the maximum of paths, lengths and properties", () => {
  const replica = new Replica();
  replica.run(INITIALIZE);
  const set = (path: string, ...names: readonly string[]) =>
    replica.run({
      kind: "setPathConfiguration",
      path: path as Path,
      properties: names.map((name) => ({ name, value: "v" })),
    }).isOk;
  const rest = "x".repeat(CONFIGURED_PATH_BYTES_MAX - 7 * 256 - 1);
  const longest = `${`/${"x".repeat(255)}`.repeat(7)}/${rest}`;
  assert.equal(set(`${longest}x`, "p"), false);
  assert.equal(set(longest, "p"), true);
  const names = Array.from({ length: 200 }, (_, number) => `p${number}`);
  assert.equal(set("/p", ...names, "p"), false);
  assert.equal(set("/p", ...names), true);
  assert.equal(set("/p", "p"), false);
  // Written as rows, since each command would check all earlier ones.
  const row = pathConfigurationRow.encode({ properties: [{ name: "p", value: "v" }] });
  replica.store.transact((transaction) => {
    for (let count = 2; count < 999; count++)
      transaction.put(pathConfigurationKey(`/${count}`), row);
  });
  assert.equal(set("/last", "p"), true);
  assert.equal(set("/more", "p"), false);
  assert.equal(set("/2", "q"), true);
  assert.equal(replica.state.view.pathConfigurations().size, 1000);
});
