/** Tests for formatting, under stores by mount, impersonation rules, and backups. */
import assert from "node:assert/strict";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, test } from "node:test";
import { isRockpoolError } from "../base/common/errors.ts";
import type { Path } from "../base/common/path.ts";
import { LiveConfiguration } from "../base/conf/live.ts";
import { loadConfiguration } from "../base/conf/load.ts";
import { lockLmdb } from "../base/kv/lmdb_lock.ts";
import { hex64 } from "../consensus/journal/api/member_ids.ts";
import type { Entry } from "../consensus/raft/messages.ts";
import { type BackupHeader, BackupWriter, headerOf } from "../master/backup/backup_file.ts";
import { MasterBackups, openBackup } from "../master/backup/backups.ts";
import { mountCommand } from "../master/commands/state_fixture.ts";
import { type Command, encodeEntry } from "../master/model/command.ts";
import { textOf } from "../tools/shell/journal/entry_text.ts";
import { UnderStores } from "../ufs/configured/under_stores.ts";
import { impersonationRules } from "./daemon.ts";
import { formatMaster, formatWorker, isLocalHost, lookAtJournal } from "./journal/format.ts";
import { openShared } from "./journal/shared_journal.ts";

let home = "";
beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), "entry-"));
});
afterEach(() => rmSync(home, { recursive: true }));

function configure(definitions: readonly string[] = []) {
  return loadConfiguration({ kind: "master", definitions, variables: {}, home }).configuration;
}
function file(path: string): string {
  const full = join(home, path);
  mkdirSync(join(full, ".."), { recursive: true });
  writeFileSync(full, path);
  return full;
}

test("formatMaster() empties journal and metadata, and keeps the under store", async () => {
  const kept = ["underFSStorage/a/b", "metastore/notes.txt", "metastore/disks.json", "logs/x"].map(
    file,
  );
  const names = ["store.mdb", "store.mdb-lock", "store.suspect.mdb", "store.version-2.mdb"];
  const stores = [...names, "opened.json", "opened.trial"].map((name) => file(`metastore/${name}`));
  await formatMaster(configure(), 1);
  assert.deepEqual(
    readdirSync(join(home, "journal")).filter((name) => name.startsWith("_format_")),
    ["_format_1"],
  );
  for (const path of stores) assert.equal(existsSync(path), false, path);
  await formatMaster(configure(), 2);
  assert.ok(existsSync(join(home, "journal", "_format_2")));
  assert.equal(existsSync(join(home, "journal", "_format_1")), false);
  for (const path of kept) assert.ok(existsSync(path), path);
});

test("a journal whose format was interrupted counts as not formatted, and any other one as formatted", async () => {
  const content = async () => {
    const { isFormatted, isUsed } = await lookAtJournal(configure());
    assert.equal(isFormatted, isUsed);
    return isFormatted;
  };
  assert.equal(await content(), false);
  file("journal/lock");
  assert.equal(await content(), false);
  rmSync(join(home, "journal/lock"));
  await formatMaster(configure(), 1);
  assert.equal(await content(), true);
  rmSync(join(home, "journal/journal.json"));
  assert.equal(await content(), true, "its identity was lost, and nothing else");
  file("journal/journal.json.new");
  assert.equal(await content(), false);
  await formatMaster(configure(), 2);
  assert.equal(await content(), true);
});

test("a format that is killed midway leaves a folder that does not count as formatted", async () => {
  await formatMaster(configure(), 1);
  // The last step before the identity fails.
  mkdirSync(join(home, "journal/_format_2"));
  await assert.rejects(formatMaster(configure(), 2));
  assert.equal((await lookAtJournal(configure())).isFormatted, false);
});

