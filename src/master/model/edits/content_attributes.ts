/**
 * The extended attributes that a file keeps when its bytes change. Pure.
 *
 * Rockpool's own describe one version, except for what S3 clients have said of an object: its
 * locks stay, and the headers, metadata and tags that survive the change (common/object_headers.ts;
 * src/front_ends/s3/attributes.ts has the format).
 * @module
 */

import {
  type ContentChange,
  ENCODING,
  MEASURE,
  META,
  survivesChange,
} from "../../../base/common/object_headers.ts";
import { SINCE } from "../rules.ts";

type Xattr = Readonly<Record<string, Uint8Array>>;

export const OBJECT = "rockpool.s3";
const OF_BYTES: readonly string[] = ["etag", "sum", "parts", "upload"];

type Change = ContentChange & { readonly rules: number };

/** At feature level 16, only metadata whose name has no other words goes with an edit. */
const NEUTRAL =
  "(content|large|file|object|data|payload|hex|base64|b64|x|amz|unencrypted|gcsfuse|goog|reserved)";
const OWN_MEASURE = new RegExp(
  `^(${NEUTRAL}[-_.])*${MEASURE}([-_.](${MEASURE}|${NEUTRAL}))*$`,
  "i",
);

function survives(name: string, value: unknown, { rules, isRewrite, encoding }: Change): boolean {
  if (rules < SINCE.keptMetadata) return survivesChange(name, value, { isRewrite });
  if (rules < SINCE.droppedDigests && isRewrite !== true)
    return !(name.startsWith(META) && OWN_MEASURE.test(name.slice(META.length)));
  return survivesChange(name, value, { isRewrite, encoding });
}

function surviving([name, value]: [string, unknown], change: Change): [string, unknown][] {
  if (name !== "headers" && name !== "meta") return [[name, value]];
  const prefix = name === "meta" ? META : "";
  const kept = Object.entries(Object(value)).filter(([key, text]) =>
    survives(prefix + key, text, change),
  );
  return [[name, Object.fromEntries(kept)]];
}

export function xattrForNewContent(old: Xattr, change: Change): Xattr {
  // The store may get a rewrite only together with later edits.
  const keepsEncoding = change.rules >= SINCE.keptMetadata && change.isRewrite !== true;
  const kept = Object.entries(old).filter(
    ([name]) => !name.startsWith("rockpool.") || (name === ENCODING && keepsEncoding),
  );
  const fields = fieldsOf(old[OBJECT])
    .filter(([name]) => !OF_BYTES.includes(name))
    .flatMap((field) =>
      change.rules >= SINCE.droppedMetadata ? surviving(field, change) : [field],
    );
  // One field is the version of the format.
  if (fields.length > 1)
    kept.push([OBJECT, new TextEncoder().encode(JSON.stringify(Object.fromEntries(fields)))]);
  return Object.fromEntries(kept);
}

/** Any client can set the attribute, and deep nesting would overflow the stack of every master. */
function isShallow(value: unknown, depthMax = 8): boolean {
  if (typeof value !== "object" || value === null) return true;
  return depthMax > 0 && Object.values(value).every((inner) => isShallow(inner, depthMax - 1));
}

/** None for a missing or damaged attribute. */
export function fieldsOf(bytes: Uint8Array | undefined): [string, unknown][] {
  if (bytes === undefined) return [];
  try {
    const value: unknown = JSON.parse(new TextDecoder().decode(bytes));
    return value?.constructor === Object && isShallow(value) ? Object.entries(value) : [];
  } catch (error) {
    if (error instanceof SyntaxError) return [];
    throw error;
  }
}
