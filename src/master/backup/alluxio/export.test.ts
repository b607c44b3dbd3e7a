import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { isRockpoolError } from "../../../base/common/errors.ts";
import { MemoryKeyValueStore } from "../../../base/kv/memory_kv.ts";
import { intentRow } from "../../model/intent.ts";
import { idKey, TABLE } from "../../model/row_keys.ts";
import { FakeWorld } from "../../namespace/master_fixture.ts";
import { BackupReader, digestText, isTrailer } from "../backup_file.ts";
import { MemoryFile } from "../backup_fixture.ts";
import { entriesOf } from "./entry_reader.ts";
import { exportToAlluxio } from "./export.ts";
import { importAlluxioBackup } from "./import.ts";

const scratchFolder = mkdtempSync(join(tmpdir(), "rockpool-export-"));
after(() => rmSync(scratchFolder, { recursive: true }));
const world = new FakeWorld();

/** Brings a backup of Alluxio into an empty store. @returns the digest of its rows */
async function bringIn(source: MemoryFile) {
  const sink = new MemoryFile();
  const { digest } = await importAlluxioBackup({
    ...{ entries: entriesOf(source), sink, scratchFolder, world },
    root: { ufsUri: "/ufs", isReadOnly: false, isShared: true },
    refusalOf: () => null,
    onProgress: () => {},
  });
  const store = new MemoryKeyValueStore();
  const reader = await BackupReader.open(sink);
  for (let part = await reader.next(); !isTrailer(part); part = await reader.next()) {
    const rows = part;
    store.transact((transaction) => {
      for (const { key, value } of rows) transaction.put(key, value);
    });
  }
  return { digest: digestText(digest), store };
}

test("a namespace that moves back and in again has the same rows", async () => {
  const first = await bringIn(new MemoryFile(readFileSync("test/fixtures/alluxio-backup-2.9.gz")));
  const back = new MemoryFile();
  const options = { store: first.store, sink: back, world, storeTypeOf: () => "local" };
  const told: number[] = [];
  const entryCount = await exportToAlluxio({ ...options, onProgress: (count) => told.push(count) });
  assert.equal(entryCount, 30);
  assert.equal(told.at(-1), 30);
  assert.equal((await bringIn(back)).digest, first.digest);

  const failing = new MemoryFile();
  failing.failAt = 0;
  const failed = exportToAlluxio({ ...options, sink: failing, onProgress: () => {} });
  await assert.rejects(failed, /write 0 fails/);
});

test("changes that under stores lack are waited for, and then refused", async () => {
  const { store } = await bringIn(
    new MemoryFile(readFileSync("test/fixtures/alluxio-backup-2.9.gz")),
  );
  const action = { kind: "remove", ufsPath: "/ufs/f", isRecursive: false } as const;
  const key = idKey(TABLE.intent, 1n);
  store.transact((transaction) =>
    transaction.put(key, intentRow.encode({ action, madeMs: 1, refusal: null })),
  );
  let nowMs = 0;
  const clock = { monotonicMs: () => nowMs, wallMs: () => nowMs };
  let onWait = () => {};
  const timers = {
    after(delayMs: number, callback: () => void) {
      nowMs += delayMs;
      onWait();
      setImmediate(callback);
      return { cancel() {} };
    },
    soon: (callback: () => void) => void setImmediate(callback),
  };
  const tryIt = () =>
    exportToAlluxio({
      ...{ store, sink: new MemoryFile(), world: { clock, timers }, storeTypeOf: () => "local" },
      onProgress: () => {},
    });
  await assert.rejects(
    tryIt(),
    (error) => isRockpoolError(error, "FAILED_PRECONDITION") && /^1 changes/.test(error.message),
  );
  onWait = () => store.transact((transaction) => transaction.remove(key));
  assert.equal(await tryIt(), 30);
});
