/**
 * CRC-32C for the client. It is computed in TypeScript until the WebAssembly kernel is loaded, and
 * where that is unavailable.
 *
 * `asm/crc32c.ts` shows the layout of the kernel's memory. Each loaded client has one such memory
 * of 320 KiB, which never grows.
 * @module
 */
import type { Crc } from "../../src/front_ends/edge/frame.ts";

const POLYNOMIAL = 0x82f63b78;
const COPY_IN = 0x10000;
/**
 * The end of each piece is computed with slower tables. Pieces of 128 KiB would cost 7 % more time,
 * and 64 KiB a fifth more.
 */
const COPY_IN_BYTES = 0x40000;
const PAGES = 5;
const PAGES_MAX = 32768;

let tables: Int32Array | undefined;

/** Eight tables of 256 words. Table k is for a byte that is followed by k more bytes. */
const makeTables = () =>
  new Int32Array(2048).map((_, at) => {
    let crc = at & 255;
    for (let bits = (at >> 8) * 8 + 8; bits--;) crc = (crc >>> 1) ^ (POLYNOMIAL & -(crc & 1));
    return crc;
  });

export const crcInTypeScript: Crc = (b, seed = 0) => {
  tables ??= makeTables();
  const t = tables;
  let crc = ~seed;
  let at = 0;
  // `as number`: the indexes are in range.
  for (; at + 8 <= b.length; at += 8)
    crc =
      (t[1792 + ((crc ^ (b[at] as number)) & 255)] as number) ^
      (t[1536 + (((crc >>> 8) ^ (b[at + 1] as number)) & 255)] as number) ^
      (t[1280 + (((crc >>> 16) ^ (b[at + 2] as number)) & 255)] as number) ^
      (t[1024 + ((crc >>> 24) ^ (b[at + 3] as number))] as number) ^
      (t[768 + (b[at + 4] as number)] as number) ^
      (t[512 + (b[at + 5] as number)] as number) ^
      (t[256 + (b[at + 6] as number)] as number) ^
      (t[b[at + 7] as number] as number);
  for (; at < b.length; at++) crc = (t[(crc ^ (b[at] as number)) & 255] as number) ^ (crc >>> 8);
  return ~crc >>> 0;
};

/** Makes a checksum function from the compiled kernel. */
export async function crcOfModule(module: WebAssembly.Module): Promise<Crc> {
  const memory = new WebAssembly.Memory({ initial: PAGES, maximum: PAGES_MAX });
  const { exports } = await WebAssembly.instantiate(module, { env: { memory } });
  // The exports of asm/edge.ts.
  const kernel = exports as unknown as {
    init(): void;
    crc32c(from: number, length: number, seed: number): number;
  };
  kernel.init();
  const window = new Uint8Array(memory.buffer, COPY_IN, COPY_IN_BYTES);
  return (bytes, seed = 0) => {
    let crc = seed;
    for (let at = 0; at < bytes.length; at += COPY_IN_BYTES) {
      const piece = bytes.subarray(at, at + COPY_IN_BYTES);
      window.set(piece);
      crc = kernel.crc32c(COPY_IN, piece.length, crc);
    }
    return crc >>> 0;
  };
}
