/**
 * File locks on the wire.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import type { LockRange } from "../../base/common/file_lock.ts";
import type { WireLock, WireLockInit } from "../proto/gen/sessions.ts";

export function lockToWire({
  owner,
  family,
  type,
  startBytes,
  endBytes,
  pid,
}: LockRange): WireLockInit {
  const isExclusive = type === "unlock" ? undefined : type === "exclusive";
  return { owner, isFlock: family === "flock", isExclusive, startBytes, endBytes, pid };
}

/** @throws RockpoolError INVALID_ARGUMENT */
export function lockFromWire(wire: WireLock): LockRange {
  const { owner, isFlock, isExclusive, startBytes, endBytes } = wire;
  if (!(startBytes >= 0 && startBytes < endBytes && Number.isSafeInteger(endBytes)))
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `Cannot lock the bytes from ${startBytes} to ${endBytes}`,
      "Give a range of at least one byte, between 0 and 2^53 - 1",
    );
  const held = isExclusive === true ? "exclusive" : "shared";
  const type = isExclusive === undefined ? "unlock" : held;
  const pid = Math.max(0, wire.pid);
  return { owner, family: isFlock ? "flock" : "posix", type, startBytes, endBytes, pid };
}
