/**
 * Defines a property: its name, how its text is parsed, its default and its meaning.
 *
 * Pure. Each type describes the expected form, so that an error about an invalid value can name it.
 * @module
 */
import { parseDurationMs, parseSizeBytes } from "../common/units.ts";

/** The processes that read a key. SERVER means masters and workers. */
export type Scope = "MASTER" | "WORKER" | "CLIENT" | "SERVER" | "ALL";

export type ValueType<T> = {
  /** Alluxio's name for the type. */
  readonly name:
    | "BOOLEAN"
    | "INTEGER"
    | "DURATION"
    | "DATASIZE"
    | "DOUBLE"
    | "LIST"
    | "ENUM"
    | "STRING";
  /** Text that follows "expected " in an error. */
  readonly expected: string;
  /** Null when the text is invalid. */
  readonly parse: (text: string) => T | null;
};

/** `T` includes null when the key has no default. */
export type KeySpec<T> = {
  readonly key: string;
  /** Older names, and names from other versions. The key's own name wins when both are set. */
  readonly aliases: readonly string[];
  readonly type: ValueType<NonNullable<T>>;
  /** May contain references such as `${name}`. Null: unset. */
  readonly defaultText: string | null;
  readonly scope: Scope;
  readonly doc: string;
};

export const BOOLEAN: ValueType<boolean> = {
  name: "BOOLEAN",
  expected: "true or false",
  parse: (text) => {
    const lower = text.toLowerCase();
    return lower === "true" ? true : lower === "false" ? false : null;
  },
};

export function integer(range: { readonly min: number; readonly max: number }): ValueType<number> {
  return {
    name: "INTEGER",
    expected: `a whole number from ${range.min} to ${range.max}`,
    parse: (text) => {
      if (!/^[+-]?\d+$/.test(text)) return null;
      const value = Number(text);
      return value >= range.min && value <= range.max ? value : null;
    },
  };
}

export function decimal(range: { readonly min: number; readonly max: number }): ValueType<number> {
  return {
    name: "DOUBLE",
    expected:
      range.max === Infinity
        ? `a number of at least ${range.min}`
        : `a number from ${range.min} to ${range.max}`,
    parse: (text) => {
      if (!/^\+?(\d+\.?\d*|\.\d+)$/.test(text)) return null;
      const value = Number(text);
      return value >= range.min && value <= range.max ? value : null;
    },
  };
}

export const INTEGER = integer({ min: -(2 ** 31), max: 2 ** 31 - 1 });
/** With 0 the system chooses a free port. */
export const PORT: ValueType<number> = {
  ...integer({ min: 0, max: 65_535 }),
  expected: "a port from 0 to 65535",
};

/** Milliseconds; -1 often means "never". */
export const DURATION: ValueType<number> = {
  name: "DURATION",
  expected: "a duration such as 500ms, 10s, 5min or 1h (a bare number is milliseconds)",
  parse: parseDurationMs,
};

/** A duration above zero, for time-outs and intervals. */
export const POSITIVE_DURATION: ValueType<number> = {
  ...DURATION,
  expected: "a duration above zero such as 500ms, 10s or 5min (a bare number is milliseconds)",
  parse: (text) => {
    const value = parseDurationMs(text);
    return value !== null && value > 0 ? value : null;
  },
};

export const DATASIZE: ValueType<number> = {
  name: "DATASIZE",
  expected: "a size such as 512B, 64MB or 1GB (a bare number is bytes)",
  parse: (text) => {
    const value = parseSizeBytes(text);
    return value !== null && value >= 0 && Number.isSafeInteger(value) ? value : null;
  },
};

/** POSIX mode bits. */
export const MODE: ValueType<number> = {
  name: "STRING",
  expected: "up to four octal digits such as 0700 or 022",
  parse: (text) => (/^[0-7]{1,4}$/.test(text) ? Number.parseInt(text, 8) : null),
};

export const STRING: ValueType<string> = {
  name: "STRING",
  expected: "text",
  parse: (text) => text,
};

/**
 * Accepts full class names of Alluxio, since site files may contain them. Only the last part
 * counts.
 */
export function classOf(names: readonly string[]): ValueType<string> {
  return {
    name: "ENUM",
    expected: `one of ${names.join(", ")}`,
    parse: (text) => {
      const last = text.slice(text.lastIndexOf(".") + 1).toLowerCase();
      return names.find((name) => name.toLowerCase() === last) ?? null;
    },
  };
}

