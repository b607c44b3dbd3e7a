/**
 * Reads and writes Java's .properties format, which Alluxio's site files use.
 *
 * Pure. A key ends at the first unescaped `=`, `:` or blank. A line that ends in an odd number of
 * backslashes continues on the next one. `\uXXXX`, `\t`, `\n`, `\r` and `\f` stand for characters.
 * Lines that begin with `#` or `!` are comments. One rule differs from Java, where ` # comment`
 * after a value is part of the value. That is never intended, so here it is removed and reported.
 * @module
 */
import { requireDecoded } from "../common/decode_text.ts";

export type Property = {
  readonly key: string;
  readonly value: string;
  /** 1 for the first line of the file. */
  readonly line: number;
};

export type PropertiesFile = {
  /** In the order of the file. If a key occurs twice, the last one counts. */
  readonly properties: readonly Property[];
  readonly warnings: readonly { readonly line: number; readonly text: string }[];
};

type LogicalLine = { readonly text: string; readonly line: number };

function endsOpen(text: string): boolean {
  const backslashes = /\\*$/.exec(text)?.[0].length ?? 0;
  return backslashes % 2 === 1;
}

/** Joins continued lines, and drops comments and empty lines. */
function* logicalLines(text: string): Iterable<LogicalLine> {
  const natural = text.split(/\r\n|\r|\n/);
  for (let at = 0; at < natural.length; at += 1) {
    const line = at + 1;
    let joined = (natural[at] ?? "").trimStart();
    if (joined === "" || joined.startsWith("#") || joined.startsWith("!")) continue;
    while (endsOpen(joined) && at + 1 < natural.length) {
      at += 1;
      joined = joined.slice(0, -1) + (natural[at] ?? "").trimStart();
    }
    yield { text: endsOpen(joined) ? joined.slice(0, -1) : joined, line };
  }
}

const ESCAPES: Readonly<Record<string, string>> = { t: "\t", n: "\n", r: "\r", f: "\f" };

function unescaped(text: string): string {
  return text.replace(/\\(u[0-9a-fA-F]{4}|.)/gs, (_, escaped: string) =>
    escaped.length === 5
      ? String.fromCharCode(Number.parseInt(escaped.slice(1), 16))
      : (ESCAPES[escaped] ?? escaped),
  );
}

/** Offset at which the key of a logical line ends. */
function keyEnd(text: string): number {
  for (let at = 0; at < text.length; at += 1) {
    const character = text[at];
    if (character === "\\") at += 1;
    else if (character === "=" || character === ":" || /\s/.test(character ?? "")) return at;
  }
  return text.length;
}

const MALFORMED_ESCAPE = /(^|[^\\])(\\\\)*\\u(?![0-9a-fA-F]{4})/;

/**
 * @param path shown in messages
 * @throws RockpoolError INVALID_ARGUMENT when a key or value is not UTF-8
 */
export function parseProperties(text: string, path: string): PropertiesFile {
  const properties: Property[] = [];
  const warnings: { line: number; text: string }[] = [];
  for (const { text: logical, line } of logicalLines(text)) {
    const end = keyEnd(logical);
    const key = unescaped(logical.slice(0, end));
    const rawValue = logical.slice(end).replace(/^\s*[=:]?\s*/, "");
    const comment = /(^|\s+)#\s.*$/.exec(rawValue);
    if (comment !== null)
      warnings.push({
        line,
        text: `"${comment[0].trim()}" is taken as a comment, not as part of the value of ${key}; put comments on lines of their own`,
      });
    const kept = comment === null ? rawValue : rawValue.slice(0, comment.index);
    requireDecoded(logical.slice(0, end) + kept, path, line);
    // In Java trailing blanks are part of a value. No key here needs them, so they are removed.
    const value = unescaped(kept).trim();
    if (/^(["']).*\1$/s.test(value))
      warnings.push({ line, text: `the quotes are part of the value of ${key}` });
    if (MALFORMED_ESCAPE.test(logical))
      warnings.push({
        line,
        text: `\\u needs four hexadecimal digits; write \\\\ for a backslash in ${key}`,
      });
    properties.push({ key, value, line });
  }
  return { properties, warnings };
}

const LINE_BREAKS = /[\n\r\t\f]/g;

function letterOf(character: string): string {
  return { "\n": "\\n", "\r": "\\r", "\t": "\\t" }[character] ?? "\\f";
}

/** Formats a line that can be read back to this key and value. */
export function formatProperty(key: string, value: string): string {
  const escapedKey = key
    .replace(/[\\=: #!]/g, (character) => `\\${character}`)
    .replace(LINE_BREAKS, letterOf);
  const escapedValue = value
    .replaceAll("\\", "\\\\")
    .replace(LINE_BREAKS, letterOf)
    .replace(/(^|\s)#(?=\s)/g, "$1\\u0023");
  return `${escapedKey}=${escapedValue}`;
}
