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
import { RockpoolError } from "../common/errors.ts";

/** A longer text is not searched for the path. */
const READINGS_MAX = 100;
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
  for (let choice = 0; choice < 2 ** kinds.length; choice++) {
    const chosen = kinds.filter((_, at) => (choice >> at) & 1);
    yield text.replace(ESCAPE, (one) => (chosen.includes(kindOf(one)) ? decoded(one) : one));
  }
}

/** Each way to read a parameter's text, the usual one first. */
function* readingsOf(text: string): Generator<string> {
  let end = text.indexOf("&");
  for (let count = 0; count < READINGS_MAX; count++) {
    const part = end < 0 ? text : text.slice(0, end);
    yield decoded(part);
    yield* partlyDecoded(part);
    if (end < 0) return;
    end = text.indexOf("&", end + 1);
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
