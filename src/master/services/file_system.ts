/**
 * FileSystemMasterClientService: the namespace for clients.
 * @module
 */

import { RockpoolError } from "../../base/common/errors.ts";
import type { TtlAction } from "../../base/common/file_facts.ts";
import type { BlockId, InodeId } from "../../base/common/ids.ts";
import { LIST_BATCH } from "../../base/common/limits.ts";
import { type Path, parsePath } from "../../base/common/path.ts";
import { hostOfPeer } from "../../base/telemetry/client_names.ts";
import {
  type CompleteFilePOptions,
  type CreateFilePOptions,
  FileSystemMasterClientService,
  type FileSystemMasterCommonPOptions,
  type ListStatusPartialPOptions,
  type ListStatusPOptions,
  type SetAttributePOptions,
  WritePType,
} from "../../network/proto/gen/file_system_master.ts";
import type { Outbound, ServiceTable } from "../../network/rpc/service.ts";
import { aclActionFromWire, aclEntryFromWire } from "../../network/rpc/wire_acl.ts";
import { bitsFromWire, modeFromWire } from "../../network/rpc/wire_mode.ts";
import type {
  CompleteFileOptions,
  FileInfo,
  ListOffset,
  ListOptions,
  MountOptions,
  SetAttributeOptions,
  WorkerInfo,
} from "../model/api.ts";
import { encodeInfos, encodePage, withEncodedAnswers } from "./file_info_codec.ts";
import { jobMethods } from "./jobs.ts";
import { isOpenByAlluxio, withoutRemoteLocations } from "./local_relay.ts";
import {
  callOf,
  leaderChange,
  leaderStream,
  leaderUnary,
  type MasterServicePorts,
  unsupported,
} from "./ports.ts";
import { whileAwaited } from "./recent_calls.ts";
import {
  accountFromWire,
  attributesFromWire,
  blockIdFromWire,
  blockLengthFromWire,
  fileInfoToWire,
  lengthFromWire,
  loadMetadataFromWire,
  mountOptionsFromWire,
  mountPointToWire,
  operationIdFromWire,
  seenFromWire,
  ttlActionFromWire,
  ttlFromWire,
  workerIdFromWire,
  xattrChangeFromWire,
  xattrFromWire,
} from "./wire_codec.ts";

const { methods } = FileSystemMasterClientService;

/** Alluxio's defaults for fields that a request leaves out. */
const BLOCK_SIZE_BYTES = 64 * 1024 * 1024;
const DIRECTORY_MODE = 0o755;
const FILE_MODE = 0o644;
const NO_TTL_MS = -1;
const NO_REPLICATION_MAX = -1;
/**
 * A message of a listing ends when its files have this many blocks: 2 MB with one location each.
 */
const MESSAGE_BLOCKS_MAX = 10_000;
/** Maximum length of a page of a partial listing: about 4 MB, of the 100 MB that clients accept. */
const PAGE_ENTRIES_MAX = 10 * LIST_BATCH;

export function fileSystemClientService(ports: MasterServicePorts): ServiceTable {
  return {
    name: FileSystemMasterClientService.name,
    isAuthenticated: true,
    methods: [
      ...reads(ports),
      ...listings(ports),
      ...creations(ports),
      ...changes(ports),
      ...mounting(ports),
      ...jobMethods(ports),
      ...unsupportedMethods(ports),
    ],
  };
}

function pathOf(path: string | undefined): Path {
  if (path === undefined) throw new RockpoolError("INVALID_ARGUMENT", "The request has no path");
  return parsePath(path);
}

