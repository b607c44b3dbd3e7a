/**
 * Reads serialized Java objects, as far as Alluxio's clients send them: objects whose fields are
 * strings, bytes and other such objects.
 *
 * Grammar and constants are from the Java Object Serialization Specification, version 2, chapter 6.
 * Primitive fields are skipped. Classes with their own `writeObject`, and arrays of anything except
 * bytes, are refused.
 * @module
 */
import { DecodeError } from "../../base/common/bytes.ts";

const MAGIC = 0xaced0005;
const TAG = {
  null: 0x70,
  reference: 0x71,
  classDescription: 0x72,
  object: 0x73,
  string: 0x74,
  array: 0x75,
  class: 0x76,
  endBlockData: 0x78,
} as const;
const FIRST_HANDLE = 0x7e0000;
/** The flag of a class without its own `writeObject`. */
const SERIALIZABLE = 0x02;
const PRIMITIVE_BYTES: Readonly<Record<string, number>> = {
  ...{ B: 1, Z: 1, C: 2, S: 2, I: 4, F: 4, J: 8, D: 8 },
};
/**
 * Limit for nested objects and for the ancestors of a class, which malformed input could make
 * endless. Real requests have three.
 */
const DEPTH_MAX = 20;

type ClassDescription = {
  readonly kind: "description";
  readonly name: string;
  readonly fields: readonly { readonly type: string; readonly name: string }[];
  /** True when the class writes only its fields. */
  isPlain: boolean;
  parent: ClassDescription | null;
};

/** An object with its non-primitive fields by name. */
export type JavaObject = {
  readonly kind: "object";
  readonly className: string;
  readonly fields: ReadonlyMap<string, JavaValue>;
};
export type JavaValue = string | Uint8Array | JavaObject | ClassDescription | null;

class JavaReader {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  #at = 0;
  readonly #handles: JavaValue[] = [];

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  #take(length: number): number {
    const from = this.#at;
    if (length < 0 || from + length > this.#bytes.length)
      throw new DecodeError("Java object is cut off");
    this.#at += length;
    return from;
  }

  #u8(): number {
    return this.#view.getUint8(this.#take(1));
  }

  #u16(): number {
    return this.#view.getUint16(this.#take(2));
  }

  u32(): number {
    return this.#view.getUint32(this.#take(4));
  }

  #raw(length: number): Uint8Array {
    const from = this.#take(length);
    return Uint8Array.from(this.#bytes.subarray(from, from + length));
  }

  /**
   * Reads Java's modified UTF-8: zero takes two bytes, and characters above U+FFFF take two times
   * three.
   */
  #text(): string {
    let text = "";
    for (const end = this.#u16() + this.#at; this.#at < end;) {
      const first = this.#u8();
      if (first < 0x80) text += String.fromCharCode(first);
      else if (first < 0xe0) text += String.fromCharCode(((first & 0x1f) << 6) | this.#more());
      else {
        const high = ((first & 0x0f) << 12) | (this.#more() << 6);
        text += String.fromCharCode(high | this.#more());
      }
    }
    return text;
  }

  #more(): number {
    return this.#u8() & 0x3f;
  }

  #noted<T extends JavaValue>(value: T): T {
    this.#handles.push(value);
    return value;
  }

  value(depth = 0): JavaValue {
    if (depth > DEPTH_MAX) throw new DecodeError("Java object is too deep");
    const tag = this.#u8();
    switch (tag) {
      case TAG.null:
        return null;
      case TAG.reference: {
        const value = this.#handles[this.u32() - FIRST_HANDLE];
        if (value === undefined) throw new DecodeError("Java reference to nothing");
        return value;
      }
      case TAG.classDescription:
        return this.#description(depth);
      case TAG.class:
        return this.#noted(this.#descriptionValue(depth));
      case TAG.string:
        return this.#noted(this.#text());
      case TAG.array: {
        if (this.#descriptionValue(depth).name !== "[B")
          throw new DecodeError("Java array of something else than bytes");
        return this.#noted(this.#raw(this.u32()));
      }
      case TAG.object:
        return this.#object(depth);
      default:
        throw new DecodeError(`Java object has tag ${tag}`);
    }
  }

  #descriptionValue(depth: number): ClassDescription {
    const value = this.value(depth + 1);
    if (value === null || typeof value === "string" || value instanceof Uint8Array)
      throw new DecodeError("Java object without a class");
    if (value.kind !== "description") throw new DecodeError("Java object without a class");
    return value;
  }

  #description(depth: number): ClassDescription {
    const name = this.#text();
    this.#take(8); // serialVersionUID
    const fields: { type: string; name: string }[] = [];
    const description: ClassDescription = {
      ...{ kind: "description", name, fields },
      ...{ isPlain: false, parent: null },
    };
    this.#noted(description);
    description.isPlain = this.#u8() === SERIALIZABLE;
    for (let left = this.#u16(); left > 0; left--) {
      const type = String.fromCharCode(this.#u8());
      fields.push({ type, name: this.#text() });
      if (type === "L" || type === "[") this.value(depth + 1); // the type's name
    }
    if (this.#u8() !== TAG.endBlockData) throw new DecodeError(`Java class ${name} is annotated`);
    const parent = this.value(depth + 1);
    if (parent !== null && typeof parent === "object" && "kind" in parent)
      if (parent.kind === "description") description.parent = parent;
    return description;
  }

  #object(depth: number): JavaObject {
    const description = this.#descriptionValue(depth);
    const fields = new Map<string, JavaValue>();
    const object = this.#noted({ kind: "object", className: description.name, fields } as const);
    const lineage: ClassDescription[] = [];
    for (let one: ClassDescription | null = description; one !== null; one = one.parent) {
      if (!one.isPlain) throw new DecodeError(`Java class ${one.name} writes in a way of its own`);
      if (lineage.length === DEPTH_MAX) throw new DecodeError("Java class has too many ancestors");
      lineage.unshift(one);
    }
    for (const { type, name } of lineage.flatMap((one) => one.fields)) {
      const length = PRIMITIVE_BYTES[type];
      if (length === undefined) fields.set(name, this.value(depth + 1));
      else this.#take(length);
    }
    return object;
  }
}

/** @throws DecodeError for anything that is no such object */
export function readJavaObject(bytes: Uint8Array): JavaObject {
  const reader = new JavaReader(bytes);
  if (reader.u32() !== MAGIC) throw new DecodeError("Not a Java object");
  const value = reader.value();
  if (value === null || typeof value === "string" || value instanceof Uint8Array)
    throw new DecodeError("Not a Java object");
  if (value.kind !== "object") throw new DecodeError("Not a Java object");
  return value;
}
