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

const hashOf = (text: string) => createHash("sha256").update(text).digest("hex");

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text; // a percent sign that was not encoded
  }
}

/** Each way to read a parameter's text, the usual one first. */
function* readingsOf(text: string): Generator<string> {
  let end = text.indexOf("&");
  for (let count = 0; count < READINGS_MAX; count++) {
    const part = end < 0 ? text : text.slice(0, end);
    yield decoded(part);
    yield part;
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
 * @param isSure whether another path than the caller's must be refused
 */
export function namedPath(search: string, name: string, id: string, isSure: boolean): string {
  const text = new RegExp(`[?&]${name}=(.*)`).exec(search)?.[1] ?? "";
  const [usual = ""] = readingsOf(text);
  if (usual === "") throw missing(name);
  if (!/^[0-9a-f]{64}$/.test(id)) return usual;
  for (const reading of readingsOf(text)) if (hashOf(reading) === id) return reading;
  if (!isSure) return usual;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `The request names ${usual}, and means another path: the package cannot send every character of it, such as "#"`,
    "Use the S3 API or the command line for this file",
  );
}