test("a shared journal that came into use meanwhile is erased only by who was told of the loss", async () => {
  const configuration = configure(["alluxio.master.journal.type=UFS"]);
  const content = () => lookAtJournal(configuration);
  await formatMaster(configuration, 1, false);
  const { store, identity } = await openShared(configuration);
  assert.deepEqual(await content(), { folder: store.uri, isFormatted: true, isUsed: false });
  const name = `${hex64(identity.groupId)}/log/0000000000000001`;
  await store.create(name, new Uint8Array(1));
  assert.deepEqual(await content(), { folder: store.uri, isFormatted: true, isUsed: true });
  await formatMaster(configuration, 2, false);
  assert.deepEqual((await openShared(configuration)).identity, identity);
  assert.notEqual(await store.read(name), null);
  await formatMaster(configuration, 3, true);
  assert.notDeepEqual((await openShared(configuration)).identity, identity);
  assert.equal(await store.read(name), null);
});

test("formatMaster() refuses a folder with other files", async () => {
  const precious = file("journal/thesis.tex");
  await assert.rejects(formatMaster(configure(), 1), /thesis\.tex/);
  assert.equal(readFileSync(precious, "utf8"), "journal/thesis.tex");
});

test("formatMaster() changes nothing while a master of another journal has the metadata", async () => {
  await formatMaster(configure(), 1);
  const rows = file("metastore/store.mdb");
  const unlock = lockLmdb(join(home, "metastore"));
  for (const type of ["EMBEDDED", "UFS"]) {
    const other = [
      `alluxio.master.journal.type=${type}`,
      `alluxio.master.journal.folder=${home}/other`,
    ];
    await assert.rejects(formatMaster(configure(other), 2), /metadata folder .* is open in/);
  }
  assert.equal(existsSync(join(home, "other")), false);
  assert.ok(existsSync(rows));
  unlock();
  await formatMaster(configure(), 2);
  assert.deepEqual(readdirSync(join(home, "metastore")), []);
});

test("formatWorker() empties the data folders of all tiers, and forgets the masters", () => {
  const blocks = [file("mem/alluxioworker/1"), file("mem/alluxioworker/x/2")];
  const masters = file("logs/worker.masters.json");
  const beside = file("mem/other/3");
  const configuration = configure([
    `alluxio.worker.tieredstore.level0.dirs.path=${home}/mem,${home}/none`,
    `alluxio.logs.dir=${home}/logs`,
  ]);
  assert.equal(formatWorker(configuration).length, 2);
  for (const path of [...blocks, masters]) assert.equal(existsSync(path), false);
  assert.ok(existsSync(beside));
});

test("formatWorker() refuses folders of a running worker, and folders outside of a tier", () => {
  const block = file("mem/alluxioworker/1");
  const start = readFileSync(`/proc/${process.ppid}/stat`, "utf8").split(") ")[1]?.split(" ")[19];
  const lock = file("mem/alluxioworker/unfinished/lock");
  writeFileSync(lock, `${process.ppid} ${start}`);
  const path = `alluxio.worker.tieredstore.level0.dirs.path=${home}/mem`;
  const second = `alluxio.worker.tieredstore.level0.dirs.path=${home}/first,${home}/mem`;
  for (const paths of [path, second])
    assert.throws(() => formatWorker(configure([paths])), /is open in process \d+/);
  writeFileSync(lock, `${process.pid} 1`); // of a process that has ended
  for (const folder of ["/", "../", "x/../..", "."])
    assert.throws(
      () => formatWorker(configure([path, `alluxio.worker.data.folder=${folder}`])),
      /is no folder inside of/,
    );
  assert.ok(existsSync(block));
  formatWorker(configure([path]));
  assert.deepEqual(readdirSync(join(home, "mem/alluxioworker")), []);
});

test("formatWorker() refuses a folder that holds the under store, the journal or the metadata", () => {
  const precious = file("disk/alluxio/inner/f");
  symlinkSync(join(home, "disk/alluxio/inner"), join(home, "link"));
  const tier = `alluxio.worker.tieredstore.level0.dirs.path=${home}/disk`;
  for (const key of ["mount.table.root.ufs", "journal.folder", "metastore.dir"])
    for (const place of ["disk/alluxio/inner", "disk/alluxio", "link"]) {
      const inner = `alluxio.master.${key}=${home}/${place}`;
      const configuration = configure([tier, "alluxio.worker.data.folder=alluxio", inner]);
      assert.throws(() => formatWorker(configuration), /lies in the cache/, inner);
    }
  assert.ok(existsSync(precious));
});

