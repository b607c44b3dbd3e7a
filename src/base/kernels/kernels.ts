/**
 * The kernels of the journal: checksums and scans, in WebAssembly or in TypeScript, behind one
 * interface. Open them with `openKernels` of `load.ts`, once per thread, since each instance has
 * its own memory.
 *
 * The `…InMemory` calls need their bytes in `memory`.
 * Offsets are in bytes from the start of `memory`. A range outside of `memory` is a bug of the
 * caller.
 * @module
 */
export interface Kernels {
  readonly flavour: "wasm" | "js";
  /** Kernel memory. It is allocated once and never grows, so views on it stay valid. */
  readonly memory: Uint8Array<ArrayBuffer>;
  /** Offset and length of the arena, the part of `memory` that callers may use. */
  readonly arenaOffset: number;
  readonly arenaBytes: number;
  /**
   * CRC-32C (Castagnoli) of any bytes; copies them into kernel memory piecewise. @param seed 0, or
   * the CRC of what came before @returns unsigned 32 bits
   */
  crc32c(bytes: Uint8Array, seed?: number): number;
  /** CRC-32C of bytes in `memory`. */
  crc32cInMemory(offsetBytes: number, lengthBytes: number, seed?: number): number;
  /**
   * Checks journal records in `memory`; {@link RECORD_HEADER_BYTES} shows their format.
   * @param offsetsInto receives the offset of each valid record, relative to `offsetBytes`. The
   * scan stops when it is full
   */
  scanRecordsInMemory(
    offsetBytes: number,
    lengthBytes: number,
    offsetsInto?: Uint32Array,
  ): RecordScan;
}

/**
 * The format of a journal record for the scan, little-endian:
 *
 *      0  u32  length of the payload
 *      4  u8   type        5  u8  version      6  u16  flags
 *      8  u64  index      16  u64 term
 *     24  u32  CRC-32C of bytes 0..23 followed by the payload
 *     28  payload
 */
export const RECORD_HEADER_BYTES = 28;
/** Offset of the CRC in the header. It covers everything before it. */
export const RECORD_CRC_OFFSET = 24;

export type RecordScan = {
  /** Total size of the valid records, which is also the offset of the next one. */
  readonly validBytes: number;
  readonly recordCount: number;
  readonly end: RecordScanEnd;
};

/**
 * Why a scan stopped. `complete`: the range ends with a record. `torn`: the next record extends
 * beyond the range (more bytes may follow, or its length is damaged). `damaged`: its CRC does not
 * match. `full`: `offsetsInto` has no more room.
 */
export type RecordScanEnd = "complete" | "torn" | "damaged" | "full";
