/**
 * HPACK (RFC 7541): decodes and encodes header blocks.
 *
 * The decoder supports all of HPACK. The encoder uses only the static table and literals, not the
 * dynamic table. So its blocks are valid on any connection and in any order, and frequent ones are
 * encoded only once. From such a peer, they are also decoded only once.
 * @module
 */
import { DecodeError } from "../../base/common/bytes.ts";
import type { Message } from "./fields.ts";
import { decodedBytesMax, decodeHuffman } from "./huffman.ts";
import { type Field, STATIC_TABLE } from "./static_table.ts";

/** Added to the lengths of name and value for the size of a field (RFC 7541, section 4.1). */
const FIELD_OVERHEAD_BYTES = 32;
/** Bound the decoded blocks that a connection keeps. A client repeats one for each method. */
const KNOWN_BLOCKS_MAX = 32;
const KNOWN_BYTES_MAX = 256;

export type DecodedBlock = {
  readonly fields: readonly Field[];
  /** Whether the list is longer than allowed. Some fields are left out then. */
  readonly isTooLong: boolean;
  /** The kind of message as which it has passed its check. */
  validAs: Message | null;
};

function sizeOf({ name, value }: Field): number {
  return name.length + value.length + FIELD_OVERHEAD_BYTES;
}

export class HpackDecoder {
  /** Largest dynamic table that the peer may choose. */
  readonly #tableBytesLimit: number;
  readonly #listBytesMax: number;
  #tableBytesMax: number;
  #tableBytes = 0;
  /** The dynamic table, newest field last. */
  readonly #table: Field[] = [];
  /** By their bytes. Null once the peer has used the table, on which their meaning then depends. */
  #known: Map<string, DecodedBlock> | null = new Map();
  #scratch = Buffer.allocUnsafe(256);
  #block: Buffer = this.#scratch;
  #at = 0;

  constructor(tableBytesLimit: number, listBytesMax: number) {
    this.#tableBytesLimit = tableBytesLimit;
    this.#tableBytesMax = tableBytesLimit;
    this.#listBytesMax = listBytesMax;
  }

