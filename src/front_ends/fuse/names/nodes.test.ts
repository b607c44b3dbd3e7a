import assert from "node:assert/strict";
import { test } from "node:test";
import { CONTAINER_ID_MAX, fileIdOf } from "../../../base/common/ids.ts";
import { inodeOf } from "./nodes.ts";

test("files and directories have different inode numbers, however far apart their ids are", () => {
  const containers = [5n, 2n ** 29n + 5n, 2n ** 30n + 5n, 2n ** 38n + 5n, BigInt(CONTAINER_ID_MAX)];
  const ids = [0n, ...containers, ...containers.map(fileIdOf), fileIdOf(2n ** 29n - 2n)];
  const inodes = ids.map((id) => inodeOf(id));
  assert.equal(new Set(inodes).size, ids.length);
  assert.ok(inodes.every((inode) => inode > 0 && Number.isSafeInteger(inode)));
});

test("files that were created together differ in the low 16 bits of their inode numbers", () => {
  const inodes = Array.from({ length: 2 ** 16 }, (_, n) => inodeOf(fileIdOf(1000n + BigInt(n))));
  assert.equal(new Set(inodes.map((inode) => inode % 2 ** 16)).size, inodes.length);
});
