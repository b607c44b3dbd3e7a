/**
 * Decides how an HTTP request for a file is answered (RFC 9110): conditions, ranges and headers.
 *
 * Pure. Uses only web types, because the gateway and the client's `respond` share it. The gateway
 * applies it to a `read` with `select`, so that conditions and ranges cost no further round trip.
 * @module
 */
import { type Span, spansOf } from "../../base/common/byte_ranges.ts";
import type { EdgeStatus, ReadHead, Selection } from "./words.ts";

export const SELECTING_HEADERS = [
  "range",
  "if-range",
  "if-match",
  "if-none-match",
  "if-modified-since",
  "if-unmodified-since",
] as const;

/** Headers that pages of other origins may read, besides those that browsers always show. */
export const EXPOSED_HEADERS =
  "accept-ranges, content-disposition, content-encoding, content-range, etag";

export const HTTP_STATUSES: Readonly<Record<string, readonly [code: number, text: string]>> = {
  INVALID_ARGUMENT: [400, "Bad request"],
  UNAUTHENTICATED: [403, "Forbidden"],
  PERMISSION_DENIED: [403, "Forbidden"],
  NOT_FOUND: [404, "Not found"],
  FAILED_PRECONDITION: [404, "Not found"],
  UNAVAILABLE: [503, "Service unavailable"],
  RESOURCE_EXHAUSTED: [503, "Too many downloads at once"],
};

const STORED_HEADER = /^(content-(type|disposition|encoding|language)|cache-control|expires)$/;
const HEADER_VALUE = /^[\t -~\x80-\xff]+$/;
/** The content type that stores give an object whose writer named none. */
const UNTYPED = /^(binary|application)\/octet-stream$/;
const TYPES = new Map(
  "html:text/html htm:text/html css:text/css txt:text/plain md:text/markdown csv:text/csv vtt:text/vtt js:text/javascript mjs:text/javascript json:application/json map:application/json webmanifest:application/manifest+json wasm:application/wasm pdf:application/pdf zip:application/zip xml:application/xml m3u8:application/vnd.apple.mpegurl parquet:application/vnd.apache.parquet svg:image/svg+xml png:image/png jpg:image/jpeg jpeg:image/jpeg gif:image/gif webp:image/webp avif:image/avif ico:image/x-icon mp4:video/mp4 m4v:video/mp4 mov:video/quicktime ogv:video/ogg webm:video/webm mp3:audio/mpeg m4a:audio/mp4 aac:audio/aac flac:audio/flac oga:audio/ogg ogg:audio/ogg opus:audio/ogg wav:audio/wav woff:font/woff woff2:font/woff2"
    .split(" ")
    .map((pair) => pair.split(":") as [string, string]), // an extension and its type
);

/** Types whose documents run script, each with the extensions that announce it. */
const SCRIPTED: readonly (readonly [type: RegExp, extensions?: RegExp])[] = [
  [/html/i, /^([sx]?html?|xht|php|aspx?|jsp)$/],
  [/svg/i, /^svgz?$/],
  [/[/+]xml|\/xsl/i, /^(xml|xslt?|x?html?|xht|svgz?|rss|atom)$/],
  // Its parts have types of their own.
  [/multipart/i],
];

/** Common extensions of content that runs no script, beside those of `TYPES`. */
const OTHER_CONTENT =
  /^(bmp|tiff?|hei[cf]|jxl|jfif|apng|psd|raw|dng|docx?|xlsx?|pptx?|od[tsp]|rtf|epub|tsv|ya?ml|log|bin|dat|exe|apk|dmg|iso|jar|tar|t?gz|bz2|xz|zst|7z|rar|avi|mkv|wmv|mpe?g|flv|3gp|ttf|otf)$/;
/** Extensions that are made of these are taken at their word. */
const PLAIN_EXTENSION = /^[a-z\d][a-z\d-]*$/;

export type Plan = {
  readonly code: 200 | 206 | 304 | 412 | 416;
  /** The parts of the file that the body holds, in order. */
  readonly spans: readonly Span[];
};