function reads(ports: MasterServicePorts) {
  const { fileSystem } = ports;
  return [
    leaderUnary(
      ports,
      withEncodedAnswers(methods.GetStatus),
      async ({ path, options }, context) => {
        const call = await callOf(ports, context, options?.commonOptions);
        const awaitsPersist = options?.awaitsPersist === true;
        const info = await fileSystem.getStatus(
          awaitsPersist ? { ...call, givenUp: context.signal } : call,
          pathOf(path),
          {
            loadMetadata: loadMetadataFromWire(options?.loadMetadataType),
            accessBits: options?.accessMode === undefined ? 0 : bitsFromWire(options.accessMode),
            ...(awaitsPersist && { awaitsPersist, unlessWriteBack: options.unlessWriteBack }),
            ...(options?.isOverwrite === true && { isOverwrite: true }),
            ...(options?.watch === undefined ? {} : { watch: options.watch }),
          },
        );
        if (!isOpenByAlluxio(options) || !ports.configuration.relaysJavaReads(info.path))
          return encodeInfos([info]);
        const localRelays = () => ports.blocks.relaysAt(hostOfPeer(context.peer));
        return encodeInfos([withoutRemoteLocations(info, localRelays)]);
      },
    ),
    leaderUnary(ports, methods.Exists, async ({ path, options }, context) => ({
      exists: await fileSystem.exists(
        await callOf(ports, context, options?.commonOptions),
        pathOf(path),
        {
          loadMetadata: loadMetadataFromWire(options?.loadMetadataType),
        },
      ),
    })),
    leaderUnary(ports, methods.CheckAccess, async ({ path, options }, context) => {
      const bits = options?.bits === undefined ? 0 : bitsFromWire(options.bits);
      await fileSystem.checkAccess(
        await callOf(ports, context, options?.commonOptions),
        pathOf(path),
        bits,
      );
      return {};
    }),
    leaderUnary(ports, methods.GetFilePath, async ({ fileId }, context) => {
      if (fileId === undefined)
        throw new RockpoolError("INVALID_ARGUMENT", "The request has no file id");
      const id = fileId as InodeId; // any number can be asked for; unknown ones are not found
      return { path: await fileSystem.getFilePath(await callOf(ports, context), id) };
    }),
    leaderUnary(ports, methods.GetMountTable, async ({ checkUfs }, context) => {
      const mounts = await fileSystem.mountPoints(await callOf(ports, context), checkUfs);
      return { mountPoints: new Map(mounts.map((mount) => [mount.path, mountPointToWire(mount)])) };
    }),
    leaderUnary(ports, methods.ReverseResolve, async ({ ufsUri }, context) => {
      if (ufsUri === undefined || ufsUri === "")
        throw new RockpoolError("INVALID_ARGUMENT", "The request has no location to resolve");
      return { alluxioPath: await fileSystem.reverseResolve(await callOf(ports, context), ufsUri) };
    }),
    // Active sync and the state lock do not exist here, so both lists are always empty.
    leaderUnary(ports, methods.GetSyncPathList, () => ({})),
    leaderUnary(ports, methods.GetStateLockHolders, () => ({})),
  ];
}

function listOptions(options: ListStatusPOptions | undefined): ListOptions {
  // A client that only loads metadata, with a sync interval of 0, must get errors of the store.
  const isForced =
    options?.loadMetadataOnly === true && options.commonOptions?.syncIntervalMs === 0;
  return {
    isRecursive: options?.recursive ?? false,
    ...(options?.loadMetadataOnly === true && { isShown: false, isStrict: false }),
    ...(options?.isStrict === false && { isStrict: false }),
    loadMetadata: isForced ? "always" : loadMetadataFromWire(options?.loadMetadataType),
  };
}

function listings(ports: MasterServicePorts) {
  const { fileSystem } = ports;
  return [
    leaderStream(
      ports,
      withEncodedAnswers(methods.ListStatus),
      async ({ path, options }, out, context) => {
        const call = await callOf(ports, context, options?.commonOptions);
        const batches = fileSystem.listStatus(call, pathOf(path), listOptions(options));
        for await (const batch of batches) {
          if (context.signal.aborted) return;
          if (options?.loadMetadataOnly !== true) await sendBatch(batch, out);
        }
      },
    ),
    leaderUnary(
      ports,
      withEncodedAnswers(methods.ListStatusPartial),
      async ({ path, options }, context) => {
        const directory = pathOf(path);
        const wanted = options?.batchSize ?? 0;
        const hasBlocks = options?.options?.withoutBlocks !== true;
        const page = await fileSystem.listStatusPartial(
          await callOf(ports, context, options?.options?.commonOptions),
          directory,
          {
            ...listOptions(options?.options),
            offset: offsetOf(directory, options),
            batchSize: wanted > 0 ? Math.min(wanted, PAGE_ENTRIES_MAX) : PAGE_ENTRIES_MAX,
            prefix: prefixOf(options?.prefix ?? ""),
            ...(!hasBlocks && { hasPlaces: false }),
            isPrefix: options?.options?.isPrefix === true,
            withoutCount: options?.startAfter !== undefined,
            hasEntryIds: options?.startAfter === undefined,
          },
        );
        return encodePage(page, hasBlocks);
      },
    ),
  ];
}

