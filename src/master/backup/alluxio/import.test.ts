import assert from "node:assert/strict";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { gunzipSync, gzipSync } from "node:zlib";
import { isRockpoolError } from "../../../base/common/errors.ts";
import { blockIdOf, fileIdOf } from "../../../base/common/ids.ts";
import {
  AddMountPointEntry,
  BlockContainerIdGeneratorEntry,
  BlockInfoEntry,
  InodeDirectoryEntry,
  type InodeDirectoryEntryInit,
  InodeFileEntry,
  type InodeFileEntryInit,
} from "../../../network/proto/gen/alluxio_journal.ts";
import { type Inode, inodeRow, mountRow, stateRow } from "../../model/inode.ts";
import { TABLE } from "../../model/row_keys.ts";
import { FakeWorld } from "../../namespace/master_fixture.ts";
import { BackupReader, digestText, isTrailer } from "../backup_file.ts";
import { MemoryFile } from "../backup_fixture.ts";
import { ENTRY, entriesOf, isGzip } from "./entry_reader.ts";
import { EntryWriter } from "./entry_writer.ts";
import { importAlluxioBackup } from "./import.ts";

/** Made by a real Alluxio 2.9.4, with test/alluxio/java/Tree.java. */
const FIXTURE = readFileSync("test/fixtures/alluxio-backup-2.9.gz");
const scratchFolder = mkdtempSync(join(tmpdir(), "rockpool-import-"));
after(() => rmSync(scratchFolder, { recursive: true }));

async function bringIn(bytes: Uint8Array) {
  const converted = new MemoryFile();
  const result = await importAlluxioBackup({
    entries: entriesOf(new MemoryFile(bytes)),
    sink: converted,
    scratchFolder,
    root: { ufsUri: "/ufs", isReadOnly: false, isShared: true },
    refusalOf: ({ ufsUri }) => (ufsUri.startsWith("gs:") ? "no such store" : null),
    world: new FakeWorld(),
    onProgress: () => {},
  });
  const reader = await BackupReader.open(converted);
  const inodes = new Map<string, Inode>();
  const others: { table: number; key: string; value: Uint8Array }[] = [];
  for (;;) {
    const part = await reader.next();
    if (isTrailer(part)) break;
    for (const { key, value } of part) {
      const inode = key[0] === TABLE.inode ? inodeRow.decode(value) : null;
      if (inode !== null) inodes.set(inode.name, inode);
      else others.push({ table: key[0] ?? 0, key: Buffer.from(key.subarray(1)).toString(), value });
    }
  }
  return { ...result, header: reader.header, inodes, others };
}

function rows({ others }: Awaited<ReturnType<typeof bringIn>>, table: number) {
  return others.filter((row) => row.table === table);
}

