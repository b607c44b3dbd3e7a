import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../common/errors.ts";
import { following } from "./by_id.ts";

test("a call follows its file when a file has taken the old name of the directory", async () => {
  let path = "/a/log";
  const call = async () => {
    if (path === "/a/log") throw new RockpoolError("INVALID_ARGUMENT", "/a is a file");
    return path;
  };
  const stays = async () => false;
  const moves = async () => {
    path = "/b/log";
    return true;
  };
  await assert.rejects(following(call, stays), /is a file/);
  assert.equal(await following(call, moves), "/b/log");
});
