import assert from "node:assert/strict";
import { test } from "node:test";
import { XATTR_BYTES_MAX } from "../../base/common/limits.ts";
import { createMaster, rejects, root } from "../leader/ufs_fixture.ts";
import type { XattrChange } from "../model/api.ts";
import {
  ALICE,
  at,
  CREATE_DIRECTORY,
  CREATE_FILE,
  callBy,
  NO_CHANGE,
  STATUS,
} from "./master_fixture.ts";

const value = (...bytes: number[]) => Uint8Array.of(...bytes);

test("all strategies for extended attributes work, for a path or a tree", async () => {
  const { fileSystem } = createMaster();
  await fileSystem.createFile(root, at("/d/f"), {
    ...CREATE_FILE,
    xattr: { a: value(1), b: value(2) },
  });
  const change = async (path: string, xattr: XattrChange, isRecursive = false) => {
    await fileSystem.setAttribute(root, at(path), { ...NO_CHANGE, isRecursive, xattr });
    return (await fileSystem.getStatus(root, at("/d/f"), STATUS)).xattr;
  };
  const given = { b: value(3), c: value(4) };
  const kept = { a: value(1), b: value(2), c: value(4) };
  assert.deepEqual(await change("/d/f", { strategy: "UNION_PRESERVE", xattr: given }), kept);
  const joined = { a: value(1), b: value(3), c: value(4) };
  assert.deepEqual(await change("/d/f", { strategy: "UNION_REPLACE", xattr: given }), joined);
  const names = { a: value(), none: value() };
  assert.deepEqual(await change("/d/f", { strategy: "DELETE_KEYS", xattr: names }), given);
  assert.deepEqual(await change("/d", { strategy: "TRUNCATE", xattr: names }), given);
  assert.deepEqual(await change("/d", { strategy: "TRUNCATE", xattr: names }, true), names);
  const large = {
    strategy: "UNION_REPLACE",
    xattr: { z: new Uint8Array(XATTR_BYTES_MAX - 4) },
  } as const;
  await rejects(
    change("/d/f", large),
    "INVALID_ARGUMENT",
    /attributes of \/d\/f would take \d+ bytes/,
  );
  const alice = { ...NO_CHANGE, xattr: { strategy: "TRUNCATE", xattr: names } } as const;
  await rejects(fileSystem.setAttribute(callBy(ALICE), at("/d/f"), alice), "PERMISSION_DENIED");
});

test("missing parents are writable for their owner only, whatever the mode of the path", async () => {
  const { fileSystem } = createMaster();
  const modes = (...paths: string[]) =>
    Promise.all(
      paths.map(async (path) => (await fileSystem.getStatus(root, at(path), STATUS)).mode),
    );
  await fileSystem.createDirectory(root, at("/a/b/c"), { ...CREATE_DIRECTORY, mode: 0o777 });
  await fileSystem.createFile(root, at("/f/g/h"), { ...CREATE_FILE, mode: 0o666 });
  assert.deepEqual(await modes("/a", "/a/b", "/a/b/c", "/f/g"), [0o755, 0o755, 0o777, 0o755]);
});

test("a pin to media counts for all files below, also new ones, until the next pin", async () => {
  const { fileSystem } = createMaster();
  await fileSystem.createFile(root, at("/t/a/f"), CREATE_FILE);
  const pin = (isPinned: boolean, ...media: readonly string[]) =>
    fileSystem.setAttribute(root, at("/t"), { ...NO_CHANGE, isPinned, media });
  const mediaOf = async (path: string) =>
    (await fileSystem.getStatus(root, at(path), STATUS)).media;
  await pin(true, "SSD", "HDD", "SSD");
  await fileSystem.createFile(root, at("/t/b/new"), CREATE_FILE);
  for (const path of ["/t", "/t/a/f", "/t/b", "/t/b/new"])
    assert.deepEqual(await mediaOf(path), ["HDD", "SSD"]);
  assert.deepEqual(await mediaOf("/"), []);
  await pin(true, "MEM");
  assert.deepEqual(await mediaOf("/t/a/f"), ["MEM"]);
  await pin(false);
  assert.deepEqual(await mediaOf("/t/a/f"), []);
});

test("a time to live that is refused for a part of a tree is set nowhere", async () => {
  const { fileSystem } = createMaster();
  const alice = callBy(ALICE);
  await fileSystem.createDirectory(root, at("/d"), CREATE_DIRECTORY);
  await fileSystem.setAttribute(root, at("/d"), { ...NO_CHANGE, owner: ALICE.user });
  await fileSystem.createFile(alice, at("/d/own/f"), CREATE_FILE);
  await fileSystem.createFile(root, at("/d/theirs/f"), CREATE_FILE);
  const ttl = { ...NO_CHANGE, isRecursive: true, ttlMs: 3_600_000, ttlAction: "DELETE" } as const;
  const ttlOf = async (path: string) => (await fileSystem.getStatus(root, at(path), STATUS)).ttlMs;
  await rejects(fileSystem.setAttribute(alice, at("/d"), ttl), "PERMISSION_DENIED");
  for (const path of ["/d", "/d/own", "/d/own/f"]) assert.equal(await ttlOf(path), -1, path);
  await fileSystem.setAttribute(alice, at("/d/own"), ttl);
  for (const path of ["/d/own", "/d/own/f"]) assert.equal(await ttlOf(path), ttl.ttlMs, path);
});
