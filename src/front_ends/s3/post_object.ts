/**
 * PostObject: an upload by an HTML form. Once its signature and policy are checked, the form
 * becomes the PutObject request that it stands for.
 * @module
 */

import { uriEncode } from "../../base/common/uri_encode.ts";
import { KEPT_HEADERS } from "./attributes.ts";
import { checkPolicy, withinRange } from "./auth/form_policy.ts";
import {
  type AccessKey,
  isSame,
  requireKey,
  type SignatureRules,
  signPolicy,
  wrongSignature,
} from "./auth/signature.ts";
import { signV2 } from "./auth/signature_v2.ts";
import { Body } from "./body.ts";
import { type Authenticated, checkHeaderValue, type Handler, quoted } from "./call.ts";
import type { OpenHashes } from "./checksums/body_hashes.ts";
import { invalidArgument, S3Error } from "./errors.ts";
import type { Form, FormFields } from "./form_data.ts";
import { isHeaderName, type S3Request, SUBRESOURCES } from "./request.ts";
import { OBJECT_TAGS_MAX, tagsOfDocument } from "./tags.ts";
import { putObject } from "./write_object.ts";
import { elementOf, XML_HEAD } from "./xml.ts";

export function isFormUpload({ method, bucket, key, query, headers }: S3Request): boolean {
  return (
    method === "POST" &&
    bucket !== null &&
    key === null &&
    !query.some(([name]) => SUBRESOURCES.includes(name)) &&
    /^multipart\/form-data\b/i.test(headers.get("content-type") ?? "")
  );
}

function required(fields: FormFields, name: string): string {
  const value = fields.get(name) ?? "";
  if (value !== "") return value;
  throw invalidArgument(name, "", `The form needs the field ${name} before its file.`);
}

/** The key that signed the policy, with version 4 or 2. */
function signerOf(fields: FormFields, rules: SignatureRules): AccessKey {
  const isV4 = fields.has("x-amz-credential");
  if (!isV4 && !fields.has("awsaccesskeyid"))
    throw new S3Error("AccessDenied", "The form needs a signed policy before its file.");
  if (fields.has("x-amz-security-token")) throw new S3Error("InvalidToken");
  const policy = required(fields, "policy");
  const given = required(fields, isV4 ? "x-amz-signature" : "signature");
  const { key, signature } = isV4
    ? signPolicy(policy, required(fields, "x-amz-credential"), rules)
    : signPolicyV2(policy, required(fields, "awsaccesskeyid"), rules);
  if (!isSame(signature, given)) throw wrongSignature(key, given);
  return key;
}

function signPolicyV2(policy: string, keyId: string, rules: SignatureRules) {
  const key = requireKey(rules, keyId);
  return { key, signature: signV2(key, policy) };
}

function headersOfFields(fields: FormFields): S3Request["headers"] {
  const headers = new Map([["transfer-encoding", "chunked"]]); // the file's length is unknown
  for (const [name, value] of fields) {
    if (name === "acl") headers.set("x-amz-acl", value);
    else if (name === "tagging")
      headers.set(
        "x-amz-tagging",
        `${new URLSearchParams(tagsOfDocument(value, OBJECT_TAGS_MAX))}`,
      );
    else if (name.startsWith("x-amz-") || name === "content-md5" || KEPT_HEADERS.includes(name)) {
      if (!isHeaderName(name)) throw invalidArgument(name, value, "No header can have this name.");
      checkHeaderValue(name, value);
      headers.set(name, value);
    }
  }
  return headers;
}

/** Null: the form names no web page to go on to. */
function redirectOf(fields: FormFields, result: Readonly<Record<string, string>>): string | null {
  const target = fields.get("success_action_redirect") ?? fields.get("redirect") ?? "";
  if (!/^https?:/i.test(target) || !URL.canParse(target)) return null;
  const url = new URL(target);
  for (const [name, value] of Object.entries(result)) url.searchParams.append(name, value);
  return url.href;
}

/** Stores the file, and answers as the fields ask. */
function postObject(fields: FormFields, bucketUrl: string): Handler {
  return async (call) => {
    const { bucket, key, body } = call;
    const stored = await putObject(call);
    const etag = quoted(body.facts.md5);
    const redirect = redirectOf(fields, { bucket, key, etag });
    const location = redirect ?? `${bucketUrl}/${uriEncode(key)}`;
    const headers = { ...stored.headers, location };
    if (redirect !== null) return { status: 303, headers };
    const status = fields.get("success_action_status");
    if (status !== "201") return { status: status === "200" ? 200 : 204, headers };
    const result = { Location: location, Bucket: bucket, Key: key, ETag: etag };
    return {
      status: 201,
      headers: { ...headers, "content-type": "application/xml" },
      body: XML_HEAD + elementOf("PostResponse", result),
    };
  };
}

export type FormContext = {
  readonly rules: SignatureRules;
  readonly scheme: "http" | "https";
  readonly hashLarge: OpenHashes;
};

/** @throws S3Error when the form is not signed, or its policy does not allow it */
export function authenticateForm(
  sent: S3Request,
  form: Form,
  { rules, scheme, hashLarge }: FormContext,
): Authenticated {
  const accessKey = signerOf(form.fields, rules);
  const pattern = required(form.fields, "key");
  const key = pattern.replace(/\$\{filename\}/g, () => form.fileName);
  // The policy judges where the object really goes, whatever the fields say.
  const fields = new Map(form.fields).set("bucket", sent.bucket ?? "").set("key", key);
  const range = checkPolicy(required(fields, "policy"), fields, rules.nowMs);
  const headers = headersOfFields(fields);
  const bucketUrl = `${scheme}://${sent.headers.get("host")}${sent.signedPath.replace(/\/$/, "")}`;
  return {
    accessKey,
    request: { ...sent, method: "PUT", key, query: [], headers },
    body: new Body(headers, null, withinRange(form.file, range), hashLarge),
    handler: postObject(fields, bucketUrl),
  };
}
