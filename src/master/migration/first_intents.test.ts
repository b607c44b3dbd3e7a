import assert from "node:assert/strict";
import { existsSync, utimesSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { MemoryKeyValueStore } from "../../base/kv/memory_kv.ts";
import { INITIALIZE, Replica } from "../commands/state_fixture.ts";
import { COMPLETE, newFolder, WatchedUfs } from "../leader/ufs_fixture.ts";
import { RULES } from "../model/rules.ts";
import {
  at,
  CREATE_DIRECTORY,
  CREATE_FILE,
  createMasterFixture,
  until,
} from "../namespace/master_fixture.ts";
import { isOfFirstRules } from "./first_intents.ts";

test("a removal that waits during an update from rules 0 takes its file; a later one of a directory takes none", async () => {
  const rootUfsUri = newFolder();
  const replica = new Replica();
  const remove = (path: string) =>
    replica.run({ kind: "remove", path: at(path), isRecursive: false, isAlluxioOnly: false });
  replica.run({ ...INITIALIZE, rootUfsUri });
  replica.run({ kind: "createDirectory", path: at("/d"), ...CREATE_DIRECTORY });
  for (const path of [at("/f"), at("/d/g")]) {
    replica.run({ kind: "createFile", path, ...CREATE_FILE });
    replica.run({ kind: "completeFile", path, ...COMPLETE, ufsLengthBytes: 0 });
  }
  replica.run({ kind: "remove", path: at("/d/g"), isRecursive: false, isAlluxioOnly: true });
  remove("/f");
  replica.run({ kind: "adoptRules", rules: 11 });
  remove("/d");
  replica.run({ kind: "adoptRules", rules: RULES });
  // Others have put a file in the place of the directory.
  for (const name of ["f", "d"]) {
    writeFileSync(`${rootUfsUri}/${name}`, "");
    utimesSync(`${rootUfsUri}/${name}`, 0, 0);
  }
  assert.equal(replica.state.view.intents(0, 9).length, 2);

  const ufs = new WatchedUfs(rootUfsUri);
  const { storeChanges } = createMasterFixture({ ufs, rootUfsUri, store: replica.store });
  await until(() => storeChanges.pendingCount === 0);
  assert.ok(!existsSync(`${rootUfsUri}/f`));
  assert.ok(existsSync(`${rootUfsUri}/d`));
});

test("the first version of the row decodes for ever", () => {
  const store = new MemoryKeyValueStore();
  store.transact((rows) => rows.put(Uint8Array.of(0xfd), Buffer.from("01e807", "hex")));
  assert.deepEqual([isOfFirstRules(store, 999), isOfFirstRules(store, 1000)], [true, false]);
});