/**
 * Sends messages of up to `LIST_BATCH` entries, fewer when they have many blocks, since clients
 * accept 100 MB.
 */
async function sendBatch(batch: readonly FileInfo[], out: Outbound<Uint8Array>): Promise<void> {
  let from = 0;
  let blockCount = 0;
  for (const [at, { blocks, inode }] of batch.entries()) {
    blockCount += blocks.length;
    const isLast = at === batch.length - 1;
    if (!isLast && at - from < LIST_BATCH - 1 && blockCount < MESSAGE_BLOCKS_MAX) continue;
    if (!out.send(encodeInfos(batch.slice(from, at + 1), inode?.parentId))) await out.drained();
    from = at + 1;
    blockCount = 0;
  }
}

/** Alluxio's clients write a prefix as a path whose root is the listed directory. */
function prefixOf(prefix: string): string {
  if (!prefix.startsWith("/")) return prefix;
  const names = prefix.split("/").filter((name) => name !== "");
  return names.join("/");
}

function offsetOf(directory: Path, options: ListStatusPartialPOptions | undefined): ListOffset {
  if (options?.offsetId !== undefined && options.offsetId !== 0n)
    return { kind: "afterId", id: options.offsetId as InodeId }; // unknown ids are not found
  if (options?.offsetCount !== undefined && options.offsetCount > 0)
    return { kind: "skip", count: options.offsetCount };
  const startAfter = options?.startAfter ?? "";
  if (startAfter === "" || startAfter === directory) return { kind: "start" };
  // `startAfter` may be a whole path, or one from the directory on.
  const within = directory === "/" ? "/" : `${directory}/`;
  const below = startAfter.startsWith(within) ? startAfter.slice(within.length) : startAfter;
  // The child `b-1` comes after all that is in `b`, but its name before the text `b/`.
  const [child = ""] = below.split("/");
  const isCut = options?.options?.recursive !== true && child !== "";
  return { kind: "afterName", name: isCut ? child : below };
}

export function ttlOf(common: FileSystemMasterCommonPOptions | undefined): {
  ttlMs: number;
  ttlAction: TtlAction;
} {
  return {
    ttlMs: common?.ttl === undefined ? NO_TTL_MS : ttlFromWire(common.ttl),
    ttlAction: common?.ttlAction === undefined ? "FREE" : ttlActionFromWire(common.ttlAction),
  };
}

export function isThrough(type: WritePType | undefined): boolean {
  return type === WritePType.CACHE_THROUGH || type === WritePType.THROUGH;
}

/** Whether workers get the bytes that are written. */
function isCached(type: WritePType | undefined): boolean {
  return type !== WritePType.THROUGH && type !== WritePType.NONE;
}

/** Null stands for "named". Alluxio's clients send neither `keepsOld` nor `takesBlock`. */
function placementOf(options: CreateFilePOptions | undefined) {
  if (options?.isStaged === true)
    return {
      placement: options.isRewrite === true ? "rewrite" : "staged",
      isOverwrite: true,
    } as const;
  const keepsOld = options?.keepsOld ?? options?.takesBlock === undefined;
  return options?.overwrite === true && keepsOld ? ({ placement: "shadow" } as const) : null;
}