  /**
   * Decodes a whole block. All blocks of a connection must be decoded in order, since they change
   * the dynamic table. @throws DecodeError; no further block can be decoded then
   */
  decode(block: Buffer): DecodedBlock {
    if (this.#known === null || block.length > KNOWN_BYTES_MAX) return this.#decode(block);
    const key = block.toString("latin1");
    const known = this.#known.get(key);
    if (known !== undefined) return known;
    if (this.#known.size === KNOWN_BLOCKS_MAX) this.#known.clear();
    const decoded = this.#decode(block);
    this.#known?.set(key, decoded);
    return decoded;
  }

  #decode(block: Buffer): DecodedBlock {
    this.#block = block;
    this.#at = 0;
    const fields: Field[] = [];
    let listBytes = 0;
    let mayResize = true;
    while (this.#at < block.length) {
      const first = block[this.#at] ?? 0;
      if (first >= 0x20 && first < 0x40) {
        if (!mayResize) throw new DecodeError("A header table is resized in the middle of a block");
        this.#resize(this.#integer(0x1f));
        continue;
      }
      mayResize = false;
      const field = this.#field(first);
      listBytes += sizeOf(field);
      if (listBytes <= this.#listBytesMax) fields.push(field);
    }
    return { fields, isTooLong: listBytes > this.#listBytesMax, validAs: null };
  }

  #field(first: number): Field {
    if (first >= 0x80) return this.#entry(this.#integer(0x7f));
    const isIndexed = first >= 0x40;
    const index = this.#integer(isIndexed ? 0x3f : 0x0f);
    const name = index === 0 ? this.#text() : this.#entry(index).name;
    const field = { name, value: this.#text() };
    if (isIndexed) this.#insert(field);
    return field;
  }

  #entry(index: number): Field {
    const entry =
      index <= STATIC_TABLE.length
        ? STATIC_TABLE[index - 1]
        : this.#table[this.#table.length - (index - STATIC_TABLE.length)];
    if (entry === undefined) throw new DecodeError(`A header table has no index ${index}`);
    return entry;
  }

  #insert(field: Field): void {
    this.#known = null;
    const sizeBytes = sizeOf(field);
    this.#evict(this.#tableBytesMax - sizeBytes);
    if (sizeBytes > this.#tableBytesMax) return;
    this.#table.push(field);
    this.#tableBytes += sizeBytes;
  }

  #resize(sizeBytes: number): void {
    if (sizeBytes > this.#tableBytesLimit)
      throw new DecodeError(`A header table of ${sizeBytes} B is larger than allowed`);
    this.#known = null;
    this.#tableBytesMax = sizeBytes;
    this.#evict(sizeBytes);
  }

  #evict(untilBytes: number): void {
    while (this.#tableBytes > untilBytes) {
      const oldest = this.#table.shift();
      if (oldest === undefined) return;
      this.#tableBytes -= sizeOf(oldest);
    }
  }

  /** Reads an integer (section 5.1). */
  #integer(mask: number): number {
    const block = this.#block;
    let value = (block[this.#at++] ?? 0) & mask;
    if (value < mask) return value;
    for (let shift = 0; shift <= 21; shift += 7) {
      const byte = block[this.#at++];
      if (byte === undefined) throw new DecodeError("An integer of a header block is cut off");
      value += (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    throw new DecodeError("An integer of a header block is too large");
  }

  /** Reads a string (section 5.2). */
  #text(): string {
    const block = this.#block;
    const isHuffman = (block[this.#at] ?? 0) >= 0x80;
    if (this.#at >= block.length) throw new DecodeError("A header block is cut off");
    const lengthBytes = this.#integer(0x7f);
    const start = this.#at;
    const end = start + lengthBytes;
    if (end > block.length) throw new DecodeError("A text of a header block is cut off");
    this.#at = end;
    if (!isHuffman) return block.toString("latin1", start, end);
    const needed = decodedBytesMax(lengthBytes);
    if (needed > this.#scratch.length) this.#scratch = Buffer.allocUnsafe(2 * needed);
    const length = decodeHuffman(block, start, end, this.#scratch);
    return this.#scratch.toString("latin1", 0, length);
  }
}

/** Indexes in the static table, by "name\nvalue" and by name alone. */
const staticIndexes = new Map<string, number>();
for (const [at, { name, value }] of STATIC_TABLE.entries()) {
  if (!staticIndexes.has(name)) staticIndexes.set(name, at + 1);
  staticIndexes.set(`${name}\n${value}`, at + 1);
}

/**
 * Tells the peer's decoder that our dynamic table has size 0. Must be sent after the peer has
 * lowered the table's limit.
 */
export const NO_DYNAMIC_TABLE = Uint8Array.of(0x20);

function putInteger(into: number[], flags: number, mask: number, value: number): void {
  if (value < mask) {
    into.push(flags | value);
    return;
  }
  into.push(flags | mask);
  let rest = value - mask;
  for (; rest >= 0x80; rest = Math.floor(rest / 128)) into.push((rest % 128) | 0x80);
  into.push(rest);
}

/** Encodes fields as a block that is valid on any connection. Names and values are latin1. */
export function encodeFields(fields: readonly Field[]): Buffer {
  const bytes: number[] = [];
  const text = (value: string) => {
    putInteger(bytes, 0, 0x7f, value.length);
    for (let at = 0; at < value.length; at++) bytes.push(value.charCodeAt(at));
  };
  for (const { name, value } of fields) {
    const named = staticIndexes.get(name) ?? 0;
    const whole = named === 0 || value === "" ? undefined : staticIndexes.get(`${name}\n${value}`);
    if (whole !== undefined) {
      putInteger(bytes, 0x80, 0x7f, whole);
      continue;
    }
    putInteger(bytes, 0, 0x0f, named);
    if (named === 0) text(name);
    text(value);
  }
  return Buffer.from(bytes);
}
