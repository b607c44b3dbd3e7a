/**
 * Backups of a cluster that is written to, and new clusters that begin with one. Promise under
 * test: a restored namespace has the digest of the backup and files that can be read; a bad file,
 * or a cluster that has had files, is refused before anything is touched.
 * @module
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { after, before, describe, test } from "node:test";
import { EXIT } from "../../src/base/common/errors.ts";
import { FileSystem } from "../../src/client/file_system.ts";
import { freePortOffset } from "../../src/tools/local/free_ports.ts";
import { DirectoryWriter } from "./directory_writer.ts";
import { LocalCluster } from "./local_cluster.ts";

const KEY = "alluxio.master.journal.init.from.backup";
const LINES =
  /^Backup Host {8}: localhost\nBackup URI {9}: (\S+\/alluxio-backup-\d+-\d+-\d+-\d+\.rockpool)\nBackup Entry Count : (\d+)\n$/;
/** See src/master/backup/alluxio/import.test.ts. */
const ALLUXIO_BACKUP = resolve("test/fixtures/alluxio-backup-2.9.gz");
const CONTENT = "content ".repeat(1000);

async function run(cluster: LocalCluster, ...words: readonly string[]): Promise<string> {
  const { exit, stdout, stderr } = await cluster.cli(...words);
  assert.equal(exit, 0, `${words.join(" ")}: ${stdout}${stderr}`);
  return stdout;
}

async function stopMasters(cluster: LocalCluster): Promise<void> {
  for (const number of [1, 2, 3])
    if (cluster.isRunning("master", number)) cluster.kill("master", number, "SIGKILL");
  for (const number of [1, 2, 3])
    await cluster.until(`master ${number} ends`, () => !cluster.isRunning("master", number));
}

