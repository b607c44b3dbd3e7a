/**
 * Converts between the masters' types and Alluxio's messages.
 *
 * Clients compare a worker's address in a block's location with the one in the list of workers,
 * field by field: both are made by {@link addressToWire}, which sets every field. In a FileInfo
 * every field that Alluxio's client reads is present, also where the value is the default; every
 * block of a file has an entry, even without locations.
 * @module
 */

import { RockpoolError } from "../../base/common/errors.ts";
import type { TtlAction, WorkerNetAddress } from "../../base/common/file_facts.ts";
import { type BlockId, type InodeId, sequenceOf, type WorkerId } from "../../base/common/ids.ts";
import { NAME_BYTES_MAX, XATTR_BYTES_MAX } from "../../base/common/limits.ts";
import { parsePath } from "../../base/common/path.ts";
import type { AttributeTimes, Instant, NewAttributes } from "../../base/common/posix.ts";
import { serialOf } from "../../base/common/revisions.ts";
import type { WorkerInfoInit } from "../../network/proto/gen/block_master.ts";
import type * as wire from "../../network/proto/gen/common.ts";
import { TtlAction as WireTtlAction } from "../../network/proto/gen/common.ts";
import {
  type FileInfoInit,
  type FsOpPId,
  LoadMetadataPType,
  type MountPOptions,
  type MountPOptionsInit,
  type MountPointInfoInit,
  type SeenPath as SeenPathMessage,
  type SetAttributePOptions,
} from "../../network/proto/gen/file_system_master.ts";
import { XAttrUpdateStrategy } from "../../network/proto/gen/journal_file.ts";
import { aclToWire, defaultAclToWire } from "../../network/rpc/wire_acl.ts";
import { posixToWire } from "../../network/rpc/wire_posix.ts";
import type {
  BlockInfo,
  BlocksOnTier,
  FileInfo,
  LoadMetadata,
  MountOptions,
  MountPoint,
  OperationId,
  SeenPath,
  TierUsage,
  WorkerInfo,
  XattrChange,
} from "../model/api.ts";
import { isInstant } from "../model/posix/attributes.ts";

/**
 * 2 PiB: the journal's signed numbers are below 2^52, and the sum of two such lengths still fits
 * its others.
 */
const FILE_BYTES_MAX = 2 ** 51;
/** 142,000 years; signed numbers of the journal are below 2^52. */
const TTL_MS_MAX = 2 ** 52 - 1;

export function operationIdFromWire(id: FsOpPId | undefined): OperationId | null {
  return id === undefined
    ? null
    : { high: id.mostSignificantBits ?? 0n, low: id.leastSignificantBits ?? 0n };
}

export function ttlActionFromWire(action: WireTtlAction): TtlAction {
  if (action === WireTtlAction.FREE) return "FREE";
  return action === WireTtlAction.DELETE ? "DELETE" : "DELETE_ALLUXIO";
}

/**
 * Converts a TTL. Negative values mean for ever; larger ones than the journal can store are
 * limited.
 * @returns -1 or more, below 2^52
 */
export function ttlFromWire(ttlMs: number): number {
  return ttlMs < 0 ? -1 : Math.min(ttlMs, TTL_MS_MAX);
}

/**
 * Checks a length before it is journaled, since no master could read an entry with an invalid one.
 * @param what begins a sentence
 * @throws RockpoolError INVALID_ARGUMENT when it is negative or beyond what a file can have
 */
export function lengthFromWire(lengthBytes: number, what: string): number {
  if (lengthBytes >= 0 && lengthBytes <= FILE_BYTES_MAX) return lengthBytes;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `${what} cannot be ${lengthBytes} bytes`,
    `Lengths go from 0 to ${FILE_BYTES_MAX} bytes`,
  );
}

/**
 * Like {@link lengthFromWire}, for a block: a file of blocks with this length, up to this one, must
 * not exceed the maximum length of files.
 */
export function blockLengthFromWire(blockId: BlockId, lengthBytes: number): number {
  const count = serialOf(blockId) > 0 ? 1 : sequenceOf(blockId) + 1;
  lengthFromWire(lengthBytes * count, `A file up to its block ${blockId}`);
  return lengthBytes;
}

