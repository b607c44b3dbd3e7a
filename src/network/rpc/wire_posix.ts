/**
 * Converts POSIX attributes to and from the wire format.
 * @module
 */
import { type FileType, type PosixFacts, plainFacts } from "../../base/common/posix.ts";
import type { FileInfo } from "../proto/gen/file_system_master.ts";
import { type PosixFactsInit, FileType as WireType } from "../proto/gen/posix_facts.ts";

const WIRE_TYPES: Readonly<Record<FileType, WireType>> = {
  file: WireType.FILE,
  directory: WireType.DIRECTORY,
  symlink: WireType.SYMLINK,
  fifo: WireType.FIFO,
  socket: WireType.SOCKET,
  characterDevice: WireType.CHARACTER_DEVICE,
  blockDevice: WireType.BLOCK_DEVICE,
};
const TYPES = new Map(Object.entries(WIRE_TYPES).map(([type, wire]) => [wire, type as FileType]));

export function typeToWire(type: FileType): WireType {
  return WIRE_TYPES[type];
}

export function typeFromWire(type: WireType): FileType {
  return TYPES.get(type) ?? "file";
}

export function posixToWire(facts: PosixFacts): PosixFactsInit {
  return { ...facts, type: typeToWire(facts.type), linkTarget: facts.linkTarget ?? undefined };
}

/** The masters leave the facts out when they follow from Alluxio's fields. */
export function posixFromWire(info: FileInfo): PosixFacts {
  const { posix, folder = false, lastModificationTimeMs = 0, lastAccessTimeMs = 0 } = info;
  if (posix === undefined) return plainFacts(folder, lastModificationTimeMs, lastAccessTimeMs);
  return { ...posix, type: typeFromWire(posix.type), linkTarget: posix.linkTarget ?? null };
}
