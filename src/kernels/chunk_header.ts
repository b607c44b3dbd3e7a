/**
 * The bytes before the data of a ReadResponse{chunk{data}}. The Java client's zero-copy decoder
 * accepts nothing else:
 *
 *     0A <varint: length of the rest> 0A <varint: length of the data> <data>
 * @module
 */
export const CHUNK_HEADER_BYTES_MAX = 12;

function varintBytes(value: number): number {
  let count = 1;
  for (let rest = value; rest >= 0x80; rest = Math.floor(rest / 128)) count++;
  return count;
}

function putVarint(into: Uint8Array, at: number, value: number): number {
  let rest = value;
  let position = at;
  while (rest >= 0x80) {
    into[position++] = (rest % 128) | 0x80;
    rest = Math.floor(rest / 128);
  }
  into[position++] = rest;
  return position;
}

export function chunkHeaderBytes(dataBytes: number): number {
  return 2 + varintBytes(dataBytes) + varintBytes(1 + varintBytes(dataBytes) + dataBytes);
}

export function putChunkHeader(into: Uint8Array, at: number, dataBytes: number): void {
  into[at] = 0x0a;
  const inner = putVarint(into, at + 1, 1 + varintBytes(dataBytes) + dataBytes);
  into[inner] = 0x0a;
  putVarint(into, inner + 1, dataBytes);
}
