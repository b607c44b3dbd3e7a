/**
 * Parses and checks the JSON of clients. Pure.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { CONTENT_HEADERS, META } from "../../base/common/object_headers.ts";
import { badRequest } from "./edge_call.ts";
import { type Crc, PROTOCOL_VERSION } from "./frame.ts";
import { STRETCH_HEADER_BYTES } from "./stretches.ts";
import type { EdgeRequest, Hello, Range, ReadRequest, SingleCall } from "./words.ts";

const RANGES_MAX = 1024;
const LIST_DEFAULT = 1000;
const LIST_MAX = 2000;
/** A signed token holds a path. */
const TOKEN_LENGTH_MAX = 8192;
/** As in S3, where the headers may end up. */
const METADATA_BYTES_MAX = 2048;
const HEADERS_BYTES_MAX = 8192;
const FILE_ID = /^\d{1,19}$/;
const OPERATION = /^[0-9a-f]{32}$/;

type Fields = Readonly<Record<string, unknown>>;

function fieldsOf(payload: Uint8Array): Fields {
  let value: unknown;
  try {
    value = JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(payload));
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof TypeError) throw badRequest("is no JSON");
    throw error;
  }
  return objectOf(value);
}

function objectOf(value: unknown): Fields {
  if (typeof value !== "object" || value === null || Array.isArray(value))
    throw badRequest("is no object");
  return value as Fields; // checked above; each field is checked where it is read
}

function text(fields: Fields, name: string): string {
  const value = fields[name];
  if (typeof value !== "string") throw badRequest(`has no text "${name}"`);
  return value;
}

function count(fields: Fields, name: string): number {
  const value = fields[name];
  if (typeof value !== "number" || !Number.isSafeInteger(value) || value < 0)
    throw badRequest(`has no whole number "${name}" from 0 on`);
  return value;
}

function flag(fields: Fields, name: string): boolean {
  const value = fields[name] ?? false;
  if (typeof value !== "boolean")
    throw badRequest(`has a "${name}" that is neither true nor false`);
  return value;
}

/** A field that may be left out, as an object to spread. */
function optional<K extends string, T>(
  fields: Fields,
  name: K,
  read: (fields: Fields, name: K) => T,
): { readonly [key in K]?: T } {
  return fields[name] === undefined ? {} : ({ [name]: read(fields, name) } as Record<K, T>);
}

function texts(fields: Fields, name: string): Readonly<Record<string, string>> {
  const inner = objectOf(fields[name]);
  return Object.fromEntries(Object.keys(inner).map((key) => [key, text(inner, key)]));
}

function storedHeaders(fields: Fields, field: string): Readonly<Record<string, string>> {
  const headers = texts(fields, field);
  let [allBytes, metadataBytes] = [0, 0];
  for (const [name, value] of Object.entries(headers)) {
    const isMetadata = name.startsWith(META) && /^[a-z0-9_.-]+$/.test(name.slice(META.length));
    if (!isMetadata && !CONTENT_HEADERS.includes(name))
      throw badRequest(
        `has the header "${name}": only ${CONTENT_HEADERS.join(", ")} and ${META}… are stored`,
      );
    if (!/^[\t -~]*$/.test(value))
      throw badRequest(`has a header "${name}" that is not ASCII text`);
    allBytes += name.length + value.length;
    if (isMetadata) metadataBytes += name.length - META.length + value.length;
  }
  if (allBytes > HEADERS_BYTES_MAX || metadataBytes > METADATA_BYTES_MAX)
    throw badRequest(
      `has more than ${HEADERS_BYTES_MAX} bytes of headers, or ${METADATA_BYTES_MAX} of metadata`,
    );
  return headers;
}

function readOf(fields: Fields, path: string): ReadRequest {
  return {
    ...{ op: "read", path, offset: 0, ...idOf(fields), ...etagOf(fields) },
    ...optional(fields, "offset", count),
    ...optional(fields, "length", count),
    ...optional(fields, "suffix", count),
    ...optional(fields, "select", texts),
    ...optional(fields, "version", text),
    ...optional(fields, "headers", flag),
    ...optional(fields, "directAbove", count),
    ...optional(fields, "dataUpTo", count),
  };
}

function rangeOf(value: unknown): Range {
  const fields = objectOf(value);
  return {
    path: text(fields, "path"),
    offset: count(fields, "offset"),
    length: count(fields, "length"),
    ...etagOf(fields),
  };
}