test("a backup of Alluxio 2.9.4 brings files, lists, ends, pins, mounts and ids along", async () => {
  const found = await bringIn(FIXTURE);
  assert.deepEqual(found.leftBehind, []);
  assert.equal(found.entryCount, 30);
  assert.equal(found.header.nextContainerId, 1001);
  const file = found.inodes.get("several blocks");
  assert.ok(file?.kind === "file");
  assert.deepEqual(
    [file.id, file.blockCount, file.lengthBytes, file.blockSizeBytes, file.ufsFingerprint],
    [fileIdOf(1n), 3, 2109497, 1048576, "~1797752423860-2109497"],
  );
  const named = found.inodes.get("named");
  assert.equal(named?.mode, 0o654);
  assert.deepEqual(named?.acl, {
    users: [
      { name: "alice", bits: 5 },
      { name: "bob", bits: 6 },
    ],
    groups: [
      { name: "ops", bits: 7 },
      { name: "staff", bits: 4 },
    ],
    maskBits: 4,
  });
  const lists = found.inodes.get("lists");
  assert.ok(lists?.kind === "directory");
  assert.equal(lists.defaultAcl?.extended?.users[0]?.name, "alice");
  assert.equal(lists.childCount, 3);
  const ending = found.inodes.get("DELETE_ALLUXIO");
  assert.deepEqual([ending?.ttlMs, ending?.ttlAction], [864000123, "DELETE_ALLUXIO"]);
  const copies = found.inodes.get("copies");
  assert.deepEqual([copies?.replicationMin, copies?.replicationMax], [1, 3]);
  assert.equal(Buffer.from(copies?.xattr["user.key"] ?? []).toString(), "värde");
  assert.equal(found.inodes.get("through")?.owner, "daemon");
  assert.equal(found.inodes.get("cached only")?.persistence, "NOT_PERSISTED");
  assert.equal(rows(found, TABLE.pinned).length, 2);
  // The leader schedules files that wait to be persisted.
  assert.equal(found.inodes.get("async")?.persistence, "NOT_PERSISTED");
  assert.equal(rows(found, 0x0e).length, 1);
  const mounts = rows(found, TABLE.mount).map(({ value }) => mountRow.decode(value));
  assert.deepEqual(
    mounts.map(({ path, isReadOnly }) => [path, isReadOnly]),
    [
      ["/", false],
      ["/mounted", true],
    ],
  );
  assert.deepEqual(mounts[1]?.properties, [{ name: "alluxio.underfs.s3.region", value: "eu" }]);
  assert.deepEqual(
    rows(found, TABLE.pathConfiguration).map(({ key }) => key),
    ["/plain"],
  );
  const [state] = rows(found, TABLE.state);
  assert.equal(
    stateRow.decode(state?.value ?? new Uint8Array(0)).clusterId,
    "d3f24ee2-ecad-46e5-a1d0-5fbef913c9ce",
  );
});

test("equal backups give equal rows, so that another leader can continue a restore", async () => {
  const [one, other] = [await bringIn(FIXTURE), await bringIn(FIXTURE)];
  assert.equal(digestText(one.digest), digestText(other.digest));
});

test("a cut, damaged or foreign file is refused", async () => {
  const refused = (bytes: Uint8Array, status: "DATA_LOSS" | "INVALID_ARGUMENT", text: RegExp) =>
    assert.rejects(
      bringIn(bytes),
      (error) => isRockpoolError(error, status) && text.test(error.message),
    );
  for (const length of [20, 500, FIXTURE.length - 1])
    await refused(FIXTURE.subarray(0, length), "DATA_LOSS", /damaged: unexpected end of file/);
  const flipped = new Uint8Array(FIXTURE);
  flipped[1000] = (flipped[1000] ?? 0) ^ 4;
  await refused(flipped, "DATA_LOSS", /damaged/);
  const plain = gunzipSync(FIXTURE);
  await refused(gzipSync(plain.subarray(0, 5000)), "DATA_LOSS", /ends within an entry/);
  await refused(gzipSync("Some text that somebody compressed"), "INVALID_ARGUMENT", /no backup/);
  await refused(gzipSync(""), "INVALID_ARGUMENT", /no backup/);
  assert.equal(await isGzip(new MemoryFile(FIXTURE)), true);
  assert.equal(await isGzip(new MemoryFile(readFileSync("test/fixtures/backup-v1.bin"))), false);
});

const ROOT: InodeDirectoryEntryInit = {
  ...{ id: 0n, parentId: -1n, name: "", persistenceState: "PERSISTED" },
  ...{ owner: "root", group: "root", mode: 0o755 },
};
const FILE: InodeFileEntryInit = {
  ...{ parentId: 0n, persistenceState: "PERSISTED", completed: true },
  ...{ blockSizeBytes: 100, length: 250, replicationMax: -1, ttl: -1 },
};

/** A backup with a root and these entries. */
async function backupWith(add: (writer: EntryWriter) => void): Promise<Uint8Array> {
  const file = new MemoryFile();
  const writer = new EntryWriter(file);
  const next = BlockContainerIdGeneratorEntry.encode({ nextContainerId: 50 });
  writer.add(ENTRY.blockContainerIdGenerator, next);
  writer.add(ENTRY.inodeDirectory, InodeDirectoryEntry.encode(ROOT));
  add(writer);
  await writer.end();
  return file.bytes;
}

