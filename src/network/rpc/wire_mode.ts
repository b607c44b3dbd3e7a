/**
 * Converts POSIX permission bits to and from the wire format, where each triple is the octal digit
 * plus one.
 * @module
 */

import { SPECIAL_BITS } from "../../base/common/posix.ts";
import { Bits, type PMode } from "../proto/gen/common.ts";

const BITS: readonly Bits[] = [
  Bits.NONE,
  Bits.EXECUTE,
  Bits.WRITE,
  Bits.WRITE_EXECUTE,
  Bits.READ,
  Bits.READ_EXECUTE,
  Bits.READ_WRITE,
  Bits.ALL,
];

/** @param bits 4 read, 2 write, 1 execute; higher bits are ignored */
export function bitsToWire(bits: number): Bits {
  return BITS[bits & 7] ?? Bits.NONE;
}

/** @returns bits 4 read, 2 write, 1 execute */
export function bitsFromWire(bits: Bits): number {
  return bits - 1;
}

export function modeToWire(mode: number): PMode {
  return {
    ownerBits: bitsToWire(mode >> 6),
    groupBits: bitsToWire(mode >> 3),
    otherBits: bitsToWire(mode),
    ...((mode & SPECIAL_BITS) !== 0 && { specialBits: mode & SPECIAL_BITS }),
  };
}

export function modeFromWire(mode: PMode): number {
  return (
    ((mode.specialBits ?? 0) & SPECIAL_BITS) |
    (bitsFromWire(mode.ownerBits) << 6) |
    (bitsFromWire(mode.groupBits) << 3) |
    bitsFromWire(mode.otherBits)
  );
}
