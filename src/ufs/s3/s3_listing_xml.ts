/**
 * Reads the usual answer to ListObjectsV2 without building a document tree. It declines any other
 * form of XML, which the SDK then parses. Pure.
 * @module
 */
import { createCipheriv, randomBytes } from "node:crypto";
import type { Listed } from "./s3_listing.ts";

const ENVELOPE = /^\s*(?:<\?xml[^>]*\?>\s*)?<ListBucketResult(?: [^>]*)?>/;
const END = "</ListBucketResult>";
/** Comments, CDATA, and tags with attributes or a namespace. */
const UNUSUAL = /<(?!\/?\w+(?: ?\/)?>)/;
const ENTITY = /&(?:#(\d{1,6})|#x([0-9a-fA-F]{1,5})|(amp|lt|gt|quot|apos));/g;
const NAMED: Readonly<Record<string, string>> = {
  amp: "&",
  lt: "<",
  gt: ">",
  quot: '"',
  apos: "'",
};
const TOKENS = /<(StartAfter|(?:Next)?ContinuationToken)(?: ?\/>|>[^<]*<\/\1>)\s*/g;
const QUOTES = /&quot;|&#34;/g;
/**
 * GMAC is several times as fast as SHA-256. As a hash it needs a constant IV, and resists
 * collisions only while no digest leaves this process.
 */
const GMAC = { key: randomBytes(16), iv: Buffer.alloc(12) };

function unescaped(text: string): string {
  if (!text.includes("&")) return text;
  return text.replace(
    ENTITY,
    (_, decimal?: string, hex?: string, name = "") =>
      NAMED[name] ?? String.fromCodePoint(Number(decimal ?? `0x${hex}`)),
  );
}

/** The raw text after the first such tag; "" when there is none. */
function textAfter(tag: string, xml: string): string {
  const at = xml.indexOf(tag);
  return at < 0 ? "" : xml.slice(at + tag.length, xml.indexOf("<", at + tag.length));
}

function objectOf(xml: string) {
  const modified = textAfter("<LastModified>", xml);
  return {
    Key: unescaped(textAfter("<Key>", xml)),
    Size: Number(textAfter("<Size>", xml)),
    LastModified: new Date(modified.endsWith("Z") ? modified : Number.NaN),
    ETag: unescaped(textAfter("<ETag>", xml).replace(QUOTES, "")),
  };
}

function isValid({ Key, Size, LastModified }: ReturnType<typeof objectOf>): boolean {
  return Key !== "" && Number.isSafeInteger(Size) && !Number.isNaN(LastModified.getTime());
}

/** @returns null unless the text is a whole listing in the usual form */
export function parseListing(text: string): Listed | null {
  const envelope = ENVELOPE.exec(text);
  if (envelope === null || !text.trimEnd().endsWith(END)) return null;
  const xml = text.slice(envelope[0].length);
  const truncated = textAfter("<IsTruncated>", xml);
  if (UNUSUAL.test(xml) || (truncated !== "true" && truncated !== "false")) return null;
  const Contents = xml.split("<Contents>").slice(1).map(objectOf);
  if (!Contents.every(isValid)) return null;
  return {
    Contents,
    CommonPrefixes: xml
      .split("<CommonPrefixes>")
      .slice(1)
      .map((element) => ({ Prefix: unescaped(textAfter("<Prefix>", element)) })),
    IsTruncated: truncated === "true",
    NextContinuationToken: unescaped(textAfter("<NextContinuationToken>", xml)) || undefined,
    EncodingType: textAfter("<EncodingType>", xml) === "url" ? "url" : undefined,
    $metadata: {},
  };
}

/** As `parseListing`. Only the pages of a single directory are compared, and get a digest. */
export function scanListing(xml: Buffer, asked: { readonly Delimiter?: string | undefined }) {
  const listed = parseListing(xml.toString());
  if (listed === null || asked.Delimiter === undefined) return listed;
  return Object.assign(listed, { digest: rowsDigestOf(xml) });
}

/**
 * Equal for answers with the same rows, which are both truncated or both not. It leaves out the
 * tokens around the rows, which depend on how a page was requested.
 * @returns undefined for an incomplete answer, or one without objects
 */
export function rowsDigestOf(body: Buffer): string | undefined {
  const [first, last] = [body.indexOf("<Contents>"), body.lastIndexOf("</Contents>")];
  if (first < 0 || last < first) return undefined;
  const around = body.toString("latin1", 0, first) + body.toString("latin1", last);
  if (!around.trimEnd().endsWith(END)) return undefined;
  const mac = createCipheriv("aes-128-gcm", GMAC.key, GMAC.iv);
  mac.setAAD(body.subarray(first, last));
  mac.setAAD(Buffer.from(around.replace(TOKENS, ""), "latin1"));
  mac.final();
  return mac.getAuthTag().toString("base64");
}
