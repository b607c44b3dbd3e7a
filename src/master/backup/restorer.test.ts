import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import * as fc from "fast-check";
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { type BlockId, containerIdOf } from "../../base/common/ids.ts";
import { MemoryKeyValueStore } from "../../base/kv/memory_kv.ts";
import { LocalUnderFileSystem } from "../../ufs/local/local_ufs.ts";
import {
  checkTtlIndex,
  checkUsage,
  INITIALIZE,
  Replica,
  through,
  withoutState,
} from "../commands/state_fixture.ts";
import { createMasterState } from "../commands/state_machine.ts";
import { createMaster, list, REMOVE, rejects } from "../leader/ufs_fixture.ts";
import { type Command, encodeEntry } from "../model/command.ts";
import { STORE_SCHEMA_VERSION } from "../model/inode.ts";
import { idKey, TABLE } from "../model/row_keys.ts";
import { RULES } from "../model/rules.ts";
import {
  at,
  CREATE_DIRECTORY,
  CREATE_FILE,
  callBy,
  createMasterFixture,
  LIST,
  type MasterFixture,
  ROOT_USER,
  until,
} from "../namespace/master_fixture.ts";
import { BackupWriter, verifyBackup } from "./backup_file.ts";
import {
  backupOf,
  MemoryFile,
  namespaceRows,
  restoredRows,
  smallBackup,
  usedReplica,
} from "./backup_fixture.ts";
import { Restorer } from "./restorer.ts";

const folder = mkdtempSync(join(tmpdir(), "rockpool-restore-"));
after(() => rmSync(folder, { recursive: true, force: true }));

function newCluster({ awaitsRestore = true } = {}): MasterFixture {
  const ufs = new LocalUnderFileSystem(folder);
  return createMasterFixture({ ufs, rootUfsUri: folder, awaitsRestore });
}

/** @param atEnd runs when all rows are restored, before any of them changes */
function restorerOf(fixture: MasterFixture, atEnd: () => void = () => {}): Restorer {
  const { state, journal, world, restored } = fixture;
  state.onCommands(() => {
    const restoring = state.view.restoring();
    if (restoring !== null && restoring.rowsDone === restoring.rowCount) atEnd();
  });
  return new Restorer({ state, journal, world, onRestored: restored });
}

const call = callBy(ROOT_USER);
const isStatus =
  (status: Parameters<typeof isRockpoolError>[1], text: RegExp) => (error: unknown) =>
    isRockpoolError(error, status) && text.test(error.message);

test("restore() restores the namespace of the backup, with new ids that were never used", async () => {
  const before = usedReplica(120, folder);
  before.run({ ...CREATE_FILE, kind: "createFile", path: at("/d1/ends"), ttlMs: 5 });
  before.run({ kind: "setFolderQuota", path: at("/d1"), bytes: { max: 9999 }, files: null });
  const file = new MemoryFile();
  const backup = await backupOf(before.state, file);
  const cluster = newCluster();
  await assert.rejects(
    cluster.fileSystem.getStatus(call, at("/"), { loadMetadata: "never", accessBits: 0 }),
    isStatus("UNAVAILABLE", /waits for its backup/),
  );
  const told: number[] = [];
  let rows: string[] = [];
  const restorer = restorerOf(cluster, () => {
    rows = namespaceRows(cluster.state);
  });
  const summary = await restorer.restore(file, ({ rowsDone }) => told.push(rowsDone));
  assert.equal(summary.entryCount, backup.entryCount);
  assert.equal(told.at(-1), backup.rowCount);
  assert.deepEqual(rows, restoredRows(before.state));
  // The indexes are not part of the backup, but built from it.
  checkTtlIndex(cluster.state.store);
  while (!cluster.state.extendUsage(50));
  assert.ok(cluster.state.hasQuotas());
  checkUsage(cluster.state.store, cluster.state);
  assert.ok(cluster.state.extendIndexes(1));
  assert.deepEqual(summary.digest, backup.digest);
  assert.equal(cluster.state.view.restoring(), null);
  assert.equal(cluster.blockNamespace.isReady(), true);

  // The namespace is served, and new files have unused ids.
  const listed = [];
  for await (const batch of cluster.fileSystem.listStatus(call, at("/"), {
    ...LIST,
    loadMetadata: "never",
  }))
    listed.push(...batch.map(({ name }) => name));
  assert.deepEqual(listed, ["d0", "d1", "d3", "d4", "d5", "d6"]);
  const made = await cluster.fileSystem.createFile(call, at("/d1/new"), CREATE_FILE);
  assert.ok(containerIdOf(made.id) >= 2n ** 32n);
  // A file that was incomplete: its next block may have been written after the backup.
  await assert.rejects(
    cluster.fileSystem.newBlockId(call, at("/d0/f21")),
    isStatus("NOT_FOUND", /f21/),
  );
  assert.equal(typeof (await cluster.fileSystem.newBlockId(call, at("/d1/new"))), "bigint");
});