/**
 * @throws RockpoolError INVALID_ARGUMENT when they are too long in total, since rows must fit into
 * a journal entry
 */
export function xattrFromWire(
  xattr: ReadonlyMap<string, Uint8Array> | undefined,
): Readonly<Record<string, Uint8Array>> {
  const pairs = [...(xattr ?? [])];
  const sizeBytes = sumOf(pairs, ([name, value]) => Buffer.byteLength(name) + value.length);
  if (sizeBytes > XATTR_BYTES_MAX)
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `The extended attributes take ${sizeBytes} bytes`,
      `Names and values of one file or directory may take ${XATTR_BYTES_MAX} bytes together`,
    );
  return Object.fromEntries(pairs);
}

/** What a client has seen at a path. Any number can be sent as id; an unknown one never matches. */
export function seenFromWire({ path, fileId, xattr }: SeenPathMessage): SeenPath {
  const id = (fileId ?? 0n) as InodeId;
  return { path: parsePath(path ?? ""), id, xattr: xattrFromWire(xattr) };
}

const XATTR_STRATEGIES: Readonly<Record<XAttrUpdateStrategy, XattrChange["strategy"]>> = {
  [XAttrUpdateStrategy.TRUNCATE]: "TRUNCATE",
  [XAttrUpdateStrategy.UNION_REPLACE]: "UNION_REPLACE",
  [XAttrUpdateStrategy.UNION_PRESERVE]: "UNION_PRESERVE",
  [XAttrUpdateStrategy.DELETE_KEYS]: "DELETE_KEYS",
};

/** Null when the request has no attributes, which means no change, as in Alluxio. */
export function xattrChangeFromWire(
  options: Pick<SetAttributePOptions, "xattr" | "xattrUpdateStrategy"> | undefined,
): XattrChange | null {
  if (options === undefined || options.xattr.size === 0) return null;
  const strategy = options.xattrUpdateStrategy ?? XAttrUpdateStrategy.TRUNCATE;
  return { strategy: XATTR_STRATEGIES[strategy], xattr: xattrFromWire(options.xattr) };
}

export function ttlActionToWire(action: TtlAction): WireTtlAction {
  return WireTtlAction[action];
}

export function loadMetadataFromWire(type: LoadMetadataPType | undefined): LoadMetadata {
  if (type === LoadMetadataPType.ALWAYS) return "always";
  return type === LoadMetadataPType.NEVER ? "never" : "once";
}

export function addressFromWire(address: wire.WorkerNetAddress | undefined): WorkerNetAddress {
  if (address?.host === undefined || address.host === "")
    throw new RockpoolError("INVALID_ARGUMENT", "A worker's address has no host");
  return {
    host: address.host,
    containerHost: address.containerHost ?? "",
    rpcPort: address.rpcPort ?? 0,
    dataPort: address.dataPort ?? 0,
    webPort: address.webPort ?? 0,
    domainSocketPath: address.domainSocketPath ?? "",
    tiers: (address.tieredIdentity?.tiers ?? []).map(({ tierName, value }) => ({
      name: tierName ?? "",
      value: value ?? "",
    })),
  };
}

export function addressToWire(address: WorkerNetAddress): wire.WorkerNetAddressInit {
  const { tiers, host } = address;
  // Clients find a near worker by its "node" tier, and fail on an identity without tiers.
  const named = tiers.length > 0 ? tiers : [{ name: "node", value: host }];
  return {
    host,
    rpcPort: address.rpcPort,
    dataPort: address.dataPort,
    webPort: address.webPort,
    domainSocketPath: address.domainSocketPath,
    tieredIdentity: { tiers: named.map(({ name, value }) => ({ tierName: name, value })) },
    containerHost: address.containerHost,
  };
}

export function blockInfoToWire(block: BlockInfo): wire.BlockInfoInit {
  return {
    blockId: block.blockId,
    length: block.lengthBytes,
    locations: block.locations.map((location) => ({
      workerId: location.workerId,
      workerAddress: addressToWire(location.workerAddress),
      tierAlias: location.tierAlias,
      mediumType: location.mediumType,
    })),
  };
}

