/**
 * The reads of loading and syncing, behind their store's circuit breaker.
 * @module
 */

import { RockpoolError } from "../../../base/common/errors.ts";
import { orNull } from "../../../base/common/or_null.ts";
import type {
  Objects,
  PageValidator,
  TakePiece,
  UnderFileSystem,
} from "../../../ufs/under_file_system.ts";
import type { FoundFile } from "../../../ufs/version.ts";
import type { CircuitBreaker } from "../circuit_breaker.ts";

export type GuardedStore = ReturnType<typeof guarded>;

/** A question that a store lacks the capability for says nothing about its health. */
export function guarded(store: UnderFileSystem, breaker: CircuitBreaker) {
  const { objects, disks, access } = store.capabilities;
  return {
    status: (path: string, expectsFile?: boolean) => breaker.read(store.status(path, expectsFile)),
    listInPieces: (path: string, take: TakePiece) => listInPieces(store, breaker, path, take),
    listTree:
      objects &&
      ((part: Parameters<Objects["listTree"]>[0]) => breaker.read(objects.listTree(part))),
    isListedAs: async (path: string, pages: readonly PageValidator[]) =>
      objects !== undefined && breaker.read(objects.isListedAs(path, pages)),
    hasKeysBelow: async (path: string) =>
      objects !== undefined && breaker.read(objects.hasKeysBelow(path)),
    /** The first bytes of a file. */
    read: (path: string, lengthBytes: number) => breaker.read(read(store, path, lengthBytes)),
    /** Null when there is no such file. */
    versionOf: (path: string) => breaker.read(versionOf(store, path)),
    missingDisk: async (path: string) =>
      disks === undefined ? null : breaker.read(disks.missingDisk(path)),
    rootMode: async () => (access === undefined ? null : breaker.read(access.rootMode())),
    isLink: async (path: string) => disks !== undefined && breaker.read(disks.isLink(path)),
  };
}

async function read(store: UnderFileSystem, path: string, lengthBytes: number) {
  const reader = await store.open(path);
  try {
    const content = new Uint8Array(lengthBytes);
    return content.subarray(0, await reader.read(content, 0));
  } finally {
    await reader.close();
  }
}

async function versionOf(store: UnderFileSystem, path: string): Promise<FoundFile | null> {
  const reader = await orNull(store.open(path));
  await reader?.close();
  return reader?.version ?? null;
}

/** The store's timeout does not run while a piece is being processed. */
async function listInPieces(
  store: UnderFileSystem,
  breaker: CircuitBreaker,
  path: string,
  take: TakePiece,
): Promise<boolean> {
  let [isTaking, isOver] = [false, false];
  const takeInTime: TakePiece = async (...piece) => {
    if (isOver) throw new RockpoolError("CANCELLED", "The call that needed this listing has ended");
    isTaking = true;
    try {
      await take(...piece);
    } finally {
      isTaking = false;
    }
  };
  const listing =
    store.capabilities.paging?.listInPieces(path, takeInTime) ?? listWhole(store, path, takeInTime);
  try {
    return await breaker.read(listing, () => isTaking);
  } finally {
    isOver = true;
  }
}

async function listWhole(store: UnderFileSystem, path: string, take: TakePiece): Promise<boolean> {
  const children = await store.list(path);
  if (children !== null) await take(children);
  return children !== null;
}
