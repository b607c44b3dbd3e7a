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
import { RockpoolError } from "../../common/errors.ts";
import type { BlockId } from "../../common/ids.ts";
import { blockIdOf } from "../../common/ids.ts";
import { SLOT_BYTES } from "../../common/limits.ts";
import { openKernels } from "../../kernels/load.ts";
import { arenaBytesOf, SlotPool } from "../../kernels/slot_pool.ts";
import { nodeWorld } from "../../world/node_world.ts";
import type { BlockStoreEvent } from "../api/worker_api.ts";
import { BlockStore } from "./block_store.ts";
import type { Disk } from "./disk.ts";
import { nodeDisk } from "./disk.ts";
import type { FileStatePort } from "./eviction/file_states.ts";

export const kernels = openKernels({ flavour: "wasm", arenaBytes: arenaBytesOf(3) });
export const slots = new SlotPool(kernels);
export const id = (container: number, sequence = 0): BlockId =>
  blockIdOf(BigInt(container), sequence);
export const quotaBytes = 8 * SLOT_BYTES;
export const allSafe: FileStatePort = { ask: async (blocks) => blocks.map(() => "safe") };

export type Folder = { readonly path: string; readonly events: BlockStoreEvent[]; nowMs: number };

export async function inFolder(work: (folder: Folder) => Promise<void>): Promise<void> {
  const path = await mkdtemp(join(tmpdir(), "rockpool-blocks-"));
  try {
    await work({ path, events: [], nowMs: 1 });
    assert.equal(slots.freeCount, slots.slotCount, "every slot is free after the test");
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
    kernels,
    slots,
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
    await writer.append(bytes);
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
    bytes,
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
  const slot = await slots.whenFree();
  try {
    const pieces: Buffer[] = [];
    for (let at = from; at < Math.min(to, reader.lengthBytes); ) {
      const piece = await reader.read(slot, at, Math.min(to, reader.lengthBytes) - at);
      assert.ok(piece.length > 0);
      pieces.push(Buffer.from(piece));
      at += piece.length;
    }
    return Buffer.concat(pieces);
  } finally {
    slots.release(slot);
    await reader.close();
  }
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