export type Answer = {
  readonly code: Plan["code"];
  readonly headers: Record<string, string>;
  /** Texts are the delimiters of a multipart body. */
  readonly body: readonly (Span | string)[];
};

/** The parts of a request that decide its answer. */
export function selectionOf(method: string, header: (name: string) => unknown): Selection {
  const given = SELECTING_HEADERS.map((name) => [name, header(name)] as const);
  return { method, ...Object.fromEntries(given.filter(([, value]) => typeof value === "string")) };
}

/** The time of an HTTP date in any of its three formats; NaN for anything else. */
function timeOf(date = ""): number {
  const isDate = /^[A-Z][a-z]+,? [\w -]+ \d\d:\d\d:\d\d (GMT|\d{4})$/.test(date);
  return isDate ? Date.parse(date.replace(/\d$/, "$& GMT")) : Number.NaN;
}

const lists = (header: string, etag: string) =>
  header === "*" || header.split(",").some((one) => one.trim() === etag);

/** Evaluates conditions and ranges in the order of RFC 9110, 13.2.2. */
export function planOf(select: Selection, { etag, modifiedMs, lengthBytes }: EdgeStatus): Plan {
  const { "if-match": wanted, "if-none-match": known, "if-range": resumed, range } = select;
  const dateMs = Math.floor(modifiedMs / 1000) * 1000;
  const isOther =
    wanted === undefined ? dateMs > timeOf(select["if-unmodified-since"]) : !lists(wanted, etag);
  if (isOther) return { code: 412, spans: [] };
  const isKnown =
    known === undefined
      ? dateMs <= timeOf(select["if-modified-since"])
      : lists(known.replaceAll("W/", ""), etag);
  if (isKnown) return { code: 304, spans: [] };
  if (select.method === "HEAD") return { code: 200, spans: [] };
  const isSame = resumed === undefined || resumed === etag || timeOf(resumed) === dateMs;
  const spans = range !== undefined && isSame ? spansOf(range, lengthBytes) : null;
  if (spans === null) return { code: 200, spans: [{ offset: 0, length: lengthBytes }] };
  return { code: spans.length > 0 ? 206 : 416, spans };
}

/** All after the last dot, in lower case; undefined for none, as in "about" or "release-1.2". */
const extensionOf = (name: string) => /\.(?!\d+$)([^.]*)$/.exec(name.toLowerCase())?.[1];

/** Searches the whole value, since browsers take the last of several types. */
const scriptedKinds = (type: string) => SCRIPTED.filter(([kind]) => kind.test(type));

/** The end of "v1.2.x" or "john.doe" promises nothing. That of "a.png~" may pass for an image. */
const promisesContent = (extension: string) =>
  !PLAIN_EXTENSION.test(extension) ||
  TYPES.has(extension) ||
  OTHER_CONTENT.test(extension) ||
  SCRIPTED.some(([, names]) => names?.test(extension));

/** Whether a type would run script although the name promises other content. */
function isDisguised(name: string, type: string): boolean {
  const extension = extensionOf(name.replace(/(?<=\.html?)\.(gz|br)$/i, ""));
  if (extension === undefined || !promisesContent(extension)) return false;
  return scriptedKinds(type).some(([, names]) => !names?.test(extension));
}

const escaped = (text: string) =>
  Array.from(new TextEncoder().encode(text), (byte) => `%${(byte + 256).toString(16).slice(1)}`)
    .join("")
    .toUpperCase();

/** Encodes a file name that no header can hold (RFC 6266), so that an attachment stays one. */
function dispositionOf(stored: string): string {
  if (HEADER_VALUE.test(stored)) return stored;
  const [, quoted, bare] =
    /;\s*filename\s*=\s*(?:"((?:\\.|[^"\\])*)"|([^;]*))/is.exec(stored) ?? [];
  const name = quoted?.replace(/\\(.)/gs, "$1") ?? bare?.trim();
  const value = stored.replace(/[^\t -~]+/g, escaped);
  if (name === undefined || /;\s*filename\*/i.test(stored)) return value;
  return `${value}; filename*=UTF-8''${name.replace(/[^\w.-]+/g, escaped)}`;
}

