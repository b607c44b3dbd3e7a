/**
 * Continuation tokens of listings: the last key of a page.
 *
 * Tokens stand in XML as they are, also for clients that ask for encoded keys. Keys that XML cannot
 * contain, or that parsers trim, are encoded after a slash, with which no key begins.
 *
 * Pure.
 * @module
 */

import { uriEncode } from "../../base/common/uri_encode.ts";
import { invalidArgument } from "./errors.ts";

const UNSAFE = /[\p{C}\s]/u;

export function tokenOf(key: string): string {
  return UNSAFE.test(key) ? `/${uriEncode(key)}` : key;
}

/** @throws S3Error InvalidArgument */
export function keyOfToken(token: string): string {
  if (!token.startsWith("/")) return token;
  try {
    return decodeURIComponent(token.slice(1));
  } catch {
    const reason = "The continuation token provided is incorrect";
    throw invalidArgument("continuation-token", token, reason);
  }
}