describe("backup and restore of a cluster", () => {
  const folder = mkdtempSync(join(tmpdir(), "rockpool-backup-"));
  const other = join(folder, "mounted");
  let cluster: LocalCluster;
  let file = "";
  /** The digest of that backup. */
  let backedUp = "";

  before(async () => {
    cluster = await LocalCluster.start({ masters: 3, workers: 1 });
    const files = await FileSystem.connect({
      masters: cluster.masters,
      writeType: "CACHE_THROUGH",
    });
    for (let i = 0; i < 20; i++) await files.writeFile(`/files/f${i}`, `${i} ${CONTENT}`);
    mkdirSync(other);
    await files.mount("/mounted", other);
    await files.writeFile("/mounted/f", CONTENT);
    await files.close();
  });
  after(async () => {
    await cluster?.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  /** The digest that some master logged last. */
  function digestOf(pattern: RegExp): string {
    const said = [1, 2, 3].map((number) => cluster.log("master", number)).join("\n");
    return [...said.matchAll(pattern)].at(-1)?.[1] ?? "";
  }

  test("a backup is made while a client writes, into the under store and onto the leader's disk", async () => {
    const writer = await DirectoryWriter.start(cluster, "/while");
    const gap = await writer.gapDuring(cluster, async () => {
      const [, uri = "", count = ""] = LINES.exec(await run(cluster, "fsadmin", "backup")) ?? [];
      assert.match(uri, /\/underFSStorage\/alluxio_backups\//);
      assert.ok(Number(count) > 20, count);
      const local = await run(cluster, "journal", "backup", "--path", folder, "--local");
      assert.match(local, LINES);
      assert.ok(local.includes(`: ${folder}/`), local);
    });
    await writer.close();
    console.log(`two backups while a client writes: longest gap ${gap} ms`);
    assert.deepEqual(writer.failures, []);
    const refused = await cluster.cli("fsadmin", "backup", "not/absolute");
    assert.equal(refused.exit, 255);
    assert.match(refused.stderr, /"not\/absolute" is no directory for backups/);
    [, file = ""] =
      LINES.exec(await run(cluster, "journal", "backup", "--local", "--path", folder)) ?? [];
    assert.notEqual(file, "");
    backedUp = digestOf(/backupMade path=\S+ .*digest=([0-9a-f]{64})/g);
    const files = await FileSystem.connect({ masters: cluster.masters });
    await files.writeFile("/files/since", "since", { writeType: "THROUGH" });
    await files.close();
  });

  test("a master that was killed during a backup removes the hidden file when it starts", async () => {
    const number = await cluster.leader();
    await stopMasters(cluster);
    // The note of the last backup still names its hidden file.
    const notes = join(cluster.journalOf(number), "../metastore/unfinished/paths");
    const [hidden = ""] = readFileSync(notes, "utf8").split("\0");
    assert.match(hidden, /\/\.rockpool\.tmp\.\w+\.alluxio-backup-/);
    writeFileSync(hidden, "half");
    await cluster.startAll();
    await cluster.until("it is removed", () => !existsSync(hidden));
    assert.ok(existsSync(file));
  });

  test("a damaged backup refuses the start, and leaves the fresh journal as it was", async () => {
    await stopMasters(cluster);
    for (const number of [1, 2, 3]) await cluster.wipe(number);
    const bytes = readFileSync(file);
    const damaged = join(folder, "damaged.rockpool");
    bytes[bytes.length >> 1] = (bytes[bytes.length >> 1] ?? 0) ^ 1;
    writeFileSync(damaged, bytes);
    const identity = readFileSync(join(cluster.journalOf(1), "journal.json"), "utf8");
    const words = ["local", "start", "master", "1", "--dir", cluster.dir];
    for (const [bad, why] of [
      [damaged, /The backup is damaged: /],
      [join(folder, "none"), /none is not a file in the under store/],
    ] as const) {
      const { exit } = await cluster.cli(...words, `-D${KEY}=${bad}`);
      assert.equal(exit, 1);
      const said = cluster.log("master", 1);
      assert.match(said, new RegExp(`cannot start: Cannot restore ${bad} .*`));
      assert.match(said, why);
      assert.match(said, new RegExp(`exitCode=${EXIT.usage}`));
    }
    assert.equal(readFileSync(join(cluster.journalOf(1), "journal.json"), "utf8"), identity);
  });

  test("formatted masters begin with a backup: the digest is the same on all, and files are read", async () => {
    const said = await run(cluster, "local", "start", "--dir", cluster.dir, `-D${KEY}=${file}`);
    assert.match(said, /Warning: after a restore, old TTLs remove nothing/);
    const restored = /Restored \d+ entries from backup file=\S+ digest=([0-9a-f]{64})/g;
    await cluster.until("it is restored", () => digestOf(restored) !== "");
    assert.equal(digestOf(restored), backedUp);
    const elect = async (number: number) => {
      await run(cluster, "quorum", "elect", "--address", cluster.journalAddress(number)).catch(
        () => "", // it leads already
      );
      assert.equal(await cluster.leader(), number);
    };
    // A master that leads for the first time may skip ids, which changes the digest.
    for (const number of [1, 2, 3]) await elect(number);
    const digests = new Set<string | undefined>();
    for (const number of [1, 2, 3]) {
      await elect(number);
      await run(cluster, "journal", "backup", "--local", "--path", join(folder, "again"));
      const made = /backupMade path=\S+\/again\/\S+ .*digest=([0-9a-f]{64})/g;
      digests.add([...cluster.log("master", number).matchAll(made)].at(-1)?.[1]);
    }
    assert.equal(digests.size, 1);
    assert.ok(!digests.has(undefined));
    assert.match(await run(cluster, "fs", "ls", "/files"), /\/files\/since\n/);
    const files = await FileSystem.connect({ masters: cluster.masters });
    for (let i = 0; i < 20; i++) {
      const content = Buffer.from(await files.readFile(`/files/f${i}`)).toString();
      assert.equal(content, `${i} ${CONTENT}`);
    }
    assert.equal(Buffer.from(await files.readFile("/mounted/f")).toString(), CONTENT);
    await assert.rejects(files.writeFile("/mounted/new", "new"), /comes from a backup/);
    assert.match((await cluster.cli("fsadmin", "doctor")).stdout, /are read-only: \/mounted/);
    await run(cluster, "fsadmin", "resume");
    await files.writeFile("/mounted/new", "new", { writeType: "THROUGH" });
    assert.equal(readFileSync(join(other, "new"), "utf8"), "new");
    await files.writeFile("/files/new", "new");
    for (let i = 0; i < 20; i++)
      await files.writeFile(`/old${i}`, "old", { writeType: "MUST_CACHE" });
    await files.close();
    assert.equal(readdirSync(join(folder, "again")).length, 3);
  });

  test("a cluster that has files is left as it is", async () => {
    await stopMasters(cluster);
    await run(cluster, "local", "start", "--dir", cluster.dir, `-D${KEY}=${file}`);
    await cluster.until("the leader says so", () =>
      [1, 2, 3].some((number) =>
        /backup is not restored: this cluster has files already/.test(
          cluster.log("master", number),
        ),
      ),
    );
    assert.equal(await run(cluster, "fs", "cat", "/files/new"), "new");
  });

  test("after a second restore of the same backup, new files have no bytes of a worker's old blocks", async () => {
    const files = () => FileSystem.connect({ masters: cluster.masters });
    cluster.kill("worker", 1, "SIGKILL");
    await stopMasters(cluster);
    for (const number of [1, 2, 3]) await cluster.wipe(number);
    for (let i = 0; i < 100; i++) writeFileSync(join(other, `later${i}`), "new");
    const start = ["local", "start", "master"];
    const given = ["--dir", cluster.dir, `-D${KEY}=${file}`];
    await Promise.all(["1", "2", "3"].map((number) => run(cluster, ...start, number, ...given)));
    // The new files get their ids before the worker reports its blocks.
    assert.match(await run(cluster, "fs", "ls", "/mounted"), /\/mounted\/later99\n/);
    await cluster.startProcess("worker", 1);
    await cluster.untilHealthy();
    const now = await files();
    for (let i = 0; i < 100; i++)
      assert.equal(Buffer.from(await now.readFile(`/mounted/later${i}`)).toString(), "new");
    await now.close();
  });
});

describe("a lone master of this host", () => {
  const home = mkdtempSync(join(tmpdir(), "rockpool-lone-"));
  const CLI = resolve("dist/cli.cjs");
  after(() => rmSync(home, { recursive: true, force: true }));

  test("journal backup, and process start master --journal-backup-file", async () => {
    const offset = await freePortOffset(1, 1);
    const definitions = [
      "alluxio.master.hostname=localhost",
      `alluxio.master.rpc.port=${19_998 + offset}`,
      `alluxio.master.web.port=${19_999 + offset}`,
      `alluxio.master.embedded.journal.port=${19_200 + offset}`,
    ].map((definition) => `-D${definition}`);
    const command = async (words: readonly string[], expected: RegExp, exit = 0) => {
      const env = { ...process.env, ALLUXIO_HOME: home };
      const child = spawn(process.execPath, [CLI, ...words, ...definitions], { env, cwd: home });
      let out = "";
      child.stdout.on("data", (chunk) => {
        out += String(chunk);
      });
      await once(child, "close");
      assert.match(out, expected);
      assert.equal(child.exitCode, exit, out);
      return out;
    };
    await command(["init", "format", "--skip-worker"], /Format successful on master\.\n$/);
    try {
      await command(["process", "start", "master"], /in a healthy state\n$/);
      await command(["fs", "mkdir", "/kept"], /created/);
      const made = await command(["fsadmin", "backup", home, "--local"], LINES);
      const [, file = ""] = LINES.exec(made) ?? [];
      const used = ["process", "start", "master", "--journal-backup-file", file];
      await command(
        used,
        /\[ FAILED \] The backup is not restored: this cluster has files already/,
        255,
      );
      await command(["process", "stop", "master"], /Successfully killed 1 process/);
      await command(["init", "format", "--skip-worker", "-y"], /Format successful/);
      await command(
        ["process", "start", "master", "-i", file.slice(home.length + 1)],
        /Restored 2 entries from backup\n.*\[ OK \] The master process is in a healthy state\n$/,
      );
      await command(["fs", "ls", "/"], /\/kept\n$/);
      await command(["process", "stop", "master"], /Successfully killed 1 process/);
      await command(["init", "format", "--skip-worker", "-y"], /Format successful/);
      // A trial of the restore, meant for a copy of the store.
      const root = "-Dalluxio.master.mount.table.root";
      const start = ["process", "start", "master"];
      const otherRoot = /root store of this cluster is \S+underFSStorage, but \S+ is \S+copy/;
      await command([...start, "-i", file, `${root}.ufs=${home}/copy`], otherRoot, 255);
      // The same holds for every later start.
      await command([...start, `${root}.ufs=${home}/copy`], otherRoot, 255);
      await command([...start, `${root}.readonly=true`], /in a healthy state\n$/);
      await command(["fs", "rm", "-R", "/kept"], /^$/, 255);
      await command([...start, `${root}.readonly=false`], /in a healthy state\n$/);
      await command(["fs", "rm", "-R", "/kept"], /has been removed/);
      await command(["fsadmin", "resume"], /^Resumed\n$/);
      await command(["fsadmin", "resume"], /^Nothing is suspended\n$/);
      await command(["process", "stop", "master"], /Successfully killed 1 process/);
      await command(["init", "format", "--skip-worker", "-y"], /Format successful/);
      const cut = join(home, "cut.gz");
      writeFileSync(cut, readFileSync(ALLUXIO_BACKUP).subarray(0, 1500));
      const damaged = /Alluxio's backup is damaged: unexpected end of file/;
      await command(["process", "start", "master", "-i", cut], damaged, 255);
      await command(
        ["process", "start", "master", "-i", ALLUXIO_BACKUP],
        /Restored 30 entries from backup\n.*\[ OK \] The master process is in a healthy state\n$/,
      );
      // Known files are listed while their store is away.
      await command(["fs", "ls", "/plain"], /daemon.*1000 +PERSISTED.*\/plain\/through\n$/);
      assert.ok(!existsSync(join(home, "metastore/alluxio-import")), "the converted file is gone");
    } finally {
      await command(["process", "stop", "master"], /Successfully killed/);
    }
  });
});