test("isLocalHost() recognizes this machine by name and address", () => {
  assert.equal(isLocalHost("localhost"), true);
  assert.equal(isLocalHost("127.0.0.1"), true);
  assert.equal(isLocalHost("192.0.2.1"), false);
  assert.equal(isLocalHost("some.other.host"), false);
});

test("UnderStores opens one store for each root and its properties, and refuses unknown schemes", () => {
  const stores = UnderStores.of(configure(["s3a.accessKeyId=own", "s3a.secretKey=own"]));
  assert.equal(stores.at("/data"), stores.at("file:///data/"));
  assert.notEqual(stores.at("/data"), stores.at("/data/inner"));
  const bucket = (...properties: [string, string][]) => stores.at("s3://b/p", new Map(properties));
  assert.equal(bucket(["aws.secretKey", "x"]), bucket(["aws.secretKey", "x"]));
  assert.notEqual(bucket(["aws.secretKey", "x"]), bucket(["aws.secretKey", "y"]));
  assert.throws(
    () => bucket(["alluxio.underfs.s3.disable.dns.buckets", "perhaps"]),
    /Bad value of the mount's option alluxio.underfs.s3.disable.dns.buckets: expected/,
  );
  assert.throws(
    () => stores.at("kodo://bucket/x"),
    (error) => isRockpoolError(error, "INVALID_ARGUMENT") && /kodo:\/\/bucket/.test(error.message),
  );
});

test("impersonationRules() reads users and groups by connection user, dots and all", () => {
  const prefix = "alluxio.master.security.impersonation";
  const rules = impersonationRules(
    configure([`${prefix}.hive.users=a, b`, `${prefix}.hive.groups=*`, `${prefix}.svc.x.users=*`]),
  );
  assert.deepEqual(Object.fromEntries(rules), {
    hive: { users: ["a", "b"], groups: ["*"] },
    "svc.x": { users: ["*"], groups: [] },
  });
});

const header: BackupHeader = {
  ...{ madeAtMs: 1, host: "m1", clusterId: "own" },
  ...{ index: 1, term: 1, schemaVersion: 1, nextContainerId: 20 },
};

/** Backups of a master without rows, with a clock that the test controls. */
function backupsOf(definitions: readonly string[]) {
  let nowMs = Date.UTC(2026, 10, 21, 4, 0);
  const timers: { readonly atMs: number; readonly callback: () => void }[] = [];
  const logged: string[] = [];
  const configuration = configure([
    `alluxio.master.mount.table.root.ufs=${home}/under`,
    "alluxio.master.hostname=m1",
    ...definitions,
  ]);
  const backups = new MasterBackups({
    host: "m1",
    context: {
      configuration,
      live: new LiveConfiguration(configuration),
      world: {
        clock: { monotonicMs: () => nowMs, wallMs: () => nowMs },
        random: { uint32: () => 0 },
        timers: {
          after(delayMs, callback) {
            timers.push({ atMs: nowMs + delayMs, callback });
            return { cancel: () => void timers.splice(0) };
          },
          soon: () => {},
        },
      },
      telemetry: {
        logger: { log: (_level, _part, event) => void logged.push(event), flush: () => {} },
      },
    },
    stores: new UnderStores(),
    backuper: {
      backupAsApplied: () => assert.fail("a majority is there"),
      async backup(sink, onProgress) {
        await new BackupWriter(sink).begin(header);
        onProgress?.(1);
        const position = { index: 1, term: 1, membership: null };
        return { entryCount: 1, rowCount: 2, digest: Uint8Array.of(9), position };
      },
      async backupForAlluxio(sink) {
        await sink.write(Uint8Array.of(4));
        return 1;
      },
    },
    clusterId: () => header.clusterId,
    ids: () => ({ frozenBelow: 10, nextContainerId: 20 }),
    isServing: () => true,
  });
  return {
    backups,
    logged,
    /** Fires the next timer, and waits for its work. */
    async nextTimer() {
      const due = timers.shift();
      if (due === undefined) return null;
      nowMs = due.atMs;
      const before = logged.length;
      due.callback();
      while (logged.length === before) await new Promise((fulfil) => setTimeout(fulfil, 1));
      return new Date(nowMs).toISOString();
    },
  };
}

