import assert from "node:assert/strict";
import { test } from "node:test";
import type { Call } from "../model/api.ts";
import { at, LIST, STATUS } from "../namespace/master_fixture.ts";
import { createMaster, list, root, whileBusy } from "./ufs_fixture.ts";

const now: Call = { ...root, syncIntervalMs: 0 };
type Master = ReturnType<typeof createMaster>;

async function listedMaster(): Promise<Master> {
  const master = createMaster();
  master.put("d/f", "one");
  await list(master, "/d");
  return master;
}

test("a file is compared with the store while clients keep changing its directory", async () => {
  const master = await listedMaster();
  master.put("d/f", "other");
  const status = await whileBusy(master, () =>
    master.fileSystem.getStatus(now, at("/d/f"), STATUS),
  );
  assert.equal(status.lengthBytes, 5);
});

test("a directory is compared with the store while clients keep changing it", async () => {
  const master = await listedMaster();
  master.put("d/g");
  const paths = await whileBusy(master, async () => {
    const found: string[] = [];
    for await (const batch of master.fileSystem.listStatus(now, at("/d"), LIST))
      found.push(...batch.map(({ path }) => path));
    return found;
  });
  assert.deepEqual(paths.slice(-2), ["/d/f", "/d/g"]);
});

test("a new file of the store is found while clients keep changing its directory", async () => {
  const master = await listedMaster();
  master.put("d/g");
  assert.ok(await whileBusy(master, () => master.fileSystem.exists(root, at("/d/g"), STATUS)));
});