function finishOf(options: CompleteFilePOptions | undefined): Partial<CompleteFileOptions> {
  const createOperation = operationIdFromWire(
    options?.asyncPersistOptions?.commonOptions?.operationId,
  );
  const { lastBlockId, lastBlockLength = 0, newPath, isOverwrite = false } = options ?? {};
  const blockId = lastBlockId === undefined ? null : blockIdFromWire(lastBlockId);
  return {
    ...(blockId === null
      ? {}
      : { lastBlock: { blockId, lengthBytes: blockLengthFromWire(blockId, lastBlockLength) } }),
    ...(newPath === undefined ? {} : { place: { path: parsePath(newPath), isOverwrite } }),
    ...(options?.writtenLength === undefined ? {} : { writtenBytes: options.writtenLength }),
    ...(options?.revision !== undefined && { revision: options.revision }),
    ...(createOperation !== null && { createOperation }),
    ...(options?.seen.length ? { seen: options.seen.map(seenFromWire) } : {}),
    ...(options?.xattr.size ? { xattr: xattrFromWire(options.xattr) } : {}),
    ...(options?.mode !== undefined && { mode: options.mode & 0o7777 }),
    ...(options?.ttl !== undefined && { ttlMs: ttlFromWire(options.ttl) }),
    ...(options?.attributes && { attributes: attributesFromWire(options.attributes) }),
    ...(options?.returnsStatus === true && { returnsStatus: true }),
    ...(options?.isThrough === true && { isThrough: true }),
    ...(options?.mayResend === true && { mayResend: true }),
  };
}

/** Writers are told apart by their connections, also in calls without an operation id. */
async function writerCallOf(...[ports, context, common]: Parameters<typeof callOf>) {
  return Object.assign(await callOf(ports, context, common), { peer: context.peer });
}

function creations(ports: MasterServicePorts) {
  const { fileSystem, blocks } = ports;
  return [
    leaderUnary(ports, methods.CreateDirectory, async ({ path, options }, context) => {
      const common = options?.commonOptions;
      const call = await callOf(ports, context, common);
      await fileSystem.createDirectory(call, pathOf(path), {
        isRecursive: options?.recursive ?? false,
        allowExists: options?.allowExists ?? false,
        mode: options?.mode === undefined ? DIRECTORY_MODE : modeFromWire(options.mode),
        isPersisted: isThrough(options?.writeType),
        ...ttlOf(common),
        xattr: xattrFromWire(options?.xattr),
      });
      return {};
    }),
    leaderUnary(ports, methods.CreateFile, async ({ path, options }, context) => {
      const common = options?.commonOptions;
      const asked = await writerCallOf(ports, context, common);
      // A persist delay has no meaning but write-back.
      if (options?.persistenceWaitTime) Object.assign(asked, { isWriteBack: true });
      const call = options?.overwrite === true ? await whileAwaited(asked, context) : asked;
      const blockSizeBytes = lengthFromWire(
        options?.blockSizeBytes ?? BLOCK_SIZE_BYTES,
        "A block's size",
      );
      if (blockSizeBytes === 0)
        throw new RockpoolError("INVALID_ARGUMENT", `Invalid block size ${blockSizeBytes}`);
      const info = await fileSystem.createFile(call, pathOf(path), {
        isRecursive: options?.recursive ?? false,
        isOverwrite: options?.overwrite ?? false,
        blockSizeBytes,
        mode: options?.mode === undefined ? FILE_MODE : modeFromWire(options.mode),
        replicationMin: options?.replicationMin ?? 0,
        replicationMax: options?.replicationMax ?? NO_REPLICATION_MAX,
        ...ttlOf(common),
        xattr: xattrFromWire(options?.xattr),
        ...(options?.writeType === WritePType.ASYNC_THROUGH ? { isAsyncPersist: true } : {}),
        ...(isThrough(options?.writeType) ? { isThrough: true } : {}),
        ...(options?.sendsOnlyBlocks === true && { sendsOnlyBlocks: true }),
        ...(isCached(options?.writeType)
          ? { firstBlock: options?.takesBlock === true ? "given" : "kept" }
          : {}),
        // Alluxio's clients do not know this option.
        ...(options?.takesBlock === undefined ? {} : { tellsOfWriting: true }),
        ...(options?.isReplayable === true && { isReplayable: true }),
        ...placementOf(options),
      });
      const { firstBlockId: blockId, quotaLeftBytes, isNamed, isLazy, isPathFree } = info;
      return {
        fileInfo: fileInfoToWire(info),
        blockId,
        quotaLeftBytes,
        isNamed,
        isLazy,
        isPathFree,
        storesBlocks: info.storesBlocks,
      };
    }),
    leaderUnary(ports, methods.GetNewBlockIdForFile, async ({ path, options }, context) => {
      // Our clients send an operation id here, Alluxio's do not.
      const call = await writerCallOf(ports, context, options?.commonOptions);
      return { id: await fileSystem.newBlockId(call, pathOf(path)) };
    }),
    leaderUnary(ports, methods.CompleteFile, async ({ path, options }, context) => {
      const finish = finishOf(options);
      // Uses this id, not the one in asyncPersistOptions, which repeats that of createFile.
      const asked = await writerCallOf(ports, context, options?.commonOptions);
      // Alluxio's client repeats the options of the create there.
      if (options?.asyncPersistOptions?.commonOptions?.isWriteBack === true)
        Object.assign(asked, { isWriteBack: true });
      const call = finish.place?.isOverwrite === true ? await whileAwaited(asked, context) : asked;
      const holder = options?.lastBlockWorkerId;
      const locate = holder !== undefined && {
        locate: (blockId: BlockId) => blocks.noteCopy(workerIdFromWire(holder), blockId),
      };
      const info = await fileSystem.completeFile(call, pathOf(path), {
        ufsLengthBytes:
          options?.ufsLength === undefined
            ? null
            : lengthFromWire(options.ufsLength, "A file in the under store"),
        isAsyncPersist: options?.asyncPersistOptions !== undefined,
        persistWaitMs: options?.asyncPersistOptions?.persistenceWaitTime ?? 0,
        contentHash: options?.contentHash ?? "",
        ...finish,
        ...locate,
      });
      return info === undefined ? {} : { fileInfo: fileInfoToWire(info) };
    }),
  ];
}

