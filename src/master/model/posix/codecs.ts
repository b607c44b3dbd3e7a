/**
 * POSIX values in commands and inodes. Pure.
 * @module
 */
import {
  bytes,
  int,
  nullable,
  struct,
  uint,
  union,
  type ValueOf,
} from "../../../base/common/codec.ts";

export const instant = struct({ seconds: int, nanoseconds: uint });

/** Null leaves a time unchanged; a null `instant` sets it to that of the entry. */
export const newTime = nullable(struct({ instant: nullable(instant) }));

export const attributeTimes = struct({
  mode: uint,
  owner: uint,
  group: uint,
  atime: uint,
  mtime: uint,
});

/** A file that is not a regular one. It is complete from its creation, and has no blocks. */
export const special = union({
  symlink: [1, struct({ target: bytes })],
  fifo: [2, struct({})],
  socket: [3, struct({})],
  characterDevice: [4, struct({ device: uint })],
  blockDevice: [5, struct({ device: uint })],
});
export type Special = ValueOf<typeof special>;
