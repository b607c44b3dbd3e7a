import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { loadConfiguration } from "../../base/conf/load.ts";
import { UnderStores } from "../../ufs/configured/under_stores.ts";
import { hidingJournal } from "../../ufs/hidden_journal.ts";
import { journalFiles } from "./journal_files.ts";
import type { MetastoreOwner } from "./metastore_owner.ts";

const home = mkdtempSync(join(tmpdir(), "journal-files-"));
after(() => rmSync(home, { recursive: true }));

async function scene(owner: MetastoreOwner, ...definitions: readonly string[]) {
  const { configuration } = loadConfiguration({ kind: "master", definitions, variables: {}, home });
  const stores = UnderStores.of(configuration);
  const journal = await journalFiles(configuration, owner, stores);
  return { stores, open: hidingJournal((uri, properties) => stores.at(uri, properties), journal) };
}

test("a journal in HDFS is hidden under each spelling of its name node, and not in another cluster", async () => {
  const site = join(home, "site.xml");
  const properties = Object.entries({
    "fs.defaultFS": "hdfs://service",
    "dfs.ha.namenodes.service": "a,b",
    "dfs.namenode.rpc-address.service.a": "127.0.0.2:8020",
    "dfs.namenode.rpc-address.service.b": "127.0.0.1:8020",
  }).map(([name, value]) => `<property><name>${name}</name><value>${value}</value></property>`);
  writeFileSync(site, `<configuration>${properties.join("")}</configuration>`);
  const { stores, open } = await scene(
    { kind: "shared", groupId: 9n },
    "alluxio.master.journal.folder=hdfs://127.0.0.1:8020/d/j",
    `alluxio.underfs.hdfs.configuration=${site}`,
  );
  const aliases = ["hdfs://127.0.0.1", "hdfs://", "hdfs://service", "swebhdfs://127.0.0.1:9871"];
  for (const alias of [...aliases, "webhdfs://127.0.0.1:9870"]) {
    const store = open(`${alias}/d`, null);
    assert.notEqual(store, stores.at(`${alias}/d`), alias);
    // Both are answered without a request.
    assert.equal(await store.status("/d/j/0000000000000009/log"), null, alias);
    await assert.rejects(store.remove("/d/j", true), /masters' journal/, alias);
  }
  for (const other of ["hdfs://127.0.0.3:8020/d", home])
    assert.equal(open(other, null), stores.at(other));
});

test("a mount of the embedded journal's folder shows the user's files, and not the journal's", async () => {
  const folder = mkdtempSync(join(home, "journal-"));
  const users = ["beginners", "report.new", "wal-mart"];
  const own = ["journal.json", "peers.json", "lock", "_format_1", "wal-begin"];
  const index = "0000000000000001";
  for (const name of [...users, ...own, `wal-${index}`, `checkpoint-${index}.making`])
    writeFileSync(join(folder, name), "");
  const { open } = await scene(
    { kind: "embedded", incarnation: 1n, formattedMs: 1 },
    `alluxio.master.journal.folder=${folder}`,
  );
  const listed = await open(folder, null).list(folder);
  assert.deepEqual(listed?.map(({ name }) => name).sort(), users);
});
