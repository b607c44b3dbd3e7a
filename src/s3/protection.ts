/**
 * Protections that a write may ask for. Each is either given or refused, never ignored.
 *
 * The ACL `private` becomes a file mode, so it binds every client of the cluster. The other canned
 * ACLs that are accepted leave the default mode.
 *
 * On a directory key, `private` sets no mode. In S3 it covers only the empty marker,
 * while a mode would close all keys below it. GetObjectAcl shows that the marker is readable.
 * @module
 */
import { invalidArgument, S3Error } from "./errors.ts";
import { isDirectoryKey } from "./names.ts";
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

export const asksPrivate = ({ headers }: S3Request) => headers.get("x-amz-acl") === "private";

/** Options for the creation of a file. */
export const fileMode = (isPrivate = false) => (isPrivate ? { mode: 0o600 } : {});
/** Options for the creation of a directory. */
export const directoryMode = (isPrivate = false) => (isPrivate ? { mode: 0o700 } : {});

export const isPrivateMode = (mode: number) => (mode & 0o077) === 0;

/**
 * @param checksPermissions whether the cluster enforces file modes
 * @throws S3Error when a write asks for a protection that it would not get
 */
export function checkProtections(request: S3Request, checksPermissions: boolean): void {
  if (request.method !== "PUT" && request.method !== "POST") return;
  for (const [name, value] of request.headers) {
    if (value === "") continue;
    if (ENCRYPTION.test(name))
      throw new S3Error(
        "NotImplemented",
        "This service does not encrypt objects. Encrypt them in the client, or leave out the header.",
        { Header: name },
      );
    if (name.startsWith("x-amz-grant-") || (name === "x-amz-acl" && GRANTING_ACLS.includes(value)))
      throw new S3Error(
        "AccessControlListNotSupported",
        "Grants are not supported. Use the ACL private, and add users with `rockpool fs setfacl`.",
      );
    if (name === "x-amz-acl" && !CANNED_ACLS.includes(value))
      throw invalidArgument(name, value, `The ACL must be one of: ${CANNED_ACLS.join(", ")}`);
  }
  if (asksPrivate(request) && !checksPermissions && !isDirectoryKey(request.key ?? ""))
    throw new S3Error(
      "AccessControlListNotSupported",
      "This cluster checks no permissions, so nothing in it is private. Send no ACL, or bucket-owner-full-control.",
    );
}
