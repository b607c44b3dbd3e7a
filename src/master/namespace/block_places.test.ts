import assert from "node:assert/strict";
import { test } from "node:test";
import { RockpoolError } from "../../base/common/errors.ts";
import type { UfsPlace } from "../../ufs/under_file_system.ts";
import { createMaster, list, root } from "../leader/ufs_fixture.ts";
import type { BlockLocation } from "../model/api.ts";
import { fileInfoToWire } from "../services/wire_codec.ts";
import { at, STATUS, until } from "./master_fixture.ts";

test("blocks that no worker has come with hosts of the under store, if it answers in time", async () => {
  const { put, ufs, ...fixture } = createMaster();
  const { fileSystem, locations, world } = fixture;
  for (const name of ["f", "away", "slow"]) put(name, "x".repeat(10));
  let asked = 0;
  let isSlowAsked = false;
  const place = (offsetBytes: number, host: string): UfsPlace => ({
    ...{ offsetBytes, lengthBytes: 5, hosts: [host] },
  });
  const placesOf = async (path: string) => {
    asked += 1;
    if (path.endsWith("/slow")) {
      isSlowAsked = true;
      return new Promise(() => {});
    }
    if (path.endsWith("/away")) throw new RockpoolError("UNAVAILABLE", "away", "");
    return [place(0, "node0"), place(5, "node1")];
  };
  Object.assign(ufs.capabilities, { blocks: { placesOf } });
  const hostsOf = async (path: string) => {
    const info = await fileSystem.getStatus(root, at(path), STATUS);
    return fileInfoToWire(info).fileBlockInfos?.map((block) => block.ufsStringLocations);
  };
  assert.deepEqual(await hostsOf("/f"), [["node0"]]);
  assert.deepEqual(await hostsOf("/f"), [["node0"]]);
  assert.equal(asked, 1, "an answer is remembered");
  assert.deepEqual(await hostsOf("/away"), [[]]);
  const listed = list(fixture, "/");
  await until(() => isSlowAsked);
  world.pass(1000);
  assert.deepEqual(await listed, ["/away", "/f", "/slow"]);
  const { blocks } = await fileSystem.getStatus(root, at("/f"), STATUS);
  locations.set(blocks[0]?.blockId ?? (0n as never), [{} as BlockLocation]);
  const held = await fileSystem.getStatus(root, at("/f"), STATUS);
  assert.equal(held.blocks[0]?.ufsHosts, undefined);
});