function typeOf(name: string, stored = ""): string {
  const usual = TYPES.get(extensionOf(name) ?? "");
  if (stored && stored !== usual && !UNTYPED.test(stored)) return stored;
  if (usual === undefined) return "application/octet-stream";
  return /^text|json|xml/.test(usual) ? `${usual}; charset=utf-8` : usual;
}

export type Described = Pick<ReadHead, "status" | "headers" | "lacksHeaders">;

/**
 * The headers that describe a file: those that were stored with it, and its validators.
 * @param ownType the server's own choice, which is trusted
 */
export function headersOf({ status, headers = {}, lacksHeaders }: Described, ownType?: string) {
  const isSent = ([name, value]: [string, string]) =>
    STORED_HEADER.test(name) && HEADER_VALUE.test(value);
  const stored = Object.fromEntries(Object.entries(headers).filter(isSent));
  const { "content-disposition": disposition } = headers;
  const type = ownType || typeOf(status.name, stored["content-type"]);
  // While the stored headers are unknown, any page may be an attachment.
  const isUntrusted = lacksHeaders
    ? scriptedKinds(type).length > 0
    : isDisguised(status.name, type);
  return {
    ...stored,
    ...(disposition && { "content-disposition": dispositionOf(disposition) }),
    ...(isUntrusted && !ownType && { "content-security-policy": "sandbox" }),
    "content-type": type,
    "accept-ranges": "bytes",
    etag: status.etag,
    "last-modified": new Date(status.modifiedMs).toUTCString(),
    "x-content-type-options": "nosniff",
  };
}

const without = (headers: Record<string, string>, names: RegExp) =>
  Object.fromEntries(Object.entries(headers).filter(([name]) => !names.test(name)));

/** @param described the file's headers, with names in lower case */
export function answerOf(
  select: Selection,
  status: EdgeStatus,
  described: Record<string, string>,
): Answer {
  const { code, spans } = planOf(select, status);
  const size = status.lengthBytes;
  if (code === 304) return { code, headers: without(described, /^content-(?!sec|loc)/), body: [] };
  if (code === 412 || code === 416) {
    const headers = without(described, /^(content-(?!sec)|cache-control$|expires$)/);
    if (code === 416) headers["content-range"] = `bytes */${size}`;
    return { code, headers, body: [] };
  }
  const rangeOf = ({ offset, length }: Span) => `bytes ${offset}-${offset + length - 1}/${size}`;
  const [first] = spans;
  if (spans.length < 2) {
    const headers = { ...described, "content-length": `${first?.length ?? size}` };
    const isPart = code === 206 && first !== undefined;
    return {
      code,
      headers: isPart ? { ...headers, "content-range": rangeOf(first) } : headers,
      body: spans,
    };
  }
  // Recipients would decode the whole multipart body.
  if (described["content-encoding"]) return answerOf({ method: "GET" }, status, described);
  const boundary = crypto.getRandomValues(new BigUint64Array(2)).join("");
  const partHead = `\r\n--${boundary}\r\nContent-Type: ${described["content-type"]}\r\nContent-Range: `;
  const body = spans.flatMap((span) => [`${partHead}${rangeOf(span)}\r\n\r\n`, span]);
  body.push(`\r\n--${boundary}--\r\n`);
  const length = body.reduce(
    (sum, part) => sum + (typeof part === "string" ? new TextEncoder().encode(part) : part).length,
    0,
  );
  const type = `multipart/byteranges; boundary=${boundary}`;
  return {
    code,
    headers: { ...described, "content-type": type, "content-length": `${length}` },
    body,
  };
}

/** The answer's headers for a CORS preflight of a read. */
export function preflightHeaders(requested: string | null | undefined): Record<string, string> {
  return {
    "access-control-allow-methods": "GET, HEAD",
    "access-control-allow-headers": requested || SELECTING_HEADERS.join(", "),
    "access-control-max-age": "7200",
  };
}
