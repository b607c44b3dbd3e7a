/**
 * Options in the bodies of Alluxio's REST API: JSON objects with the fields of its messages, such
 * as `{"recursive": true, "mode": {"ownerBits": "ALL"}}`.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";

/** Alluxio's names of three permission bits; the place of each is its value. */
const BITS = [
  "NONE",
  "EXECUTE",
  "WRITE",
  "WRITE_EXECUTE",
  "READ",
  "READ_EXECUTE",
  "READ_WRITE",
  "ALL",
];

function refuse(message: string, remedy: string): never {
  throw new RockpoolError("INVALID_ARGUMENT", message, remedy);
}

type Fields = Readonly<Record<string, unknown>>;

const isObject = (value: unknown): value is Fields =>
  typeof value === "object" && value !== null && !Array.isArray(value);

/** The fields of an object, each of which is asked for by name and kind. */
export class RestOptions {
  readonly #fields: Fields;
  readonly #taken = new Set<string>();

  private constructor(fields: Fields) {
    this.#fields = fields;
  }

  /** @param text the body; empty for no options. @throws RockpoolError INVALID_ARGUMENT */
  static parse(text: string): RestOptions {
    if (text.trim() === "") return new RestOptions({});
    let value: unknown;
    try {
      value = JSON.parse(text);
    } catch {
      refuse("The body is not JSON", 'Send an object such as {"recursive": true}, or nothing');
    }
    if (!isObject(value)) refuse("The body is not an object", "Send {} for no options");
    return new RestOptions(value);
  }

  #take<T>(name: string, kind: string, isKind: (value: unknown) => value is T): T | undefined {
    this.#taken.add(name);
    const value = this.#fields[name];
    if (value === undefined || value === null) return undefined;
    if (!isKind(value)) refuse(`"${name}" is ${JSON.stringify(value)}`, `Send ${kind}`);
    return value;
  }

  flag(name: string): boolean | undefined {
    return this.#take(name, "true or false", (value) => typeof value === "boolean");
  }

  text(name: string): string | undefined {
    return this.#take(name, "a text", (value) => typeof value === "string");
  }

  integer(name: string): number | undefined {
    return this.#take(name, "an integer", (value): value is number => Number.isSafeInteger(value));
  }

  word<T extends string>(name: string, words: readonly T[]): T | undefined {
    const isWord = (value: unknown): value is T => words.includes(value as T);
    return this.#take(name, `one of ${words.join(", ")}`, isWord);
  }

  texts(name: string): ReadonlyMap<string, string> | undefined {
    const isTexts = (value: unknown): value is Record<string, string> =>
      isObject(value) && Object.values(value).every((one) => typeof one === "string");
    const found = this.#take(name, "an object of texts", isTexts);
    return found === undefined ? undefined : new Map(Object.entries(found));
  }

  /** A nested object, whose unknown fields are refused, too. */
  nested<T>(name: string, read: (options: RestOptions) => T): T | undefined {
    const fields = this.#take(name, "an object", isObject);
    if (fields === undefined) return undefined;
    const options = new RestOptions(fields);
    const value = read(options);
    options.end();
    return value;
  }

  mode(): number | undefined {
    const bits = (options: RestOptions, name: string) =>
      BITS.indexOf(options.word(name, BITS) ?? "NONE");
    return this.nested(
      "mode",
      (mode) =>
        (bits(mode, "ownerBits") << 6) | (bits(mode, "groupBits") << 3) | bits(mode, "otherBits"),
    );
  }

  /** Refuses fields that nobody has asked for. @throws RockpoolError INVALID_ARGUMENT */
  end(): void {
    const unknown = Object.keys(this.#fields).find((name) => !this.#taken.has(name));
    if (unknown !== undefined)
      refuse(`"${unknown}" is no option here`, `Use ${[...this.#taken].join(", ") || "none"}`);
  }
}