function changes(ports: MasterServicePorts) {
  const { fileSystem } = ports;
  return [
    leaderUnary(ports, methods.Remove, async ({ path, options }, context) => {
      const call = await callOf(ports, context, options?.commonOptions);
      // A writer's clean-up is bound to its own file, and outlasts its client.
      const isOwn = call.writtenFileId !== undefined;
      await fileSystem.remove(isOwn ? call : await whileAwaited(call, context), pathOf(path), {
        isRecursive: options?.recursive ?? false,
        isAlluxioOnly: options?.alluxioOnly ?? false,
        isUnchecked: options?.unchecked ?? false,
        unmounts: options?.deleteMountPoint === true && options.recursive === true,
        ...(options?.stagingPath !== undefined && { stagingUfsPath: options.stagingPath }),
        ...(options?.receipt !== undefined && { receipt: options.receipt }),
      });
      return {};
    }),
    leaderUnary(ports, methods.Rename, async ({ path, dstPath, options }, context) => {
      const asked = await callOf(ports, context, options?.commonOptions);
      // Alluxio's clients send no age. Under Hadoop they take each error for "not renamed".
      const call = asked.ageMs === undefined ? { ...asked, held: context } : asked;
      await fileSystem.rename(await whileAwaited(call, context), pathOf(path), pathOf(dstPath), {
        isOverwrite: options?.s3SyntaxOptions?.overwrite ?? false,
        persists: options?.persist ?? false,
        ...(options?.replacesEmptyDirectory === true && { replacesDirectory: true }),
      });
      return {};
    }),
    leaderChange(ports, methods.SetAttribute, async ({ path, options }, context) => {
      const call = await callOf(ports, context, options?.commonOptions);
      const attributes = attributesOf(options);
      requireKnownMedia(attributes.media ?? [], ports.blocks.workers());
      await fileSystem.setAttribute(call, pathOf(path), attributes);
      return {};
    }),
    leaderChange(ports, methods.SetAcl, async ({ path, action, entries, options }, context) => {
      await fileSystem.setAcl(await callOf(ports, context), pathOf(path), {
        isRecursive: options?.recursive ?? false,
        action: aclActionFromWire(action),
        entries: entries.map(aclEntryFromWire),
      });
      return {};
    }),
    leaderChange(ports, methods.ScheduleAsyncPersistence, async ({ path, options }, context) => {
      const call = await callOf(ports, context);
      const waitMs = options?.persistenceWaitTime;
      await fileSystem.scheduleAsyncPersistence(call, pathOf(path), waitMs);
      return {};
    }),
    leaderChange(ports, methods.Free, async ({ path, options }, context) => {
      await fileSystem.free(await callOf(ports, context), pathOf(path), {
        isRecursive: options?.recursive ?? false,
        isForced: options?.forced ?? false,
      });
      return {};
    }),
    leaderUnary(ports, methods.CheckConsistency, async ({ path }, context) => ({
      inconsistentPaths: await fileSystem.checkConsistency(
        await callOf(ports, context),
        pathOf(path),
      ),
    })),
  ];
}

