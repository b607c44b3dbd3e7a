/**
 * Alluxio 2.9.4's own administrator's shell, unmodified, against our masters: members, hand-over,
 * checkpoint, backup.
 * @module
 */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { LocalCluster } from "../process/local_cluster.ts";
import { AlluxioShells, javaToolchain } from "./java_client.ts";

const java = javaToolchain();

describe("Alluxio's administrator's shell", { skip: java.kind === "missing" }, () => {
  const home = mkdtempSync(join(tmpdir(), "rockpool-admin-"));
  let cluster: LocalCluster;
  let shells: AlluxioShells;

  before(async () => {
    cluster = await LocalCluster.start({ masters: 3, workers: 1 });
    shells = new AlluxioShells(cluster.masters, home);
  });
  after(async () => {
    await shells?.close();
    await cluster?.stop();
    rmSync(home, { recursive: true, force: true });
  });

  const fsadmin = (...words: readonly string[]) => shells.run("fsadmin", ...words);
  const fsOfTheirs = (...words: readonly string[]) => shells.run("fs", ...words);
  /** Theirs prints errors on standard output, ours on standard error. */
  const fsOfOurs = async (...words: readonly string[]) => {
    const { stdout, stderr } = await cluster.cli("fs", ...words);
    return { stdout: stdout + stderr };
  };

  test("journal quorum info, elect and remove", async () => {
    const leader = await cluster.leader();
    const info = await fsadmin("journal", "quorum", "info", "-domain", "MASTER");
    assert.equal(
      info.stdout,
      [
        "Journal domain\t: MASTER",
        "Quorum size\t: 3",
        `Quorum leader\t: ${cluster.journalAddress(leader)}`,
        "",
        "STATE       | PRIORITY | SERVER ADDRESS",
        ...[1, 2, 3]
          .map((number) => cluster.journalAddress(number))
          .sort()
          .map((address) => `AVAILABLE   | 1        | ${address}`),
        "",
      ].join("\n"),
    );
    const heir = cluster.journalAddress(leader === 1 ? 2 : 1);
    const elected = await fsadmin("journal", "quorum", "elect", "-address", heir);
    assert.equal(
      elected.stdout,
      [
        `Initiating transfer of leadership to ${heir}`,
        `Successfully elected ${heir} as the new leader`,
        "Resetting priorities of masters after successful transfer of leadership",
        "Quorum priorities were reset to 1",
        "",
      ].join("\n"),
    );
    const again = await fsadmin("journal", "quorum", "elect", "-address", heir);
    assert.match(
      again.stdout,
      new RegExp(`\nFailed to elect ${heir} .*: ${heir} is already the leader\n`),
    );
    const remove = ["journal", "quorum", "remove", "-domain", "MASTER", "-address", "localhost:1"];
    const unknown = await fsadmin(...remove);
    assert.equal(unknown.exit, 255);
    assert.match(unknown.stdout, /localhost:1 is no member of the quorum/);
  });

  test("journal checkpoint", async () => {
    const { exit, stdout } = await fsadmin("journal", "checkpoint");
    assert.equal(exit, 0, stdout);
    assert.match(stdout, /Successfully took a checkpoint on master localhost\n$/);
  });

  test("backup", async () => {
    const folder = join(home, "backups");
    const { exit, stdout } = await fsadmin("backup", folder, "--local");
    assert.equal(exit, 0, stdout);
    assert.match(
      stdout,
      /Backup Host {8}: localhost\nBackup URI {9}: \S+\nBackup Entry Count : \d+\n$/,
    );
    assert.equal(readdirSync(folder).length, 1);
  });

  test("both shells print the same, letter for letter, and end with the same exit code", async () => {
    writeFileSync(join(home, "small"), "hello\n");
    for (const [name, type] of [
      ["through", "CACHE_THROUGH"],
      ["only", "MUST_CACHE"],
    ] as const) {
      const property = `-Dalluxio.user.file.writetype.default=${type}`;
      const put = await cluster.cli(
        "fs",
        property,
        "copyFromLocal",
        join(home, "small"),
        `/j/${name}`,
      );
      assert.equal(put.exit, 0, put.stdout);
    }
    const different: unknown[] = [];
    for (const line of [
      ...["fs ls -R /", "fs du /j", "fs count /j", "fs location /j/through", "fs stat /j/only"],
      ...["fs free /j", "fs free /j/through", "fs free /nope", "fs freeWorker nobody"],
      ...["fs checkConsistency /j", "fs mkdir /j", "fs mkdir", "fs getUsedBytes", "fs mount"],
      ...["fs getfacl /nope", "fs setfacl", "fs setfacl -m user:ann:r-x,mask::r-- /j/only"],
      ...["fs setfacl -d -m group:ops:rwx /j", "fs getfacl /j*", "fs stat /j/only", "fs ls /j"],
      ...["fs setfacl -x user:ann /j/only", "fs setfacl -k /j", "fs getfacl /j/only"],
      ...["fs mount /a", "fs mount /j /tmp", "fs mount /m /nope"],
      ...["fs unmount /j", "fs updateMount /j", "fs updateMount /"],
      ...["fsadmin report proxy", "fsadmin report ufs", "fsadmin getBlockInfo x"],
      ...["fsadmin statelock", "fsadmin journal quorum info -domain MASTER"],
    ]) {
      const [shell = "fs", ...words] = line.split(" ");
      const wanted = await shells.run(shell === "fs" ? "fs" : "fsadmin", ...words);
      const { exit, stdout, stderr } = await cluster.cli(shell, ...words);
      // Theirs prints errors on standard output, too.
      const ours = stdout + stderr;
      if (exit !== wanted.exit || same(ours) !== same(wanted.stdout))
        different.push({ line, ours, theirs: wanted.stdout, exits: [exit, wanted.exit] });
    }
    assert.deepEqual(different, []);
  });

  test("both shells mount a folder, change the mount, and unmount it, with the same words", async () => {
    const folder = join(home, "mounted");
    mkdirSync(folder);
    const told: string[] = [];
    for (const run of [fsOfTheirs, fsOfOurs]) {
      const lines: string[] = [];
      // Theirs lists mounts in the order of a hash table.
      for (const line of [
        `mount --shared --option a.b=c --option s3a.secretKey=x --option s3a.accessKeyId=y /m ${folder}`,
        ...["mount", "ls /", "updateMount --readonly /m", "mount", "touch /m/x", "ls /m/x"],
        ...[`mount --remount /m ${folder}`, "mount", "unmount /m", "mount"],
      ])
        lines.push(line, ...(await run(...line.split(" "))).stdout.split("\n").sort());
      told.push(
        lines
          .join("\n")
          .replace(/used=[^)]*\)/g, "used")
          .replace(/\d\d-\d\d-\d{4} [\d:]+/g, "DATE"),
      );
    }
    const ownWarning = /^warning: \/m is no longer shared .*\n/m;
    assert.match(told[1] ?? "", ownWarning);
    assert.equal(told[1]?.replace(ownWarning, ""), told[0]);
    assert.match(told[0] ?? "", / {2}on {2}\/m {2}\(local, .*not read-only, shared/);
  });
});

/** Without what may differ: descriptions behind a usage line, and how full the disk is. */
function same(text: string): string {
  const [first, usage] = text.split("\n");
  if (usage?.startsWith("Usage: ") === true) return `${first}\n${usage}`;
  return text.replace(/used=[^)]*\)/, "used");
}