const addFile = (writer: EntryWriter, file: InodeFileEntryInit) =>
  writer.add(ENTRY.inodeFile, InodeFileEntry.encode({ ...FILE, ...file }));

test("blocks that were lost stay out of a file, and a persisted one gets ids that Alluxio has not used since", async () => {
  const blocksOf = (container: bigint) => [0, 2, 3].map((at) => blockIdOf(container, at));
  const { inodes, header } = await bringIn(
    await backupWith((writer) => {
      const persistenceState = "NOT_PERSISTED";
      addFile(writer, { name: "a", id: fileIdOf(7n), blocks: blocksOf(7n), persistenceState });
      addFile(writer, { name: "b", id: fileIdOf(8n), blocks: blocksOf(8n) });
    }),
  );
  const [a, b] = [inodes.get("a"), inodes.get("b")];
  assert.ok(a?.kind === "file" && b?.kind === "file");
  assert.deepEqual([a.id, a.lostSequences, a.blockCount], [fileIdOf(7n), [1], 3]);
  assert.deepEqual([b.id, b.lostSequences, b.blockCount], [fileIdOf(50n + 2n ** 32n), [], 3]);
  assert.equal(header.nextContainerId, 51 + 2 ** 32);
});

test("what has no counterpart is counted, with examples", async () => {
  const long = "é".repeat(150);
  const found = await bringIn(
    await backupWith((writer) => {
      const directory = { ...ROOT, parentId: 0n };
      const add = (entry: InodeDirectoryEntryInit) =>
        writer.add(ENTRY.inodeDirectory, InodeDirectoryEntry.encode({ ...directory, ...entry }));
      add({ id: 1n, name: "d" });
      add({ id: 2n, name: long });
      addFile(writer, { name: "below", parentId: 2n, id: fileIdOf(3n) });
      const media = { pinned: true, mediumType: ["SSD", "MEM"] };
      addFile(writer, { name: "m", parentId: 1n, id: fileIdOf(4n), ...media });
      const blocks = [blockIdOf(5n, 0), blockIdOf(5n, 1)];
      addFile(writer, { name: "open", id: fileIdOf(5n), completed: false, length: 0, blocks });
      for (const [at, blockId] of blocks.entries())
        writer.add(ENTRY.blockInfo, BlockInfoEntry.encode({ blockId, length: 100 * (1 - at) }));
      const mount = { alluxioPath: "/g", ufsPath: "gs://bucket" };
      writer.add(ENTRY.addMountPoint, AddMountPointEntry.encode(mount));
      for (let i = 0; i < 7; i++) writer.add(43, Uint8Array.of());
    }),
  );
  assert.deepEqual(
    found.leftBehind.map(({ what, count, examples }) => [what.split(":")[0], count, examples]),
    [
      ["files and directories left out", 2, [`/${long}`, "…/below"]],
      ["files that were being written", 1, ["/open"]],
      ["entries of the catalog service, which Rockpool does not have", 7, []],
      ["mounts that cannot be used", 1, ["/g (no such store)"]],
    ],
  );
  assert.deepEqual([...found.inodes.keys()], ["", "d", "m", "open"]);
  assert.deepEqual(found.inodes.get("m")?.media, ["MEM", "SSD"]);
  assert.equal(rows(found, TABLE.block).length, 1, "the length of the block that was written");
});

test("a tree with a missing directory, or two inodes in one place, is refused", async () => {
  const refused = async (text: RegExp, ...files: InodeFileEntryInit[]) => {
    const bytes = await backupWith((writer) => {
      for (const file of files) addFile(writer, file);
    });
    await assert.rejects(bringIn(bytes), text);
  };
  await refused(/comes without its directory 9/, { name: "f", id: fileIdOf(3n), parentId: 9n });
  const f = { name: "f", id: fileIdOf(3n) };
  await refused(/two children named "f"/, f, { ...f, id: fileIdOf(4n) });
  await refused(/id 67108863 occurs twice/, f, { ...f, name: "g" });
  await refused(/has an id or blocks that no file/, { name: "f", id: 3n });
  assert.ok(existsSync(scratchFolder));
});
