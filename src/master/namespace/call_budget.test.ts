/**
 * The steps that the leader takes for the most frequent calls. Raise a budget only knowingly: every
 * standby repeats the part that applies entries.
 * @module
 */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import type { KeyValueTransaction } from "../../base/kv/kv.ts";
import { MemoryKeyValueStore } from "../../base/kv/memory_kv.ts";
import { LocalUnderFileSystem } from "../../ufs/local/local_ufs.ts";
import { NamespaceView } from "../model/inode_tree.ts";
import {
  at,
  CREATE_FILE,
  callBy,
  createMasterFixture,
  type MasterFixture,
  ROOT_USER,
  STATUS,
} from "./master_fixture.ts";

const NONE = { walks: 0, rowReads: 0, rowWrites: 0, transactions: 0, barriers: 0, storeCalls: 0 };
type Operation = (master: MasterFixture, name: string) => Promise<unknown>;

function countingStore(counts: typeof NONE): MemoryKeyValueStore {
  const store = new MemoryKeyValueStore();
  const counted =
    <A extends unknown[], R>(step: keyof typeof NONE, call: (...args: A) => R) =>
    (...args: A) => {
      counts[step]++;
      return call(...args);
    };
  const get = counted("rowReads", store.get.bind(store));
  const range = counted("rowReads", store.range.bind(store));
  const transact = store.transact.bind(store);
  return Object.assign(store, {
    get,
    range,
    transact<T>(body: (rows: KeyValueTransaction) => T): T {
      counts.transactions++;
      return transact((rows) => {
        const put = counted("rowWrites", rows.put.bind(rows));
        return body({ get, range, put, remove: counted("rowWrites", rows.remove.bind(rows)) });
      });
    },
  });
}

/** Counts the second run, when the caches are warm. */
async function stepsOf(t: TestContext, operation: Operation): Promise<typeof NONE> {
  const root = mkdtempSync(join(tmpdir(), "rockpool-budget-"));
  t.after(() => rmSync(root, { recursive: true }));
  const counts = { ...NONE };
  const ufs = new LocalUnderFileSystem(root);
  const master = createMasterFixture({ ufs, rootUfsUri: root, store: countingStore(counts) });
  for (const name of ["old-first", "old-second"]) await write(0)(master, name);
  await operation(master, "first");
  Object.assign(counts, NONE);
  const walks = t.mock.method(NamespaceView.prototype, "walk");
  const barriers = t.mock.method(master.journal, "readBarrier");
  const storeCalls = t.mock.method(ufs, "status");
  await operation(master, "second");
  counts.walks = walks.mock.callCount();
  counts.barriers = barriers.mock.callCount();
  counts.storeCalls = storeCalls.mock.callCount();
  return counts;
}

let operationCount = 0n;
const newCall = () => callBy(ROOT_USER, { high: 1n, low: ++operationCount });

function write(lengthBytes: number): Operation {
  return async ({ fileSystem, blockNamespace }, name) => {
    const path = at(`/${name}`);
    const isAsyncPersist = lengthBytes > 0;
    const options = {
      ...CREATE_FILE,
      blockSizeBytes: 1 << 20,
      tellsOfWriting: true,
      isAsyncPersist,
    };
    const { id, firstBlockId: blockId } = await fileSystem.createFile(
      newCall(),
      path,
      lengthBytes > 0 ? { ...options, firstBlock: "given" } : options,
    );
    if (blockId !== undefined) await blockNamespace.commitBlock(blockId, lengthBytes, true);
    await fileSystem.completeFile({ ...newCall(), writtenFileId: id }, path, {
      ufsLengthBytes: null,
      contentHash: "",
      isAsyncPersist,
      ...(blockId !== undefined && { lastBlock: { blockId, lengthBytes } }),
    });
  };
}

const status: Operation = ({ fileSystem }, name) =>
  fileSystem.getStatus(callBy(ROOT_USER), at(`/old-${name}`), STATUS);

const WRITE = { ...NONE, transactions: 2, storeCalls: 1 };
const BUDGETS = [
  ["a status", status, { ...NONE, walks: 1, barriers: 1 }],
  ["an empty file", write(0), { ...WRITE, walks: 6, rowReads: 7, rowWrites: 17 }],
  ["a file of 4 KiB", write(4096), { ...WRITE, walks: 5, rowReads: 11, rowWrites: 18 }],
] as const;

for (const [name, operation, budget] of BUDGETS)
  test(`${name} stays within its budget`, async (t) => {
    const steps = await stepsOf(t, operation);
    const names = Object.keys(NONE) as (keyof typeof NONE)[];
    assert.deepEqual(
      names.filter((step) => steps[step] > budget[step]),
      [],
      JSON.stringify(steps),
    );
  });
