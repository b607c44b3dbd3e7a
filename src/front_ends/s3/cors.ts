/**
 * Cross-origin resource sharing: a bucket's rules, and the headers that they give a browser.
 *
 * The rules are in the extended attribute `rockpool.s3.cors` of the bucket's directory, as S3's
 * document `CORSConfiguration`, whose namespace names its version.
 * @module
 */

import type { XmlElement } from "../../base/world/xml.ts";
import type { FileSystem } from "../../client/file_system.ts";
import { AS_KNOWN } from "../../client/options.ts";
import type { Xattr } from "./attributes.ts";
import type { BucketLayouts } from "./bucket_layout.ts";
import { checkOwner, type Handler, NO_CONTENT, type S3Reply, xmlReply } from "./call.ts";
import { S3Error, s3ErrorOf } from "./errors.ts";
import { bucketPath } from "./names.ts";
import { isHeaderName, METHODS, type S3Request } from "./request.ts";
import { childrenOf, parseXmlAs, textOf, xmlRoot } from "./xml.ts";

export const CORS_ATTRIBUTE = "rockpool.s3.cors";
const ROOT = "CORSConfiguration";
const DOCUMENT_BYTES_MAX = 64 * 1024;
const RULES_MAX = 100;
const VARY = "Origin, Access-Control-Request-Headers, Access-Control-Request-Method";

/** Fields have the names of their XML elements. */
export type CorsRule = {
  readonly ID: string | null;
  readonly AllowedOrigin: readonly string[];
  readonly AllowedMethod: readonly string[];
  readonly AllowedHeader: readonly string[];
  readonly ExposeHeader: readonly string[];
  readonly MaxAgeSeconds: string | null;
};

function parseRule(element: XmlElement): CorsRule {
  const list = (name: string, isValid: (text: string) => boolean, wanted: string) =>
    childrenOf(element, name).map(({ text }) => {
      if (isValid(text.trim())) return text.trim();
      throw new S3Error("InvalidRequest", `${name} "${text}" must be ${wanted}.`);
    });
  const isPattern = (text: string) => text !== "" && text.split("*").length <= 2;
  const rule = {
    ID: textOf(element, "ID"),
    AllowedOrigin: list("AllowedOrigin", isPattern, "an origin with at most one *"),
    AllowedMethod: list("AllowedMethod", (one) => METHODS.includes(one), METHODS.join(" or ")),
    AllowedHeader: list("AllowedHeader", isPattern, "a header name with at most one *"),
    ExposeHeader: list("ExposeHeader", isHeaderName, "a header name"),
    MaxAgeSeconds: list("MaxAgeSeconds", (one) => /^\d{1,10}$/.test(one), "a number")[0] ?? null,
  };
  if (rule.AllowedOrigin.length === 0 || rule.AllowedMethod.length === 0)
    throw new S3Error("MalformedXML", "Each CORSRule needs an AllowedOrigin and an AllowedMethod.");
  return rule;
}

/** @throws S3Error MalformedXML, InvalidRequest */
export function parseCors(document: string): readonly CorsRule[] {
  const rules = childrenOf(parseXmlAs(ROOT, document), "CORSRule");
  if (rules.length === 0 || rules.length > RULES_MAX)
    throw new S3Error("MalformedXML", `A CORS configuration has 1 to ${RULES_MAX} rules.`);
  return rules.map(parseRule);
}

function storedRules(xattr: Xattr): readonly CorsRule[] {
  const bytes = xattr.get(CORS_ATTRIBUTE);
  return bytes === undefined ? [] : parseCors(Buffer.from(bytes).toString());
}

/**
 * The rules for a sender who is not authenticated yet. A missing bucket has none, like one without
 * a configuration, and no under store is asked.
 */
export async function corsRulesOf(
  files: FileSystem,
  layouts: BucketLayouts | undefined,
  bucket: string,
): Promise<readonly CorsRule[]> {
  try {
    const directory = (await layouts?.asKnown(files, bucket))?.directory() ?? bucketPath(bucket);
    return storedRules((await files.getStatus(directory, AS_KNOWN)).xattr);
  } catch (error) {
    if (s3ErrorOf(error).status >= 500) throw error;
    return [];
  }
}

function matches(pattern: string, text: string): boolean {
  const [start = "", end] = pattern.toLowerCase().split("*");
  const lower = text.toLowerCase();
  if (end === undefined) return lower === start;
  return lower.startsWith(start) && lower.slice(start.length).endsWith(end);
}

/** The response headers from the first rule that allows a request; only `Vary` if none does. */
export function corsHeaders(
  rules: readonly CorsRule[],
  { method, headers }: S3Request,
): ReadonlyMap<string, string> {
  const origin = headers.get("origin") ?? "";
  const asked = headers.get("access-control-request-headers")?.match(/[^,\s]+/g) ?? [];
  const rule = rules.find(
    ({ AllowedOrigin, AllowedMethod, AllowedHeader }) =>
      AllowedOrigin.some((pattern) => matches(pattern, origin)) &&
      AllowedMethod.includes(headers.get("access-control-request-method") ?? method) &&
      asked.every((name) => AllowedHeader.some((pattern) => matches(pattern, name))),
  );
  if (rule === undefined) return new Map([["vary", VARY]]);
  const isForAll = rule.AllowedOrigin.includes("*");
  const all = {
    vary: VARY,
    "access-control-allow-origin": isForAll ? "*" : origin,
    "access-control-allow-credentials": isForAll ? "" : "true",
    "access-control-allow-methods": rule.AllowedMethod.join(", "),
    "access-control-allow-headers": asked.join(", "),
    "access-control-expose-headers": rule.ExposeHeader.join(", "),
    "access-control-max-age": rule.MaxAgeSeconds ?? "",
  };
  return new Map(Object.entries(all).filter(([, value]) => value !== ""));
}

/** Answers OPTIONS, which browsers send without a signature. @param cors from `corsHeaders` */
export function preflight({ headers }: S3Request, cors: ReadonlyMap<string, string>): S3Reply {
  if (!headers.has("origin") || !headers.has("access-control-request-method"))
    throw new S3Error("BadRequest", "OPTIONS needs Origin and Access-Control-Request-Method.");
  if (!cors.has("access-control-allow-origin")) throw new S3Error("AccessForbidden");
  return { status: 200 };
}

export const getCors: Handler = async (call) => {
  const { objects, bucket } = call;
  await checkOwner(call, bucket);
  const rules = storedRules((await objects.bucket(bucket)).xattr);
  if (rules.length === 0)
    throw new S3Error("NoSuchCORSConfiguration", null, { BucketName: bucket });
  return xmlReply(ROOT, { CORSRule: rules });
};

export const putCors: Handler = async (call) => {
  const { objects, bucket, body } = call;
  await checkOwner(call, bucket);
  const { path } = await objects.bucket(bucket);
  const document = xmlRoot(ROOT, { CORSRule: parseCors(await body.text(DOCUMENT_BYTES_MAX)) });
  await objects.files.setAttribute(path, {
    xattr: new Map([[CORS_ATTRIBUTE, Buffer.from(document)]]),
  });
  return { status: 200 };
};

export const deleteCors: Handler = async (call) => {
  const { objects, bucket } = call;
  await checkOwner(call, bucket);
  const { path } = await objects.bucket(bucket);
  await objects.files.setAttribute(path, { removedXattr: [CORS_ATTRIBUTE] });
  return NO_CONTENT;
};