function etagOf(fields: Fields): { readonly etag?: string } {
  return fields["etag"] === undefined ? {} : { etag: text(fields, "etag") };
}

function idOf(fields: Fields): { readonly id?: string } {
  if (fields["id"] === undefined) return {};
  const id = text(fields, "id");
  if (!FILE_ID.test(id)) throw badRequest('has an "id" that is not the number of a file');
  return { id };
}

function operationOf(fields: Fields): { readonly operation?: string } {
  if (fields["operation"] === undefined) return {};
  const operation = text(fields, "operation");
  if (!OPERATION.test(operation))
    throw badRequest('has an "operation" that is not 32 hexadecimal digits');
  return { operation };
}

/** @throws RockpoolError INVALID_ARGUMENT */
export function parseHello(payload: Uint8Array): Hello {
  return helloOf(fieldsOf(payload));
}

/** @throws RockpoolError UNIMPLEMENTED */
export function requireVersion({ version }: Hello): void {
  if (version === PROTOCOL_VERSION) return;
  throw new RockpoolError(
    "UNIMPLEMENTED",
    `This master speaks version ${PROTOCOL_VERSION} of the edge protocol, and not ${version}`,
    "Use a client of this version of Rockpool",
  );
}

/** @throws RockpoolError INVALID_ARGUMENT; UNAVAILABLE when it is damaged */
export function parseSingleCall(body: Buffer, crc: Crc): SingleCall {
  const payload = body.subarray(STRETCH_HEADER_BYTES);
  if (payload.length === 0 || body.readUInt32LE(0) !== payload.length)
    throw badRequest("is not one chunk with its length and checksum");
  if (body.readUInt32LE(4) !== crc(payload))
    throw new RockpoolError("UNAVAILABLE", "The request is damaged", "Send it again");
  const fields = fieldsOf(payload);
  const hello = helloOf(fields);
  requireVersion(hello);
  const request = requestOf(objectOf(fields["request"]));
  if (request.op !== "status" && request.op !== "read")
    throw badRequest(`asks for "${request.op}", which needs a WebSocket`);
  return { ...hello, request, isForwarded: flag(fields, "isForwarded") };
}

function helloOf(fields: Fields): Hello {
  const token = fields["token"] === undefined ? undefined : text(fields, "token");
  if (token !== undefined && token.length > TOKEN_LENGTH_MAX)
    throw badRequest("has a token that is too long");
  return {
    version: count(fields, "version"),
    ...(token === undefined ? {} : { token }),
    ...(fields["frameBytes"] === undefined ? {} : { frameBytes: count(fields, "frameBytes") }),
  };
}

/**
 * @throws RockpoolError INVALID_ARGUMENT, also for unknown operations: clients know them from the
 * capabilities
 */
export function parseRequest(payload: Uint8Array): EdgeRequest {
  return requestOf(fieldsOf(payload));
}

function requestOf(fields: Fields): EdgeRequest {
  const op = text(fields, "op");
  if (op === "readMany") {
    const { ranges } = fields;
    if (!Array.isArray(ranges) || ranges.length === 0 || ranges.length > RANGES_MAX)
      throw badRequest(`has not between 1 and ${RANGES_MAX} "ranges"`);
    return { op, ranges: ranges.map(rangeOf) };
  }
  const path = text(fields, "path");
  switch (op) {
    case "status":
      return { op, path };
    case "locate":
      return { op, path, ...idOf(fields) };
    case "list": {
      const limit = fields["limit"] === undefined ? LIST_DEFAULT : count(fields, "limit");
      const after = fields["after"] === undefined ? "" : text(fields, "after");
      return { op, path, after, limit: Math.max(1, Math.min(limit, LIST_MAX)) };
    }
    case "read":
      return readOf(fields, path);
    case "write":
      return {
        ...{ op, path, overwrite: flag(fields, "overwrite"), ...operationOf(fields) },
        ...optional(fields, "length", count),
        ...optional(fields, "ifMatch", text),
        ...optional(fields, "headers", storedHeaders),
      };
    case "delete":
      return { op, path, recursive: flag(fields, "recursive"), ...operationOf(fields) };
    case "rename": {
      const to = text(fields, "to");
      return { op, path, to, overwrite: flag(fields, "overwrite"), ...operationOf(fields) };
    }
    case "watch":
      return { op, path, recursive: flag(fields, "recursive") };
    default:
      throw badRequest(`asks for "${op}", which is not offered`);
  }
}
