/**
 * Codecs as values: a format is declared once, and the TypeScript type, the writer and the reader
 * follow from it.
 *
 * Fields are written in the order of their declaration, without tags. A format that must change
 * gets a new version number in its union or header. Old versions stay decodable for ever (tested
 * with test/fixtures).
 * @module
 */
import { ByteReader, ByteWriter, DecodeError } from "./bytes.ts";

export interface Codec<T> {
  write(writer: ByteWriter, value: T): void;
  read(reader: ByteReader): T;
}
export type ValueOf<C> = C extends Codec<infer T> ? T : never;

export const bool: Codec<boolean> = { write: (w, v) => w.bool(v), read: (r) => r.bool() };
/** Non-negative safe integer. */
export const uint: Codec<number> = { write: (w, v) => w.varint(v), read: (r) => r.varint() };
/** Integer of either sign, of magnitude below 2^52. */
export const int: Codec<number> = { write: (w, v) => w.zigzag(v), read: (r) => r.zigzag() };
/** Unsigned 64 bits. */
export const u64: Codec<bigint> = { write: (w, v) => w.u64(v), read: (r) => r.u64() };
/** Signed 64 bits. */
export const i64: Codec<bigint> = { write: (w, v) => w.u64(v), read: (r) => r.i64() };
export const text: Codec<string> = { write: (w, v) => w.text(v), read: (r) => r.text() };
/** The value is a copy, so that it may outlive the input buffer. */
export const bytes: Codec<Uint8Array> = {
  write: (w, v) => w.bytes(v),
  // Not slice(), which returns a view when called on a Buffer.
  read: (r) => new Uint8Array(r.bytes()),
};

/** A codec for a branded type. The caller guarantees that every value of `T` is one of `B`. */
export function branded<B extends T, T>(codec: Codec<T>): Codec<B> {
  return codec as unknown as Codec<B>;
}

export function nullable<T>(codec: Codec<T>): Codec<T | null> {
  return {
    write(w, value) {
      w.bool(value !== null);
      if (value !== null) codec.write(w, value);
    },
    read: (r) => (r.bool() ? codec.read(r) : null),
  };
}

export function list<T>(codec: Codec<T>): Codec<readonly T[]> {
  return {
    write(w, values) {
      w.varint(values.length);
      for (const value of values) codec.write(w, value);
    },
    read(r) {
      const count = r.varint();
      // Every element takes at least one byte. So a larger count is invalid, and nothing is
      // allocated for it.
      if (count > r.remainingBytes) throw new DecodeError(`A list claims ${count} elements`);
      const values: T[] = [];
      for (let i = 0; i < count; i++) values.push(codec.read(r));
      return values;
    },
  };
}

/** One of a fixed set of words, written as its position. New words must be added at the end. */
export function oneOf<const W extends string>(...words: readonly W[]): Codec<W> {
  const positions = new Map(words.map((word, position) => [word, position]));
  return {
    write(w, value) {
      w.u8(positions.get(value) as number);
    },
    read(r) {
      const position = r.u8();
      const word = words[position];
      if (word === undefined) throw new DecodeError(`No word at ${position} of ${words.join("|")}`);
      return word;
    },
  };
}

type Fields = Readonly<Record<string, Codec<never>>>;
type StructOf<F extends Record<string, Codec<unknown>>> = {
  readonly [K in keyof F]: ValueOf<F[K]>;
};

const fieldsOfStructs = new WeakMap<Codec<unknown>, Fields>();

/** An object with these fields, in this order. */
export function struct<F extends Record<string, Codec<unknown>>>(fields: F): Codec<StructOf<F>>;
export function struct(fields: Fields): Codec<unknown> {
  const codec: Codec<unknown> = {
    write: (w, value) => compiled().write(w, value),
    read: (r) => compiled().read(r),
  };
  const compiled = () => Object.assign(codec, compileStruct(fields));
  fieldsOfStructs.set(codec, fields);
  return codec;
}

/**
 * Gives a struct functions of its own. In one loop for all structs, each field would cost a lookup
 * by name and a change of the object's shape. Only the declared names enter the source text.
 */
