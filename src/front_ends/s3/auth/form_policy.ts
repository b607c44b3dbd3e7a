/**
 * The policy of an upload form: a signed JSON document that says until when the form may be sent,
 * which values its fields may have, and how large its file may be.
 * @module
 */
import { S3Error } from "../errors.ts";
import type { FormFields } from "../form_data.ts";

export type SizeRange = { readonly minBytes: number; readonly maxBytes: number };
type Match = {
  readonly operator: "eq" | "starts-with";
  readonly field: string;
  readonly value: string;
};
type Condition = Match | SizeRange;

/** Fields that need no condition. A checksum can only make an upload fail. */
const EXEMPT = /^(policy|(x-amz-)?signature|awsaccesskeyid|x-ignore-.*|x-amz-checksum-.*)$/;
const ISO_TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/;

const invalid = (why: string) => new S3Error("InvalidPolicyDocument", `Invalid Policy: ${why}`);
const denied = (why: string) => new S3Error("AccessDenied", `Invalid according to Policy: ${why}`);

/** `{"acl": "private"}` is short for `["eq", "$acl", "private"]`. */
function longForm(condition: unknown): readonly unknown[] {
  if (Array.isArray(condition)) return condition;
  if (typeof condition !== "object" || condition === null) return [];
  return Object.entries(condition).flatMap(([field, value]) => ["eq", `$${field}`, value]);
}

function parseCondition(condition: unknown): Condition {
  const words = longForm(condition);
  if (words.length === 3 && words.every((word) => typeof word !== "object")) {
    const [name = "", first = "", second = ""] = words.map(String);
    const operator = name.toLowerCase();
    if (operator === "content-length-range" && /^\d+$/.test(first) && /^\d+$/.test(second))
      return { minBytes: Number(first), maxBytes: Number(second) };
    if ((operator === "eq" || operator === "starts-with") && first.startsWith("$"))
      return { operator, field: first.slice(1).toLowerCase(), value: second };
  }
  throw invalid(`${JSON.stringify(condition)} is no condition.`);
}

function parsePolicy(base64: string): { endMs: number; conditions: readonly Condition[] } {
  let document: Readonly<Record<string, unknown>>;
  try {
    document = Object(JSON.parse(Buffer.from(base64, "base64").toString()));
  } catch (error) {
    throw error instanceof SyntaxError ? invalid("it must be JSON in Base64.") : error;
  }
  const { expiration, conditions } = document;
  const isTime = typeof expiration === "string" && ISO_TIME.test(expiration);
  const endMs = isTime ? Date.parse(expiration) : Number.NaN;
  if (Number.isNaN(endMs)) throw invalid('it needs an "expiration" such as 2030-01-31T12:00:00Z.');
  if (!Array.isArray(conditions)) throw invalid('it needs a list of "conditions".');
  return { endMs, conditions: conditions.map(parseCondition) };
}

function holds({ operator, field, value }: Match, fields: FormFields): boolean {
  const given = fields.get(field) ?? "";
  if (operator === "eq") return given === value;
  // Browsers take the last of several types, so `image/png,text/html` is no image.
  const values = field === "content-type" ? given.split(/, */) : [given];
  return values.every((one) => one.startsWith(value));
}

/**
 * @returns the sizes that the file may have
 * @throws S3Error InvalidPolicyDocument; AccessDenied when the policy does not allow the fields
 */
export function checkPolicy(base64: string, fields: FormFields, nowMs: number): SizeRange {
  const { endMs, conditions } = parsePolicy(base64);
  if (nowMs > endMs) throw denied("Policy expired.");
  const matches = conditions.filter((condition) => "field" in condition);
  const failed = matches.find((match) => !holds(match, fields));
  if (failed !== undefined) {
    const { operator, field, value } = failed;
    throw denied(`Policy Condition failed: ${JSON.stringify([operator, `$${field}`, value])}`);
  }
  const covered = new Set(matches.map(({ field }) => field));
  const extra = [...fields.keys()].filter((name) => !covered.has(name) && !EXEMPT.test(name));
  if (extra.length > 0) throw denied(`Extra input fields: ${extra.join(", ")}`);
  const ranges = conditions.filter((condition) => "minBytes" in condition);
  return {
    minBytes: Math.max(0, ...ranges.map(({ minBytes }) => minBytes)),
    maxBytes: Math.min(...ranges.map(({ maxBytes }) => maxBytes)),
  };
}

/** Passes a file on. @throws S3Error EntityTooLarge, EntityTooSmall */
export async function* withinRange(
  file: AsyncIterable<Uint8Array>,
  { minBytes, maxBytes }: SizeRange,
): AsyncGenerator<Uint8Array> {
  let sizeBytes = 0;
  for await (const piece of file) {
    sizeBytes += piece.length;
    if (sizeBytes > maxBytes)
      throw new S3Error("EntityTooLarge", null, { MaxSizeAllowed: maxBytes });
    yield piece;
  }
  if (sizeBytes < minBytes)
    throw new S3Error("EntityTooSmall", null, {
      ProposedSize: sizeBytes,
      MinSizeAllowed: minBytes,
    });
}
