/**
 * Protections that a write may ask for. One that cannot be given is never claimed: the gateway
 * warns of it. A write fails if its KMS key cannot be passed
 * on to its bucket, or if the bucket refuses or replaces it.
 *
 * The ACL `private` becomes a file mode, so it binds every client of the cluster. The other canned
 * ACLs that are accepted leave the default mode, but only a public one opens a private object that
 * is replaced.
 *
 * On a directory key, `private` sets no mode. In S3 it covers only the empty marker,
 * while a mode would close all keys below it. GetObjectAcl shows that the marker is readable.
 * @module
 */
import { modeWithMask } from "../../base/common/acl.ts";
import { type ServerEncryption, usesKms } from "../../base/common/encryption.ts";
import { ignoring } from "../../base/common/errors.ts";
import type { FileSystem } from "../../client/file_system.ts";
import { AS_KNOWN, type StatusOptions } from "../../client/options.ts";
import { invalidArgument, S3Error } from "./errors.ts";
import { isDirectoryKey, parentOf } from "./names.ts";
import type { S3Request } from "./request.ts";

const CANNED_ACLS = ["private", "public-read", "public-read-write", "bucket-owner-full-control"];
/** These admit one more party to a private object, which no file mode expresses. */
const GRANTING_ACLS = [
  "authenticated-read",
  "aws-exec-read",
  "bucket-owner-read",
  "log-delivery-write",
];
const ENCRYPTION = /^x-amz-server-side-encryption(?!-bucket-key-enabled$)/;
const CUSTOMER_KEY = /^x-amz-server-side-encryption-customer-/;
export const ENCRYPTION_HEADER = "x-amz-server-side-encryption";
const KEY_ID = `${ENCRYPTION_HEADER}-aws-kms-key-id`;
const CONTEXT = `${ENCRYPTION_HEADER}-context`;
const BUCKET_KEY = `${ENCRYPTION_HEADER}-bucket-key-enabled`;
const PASSED_ON = [ENCRYPTION_HEADER, KEY_ID, CONTEXT];
/** The context shares an object's 2 KB of metadata with what renames note there. */
const PASSED_VALUE = /^[!-~]{1,1400}$/;

/** The encryption that a write asks for. @throws S3Error InvalidArgument */
export function encryptionOf({ headers }: S3Request): ServerEncryption | undefined {
  const [algorithm, keyId, context] = PASSED_ON.map((name) => {
    const value = headers.get(name) || undefined;
    if (value === undefined || PASSED_VALUE.test(value)) return value;
    throw invalidArgument(name, value, "Use at most 1400 ASCII characters, without blanks.");
  });
  if (algorithm !== undefined && usesKms({ algorithm })) {
    const bucketKey = headers.get(BUCKET_KEY)?.toLowerCase();
    const usesBucketKey = bucketKey ? bucketKey === "true" : undefined;
    return { algorithm, keyId, context, usesBucketKey };
  }
  if (keyId !== undefined || context !== undefined)
    throw invalidArgument(
      ENCRYPTION_HEADER,
      algorithm ?? "",
      `A KMS key or context needs the header ${ENCRYPTION_HEADER}: aws:kms.`,
    );
  return algorithm === undefined ? undefined : { algorithm };
}

export const asksPrivate = ({ headers }: S3Request) => headers.get("x-amz-acl") === "private";

/** Whether a new object is private. "kept": if the one that it replaces is. */
export type Privacy = boolean | "kept";

export function privacyOf(request: S3Request): Privacy {
  if (asksPrivate(request)) return true;
  return request.headers.get("x-amz-acl")?.startsWith("public-") === true ? false : "kept";
}

/** Options for the creation of a file. */
export const fileMode = (isPrivate = false) => (isPrivate ? { mode: 0o600 } : {});
/** Options for the creation of a directory. */
export const directoryMode = (isPrivate = false) => (isPrivate ? { mode: 0o700 } : {});

export const isPrivateMode = (mode: number) => (mode & 0o077) === 0;

/** Whether a path has a file that only its owner may read, and those whom its own ACL names. */
export async function hasPrivateFile(
  files: FileSystem,
  path: string,
  freshness: StatusOptions = {},
): Promise<boolean> {
  const file = await files
    .getStatus(path, freshness)
    .catch(ignoring("NOT_FOUND", "INVALID_ARGUMENT"));
  if (file?.type !== "file") return false;
  if (isPrivateMode(modeWithMask(file) ?? file.mode)) return true;
  if (!isPrivateMode(file.mode)) return false;
  // The mode of a private file would shut out those whom a default ACL admits.
  return (await files.getStatus(parentOf(path), AS_KNOWN)).defaultAcl === null;
}

export type ProtectionRules = {
  /** Whether the cluster enforces file modes. */
  readonly checksPermissions: boolean;
};

/**
 * @returns the headers of a write that have no effect
 * @throws S3Error for customer keys and unknown ACLs
 */
export function checkProtections(request: S3Request, rules: ProtectionRules): readonly string[] {
  if (request.method !== "PUT" && request.method !== "POST") return [];
  const ignored: string[] = [];
  for (const [name, value] of request.headers)
    if (value !== "" && isIgnored(request, name, value, rules)) ignored.push(name);
  return ignored;
}

function isIgnored(
  { key }: S3Request,
  name: string,
  value: string,
  { checksPermissions }: ProtectionRules,
): boolean {
  if (CUSTOMER_KEY.test(name))
    throw new S3Error(
      "NotImplemented",
      "This service takes no customer keys. Encrypt the object in the client, or ask for aws:kms or AES256.",
      { Header: name },
    );
  // Whether the store encrypts is known only after the write.
  if (ENCRYPTION.test(name)) return !PASSED_ON.includes(name);
  if (name !== "x-amz-acl") return name.startsWith("x-amz-grant-");
  if (GRANTING_ACLS.includes(value)) return true;
  if (!CANNED_ACLS.includes(value))
    throw invalidArgument(name, value, `The ACL must be one of: ${CANNED_ACLS.join(", ")}`);
  return value === "private" && !checksPermissions && !isDirectoryKey(key ?? "");
}