function compileStruct(fields: Fields): Codec<unknown> {
  const names = Object.keys(fields).map((name) => JSON.stringify(name));
  const source = `return {
    write(w, value) { ${names.map((name, at) => `c${at}.write(w, value[${name}]);`).join(" ")} },
    read: (r) => ({ ${names.map((name, at) => `${name}: c${at}.read(r)`).join(", ")} }),
  };`;
  return new Function(...names.map((_, at) => `c${at}`), source)(...Object.values(fields));
}

type UnionOf<V extends Record<string, readonly [number, Codec<unknown>]>> = {
  [K in keyof V]: { readonly kind: K } & ValueOf<V[K][1]>;
}[keyof V];

/** Reads the objects of a codec with a `kind`, which is not stored. A struct saves a copy. */
function withKind(kind: string, codec: Codec<unknown>): Codec<unknown> {
  const fields = fieldsOfStructs.get(codec);
  if (fields !== undefined) return struct({ kind: { write() {}, read: () => kind }, ...fields });
  return {
    write: (w, v) => codec.write(w, v),
    read: (r) => ({ kind, ...(codec.read(r) as object) }),
  };
}

/**
 * A discriminated union on `kind`. Each kind has a tag of one byte, which is never changed or
 * reused.
 */
export function union<const V extends Record<string, readonly [number, Codec<unknown>]>>(
  variants: V,
): Codec<UnionOf<V>> {
  const byTag = new Map(
    Object.entries(variants).map(([kind, [tag, codec]]) => [tag, withKind(kind, codec)]),
  );
  return {
    write(w, value) {
      const variant = variants[value.kind as string] as readonly [number, Codec<unknown>];
      w.u8(variant[0]);
      variant[1].write(w, value);
    },
    read(r) {
      const tag = r.u8();
      const variant = byTag.get(tag);
      if (variant === undefined) throw new DecodeError(`Unknown kind ${tag}`);
      return variant.read(r) as UnionOf<V>;
    },
  };
}

/**
 * Adds an optional field to a struct whose format is released: `[marker, field] struct`.
 * @param marker a byte with which the struct never begins
 */
export function extended<T extends object, const N extends string, F>(
  base: Codec<T>,
  marker: number,
  name: N,
  field: Codec<F>,
): Codec<T & { readonly [K in N]?: F }> {
  return {
    write(w, value) {
      const added: F | undefined = value[name];
      if (added !== undefined) {
        w.u8(marker);
        field.write(w, added);
      }
      base.write(w, value);
    },
    read: (r) => (r.accept(marker) ? { [name]: field.read(r), ...base.read(r) } : base.read(r)),
  };
}

/** Reused, since its memory costs more than most encodings. Null while it is in use. */
let idleWriter: ByteWriter | null = null;
const IDLE_WRITER_BYTES_MAX = 64 * 1024;

export function encode<T>(codec: Codec<T>, value: T): Uint8Array {
  const writer = idleWriter ?? new ByteWriter();
  idleWriter = null;
  codec.write(writer, value);
  if (writer.lengthBytes <= IDLE_WRITER_BYTES_MAX) idleWriter = writer;
  return writer.take();
}

/** Decodes a whole buffer. Remaining bytes are an error. */
export function decode<T>(codec: Codec<T>, input: Uint8Array): T {
  const reader = new ByteReader(input);
  const value = codec.read(reader);
  reader.end();
  return value;
}

/**
 * Codec for stored values: a byte with the version of the layout, then the value. @throws
 * DecodeError for another version
 */
export function row<T>(
  codec: Codec<T>,
  ownVersion = 1,
): {
  encode: (value: T) => Uint8Array;
  decode: (b: Uint8Array) => T;
} {
  const versioned: Codec<T> = {
    write(w, value) {
      w.u8(ownVersion);
      codec.write(w, value);
    },
    read(r) {
      const version = r.u8();
      if (version !== ownVersion) throw new DecodeError(`Row of version ${version}`);
      return codec.read(r);
    },
  };
  return {
    encode: (value) => encode(versioned, value),
    decode: (bytes) => decode(versioned, bytes),
  };
}
