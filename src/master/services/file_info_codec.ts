/**
 * Encodes the answers that consist of FileInfos. Most of a FileInfo is encoded once for each inode,
 * and then copied into every answer, since encoding it takes longer than all else in a listing.
 *
 * What a FileInfo says about blocks changes without its inode, and is encoded each time. So its
 * fields are not in the order of their numbers, which protobuf allows.
 * @module
 */
import {
  encodeFileInfo,
  encodeListStatusPartialPResponse,
  encodeListStatusPResponse,
  FileInfo as FileInfoMessage,
} from "../../network/proto/gen/file_system_master.ts";
import { ChildRow, type LeaseDirectoryResponseInit } from "../../network/proto/gen/sessions.ts";
import { sharedWriter, type WireWriter } from "../../network/proto/wire_writer.ts";
import { ENCODED, type MethodShape } from "../../network/rpc/service.ts";
import type { DirectoryLease, FileInfo, LeasedChild, ListPage } from "../model/api.ts";
import { blocksToWire, fileInfoToWire } from "./wire_codec.ts";

/** Tag of field 1 of the answers, which has one FileInfo or several. */
const INFO_TAG = 10;

/** The encoded part that does not depend on blocks, and what it was made from besides the inode. */
type Facts = Pick<FileInfo, "path" | "ufsPath" | "mountId" | "isMountPoint"> & {
  readonly bytes: Uint8Array;
};

/** Changes replace an inode's object, so its facts stay right. */
const factsByInode = new WeakMap<object, Facts>();

function factsOf(info: FileInfo): Uint8Array {
  const { inode, path, ufsPath, mountId, isMountPoint } = info;
  const known = inode === undefined ? undefined : factsByInode.get(inode);
  const isSame =
    known?.path === path &&
    known.ufsPath === ufsPath &&
    known.mountId === mountId &&
    known.isMountPoint === isMountPoint;
  if (isSame) return known.bytes;
  const message = fileInfoToWire({ ...info, blocks: [] });
  const ofBlocks = { inAlluxioPercentage: undefined, inMemoryPercentage: undefined };
  // A copy, since short messages are parts of a shared pool.
  const bytes = new Uint8Array(
    FileInfoMessage.encode(info.blocks.length === 0 ? message : { ...message, ...ofBlocks }),
  );
  if (inode !== undefined) factsByInode.set(inode, { path, ufsPath, mountId, isMountPoint, bytes });
  return bytes;
}

/** Writes field 1 with these infos, the last one first, as the writer requires. */
function writeInfos(
  w: WireWriter,
  infos: readonly FileInfo[],
  facts: readonly Uint8Array[],
  hasBlocks = true,
): void {
  for (let at = infos.length - 1; at >= 0; at--) {
    const info = infos[at] as FileInfo; // in range, as its facts
    const before = w.size;
    if (hasBlocks && info.blocks.length > 0) encodeFileInfo(w, blocksToWire(info));
    w.raw(facts[at] as Uint8Array);
    w.lengthSince(before);
    w.uint32(INFO_TAG);
  }
}

/** The answer to GetStatus, or with the id of a directory a message of ListStatus. */
export function encodeInfos(infos: readonly FileInfo[], directoryId?: bigint): Uint8Array {
  const facts = infos.map(factsOf); // before the writer is used, which they may need
  sharedWriter.reset();
  if (directoryId !== undefined) encodeListStatusPResponse(sharedWriter, { directoryId });
  writeInfos(sharedWriter, infos, facts);
  return sharedWriter.take();
}

/** @param hasBlocks whether it says what is cached */
export function encodePage(
  { fileInfos, isTruncated, fileCount, directoryId }: ListPage,
  hasBlocks: boolean,
): Uint8Array {
  const facts = fileInfos.map(factsOf);
  sharedWriter.reset();
  encodeListStatusPartialPResponse(sharedWriter, { isTruncated, fileCount, directoryId });
  writeInfos(sharedWriter, fileInfos, facts, hasBlocks);
  return sharedWriter.take();
}

function encodeChild(child: LeasedChild, grant: Uint8Array | undefined): Uint8Array {
  if ("info" in child) {
    const info = FileInfoMessage.encode(fileInfoToWire(child.info));
    return ChildRow.encode({ info, isCovered: child.isCovered, grant });
  }
  const { template, changedMs } = child;
  const { id, lengthBytes, createdMs, modifiedMs, accessedMs, ufsFingerprint } = child.similar;
  return ChildRow.encode({
    similar: {
      template,
      id,
      lengthBytes,
      createdMs,
      modifiedMs,
      accessedMs,
      ufsFingerprint,
      changedMs,
    },
    grant,
  });
}

export function leaseToWire({
  children,
  grants,
  ...lease
}: DirectoryLease): LeaseDirectoryResponseInit {
  const names = children.map((child) => ("info" in child ? child.info : child.similar).name);
  return { names, rows: children.map((child, at) => encodeChild(child, grants?.[at])), ...lease };
}

/** The same method with answers that its handler has encoded. */
export function withEncodedAnswers<Q, S, QInit, SInit>(
  shape: MethodShape<Q, S, QInit, SInit>,
): MethodShape<Q, Uint8Array, QInit, Uint8Array> {
  return { ...shape, response: ENCODED };
}