/** The fields of a FileInfo that depend on its blocks, and where they are. */
export function blocksToWire({
  blocks,
  blockSizeBytes,
  inAlluxioPercentage,
  inMemoryPercentage,
}: FileInfo): Pick<
  FileInfoInit,
  "blockIds" | "fileBlockInfos" | "inAlluxioPercentage" | "inMemoryPercentage"
> {
  if (blocks.length === 0) return { inAlluxioPercentage, inMemoryPercentage };
  return {
    blockIds: blocks.map((block) => block.blockId),
    fileBlockInfos: blocks.map((block, index) => ({
      blockInfo: blockInfoToWire(block),
      offset: index * blockSizeBytes,
      ufsStringLocations: block.ufsHosts ?? [],
      // Alluxio's client reads the names only if this older list has entries, too.
      ufsLocations: block.ufsHosts?.map((host) => ({ host })) ?? [],
    })),
    inAlluxioPercentage,
    inMemoryPercentage,
  };
}

export function fileInfoToWire(info: FileInfo): FileInfoInit {
  const blocks = blocksToWire(info);
  return {
    fileId: info.id,
    nodeId: info.nodeId,
    isExternal: info.isExternal,
    name: info.name,
    path: info.path,
    ufsPath: info.ufsPath,
    length: info.lengthBytes,
    blockSizeBytes: info.blockSizeBytes,
    creationTimeMs: info.createdMs,
    completed: info.isCompleted,
    folder: info.isDirectory,
    pinned: info.isPinned,
    mediumType: info.media,
    cacheable: true,
    persisted: info.persistence === "PERSISTED",
    lastModificationTimeMs: info.modifiedMs,
    ttl: info.ttlMs,
    owner: info.owner,
    group: info.group,
    mode: info.mode,
    persistenceState: info.persistence,
    revision: info.revision || undefined,
    storedRevision: info.revision > 0 ? (info.storedRevision ?? undefined) : undefined,
    mountPoint: info.isMountPoint,
    ttlAction: ttlActionToWire(info.ttlAction),
    mountId: info.mountId,
    blockIds: blocks.blockIds,
    fileBlockInfos: blocks.fileBlockInfos,
    inAlluxioPercentage: blocks.inAlluxioPercentage,
    inMemoryPercentage: blocks.inMemoryPercentage,
    ufsFingerprint: info.ufsFingerprint,
    acl: aclToWire(info, info.mode, info.acl),
    defaultAcl: defaultAclToWire(info, info.defaultAcl),
    replicationMax: info.replicationMax,
    replicationMin: info.replicationMin,
    lastAccessTimeMs: info.accessedMs,
    posix: info.posix && posixToWire(info.posix),
    xattr: new Map(Object.entries(info.xattr)),
  };
}

export function mountPointToWire(mount: MountPoint): MountPointInfoInit {
  return {
    ufsUri: mount.ufsUri,
    ufsType: mount.ufsType,
    ufsCapacityBytes: mount.ufsCapacityBytes,
    ufsUsedBytes: mount.ufsUsedBytes,
    ufsFreeBytes: mount.ufsFreeBytes,
    readOnly: mount.isReadOnly,
    shared: mount.isShared,
    mountId: mount.mountId,
    properties: mount.properties,
  };
}

export function mountOptionsToWire(options: MountOptions): MountPOptionsInit {
  const { isReadOnly: readOnly, isShared: shared, properties } = options;
  return { readOnly, shared, properties };
}

export function mountOptionsFromWire(options: MountPOptions | undefined): MountOptions {
  return {
    isReadOnly: options?.readOnly ?? false,
    isShared: options?.shared ?? false,
    properties: options?.properties ?? new Map(),
  };
}

function bytesByTier(tiers: readonly TierUsage[], pick: (tier: TierUsage) => number) {
  return new Map(tiers.map((tier) => [tier.alias, pick(tier)]));
}

export function sumOf<T>(items: readonly T[], pick: (item: T) => number): number {
  return items.reduce((sum, item) => sum + pick(item), 0);
}

