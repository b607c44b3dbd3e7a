/**
 * Fuzz targets for what moves in from Alluxio: packed blocks of its checkpoints, and entries of its
 * journal.
 * @module
 */
import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { MemoryKeyValueStore } from "../../src/base/kv/memory_kv.ts";
import { ENTRY, takeFields } from "../../src/master/backup/alluxio/entry_reader.ts";
import { unpackBlock } from "../../src/master/backup/alluxio/journal/lz4.ts";
import { JournalReplay } from "../../src/master/backup/alluxio/journal/replay.ts";
import { AclAction, AclEntryType } from "../../src/network/proto/gen/acl.ts";
import {
  DeleteFileEntry,
  InodeDirectoryEntry,
  InodeFileEntry,
  PSetAclAction,
  RenameEntry,
  SetAclEntry,
  UpdateInodeDirectoryEntry,
  UpdateInodeEntry,
  UpdateInodeFileEntry,
} from "../../src/network/proto/gen/alluxio_journal.ts";
import type { FuzzTarget } from "./fuzzer.ts";

const PLAIN_BYTES = 64 * 1024;
const FILE_ID = 0x1ff_ffffn;

/** A JournalEntry with one message. */
function entryOf(kind: number, message: Uint8Array): Uint8Array {
  const length = [message.length & 0x7f, message.length >> 7].filter(
    (part, at) => at === 0 || part,
  );
  if (length.length === 2) length[0] = (length[0] ?? 0) | 0x80;
  const tag = kind * 8 + 2;
  const tags = tag < 0x80 ? [tag] : [(tag & 0x7f) | 0x80, tag >> 7];
  return Uint8Array.of(...tags, ...length, ...message);
}

const shared = { persistenceState: "PERSISTED", creationTimeMs: 1, owner: "a", group: "b" };
const root = { ...shared, id: 0n, parentId: -1n, name: "" };
const file = { ...shared, id: FILE_ID, parentId: 0n, name: "f", blockSizeBytes: 9, length: 5 };

function changes(): Uint8Array[] {
  const acl = {
    type: AclEntryType.NAMED_USER,
    subject: "c",
    actions: [AclAction.READ],
    isDefault: false,
  };
  return [
    entryOf(6, DeleteFileEntry.encode({ id: FILE_ID, opTimeMs: 7 })),
    entryOf(19, RenameEntry.encode({ id: FILE_ID, newParentId: 0n, newName: "g", opTimeMs: 7 })),
    entryOf(31, SetAclEntry.encode({ id: FILE_ID, action: PSetAclAction.MODIFY, entries: [acl] })),
    entryOf(35, UpdateInodeEntry.encode({ id: FILE_ID, pinned: true, mediumType: ["SSD"] })),
    entryOf(35, UpdateInodeEntry.encode({ id: 0n, owner: "d", mode: 0o700, ttl: 5 })),
    entryOf(36, UpdateInodeDirectoryEntry.encode({ id: 0n, directChildrenLoaded: true })),
    entryOf(37, UpdateInodeFileEntry.encode({ id: FILE_ID, completed: true, setBlocks: [1n] })),
  ];
}

/** Entries of a backup of a real Alluxio. */
function backupEntries(): Uint8Array[] {
  const bytes = gunzipSync(readFileSync("test/fixtures/alluxio-backup-2.9.gz"));
  const found: Uint8Array[] = [];
  for (let at = 0; at < bytes.length;) {
    const low = bytes[at++] ?? 0;
    const length = low < 0x80 ? low : (low & 0x7f) + (bytes[at++] ?? 0) * 128;
    found.push(new Uint8Array(bytes.subarray(at, at + length)));
    at += length;
  }
  return found;
}

export const MOVE_TARGETS: readonly FuzzTarget[] = [
  {
    name: "lz4-block",
    seeds: () => [
      Uint8Array.of(0x35, 0x61, 0x62, 0x63, 3, 0, 0x10, 0x58),
      Uint8Array.of(0xff, 1, ...new Uint8Array(16), 1, 0, 200, 0x10, 7),
    ],
    run: (bytes) => `${unpackBlock(bytes, new Uint8Array(PLAIN_BYTES)).length > 0}`,
  },
  {
    name: "alluxio-journal-entry",
    seeds: () => [...changes(), ...backupEntries()],
    run: (bytes) => {
      const replay = new JournalReplay(new MemoryKeyValueStore());
      const kinds: number[] = [];
      replay.transact((rows) => {
        replay.apply(rows, ENTRY.inodeDirectory, InodeDirectoryEntry.encode(root));
        replay.apply(rows, ENTRY.inodeFile, InodeFileEntry.encode(file));
        takeFields(bytes, (kind, entry) => {
          replay.apply(rows, kind, entry);
          kinds.push(kind);
        });
      });
      return kinds.join();
    },
  },
];
