import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import type { Path } from "../../base/common/path.ts";
import { openLmdb } from "../../base/kv/lmdb_kv.ts";
import { INITIALIZE, Replica } from "../commands/state_fixture.ts";
import { CREATE_FILE } from "../namespace/master_fixture.ts";
import { backupOf, MemoryFile } from "./backup_fixture.ts";

const folder = mkdtempSync(join(tmpdir(), "rockpool-backuper-"));
after(() => rmSync(folder, { recursive: true, force: true }));

test("no backup is made of metadata in which a damaged key ends the rows early", async () => {
  const sound = new Replica(openLmdb(folder).store);
  sound.run(INITIALIZE);
  for (const path of ["/first", "/hidden", "/last"] as Path[])
    sound.run({ ...CREATE_FILE, kind: "createFile", path });
  const rows = [...sound.store.range({ start: Uint8Array.of(0), end: Uint8Array.of(255) })];
  const entry = rows.find(({ key }) => Buffer.from(key).includes("hidden"));
  assert.ok(entry !== undefined);
  await sound.store.close();
  const content = readFileSync(join(folder, "store.mdb"));
  // Free pages contain copies of the row, too.
  for (let at = content.indexOf(entry.key); at > 0; at = content.indexOf(entry.key, at))
    content[at] = 0xfe;
  const { store, state } = new Replica(openLmdb(folder).store);
  writeFileSync(join(folder, "store.mdb"), content, { flag: "r+" });
  await assert.rejects(backupOf(state, new MemoryFile()), { status: "DATA_LOSS" });
  await store.close();
});
