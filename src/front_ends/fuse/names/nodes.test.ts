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
  assert.equal(inodeOf(fileIdOf(5n)), Number(fileIdOf(5n)));
});