test("two restores of one backup give new files different ids, so old blocks belong to none", async () => {
  const bytes = await smallBackup(usedReplica(20, folder), 9);
  const restoreAfter = async (ms: number) => {
    const cluster = newCluster();
    cluster.world.pass(ms);
    await restorerOf(cluster).restore(new MemoryFile(bytes));
    const blockIds: BlockId[] = [];
    for (let n = 0; n < 5; n++) {
      await cluster.fileSystem.createFile(call, at(`/new${n}`), CREATE_FILE);
      blockIds.push(await cluster.fileSystem.newBlockId(call, at(`/new${n}`)));
    }
    return { ...cluster, blockIds };
  };
  const first = await restoreAfter(0);
  const second = await restoreAfter(1000);
  for (const blockId of first.blockIds) {
    assert.ok(first.blockNamespace.mayHave(blockId));
    assert.ok(!second.blockNamespace.mayHave(blockId));
  }
});

test("random namespaces survive backup and restore, with the same rows for any batches", async () => {
  await fc.assert(
    fc.property(
      fc.nat(50),
      fc.integer({ min: 1, max: 40 }),
      fc.array(fc.integer({ min: 1, max: 60 }), { minLength: 1, maxLength: 4 }),
      async (fileCount, rowsPerBlock, batches) => {
        const before = usedReplica(fileCount, folder);
        const cluster = newCluster({ awaitsRestore: fileCount % 2 === 0 });
        await until(() => fileCount % 2 === 0 || cluster.state.view.isInitialized());
        await restorerOf(cluster).restore(new MemoryFile(await smallBackup(before, rowsPerBlock)));
        await cluster.fileSystem.createFile(call, at("/after"), CREATE_FILE);
        // Refused in any batch, since the file was incomplete in the backup.
        await cluster.journal.propose(
          encodeEntry({
            timeMs: 1,
            operationId: null,
            principal: { user: "root", groups: [], isSuperuser: true },
            command: { kind: "newBlock", path: at("/d0/f21") },
          }),
        );
        const store = new MemoryKeyValueStore();
        const other = createMasterState({ store, onBlocksRemoved: () => {} });
        const { log } = cluster.journal;
        for (let from = 0, turn = 0; from < log.length; turn++) {
          const batch = log.slice(from, from + (batches[turn % batches.length] as number));
          from += batch.length;
          other.stateMachine.apply(batch, through(from));
        }
        assert.deepEqual(namespaceRows(other), namespaceRows(cluster.state));
        assert.deepEqual(other.view.ids(), cluster.state.view.ids());
      },
    ),
    { numRuns: 15 },
  );
});

test("a damaged backup, another file and another version are refused without any change", async () => {
  const bytes = await smallBackup(usedReplica(20, folder), 9);
  const cluster = newCluster();
  const rot = bytes.slice();
  rot[bytes.length >> 1] = (rot[bytes.length >> 1] as number) ^ 1;
  const restorer = restorerOf(cluster);
  const attempt = (content: Uint8Array) => restorer.restore(new MemoryFile(content));
  await assert.rejects(attempt(rot), isStatus("DATA_LOSS", /does not match its checksum/));
  await assert.rejects(attempt(bytes.slice(0, -3)), isStatus("DATA_LOSS", /ends at byte/));
  await assert.rejects(attempt(Uint8Array.of(1, 2, 3)), isStatus("DATA_LOSS", /ends at byte 3/));
  await assert.rejects(attempt(new Uint8Array(50)), isStatus("INVALID_ARGUMENT", /no backup/));
  const newer = bytes.slice();
  newer[8] = 2;
  await assert.rejects(attempt(newer), isStatus("FAILED_PRECONDITION", /of version 2/));
  assert.deepEqual(cluster.journal.log, []);
  await attempt(bytes);
});

test("a backup with another version of rows is reported as such", async () => {
  const file = new MemoryFile();
  const writer = new BackupWriter(file);
  await writer.begin({
    ...{ madeAtMs: 1, host: "m1", clusterId: "c", index: 9, term: 1, nextContainerId: 5 },
    schemaVersion: STORE_SCHEMA_VERSION + 1,
  });
  await writer.writeBlock([{ key: Uint8Array.of(99, 1), value: Uint8Array.of(1) }]);
  await writer.end();
  const refused = isStatus("FAILED_PRECONDITION", /rows of the backup are of version/);
  await assert.rejects(restorerOf(newCluster()).restore(file), refused);
});