test("MasterBackups writes to the root's under store or the local disk, and refuses other locations", async () => {
  const { backups } = backupsOf([]);
  const over = async (directory: string | null, isLocal: boolean) =>
    backups.jobs.over(backups.jobs.begin({ directory, isLocal }).id);
  const inStore = await over(null, false);
  assert.equal(inStore.state, "completed");
  const uri = inStore.state === "completed" ? inStore.uri : "";
  const name = `alluxio-backup-2026-11-21-${Date.UTC(2026, 10, 21, 4, 0)}.rockpool`;
  assert.equal(uri, `${home}/under/alluxio_backups/${name}`);
  const reader = await openBackup(new UnderStores(), `file://${uri}`);
  assert.deepEqual(await headerOf(reader), header);
  await reader.close();
  await over(`${home}/own`, true);
  assert.deepEqual(readdirSync(join(home, "own")), [name]);
  for (const directory of ["relative", "/a/../../b"]) {
    const refused = await over(directory, false);
    assert.ok(refused.state === "failed" && refused.error.status === "INVALID_ARGUMENT");
  }
});

test("MasterBackups makes a daily backup at the configured time, and keeps the configured number of its cluster", async () => {
  const { backups, nextTimer, logged } = backupsOf([
    "alluxio.master.daily.backup.enabled=true",
    "alluxio.master.daily.backup.time=05:30",
    "alluxio.master.daily.backup.files.retained=2",
  ]);
  const nameOf = (madeMs: number) => `under/alluxio_backups/alluxio-backup-1970-1-1-${madeMs}`;
  const foreign = [file("under/alluxio_backups/notes.txt"), file(`${nameOf(9)}.rockpool`)];
  // Backups by another cluster, by the original of this one, and by one restored from this.
  const others = [{ clusterId: "other" }, { nextContainerId: 9 }, { nextContainerId: 21 }];
  for (const [at, differences] of others.entries()) {
    const other = file(`${nameOf(at)}.rockpool`);
    await new BackupWriter({
      write: async (bytes) => writeFileSync(other, bytes),
    }).begin({ ...header, ...differences });
    foreign.push(other);
  }
  backups.startDaily();
  const kept = () =>
    readdirSync(join(home, "under/alluxio_backups")).filter((name) =>
      /-2026-.*rockpool/.test(name),
    );
  assert.equal(await nextTimer(), "2026-11-21T05:30:00.000Z");
  assert.equal(await nextTimer(), "2026-11-22T05:30:00.000Z");
  assert.equal(await nextTimer(), "2026-11-23T05:30:00.000Z");
  while (!logged.includes("oldBackupRemoved")) await new Promise((fulfil) => setTimeout(fulfil, 1));
  while (kept().length > 2) await new Promise((fulfil) => setTimeout(fulfil, 1));
  assert.deepEqual(
    kept().map((name) => /-(\d+-\d+-\d+)-/.exec(name)?.[1]),
    ["2026-11-22", "2026-11-23"],
  );
  for (const path of foreign) assert.ok(existsSync(path), path);
  backups.close();
});

test("textOf() hides secrets of mounts, and in rows of a restore", () => {
  const textOfCommand = (command: Command) => {
    const principal = { user: "root", groups: [], isSuperuser: true };
    const payload = encodeEntry({ timeMs: 1, operationId: null, principal, command });
    return textOf({ term: 1, index: 1, kind: "command", payload } as Entry);
  };
  const properties = [{ name: "s3a.secretKey", value: "hush" }];
  const mount = textOfCommand({ ...mountCommand("/m" as Path, "/one"), properties });
  assert.match(mount, /"name": "s3a.secretKey",\s+"value": "\*{6}"/);
  const rows = [{ key: Buffer.from("k"), value: Buffer.from("hush") }];
  assert.match(textOfCommand({ kind: "restoreRows", firstRow: 1, rows }), /"rows": "<1 rows>"/);
});
