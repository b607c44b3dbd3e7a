/**
 * Rows that order the results of operations by the log, so that the oldest are forgotten first.
 *
 * A value of table 08:
 * ```
 * 07…                          key of table 07, at feature level 0
 * 00 ms:8 07…                  time of the operation, and that key
 * ```
 * @module
 */
import { ByteReader, ByteWriter } from "../../base/common/bytes.ts";

const PREFIX_BYTES = 9;

export const resultOrderRow = {
  encode(timeMs: number, key: Uint8Array): Uint8Array {
    const writer = new ByteWriter(PREFIX_BYTES + key.length);
    writer.u8(0);
    writer.orderedU64(BigInt(timeMs));
    writer.raw(key);
    return writer.take();
  },
  decode(value: Uint8Array): { readonly timeMs: number; readonly key: Uint8Array } {
    if (value[0] !== 0) return { timeMs: 0, key: value };
    const timeMs = Number(new ByteReader(value, 1).orderedU64());
    return { timeMs, key: value.subarray(PREFIX_BYTES) };
  },
};