test("between the first and the last entry of a restore every other command is refused, also in one batch with them", () => {
  const replica = new Replica();
  const digest = Uint8Array.of(1, 2, 3);
  const begin = { kind: "restoreBegin", digest, rowCount: 1, entryCount: 1 } as const;
  const refusal = (command: Command) => {
    const result = replica.run(command);
    return result.isOk ? null : result.status;
  };
  assert.equal(refusal({ kind: "restoreRows", firstRow: 0, rows: [] }), "FAILED_PRECONDITION");
  assert.equal(refusal({ kind: "restoreEnd", nextContainerId: 9 }), "FAILED_PRECONDITION");
  assert.equal(refusal(begin), null);
  const rows = replica.dump();
  const others: readonly Command[] = [
    INITIALIZE,
    { ...CREATE_FILE, kind: "createFile", path: at("/f") },
    { kind: "reclaim", inodesMax: 1 },
    { kind: "intentsDone", outcomes: [] },
  ];
  for (const other of others) assert.equal(refusal(other), "UNAVAILABLE", other.kind);
  assert.equal(refusal({ ...begin, digest: Uint8Array.of(9) }), "FAILED_PRECONDITION");
  assert.equal(refusal({ kind: "restoreEnd", nextContainerId: 9 }), "FAILED_PRECONDITION");
  const row = { key: Uint8Array.of(TABLE.state), value: Uint8Array.of(1) };
  assert.equal(refusal({ kind: "restoreRows", firstRow: 1, rows: [] }), "FAILED_PRECONDITION");
  assert.equal(refusal({ kind: "restoreRows", firstRow: 0, rows: [row] }), "INVALID_ARGUMENT");
  assert.equal(refusal(begin), null, "it goes on");
  assert.deepEqual(withoutState(replica.dump()), withoutState(rows));
  const other = new Replica();
  other.state.stateMachine.apply(replica.log, through(replica.log.length));
  assert.deepEqual(other.dump(), replica.dump());
});

test("a cluster that has or had files refuses a restore", async () => {
  const file = new MemoryFile(await smallBackup(usedReplica(20, folder), 9));
  const cluster = newCluster({ awaitsRestore: false });
  await cluster.fileSystem.createFile(call, at("/f"), CREATE_FILE);
  const rows = namespaceRows(cluster.state);
  const refused = isStatus(
    "FAILED_PRECONDITION",
    /only be restored into a cluster without any files/,
  );
  await assert.rejects(restorerOf(cluster).restore(file), refused);
  assert.deepEqual(namespaceRows(cluster.state), rows);
  await cluster.fileSystem.remove(call, at("/f"), { isRecursive: false, isAlluxioOnly: true });
  await assert.rejects(restorerOf(cluster).restore(file), refused);
  assert.equal(cluster.state.view.restoring(), null);
});

for (const weather of ["lostBefore", "lostAfterApply"] as const)
  test(`a restore that is interrupted at its n-th entry (${weather}) is reported, and the next leader resumes it`, async () => {
    const before = usedReplica(25, folder);
    const bytes = await smallBackup(before, 16);
    for (let n = 0; ; n++) {
      const first = newCluster();
      first.journal.proposalsUntilLater = n;
      first.journal.weatherLater = weather;
      const outcome = await restorerOf(first)
        .restore(new MemoryFile(bytes))
        .catch((error: unknown) => error);
      const next = first.takeOver();
      const restorer = restorerOf(next);
      const progress = next.state.view.restoring();
      if (progress !== null) {
        assert.equal(next.events[0]?.kind, "restoreInterrupted");
        assert.match(restorer.progressText() ?? "", /^\d+ of \d+ rows of backup [0-9a-f]{16}$/);
        assert.equal(next.blockNamespace.isReady(), false);
        assert.deepEqual(next.persistQueue.pending(10, null), []);
        await assert.rejects(
          next.fileSystem.createFile(call, at("/x"), CREATE_FILE),
          isStatus("UNAVAILABLE", /is being restored: it has \d+ of \d+ rows/),
        );
        await assert.rejects(
          restorer.restore(new MemoryFile(await smallBackup(usedReplica(9, folder), 10))),
          isStatus("FAILED_PRECONDITION", /Another restore was interrupted/),
        );
        await assert.rejects(
          backupOf(next.state, new MemoryFile()),
          isStatus("UNAVAILABLE", /restored/),
        );
      }
      if (!next.state.view.isInitialized() || progress !== null) {
        let rows: string[] = [];
        const last = restorerOf(next, () => {
          rows = namespaceRows(next.state);
        });
        await last.restore(new MemoryFile(bytes));
        assert.ok(rows.join() === restoredRows(before.state).join(), `entry ${n}`);
      }
      await next.fileSystem.createFile(call, at("/x"), CREATE_FILE);
      if (!(outcome instanceof Error)) break;
      assert.ok(isRockpoolError(outcome, "UNAVAILABLE"));
    }
  });

