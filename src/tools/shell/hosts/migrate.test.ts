import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, test } from "node:test";
import { differencesIn } from "./migrate.ts";

let folder = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "migrate-"));
  put("masters", "m1\nm2\nm3\n");
  put("workers", "w1\n");
});
afterEach(() => rmSync(folder, { recursive: true }));

const put = (name: string, text: string) => writeFileSync(join(folder, name), text);
const site = (...lines: readonly string[]) => put("alluxio-site.properties", lines.join("\n"));
const check = () => differencesIn(folder, { home: "/opt/rockpool", env: process.env });
const refused = () => check().filter(({ isRefused }) => isRefused);
const found = (text: RegExp) => check().find((one) => text.test(one.text)) ?? assert.fail();

test("a site file of Alluxio with three masters and two tiers starts as it is", () => {
  site(
    "alluxio.master.embedded.journal.addresses=m1:19200,m2:19200,m3:19200",
    "alluxio.master.mount.table.root.ufs=s3://bucket/data",
    "alluxio.worker.tieredstore.levels=2",
    "alluxio.worker.tieredstore.level0.dirs.quota=16GB",
    "alluxio.worker.tieredstore.level1.alias=SSD",
    "alluxio.worker.tieredstore.level1.dirs.path=/mnt/ssd",
    "alluxio.worker.tieredstore.level1.dirs.quota=100GB",
    "alluxio.master.metastore=ROCKS",
  );
  assert.deepEqual(refused(), []);
  assert.deepEqual(found(/^alluxio\.master\.metastore=ROCKS has no effect: metadata is kept/), {
    isRefused: false,
    text: "alluxio.master.metastore=ROCKS has no effect: metadata is kept in LMDB, with caches of fixed size",
    edit: `${folder}/alluxio-site.properties:8: the line may be taken out`,
  });
  assert.equal(
    found(/election\.timeout\.min is not set: its default is 800ms here, and 10s/).edit,
    "to keep Alluxio's, add the line alluxio.master.embedded.journal.election.timeout.min=10s",
  );
  assert.ok(!check().some(({ text }) => text.includes("ramdisk.size")));
});

test("each line that prevents the start has its edit, whatever the others are", () => {
  const journal = join(folder, "journal");
  mkdirSync(join(journal, "raft"), { recursive: true });
  site(
    "alluxio.security.authentication.type=KERBEROS",
    "alluxio.worker.tieredstore.level0.watermark.high.ratio=95%",
    "alluxio.zookeeper.address=zk1:2181",
    "alluxio.master.mount.table.root.ufs=kodo://bucket/data",
    "alluxio.worker.tieredstore.levels=2",
    `alluxio.master.journal.folder=${journal}/`,
  );
  put("workers", "w1 w2\n");
  const at = `${folder}/alluxio-site.properties`;
  const edits = refused().map(({ edit }) => edit ?? "");
  assert.equal(edits.length, 7, edits.join("\n"));
  for (const expected of [
    `${at}:1: write alluxio.security.authentication.type=SIMPLE`,
    `${at}:2: write alluxio.worker.tieredstore.level0.watermark.high.ratio=0.95`,
    `${at}:6: write alluxio.master.journal.folder=${journal}-rockpool`,
  ])
    assert.ok(edits.includes(expected), `${expected} is one of\n${edits.join("\n")}`);
  assert.match(
    found(/zookeeper\.address=zk1:2181/).text,
    /alluxio-site\.properties:3\) is refused/,
  );
  assert.match(found(/root\.ufs=kodo/).edit ?? "", /local directory must be seen/);
  assert.match(found(/level1\.alias is not set/).edit ?? "", /^Set alluxio/);
});

test("alluxio-env.sh counts, and variables of the caller do not", () => {
  put("alluxio-env.sh", 'ALLUXIO_WORKER_JAVA_OPTS="-Dalluxio.zookeeper.address=zk1:2181"\n');
  const env = { ...process.env, ALLUXIO_JAVA_OPTS: "-Dalluxio.master.rpc.port=none" };
  const differences = differencesIn(folder, { home: "/opt/rockpool", env });
  const errors = differences.filter(({ isRefused }) => isRefused).map(({ text }) => text);
  assert.equal(errors.length, 1, errors.join("\n"));
  assert.match(
    errors[0] ?? "",
    /zookeeper\.address=zk1:2181 \(environment variable ALLUXIO_WORKER_JAVA_OPTS/,
  );
});

test("secrets are not shown", () => {
  site("fs.gcs.secretAccessKey=hush", "alluxio.unknown.name=1");
  assert.doesNotMatch(JSON.stringify(check()), /hush/);
  assert.ok(found(/alluxio\.unknown\.name/));
});

test("a folder without a configuration is refused with what to give instead", () => {
  const refusal = (path: string, message: RegExp) =>
    assert.throws(() => differencesIn(path, { home: "/", env: {} }), {
      status: "INVALID_ARGUMENT",
      message,
      remedy: "Give the folder conf of Alluxio's installation",
    });
  refusal(join(folder, "none"), /^There is no folder .*none$/);
  refusal(join(folder, "masters"), /masters is no folder$/);
  refusal(folder, /has neither alluxio-site\.properties nor alluxio-env\.sh$/);
});

test("each file with a value that is not UTF-8 is named with its line", () => {
  const latin1 = (name: string, text: string) => writeFileSync(join(folder, name), text, "latin1");
  latin1("alluxio-site.properties", "# für\nalluxio.master.journal.folder=/maß\n");
  latin1("masters", "m1 # für\n");
  writeFileSync(join(folder, "workers"), "\ufeffw1\r\n", "utf16le");
  assert.deepEqual(
    refused().map(({ text }) => text),
    ["workers:1", "alluxio-site.properties:2"].map(
      (at) => `${folder}/${at}: this line is not UTF-8`,
    ),
  );
  assert.match(refused()[1]?.edit ?? "", /iconv/);
});