function mounting(ports: MasterServicePorts) {
  const { fileSystem } = ports;
  return [
    leaderChange(ports, methods.Mount, async ({ alluxioPath, ufsPath, options }, context) => {
      if (ufsPath === undefined || ufsPath === "")
        throw new RockpoolError("INVALID_ARGUMENT", "The request names no under store to mount");
      const call = await callOf(ports, context, options?.commonOptions);
      await fileSystem.mount(call, pathOf(alluxioPath), {
        ...sealed(ports, mountOptionsFromWire(options)),
        ufsUri: ufsPath,
        isRemount: options?.remount ?? false,
      });
      return {};
    }),
    leaderChange(ports, methods.Unmount, async ({ alluxioPath, options }, context) => {
      const call = await callOf(ports, context, options?.commonOptions);
      await fileSystem.unmount(call, pathOf(alluxioPath), options?.unchecked === true);
      return {};
    }),
    leaderChange(ports, methods.UpdateMount, async ({ alluxioPath, options }, context) => {
      const call = await callOf(ports, context, options?.commonOptions);
      await fileSystem.updateMount(
        call,
        pathOf(alluxioPath),
        sealed(ports, mountOptionsFromWire(options)),
      );
      return {};
    }),
  ];
}

function sealed({ secrets }: MasterServicePorts, options: MountOptions): MountOptions {
  return { ...options, properties: secrets.seal(options.properties) };
}

/** Media that a pin may name although no worker has them now. */
const USUAL_MEDIA = ["MEM", "SSD", "HDD"];

/** @throws RockpoolError INVALID_ARGUMENT for a medium that no worker has */
function requireKnownMedia(media: readonly string[], workers: readonly WorkerInfo[]): void {
  const ofWorkers = workers.flatMap(({ tiers }) => tiers.map(({ alias }) => alias));
  const known = new Set([...USUAL_MEDIA, ...ofWorkers]);
  const unknown = media.filter((medium) => !known.has(medium));
  if (unknown.length === 0) return;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `Cannot pin to ${unknown.join(", ")}: no worker has such a medium`,
    `Name one or more of ${[...known].join(", ")}`,
  );
}

/** Absent fields leave the attributes unchanged. */
function attributesOf(options: SetAttributePOptions | undefined): SetAttributeOptions {
  const { ttl, ttlAction: action } = options?.commonOptions ?? {};
  return {
    isRecursive: options?.recursive ?? false,
    owner: accountFromWire(options?.owner) ?? null,
    group: accountFromWire(options?.group) ?? null,
    mode: options?.mode === undefined ? null : modeFromWire(options.mode) & 0o777,
    isPinned: options?.pinned ?? null,
    ...(options?.pinned === true && options.pinnedMedia.length > 0
      ? { media: options.pinnedMedia }
      : {}),
    isPersisted: options?.persisted ?? null,
    replicationMin: options?.replicationMin ?? null,
    replicationMax: options?.replicationMax ?? null,
    ttlMs: ttl === undefined ? null : ttlFromWire(ttl),
    ttlAction: action === undefined ? null : ttlActionFromWire(action),
    xattr: xattrChangeFromWire(options),
  };
}

function unsupportedMethods(ports: MasterServicePorts) {
  const sync = "Syncing of metadata by command";
  const activeSync = "Keeping a path in step with its under store";
  return [
    unsupported(ports, methods.UpdateUfsMode, "Maintenance of under stores"),
    unsupported(ports, methods.StartSync, activeSync),
    unsupported(ports, methods.StopSync, activeSync),
    unsupported(ports, methods.NeedsSync, sync),
    unsupported(ports, methods.SyncMetadata, sync),
    unsupported(ports, methods.SyncMetadataAsync, sync),
    unsupported(ports, methods.GetSyncProgress, sync),
    unsupported(ports, methods.CancelSyncMetadata, sync),
  ];
}
