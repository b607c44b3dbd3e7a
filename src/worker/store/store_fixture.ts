/**
 * Helpers for the tests of the block store: a store in a temporary folder, with a clock that the
 * test sets, and functions to write and read blocks.
 * @module
 */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { RockpoolError } from "../../base/common/errors.ts";
import type { BlockId, InodeId } from "../../base/common/ids.ts";
import { blockIdOf } from "../../base/common/ids.ts";
import { CHUNK_BYTES } from "../../base/common/limits.ts";
import { nodeWorld } from "../../base/world/node_world.ts";
import { dataPlane } from "../../data_plane/current_plane.ts";
import { Payload } from "../../data_plane/payload.ts";
import type { BlockStoreEvent } from "../api/worker_api.ts";
import type { BlockReader } from "./block_reader.ts";
import { BlockStore } from "./block_store.ts";
import type { Disk } from "./disk.ts";
import { nodeDisk } from "./disk.ts";
import type { FileStatePort } from "./eviction/file_states.ts";
import type { PinList } from "./eviction/pins.ts";

export const id = (container: number, sequence = 0): BlockId =>
  blockIdOf(BigInt(container), sequence);
export const quotaBytes = 8 * CHUNK_BYTES;
export const allSafe: FileStatePort = { ask: async (blocks) => blocks.map(() => "safe") };

/** A list of pinned files that wait to be persisted, to which no limit applies. */
export const pinList = (unpersisted: ReadonlySet<InodeId> = new Set()): PinList => ({
  unpersisted,
  byUsers: new Set(),
});

export type Folder = { readonly path: string; readonly events: BlockStoreEvent[]; nowMs: number };

export async function inFolder(work: (folder: Folder) => Promise<void>): Promise<void> {
  const path = await mkdtemp(join(tmpdir(), "rockpool-blocks-"));
  const { freeBytes } = dataPlane().pool;
  try {
    await work({ path, events: [], nowMs: 1 });
    assert.ok(dataPlane().pool.freeBytes >= freeBytes, "every buffer is released after the test");
  } finally {
    await rm(path, { recursive: true, force: true });
  }
}

/** Opens a store, and waits for the end of its recovery. */
export async function open(...parameters: Parameters<typeof start>): Promise<BlockStore> {
  const store = await start(...parameters);
  await store.recovery.done;
  return store;
}

export function start(
  folder: Folder,
  disk: Disk = nodeDisk(),
  quota = quotaBytes,
  isSynced = false,
  files: FileStatePort = allSafe,
): Promise<BlockStore> {
  return BlockStore.open({
    options: {
      tiers: [
        {
          alias: "MEM",
          directories: [
            { path: join(folder.path, "alluxioworker"), quotaBytes: quota, mediumType: "MEM" },
          ],
        },
      ],
      isSynced,
    },
    disk,
    files,
    clock: { monotonicMs: () => folder.nowMs, wallMs: () => 0 },
    timers: nodeWorld().timers,
    onEvent: (event) => folder.events.push(event),
  });
}

export function pattern(lengthBytes: number, seed: number): Buffer {
  const bytes = Buffer.allocUnsafe(lengthBytes);
  for (let i = 0; i < lengthBytes; i++) bytes[i] = (i >> 8) ^ (i * seed);
  return bytes;
}

export async function write(
  store: BlockStore,
  block: BlockId,
  bytes: Uint8Array,
  isPinned = false,
  reserveBytes = 1,
) {
  const writer = await store.createWriter(block, { reserveBytes, isPinned });
  try {
    await writer.append(Payload.of(bytes));
    await writer.commit();
  } finally {
    await writer.abort();
  }
}

/** Caches a whole block, as if it came from an under store. */
export function cache(store: BlockStore, blockId: BlockId, bytes: Uint8Array): Promise<boolean> {
  return store.cachePages({
    blockId,
    blockBytes: bytes.length,
    startBytes: 0,
    pieces: [Payload.of(bytes)],
    isLoad: false,
  });
}

export async function read(
  store: BlockStore,
  block: BlockId,
  from = 0,
  to = Infinity,
): Promise<Buffer> {
  const reader = await store.openReader(block);
  assert.ok(reader !== null, `block ${block} is here`);
  try {
    const pieces: Buffer[] = [];
    for await (using piece of reader.pieces(from, to)) pieces.push(Buffer.from(piece.bytes));
    return Buffer.concat(pieces);
  } finally {
    await reader.close();
  }
}

/** What one read of a reader gives. */
export async function readOnce(reader: BlockReader, from: number, maxBytes: number) {
  using piece = await reader.read(from, maxBytes);
  return Buffer.from(piece.bytes);
}

export const dataFile = (folder: Folder, block: BlockId) =>
  join(folder.path, "alluxioworker", `${block}`);
export const sideFile = (folder: Folder, block: BlockId) =>
  join(folder.path, "alluxioworker", "checksums", `${block}`);
export const listing = (folder: Folder, ...names: string[]) =>
  readdirSync(join(folder.path, "alluxioworker", ...names));

/** A disk on which nothing happens any more after so many changes, as after kill -9. */
export function killedAfter(changes: number): { readonly disk: Disk; isOver(): boolean } {
  const real = nodeDisk();
  let left = changes;
  const guard = <T>(work: () => Promise<T>): Promise<T> =>
    left-- > 0 ? work() : Promise.reject(new RockpoolError("INTERNAL", "The process is killed"));
  return {
    isOver: () => left < 0,
    disk: {
      ...real,
      open: async (path, mode) => {
        const file =
          mode === "read" ? await real.open(path, mode) : await guard(() => real.open(path, mode));
        return {
          read: (into, position) => file.read(into, position),
          write: (bytes, position) => guard(() => file.write(bytes, position)),
          truncate: (length) => guard(() => file.truncate(length)),
          sync: () => guard(() => file.sync()),
          lengthBytes: () => file.lengthBytes(),
          close: () => file.close(),
        };
      },
      writeAll: (path, bytes, isSynced) => guard(() => real.writeAll(path, bytes, isSynced)),
      rename: (from, to) => guard(() => real.rename(from, to)),
      remove: (path) => guard(() => real.remove(path)),
      setMode: (path, mode) => guard(() => real.setMode(path, mode)),
      makeDirectory: (path, mode) => guard(() => real.makeDirectory(path, mode)),
      syncDirectory: (path) => guard(() => real.syncDirectory(path)),
    },
  };
}
