/**
 * Reads the tables of a RocksDB (`….sst`), in which Alluxio keeps its files and directories.
 *
 * A table consists of blocks, each followed by its packing (u8) and a checksum (u32). Its last
 * bytes tell where two of them are: the index, whose entries point to the blocks of rows, and the
 * list of special blocks, of which one has the properties of the table. A block has entries and, at
 * its end, a list of places that is not needed to read all of it:
 * ```
 * bytes shared with the key before   further bytes of the key   length of the value   key   value
 * ```
 * The key of a row ends with 8 bytes: the kind of change (u8), and its number (u56).
 * @module
 */
import { DecodeError } from "../../../../base/common/bytes.ts";
import type { BackupSource } from "../../backup_file.ts";
import { unpackBlock } from "./lz4.ts";

const FOOTER_BYTES = 53;
const MAGIC = 0x88e2_41b7_85f4_cff7n;
const BLOCK_TRAILER_BYTES = 5;
const PACKING = { none: 0, lz4: 4, lz4hc: 5 } as const;
const PROPERTIES = "rocksdb.properties";
const FAMILY = "rocksdb.column.family.name";
const IS_DELTA = "rocksdb.index.value.is.delta.encoded";
const BLOCK_BYTES_MAX = 64 * 1024 * 1024;

type Place = { readonly offset: number; readonly length: number };
type Entry = { readonly key: Buffer; readonly value: Buffer };

class BlockCursor {
  readonly #bytes: Buffer;
  at = 0;

  constructor(bytes: Buffer, at = 0) {
    this.#bytes = bytes;
    this.at = at;
  }

  varint(): number {
    for (let value = 0, factor = 1; factor < 2 ** 49; factor *= 128) {
      const byte = this.#bytes[this.at++];
      if (byte === undefined) break;
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return value;
    }
    throw new DecodeError("A table has a damaged block");
  }

  take(length: number): Buffer {
    if (this.at + length > this.#bytes.length) throw new DecodeError("A block of a table is cut");
    this.at += length;
    return this.#bytes.subarray(this.at - length, this.at);
  }

  place(): Place {
    return { offset: this.varint(), length: this.varint() };
  }
}

/** Where the entries of a block end. */
function endOf(block: Buffer): number {
  const placeCount = block.length < 4 ? -1 : block.readUInt32LE(block.length - 4) & 0x7fff_ffff;
  const end = block.length - 4 - 4 * placeCount;
  if (placeCount < 0 || end < 0) throw new DecodeError("A table has a damaged block");
  return end;
}

function* entriesOf(block: Buffer): Generator<Entry> {
  const end = endOf(block);
  const cursor = new BlockCursor(block);
  let key: Buffer = Buffer.alloc(0);
  while (cursor.at < end) {
    const shared = cursor.varint();
    const further = cursor.varint();
    const valueBytes = cursor.varint();
    key = Buffer.concat([key.subarray(0, shared), cursor.take(further)]);
    yield { key, value: cursor.take(valueBytes) };
  }
}

/** The blocks of rows. In newer indexes an entry may say only how its block differs in length. */
function placesIn(index: Buffer, isDelta: boolean): Place[] {
  if (!isDelta) return [...entriesOf(index)].map(({ value }) => new BlockCursor(value).place());
  const end = endOf(index);
  const cursor = new BlockCursor(index);
  const places: Place[] = [];
  while (cursor.at < end) {
    const shared = cursor.varint();
    cursor.take(cursor.varint());
    const before = places.at(-1);
    if (shared === 0 || before === undefined) {
      places.push(cursor.place());
      continue;
    }
    const zigzag = cursor.varint();
    const difference = zigzag % 2 === 0 ? zigzag / 2 : -(zigzag + 1) / 2;
    places.push({
      offset: before.offset + before.length + BLOCK_TRAILER_BYTES,
      length: before.length + difference,
    });
  }
  return places;
}

/** A row in its newest form within this table, or the note that it was removed. */
export type RocksRow = {
  readonly key: Buffer;
  /** Grows with each change. */
  readonly change: bigint;
  /** Null: the row was removed. */
  readonly value: Buffer | null;
};

export class RocksTable {
  readonly #source: BackupSource;
  readonly #places: readonly Place[];
  #nextPlace = 0;
  #rows: Iterator<Entry> = [][Symbol.iterator]();
  /** The name of the group of rows that the table belongs to. */
  readonly family: string;
  row: RocksRow | null = null;