export const capacityOf = (tier: TierUsage) => tier.capacityBytes;
export const usedOf = (tier: TierUsage) => tier.usedBytes;

/** @param nowMs wall clock */
export function workerInfoToWire(worker: WorkerInfo, nowMs: number): WorkerInfoInit {
  return {
    id: worker.id,
    placementId: worker.placementId,
    address: addressToWire(worker.address),
    lastContactSec: Math.max(0, Math.floor((nowMs - worker.lastContactMs) / 1000)),
    ...(worker.ejection !== undefined && { ejection: worker.ejection }),
    state: !worker.isLive ? "LOST" : worker.isDecommissioned ? "DECOMMISSIONED" : "LIVE",
    capacityBytes: sumOf(worker.tiers, capacityOf),
    usedBytes: sumOf(worker.tiers, usedOf),
    startTimeMs: worker.startedMs,
    capacityBytesOnTiers: bytesByTier(worker.tiers, capacityOf),
    usedBytesOnTiers: bytesByTier(worker.tiers, usedOf),
    buildVersion: { version: worker.buildVersion, revision: worker.buildRevision },
    numVCpu: worker.vcpuCount,
  };
}

/** @throws RockpoolError INVALID_ARGUMENT when it is missing */
export function blockIdFromWire(id: bigint | undefined): BlockId {
  if (id === undefined) throw new RockpoolError("INVALID_ARGUMENT", "The request has no block id");
  return id as BlockId; // any 64-bit number can be asked for; unknown ones are not found
}

/** @throws RockpoolError INVALID_ARGUMENT when it is missing */
export function workerIdFromWire(id: bigint | undefined): WorkerId {
  if (id === undefined) throw new RockpoolError("INVALID_ARGUMENT", "The request has no worker id");
  return id as WorkerId; // unknown workers are told to register
}

/** Blocks of a report, in the current form and the older one without media types. */
export function blocksOnTiersFromWire(
  entries: readonly {
    readonly key?: wire.BlockStoreLocationProto | undefined;
    readonly value?: { readonly blockId: readonly bigint[] } | undefined;
  }[],
  byAlias: ReadonlyMap<string, { readonly tiers: readonly bigint[] }>,
): BlocksOnTier[] {
  // Workers choose these ids; blocks that the namespace does not know are dropped later.
  const blockIds = (ids: readonly bigint[]) => ids as readonly BlockId[];
  return [
    ...entries.map(({ key, value }) => ({
      tierAlias: key?.tierAlias ?? "",
      mediumType: key?.mediumType ?? key?.tierAlias ?? "",
      blockIds: blockIds(value?.blockId ?? []),
    })),
    ...[...byAlias].map(([alias, { tiers }]) => ({
      tierAlias: alias,
      mediumType: alias,
      blockIds: blockIds(tiers),
    })),
  ];
}

export function instantFromWire(instant: Instant): Instant {
  if (isInstant(instant)) return instant;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `Bad time: ${JSON.stringify(instant)}`,
    "Give 0 to 999999999 nanoseconds",
  );
}

export function timesFromWire(times: AttributeTimes | undefined): AttributeTimes | undefined {
  if (Object.values(times ?? {}).every((ms) => Number.isSafeInteger(ms) && ms >= 0)) return times;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `Bad times of changes: ${JSON.stringify(times)}`,
    "Give milliseconds since 1970",
  );
}

export function attributesFromWire({ mode, atime, mtime, ...names }: NewAttributes): NewAttributes {
  return {
    ...names,
    madeMs: timesFromWire(names.madeMs),
    mode: mode && mode & 0o7777,
    atime: atime && instantFromWire(atime),
    mtime: mtime && instantFromWire(mtime),
  };
}

/** The name of a new owner or group. */
export function accountFromWire(name: string | undefined): string | undefined {
  const bytes = Buffer.byteLength(name ?? "");
  if (bytes <= NAME_BYTES_MAX) return name;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `The name of an owner or group has ${bytes} bytes`,
    `Use at most ${NAME_BYTES_MAX}`,
  );
}