export function oneOf<const N extends string>(names: readonly N[]): ValueType<N> {
  return {
    name: "ENUM",
    expected: `one of ${names.join(", ")}`,
    parse: (text) => names.find((name) => name.toLowerCase() === text.toLowerCase()) ?? null,
  };
}

function partsOf(text: string, separators: RegExp): string[] {
  return text
    .split(separators)
    .map((part) => part.trim())
    .filter((part) => part !== "");
}

/** A list separated by commas. Blanks around the parts and empty parts are ignored. */
export const LIST: ValueType<readonly string[]> = {
  name: "LIST",
  expected: "a list separated by commas",
  parse: (text) => partsOf(text, /,/),
};

/** No shell reads a site file, so `~/x` and `$HOME/x` would be relative paths. */
const NEEDS_SHELL = /^[~$]/;

/** A file or folder. */
export const LOCATION: ValueType<string> = {
  name: "STRING",
  expected: "a path that is written out, since ~ and $NAME are not expanded",
  parse: (text) => (NEEDS_SHELL.test(text) ? null : text),
};

/** Files or folders, separated by commas. */
export const LOCATIONS: ValueType<readonly string[]> = {
  name: "LIST",
  expected: "paths that are written out, since ~ and $NAME are not expanded",
  parse: (text) => {
    const paths = partsOf(text, /,/);
    return paths.some((path) => NEEDS_SHELL.test(path)) ? null : paths;
  },
};

/** Sizes separated by commas. */
export const DATASIZE_LIST: ValueType<readonly number[]> = {
  name: "LIST",
  expected: "sizes separated by commas, such as 16GB,100GB",
  parse: (text) => {
    const sizes = partsOf(text, /,/).map(DATASIZE.parse);
    return sizes.every((size) => size !== null) ? sizes : null;
  },
};

export type HostPort = { readonly host: string; readonly port: number };

/** Parses "host:port" or "[IPv6 address]:port"; null when it is invalid. */
export function parseHostPort(text: string): HostPort | null {
  const match = /^\s*(?:\[([0-9a-f:.%]+)\]|([^\s:[\],;/]+)):(\d{1,5})\s*$/i.exec(text);
  if (match === null) return null;
  const port = Number(match[3]);
  const host = match[1] ?? match[2] ?? "";
  return host !== "" && port <= 65_535 ? { host, port } : null;
}

/** Formats an address. IPv6 addresses are put in brackets. */
export function formatHostPort({ host, port }: HostPort): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/**
 * Addresses of several masters. `;` and `+` are accepted instead of a comma, since some programs
 * need them.
 */
export const ADDRESSES: ValueType<readonly HostPort[]> = {
  name: "LIST",
  expected: "addresses separated by commas, such as m1:19998,m2:19998,m3:19998",
  parse: (text) => {
    const addresses = partsOf(text, /[,;+]/).map(parseHostPort);
    return addresses.length > 0 && addresses.every((address) => address !== null)
      ? addresses
      : null;
  },
};

type Meaning = {
  readonly scope: Scope;
  readonly doc: string;
  readonly aliases?: readonly string[];
};

/** A key that always has a value. */
export function keySpec<T>(
  key: string,
  type: ValueType<NonNullable<T>>,
  defaultText: string,
  meaning: Meaning,
): KeySpec<NonNullable<T>> {
  return { key, type, defaultText, aliases: [], ...meaning };
}

/** A key without a default. Its value is null when it is unset. */
export function unsetKeySpec<T>(
  key: string,
  type: ValueType<NonNullable<T>>,
  meaning: Meaning,
): KeySpec<NonNullable<T> | null> {
  return { key, type, defaultText: null, aliases: [], ...meaning };
}

export const BUFFER_MEMORY: ValueType<number> = {
  ...DATASIZE,
  expected: "a size of at least 4MB",
  parse: (text) => {
    const bytes = DATASIZE.parse(text);
    return bytes !== null && bytes >= 4 * 1024 * 1024 ? bytes : null;
  },
};

/** The part of a `Configuration` that reads declared properties. */
export interface KeyReader {
  get<T>(spec: KeySpec<T>): T;
  isSet(spec: KeySpec<unknown>): boolean;
}