  private constructor(source: BackupSource, places: readonly Place[], family: string) {
    this.#source = source;
    this.#places = places;
    this.family = family;
  }

  /** @throws DecodeError */
  static async open(source: BackupSource, lengthBytes: number): Promise<RocksTable> {
    const footer = await readAt(source, {
      offset: Math.max(0, lengthBytes - FOOTER_BYTES),
      length: Math.min(lengthBytes, FOOTER_BYTES),
    });
    if (footer.length < FOOTER_BYTES || footer.readBigUInt64LE(FOOTER_BYTES - 8) !== MAGIC)
      throw new DecodeError("It is no table of a RocksDB");
    const cursor = new BlockCursor(footer, 1);
    const [special, index] = [cursor.place(), cursor.place()];
    const found = [...entriesOf(await readBlock(source, special))].find(
      ({ key }) => key.toString() === PROPERTIES,
    );
    const properties = new Map<string, Buffer>();
    if (found !== undefined) {
      const block = await readBlock(source, new BlockCursor(found.value).place());
      for (const { key, value } of entriesOf(block)) properties.set(key.toString(), value);
    }
    const isDelta = (properties.get(IS_DELTA)?.[0] ?? 0) > 0;
    const places = placesIn(await readBlock(source, index), isDelta);
    return new RocksTable(source, places, properties.get(FAMILY)?.toString() ?? "");
  }

  /** Goes to the next row without reading. @returns false when `load` must be awaited first */
  next(): boolean {
    const { done, value } = this.#rows.next();
    if (done === true) return false;
    const { key } = value;
    const end = key.length - 8;
    if (end < 0) throw new DecodeError("A row of a table has no number");
    const tail = key.readBigUInt64LE(end);
    this.row = {
      key: key.subarray(0, end),
      change: tail >> 8n,
      value: (tail & 0xffn) === 1n ? value.value : null,
    };
    return true;
  }

  /** Reads the next block, and goes to its first row. @returns false after the last one */
  async load(): Promise<boolean> {
    for (;;) {
      const place = this.#places[this.#nextPlace++];
      if (place === undefined) return false;
      this.#rows = entriesOf(await readBlock(this.#source, place));
      if (this.next()) return true;
    }
  }
}

async function readAt(source: BackupSource, { offset, length }: Place): Promise<Buffer> {
  if (length > BLOCK_BYTES_MAX) throw new DecodeError(`A block would have ${length} B`);
  const bytes = Buffer.allocUnsafe(length);
  const count = await source.read(bytes, offset);
  if (count < length) throw new DecodeError("A table is cut");
  return bytes;
}

async function readBlock(source: BackupSource, { offset, length }: Place): Promise<Buffer> {
  const bytes = await readAt(source, { offset, length: length + BLOCK_TRAILER_BYTES });
  const block = bytes.subarray(0, length);
  const packing = bytes[length];
  if (packing === PACKING.none) return block;
  if (packing !== PACKING.lz4 && packing !== PACKING.lz4hc)
    throw new DecodeError(`A table is packed in a way (${packing}) that cannot be read`);
  const cursor = new BlockCursor(block);
  const plainBytes = cursor.varint();
  if (plainBytes > BLOCK_BYTES_MAX) throw new DecodeError(`A block would have ${plainBytes} B`);
  const plain = Buffer.allocUnsafe(plainBytes);
  if (unpackBlock(block.subarray(cursor.at), plain).length !== plainBytes)
    throw new DecodeError("A packed block has the wrong length");
  return plain;
}
