/**
 * Finds the path that the Python package `alluxiofs` means by a parameter of its requests.
 *
 *     /v1/rm/ID?ufsFullPath=PATH&…
 *
 * The package writes PATH as it is, so "&" ends it early, "#" and what follows are never sent, and
 * "%20" may be a blank or three characters. ID is the SHA-256 of the path that the caller gave, so
 * it tells which is meant.
 *
 * Pure.
 * @module
 */
import { createHash } from "node:crypto";
import { RockpoolError } from "../../base/common/errors.ts";

/** A text with more "&" is not searched further for the path. */
const ENDS_MAX = 100;
/** Bounds the work for one request, over all ends. */
const PARTLY_DECODED_MAX = 256;
/** Each kind of escapes doubles the readings. Those of further kinds count as the path's own. */
const KINDS_MAX = 6;
/** One escape of ASCII, or all in a row beyond it. */
const ESCAPE = /%[0-7][0-9A-F]|(?:%[89A-F][0-9A-F])+/g;
/** The package sends these as they are, so an escape of one is a part of the path. */
const SENT_PLAIN = /^[!#$%&'()*+,/:;=?@]$/;

const hashOf = (text: string) => createHash("sha256").update(text).digest("hex");

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text; // a percent sign that was not encoded
  }
}

const kindOf = (escaped: string) => (escaped < "%80" ? escaped : "beyond ASCII");

/**
 * The text with some kinds of escapes decoded. In `ts=2024-01-01%2000%3A00`, the package has
 * escaped the blank, and Spark the colon.
 */
function* partlyDecoded(text: string): Generator<string> {
  const doubtful = (text.match(ESCAPE) ?? []).filter((one) => !SENT_PLAIN.test(decoded(one)));
  const kinds = [...new Set(doubtful.map(kindOf))].slice(0, KINDS_MAX);
  for (let choice = 1; choice < 2 ** kinds.length; choice++) {
    const chosen = kinds.filter((_, at) => (choice >> at) & 1);
    yield text.replace(ESCAPE, (one) => (chosen.includes(kindOf(one)) ? decoded(one) : one));
  }
}

/** Each way to read a parameter's text, the usual one first. */
function* readingsOf(text: string): Generator<string> {
  const ends = [...text.matchAll(/&|$/g)].slice(0, ENDS_MAX);
  const parts = ends.map(({ index }) => text.slice(0, index));
  for (const part of parts) yield* [decoded(part), part];
  let count = 0;
  for (const part of parts)
    for (const reading of partlyDecoded(part)) {
      if (++count > PARTLY_DECODED_MAX) return;
      yield reading;
    }
}

const missing = (name: string) =>
  new RockpoolError("INVALID_ARGUMENT", `?${name}= is missing`, "Name a file");

/** The target of a move or copy. No hash tells of it, so it ends where a parameter begins. */
export function newName(search: string): string {
  const [, text = ""] = /[?&]dstPath=(.*?)(?:&\w+=|$)/.exec(search) ?? [];
  if (text === "") throw missing("dstPath");
  return decoded(text);
}

/**
 * @param id the hash of the path; others, which no caller of the package sends, tell nothing
 * @throws RockpoolError INVALID_ARGUMENT when no reading has that hash
 */
export function namedPath(search: string, name: string, id: string): string {
  const text = new RegExp(`[?&]${name}=(.*)`).exec(search)?.[1] ?? "";
  const [usual = ""] = readingsOf(text);
  if (usual === "") throw missing(name);
  if (!/^[0-9a-f]{64}$/.test(id)) return usual;
  for (const reading of readingsOf(text)) if (hashOf(reading) === id) return reading;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `The request names ${usual}, and means another path: the package cannot send every character of it, such as "#"`,
    "Use the S3 API or the command line for this file",
  );
}
