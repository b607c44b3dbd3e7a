import assert from "node:assert/strict";
import { test } from "node:test";
import type { FileStatus } from "../client/file_status.ts";
import { CONTAINER_ID_MAX, fileIdOf } from "../common/ids.ts";
import { parsePath, ROOT_PATH } from "../common/path.ts";
import { inodeOf, Nodes } from "./nodes.ts";

const status = (id: bigint, isDirectory = false) => ({ id, isDirectory }) as FileStatus;

test("an answer from before this mount wrote a file does not take its name away", () => {
  const nodes = new Nodes(ROOT_PATH, status(1n, true));
  const log = nodes.at(nodes.root, "log", status(2n), 0);
  log.openCount = 1;
  // This mount has written a new version, after a listing had begun.
  log.fileId = 3n;
  log.changedAt = 7;
  assert.equal(nodes.at(nodes.root, "log", status(2n), 6), log);
  assert.equal(nodes.pathOf(log), "/log");
  const theirs = nodes.at(nodes.root, "log", status(4n), 7);
  assert.notEqual(theirs, log, "others have replaced it");
  assert.equal(log.isGone, true);
});

test("a removed file that is kept in a directory moves with it", () => {
  const nodes = new Nodes(ROOT_PATH, status(1n, true));
  const [inside, beside] = (["/d/.hidden", "/d-hidden"] as const).map((path, at) => {
    const node = nodes.at(nodes.root, `f${at}`, status(BigInt(at) + 2n), 0);
    node.hiddenPath = parsePath(path);
    return node;
  });
  nodes.moveHidden(parsePath("/d"), parsePath("/e"));
  assert.equal(inside?.hiddenPath, "/e/.hidden");
  assert.equal(beside?.hiddenPath, "/d-hidden");
});

test("files and directories have different inode numbers, however far apart their ids are", () => {
  const containers = [5n, 2n ** 29n + 5n, 2n ** 30n + 5n, 2n ** 38n + 5n, BigInt(CONTAINER_ID_MAX)];
  const ids = [0n, ...containers, ...containers.map(fileIdOf), fileIdOf(2n ** 29n - 2n)];
  const inodes = ids.map((id) => inodeOf(status(id)));
  assert.equal(new Set(inodes).size, ids.length);
  assert.ok(inodes.every((inode) => inode > 0 && Number.isSafeInteger(inode)));
  assert.equal(inodeOf(status(fileIdOf(5n))), Number(fileIdOf(5n)));
});