test("a restore that began at level 0 is finished, and ends at the minimum level", async () => {
  const before = usedReplica(25, folder);
  const bytes = await smallBackup(before, 16);
  const { digest, rowCount, entryCount } = await verifyBackup(
    new MemoryFile(bytes),
    async () => {},
  );
  const first = newCluster();
  const command = { kind: "restoreBegin", digest, rowCount, entryCount } as const;
  await first.journal.propose(
    encodeEntry({ timeMs: 1, operationId: null, principal: ROOT_USER, command }),
  );
  const next = first.takeOver();
  assert.equal(next.state.view.rules(), 0);
  let rows: string[] = [];
  await restorerOf(next, () => {
    rows = namespaceRows(next.state);
  }).restore(new MemoryFile(bytes));
  assert.deepEqual(rows, restoredRows(before.state));
  assert.equal(next.state.view.rules(), RULES);
  await next.fileSystem.createFile(call, at("/x"), CREATE_FILE);
});

test("rows of an empty cluster are not mixed with those of the backup", async () => {
  const before = usedReplica(20, folder);
  const bytes = await smallBackup(before, 9);
  const { inode, state: counters, position, restore, ids, ...others } = TABLE;
  for (const [name, table] of Object.entries(others)) {
    const cluster = newCluster({ awaitsRestore: false });
    await until(() => cluster.state.view.isInitialized());
    const key = idKey(table, 77n);
    // Mounts are read meanwhile, and with an intent the cluster counts as used, so that no restore
    // begins.
    if (table === TABLE.intent || table === TABLE.mount) continue;
    cluster.state.store.transact((t) => t.put(key, new Uint8Array(8)));
    let rows: string[] = [];
    await restorerOf(cluster, () => {
      rows = namespaceRows(cluster.state);
    })
      .restore(new MemoryFile(bytes))
      .catch((error: unknown) => {
        throw new Error(`A row of table ${name} was left`, { cause: error });
      });
    assert.deepEqual(rows, restoredRows(before.state), name);
  }
});

test("a restore repeats no removal or rename that the under store had yet to make when the backup was made", async () => {
  const before = createMaster();
  const { put, ufs } = before;
  for (const path of ["gone", "moved", "d/f"]) put(path);
  await list(before, "/", { isRecursive: true });
  ufs.before = (text) => {
    if (/^(remove|rename)/.test(text)) throw new RockpoolError("UNAVAILABLE", "The store is away");
  };
  const waiting = [
    before.fileSystem.remove(call, at("/gone"), REMOVE),
    before.fileSystem.remove(call, at("/d"), REMOVE),
    before.fileSystem.rename(call, at("/moved"), at("/new"), { isOverwrite: false }),
  ].map((work) => rejects(work, "UNAVAILABLE"));
  await until(() => before.storeChanges.list().length === 3);
  const file = new MemoryFile();
  await backupOf(before.state, file);
  before.journal.lose();
  await Promise.all(waiting);
  ufs.before = () => {};

  // What the store has when the backup is restored: the changes were made, and new files came.
  put("new");
  const newer = ["gone", "moved", "d/f"];
  for (const path of newer) put(path, "newer");
  const cluster = createMasterFixture({ ufs, rootUfsUri: before.root, awaitsRestore: true });
  await restorerOf(cluster).restore(file);
  const persisted = { ...CREATE_DIRECTORY, isPersisted: true };
  await cluster.fileSystem.createDirectory(call, at("/later"), persisted);
  for (const path of newer)
    assert.equal(readFileSync(join(before.root, path), "utf8"), "newer", path);
  const paths = await list(cluster, "/", { isRecursive: true });
  assert.deepEqual(paths.sort(), ["/d", "/d/f", "/gone", "/later", "/moved", "/new"]);
  const refused = cluster.storeChanges.list().map(({ isRefused }) => isRefused);
  assert.deepEqual(refused, [true, true, true]);
  // A leader that takes over makes none of these changes either, wherever the journal ended.
  const replica = new Replica();
  for (const [at, entry] of cluster.journal.log.entries()) {
    replica.state.stateMachine.apply([entry], through(at + 1));
    const { view } = replica.state;
    if (view.restoring() !== null || !view.isInitialized()) continue;
    const left = view.intents(0, 9).filter(({ row }) => row.refusal === null);
    assert.deepEqual(
      left.filter(({ row }) => /^re/.test(row.action.kind)),
      [],
      `after entry ${at}`,
    );
  }
});
