/**
 * Checks whether a list of fields is a valid request, response or trailers (RFC 9113, section 8).
 * @module
 */
import type { Field } from "./static_table.ts";

export type Message = "request" | "response" | "trailers";

/** Fields about one connection of HTTP/1.1, which HTTP/2 forbids. */
const OF_CONNECTIONS = new Set([
  "connection",
  "keep-alive",
  "proxy-connection",
  "transfer-encoding",
  "upgrade",
]);
const PSEUDO: Readonly<Record<Message, readonly string[]>> = {
  request: [":method", ":scheme", ":path", ":authority"],
  response: [":status"],
  trailers: [],
};
// Line breaks in a value could be taken for new fields by programs that read it later.
const BAD_VALUE = /[\0\r\n]/;
const BAD_NAME = /[^!#$%&'*+\-.^_`|~0-9a-z]/;

/** The value of the first field of that name. */
export function fieldOf(fields: readonly Field[], name: string): string | undefined {
  for (const field of fields) if (field.name === name) return field.value;
  return undefined;
}

/** Whether a response is only informational (1xx): the final one follows. */
export function isInformational(fields: readonly Field[]): boolean {
  return fieldOf(fields, ":status")?.startsWith("1") === true;
}

/** Checks a message. @returns why it is malformed; null when it is valid */
export function faultOf(fields: readonly Field[], message: Message): string | null {
  const allowed = PSEUDO[message];
  const seen: string[] = [];
  let isPastPseudo = false;
  for (const { name, value } of fields) {
    if (BAD_VALUE.test(value)) return "a value holds the end of a line";
    if (name.charCodeAt(0) === 58) {
      if (isPastPseudo) return `${name} comes behind other fields`;
      if (!allowed.includes(name)) return `${name} is not for a ${message}`;
      if (seen.includes(name)) return `${name} comes twice`;
      seen.push(name);
      continue;
    }
    isPastPseudo = true;
    if (name === "" || BAD_NAME.test(name)) return "a name is not in lower case";
    if (OF_CONNECTIONS.has(name)) return `${name} is not for HTTP/2`;
    if (name === "te" && value !== "trailers") return "te asks for more than trailers";
  }
  if (message === "response") return seen.length === 1 ? null : ":status is missing";
  if (message === "trailers") return null;
  if (fieldOf(fields, ":method") === "CONNECT") return null;
  for (const name of [":method", ":scheme", ":path"])
    if (!seen.includes(name)) return `${name} is missing`;
  return fieldOf(fields, ":path") === "" ? ":path is empty" : null;
}
