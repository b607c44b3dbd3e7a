/**
 * Journals of a real Alluxio 2.9.4, each with a backup that it made after its last change:
 * test/alluxio/java/Tree.java made the files, a checkpoint, and changes of every kind after it.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { DecodeError } from "../../../../base/common/bytes.ts";
import { MemoryKeyValueStore } from "../../../../base/kv/memory_kv.ts";
import { LocalUnderFileSystem } from "../../../../ufs/local/local_ufs.ts";
import { type Inode, inodeRow } from "../../../model/inode.ts";
import { TABLE } from "../../../model/row_keys.ts";
import { FakeWorld } from "../../../namespace/master_fixture.ts";
import { BackupReader, isTrailer } from "../../backup_file.ts";
import { MemoryFile } from "../../backup_fixture.ts";
import { type AlluxioEntries, entriesOf } from "../entry_reader.ts";
import { importAlluxioBackup } from "../import.ts";
import { isAlluxioJournal, replayJournal } from "./journal_entries.ts";
import { unpackBlock } from "./lz4.ts";

const folder = mkdtempSync(join(tmpdir(), "rockpool-journal-"));
after(() => rmSync(folder, { recursive: true }));
execFileSync("tar", ["-xzf", "test/fixtures/alluxio-journals-2.9.tar.gz", "-C", folder]);
const files = new LocalUnderFileSystem(folder);

function textOf(inode: Inode): string {
  // Alluxio's masters show directories with an attribute of a file in them, until they start again.
  const known = inode.kind === "directory" ? { ...inode, xattr: {} } : inode;
  return JSON.stringify(known, (_, field) => (typeof field === "bigint" ? String(field) : field));
}

/** All rows as text, and what stayed behind. */
async function rowsOf(entries: AlluxioEntries) {
  const sink = new MemoryFile();
  const { leftBehind } = await importAlluxioBackup({
    ...{ entries, sink, scratchFolder: mkdtempSync(join(folder, "sort-")) },
    root: { ufsUri: "/ufs", isReadOnly: false, isShared: true },
    refusalOf: () => null,
    world: new FakeWorld(),
    onProgress: () => {},
  });
  const reader = await BackupReader.open(sink);
  const rows: string[] = [];
  for (;;) {
    const part = await reader.next();
    if (isTrailer(part)) return { leftBehind, rows };
    for (const { key, value } of part) {
      const text =
        key[0] === TABLE.inode
          ? textOf(inodeRow.decode(value))
          : Buffer.from(value).toString("hex");
      rows.push(`${Buffer.from(key).toString("hex")} ${text}`);
    }
  }
}

function replayed(journal: string): Promise<AlluxioEntries> {
  return replayJournal({
    ...{ files, folder: journal, scratchFolder: folder, scratchFiles: files },
    store: new MemoryKeyValueStore(),
    pause: () => Promise.resolve(),
    onProgress: () => {},
  });
}

function backupOf(name: string): MemoryFile {
  const backups = join(folder, name, "backup");
  const backup = readdirSync(backups).find((file) => file.endsWith(".gz"));
  return new MemoryFile(readFileSync(join(backups, backup ?? "")));
}

for (const name of ["ufs-heap", "ufs-rocks", "raft-rocks"])
  test(`the journal ${name} leads to the rows of the backup that Alluxio made of it`, async () => {
    const journal = join(folder, name, "journal");
    assert.ok(await isAlluxioJournal(files, journal));
    const expected = await rowsOf(entriesOf(backupOf(name)));
    assert.ok(expected.rows.length > 50);
    assert.deepEqual(await rowsOf(await replayed(journal)), expected);
  });

/** A journal to damage. @returns its folder */
function copyOf(name: string): string {
  const copy = mkdtempSync(join(folder, "copy-"));
  cpSync(join(folder, name, "journal"), copy, { recursive: true });
  return copy;
}

async function countOf(journal: string): Promise<number> {
  let count = 0;
  const entries = await replayed(journal);
  await entries.read(
    () => void count++,
    () => Promise.resolve(),
  );
  return count;
}

test("a log of type UFS may end within an entry only when it was written last", async () => {
  const journal = copyOf("ufs-heap");
  const whole = await countOf(journal);
  const logs = join(journal, "FileSystemMaster/v1/logs");
  const last = join(logs, "0x0-0x7fffffffffffffff");
  truncateSync(last, statSync(last).size - 3);
  assert.ok((await countOf(journal)) >= whole - 1);
  renameSync(last, join(logs, "0x0-0xffff"));
  await assert.rejects(countOf(journal), /journal is damaged: .*0x0-0xffff: it ends before entry/);
  renameSync(join(logs, "0x0-0xffff"), join(logs, "0xfff0-0xffff"));
  await assert.rejects(countOf(journal), /the log before it, from \d+, is missing/);
});

test("a log of Ratis is refused when an entry before the last one is damaged", async () => {
  const journal = copyOf("raft-rocks");
  const [group = ""] = readdirSync(join(journal, "raft"));
  const log = join(journal, "raft", group, "current/log_inprogress_0");
  const bytes = readFileSync(log);
  const end = bytes.findLastIndex((byte) => byte !== 0) + 1;
  writeFileSync(log, Buffer.concat([bytes.subarray(0, end - 9), Buffer.alloc(100)]));
  await countOf(journal);
  bytes[end >> 1] = (bytes[end >> 1] ?? 0) ^ 1;
  writeFileSync(log, bytes);
  await assert.rejects(countOf(journal), /log_inprogress_0: An entry does not match its checksum/);
});

test("a packed block is read as LZ4 defines it, and refused when it is damaged", () => {
  // "abcabcabcabcX": three literals, a match that overlaps its copy, and a last literal.
  const block = Uint8Array.of(0x35, 0x61, 0x62, 0x63, 3, 0, 0x10, 0x58);
  assert.equal(Buffer.from(unpackBlock(block, new Uint8Array(20))).toString(), "abcabcabcabcX");
  assert.throws(() => unpackBlock(block, new Uint8Array(12)), DecodeError);
  assert.throws(() => unpackBlock(block.slice(0, 5), new Uint8Array(20)), DecodeError);
  assert.throws(
    () => unpackBlock(Uint8Array.of(0x10, 0x61, 9, 0), new Uint8Array(20)),
    DecodeError,
  );
});
