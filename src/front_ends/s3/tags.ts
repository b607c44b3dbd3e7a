/**
 * Tags of objects and buckets: pairs of texts, from a header or a document.
 * @module
 */

import type { XmlElement } from "../../base/world/xml.ts";
import { invalidArgument, S3Error } from "./errors.ts";
import { childrenOf, parseXmlAs, textOf, type XmlValue } from "./xml.ts";

export type Tags = Readonly<Record<string, string>>;

export const OBJECT_TAGS_MAX = 10;
export const BUCKET_TAGS_MAX = 50;
const KEY_LENGTH_MAX = 128;
const VALUE_LENGTH_MAX = 256;
const ALLOWED = /^[\p{L}\p{N}\p{Z}_.:/=+\-@]*$/u;

function checked(pairs: readonly (readonly [string, string])[], countMax: number): Tags {
  if (pairs.length > countMax)
    throw new S3Error(
      "BadRequest",
      countMax === OBJECT_TAGS_MAX
        ? `Object tags cannot be greater than ${countMax}`
        : `Bucket tag count cannot be greater than ${countMax}`,
    );
  for (const [TagKey, TagValue] of pairs) {
    if (TagKey === "" || TagKey.length > KEY_LENGTH_MAX || !ALLOWED.test(TagKey))
      throw new S3Error("InvalidTag", null, { TagKey });
    if (TagValue.length > VALUE_LENGTH_MAX || !ALLOWED.test(TagValue))
      throw new S3Error("InvalidTag", "The TagValue you have provided is invalid", { TagValue });
    if (pairs.filter(([name]) => name === TagKey).length > 1)
      throw new S3Error("InvalidTag", "Cannot provide multiple Tags with the same key", { TagKey });
  }
  return Object.fromEntries(pairs);
}

/** Reads the header `x-amz-tagging`: `name=value&name=value`. */
export function tagsOfHeader(header: string | undefined): Tags {
  const refused = () =>
    invalidArgument(
      "x-amz-tagging",
      header ?? "",
      "The header 'x-amz-tagging' shall be encoded as UTF-8 then URLEncoded URL query parameters without tag name duplicates.",
    );
  const pairs = (header ?? "")
    .split("&")
    .filter((part) => part !== "")
    .map((part) => {
      const at = part.indexOf("=");
      const texts = at < 0 ? [part, ""] : [part.slice(0, at), part.slice(at + 1)];
      try {
        const [name = "", value = ""] = texts.map((one) =>
          decodeURIComponent(one.replaceAll("+", " ")),
        );
        return [name, value] as const;
      } catch (error) {
        if (error instanceof URIError) throw refused();
        throw error;
      }
    });
  const names = new Set(pairs.map(([name]) => name));
  if (names.has("") || names.size < pairs.length) throw refused();
  return checked(pairs, OBJECT_TAGS_MAX);
}

/** Reads a document `<Tagging><TagSet><Tag>…`. */
export function tagsOfDocument(text: string, countMax: number): Tags {
  const [set] = childrenOf(parseXmlAs("Tagging", text), "TagSet");
  if (set === undefined) throw new S3Error("MalformedXML");
  return tagsOfSet(set, countMax);
}

/** Reads the children `<Tag>` of an element. */
export function tagsOfSet(set: XmlElement, countMax: number): Tags {
  const pairs = childrenOf(set, "Tag").map((tag) => {
    const [name, value] = [textOf(tag, "Key"), textOf(tag, "Value")];
    if (name === null || value === null) throw new S3Error("MalformedXML");
    return [name, value] as const;
  });
  return checked(pairs, countMax);
}

export function tagSet(tags: Tags): XmlValue {
  return { Tag: Object.entries(tags).map(([Key, Value]) => ({ Key, Value })) };
}
