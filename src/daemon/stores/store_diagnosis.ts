/**
 * Tries the store of `local run --store` before a cluster is started, and says in one line which
 * setting is wrong.
 * @module
 */
import { RockpoolError } from "../../common/errors.ts";
import type { Configuration } from "../../conf/configuration.ts";
import { UfsKeys } from "../../conf/ufs_keys.ts";
import { S3Error } from "../../ufs/s3/s3_errors.ts";
import { locate, UnderStores } from "./under_stores.ts";

type Store = {
  readonly uri: string;
  readonly properties: ReadonlyMap<string, string>;
  readonly isReadOnly: boolean;
};

/** A person is waiting. */
const QUICKLY = [
  [UfsKeys.s3MaxErrorRetry.key, "1"],
  [UfsKeys.s3SocketTimeout.key, "10s"],
] as const;

const refusal = (line: string) => new RockpoolError("FAILED_PRECONDITION", line, "");

/** Only reads. @throws RockpoolError */
export async function checkStore(configuration: Configuration, store: Store): Promise<void> {
  const { uri, properties, isReadOnly } = store;
  const { kind, path } = locate(uri);
  try {
    const opened = UnderStores.of(configuration).at(uri, new Map([...properties, ...QUICKLY]));
    const root = await opened.status(path);
    if (root === null) throw refusal(`Wrong store: ${uri} does not exist`);
    if (!root.isDirectory) throw refusal(`Wrong store: ${uri} is a file. Name its folder`);
    if (!isReadOnly) await opened.requireSafeChanges?.();
  } catch (error) {
    if (kind !== "s3" || !(error instanceof S3Error)) throw error;
    const endpoint =
      properties.get(UfsKeys.s3Endpoint.key) ?? configuration.get(UfsKeys.s3Endpoint);
    throw refusal(diagnose(error, uri, endpoint));
  }
}

function diagnose(error: S3Error, uri: string, endpoint: string | null): string {
  const server = endpoint ?? "Amazon S3";
  const reason = error.message.replace(/^Cannot .*?: /, "");
  switch (error.code) {
    case "CredentialsProviderError":
      return `No keys for ${uri}: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or an AWS_PROFILE that is logged in`;
    case "InvalidAccessKeyId":
      return `Wrong access key: ${server} does not know it. Check AWS_ACCESS_KEY_ID or AWS_PROFILE${endpoint === null ? ", or name another server with --endpoint" : ""}`;
    case "SignatureDoesNotMatch":
      return `Wrong secret key: ${server} refuses the signature. Check AWS_SECRET_ACCESS_KEY`;
    case "ExpiredToken":
    case "InvalidToken":
    case "InvalidTokenId":
      return `Wrong session token: ${server} answers ${error.code}. Log in again, or unset AWS_SESSION_TOKEN`;
    case "AccessDenied":
      return `No permission: these keys may not list ${uri}. They need s3:ListBucket and s3:GetObject`;
    case "NoSuchBucket":
    case "InvalidBucketName":
      return `Wrong bucket: ${server} has no ${locate(uri).store}`;
    case "BadRegion":
    case "InvalidRegion":
    case "PermanentRedirect":
    case "AuthorizationHeaderMalformed":
    case "IllegalLocationConstraintException":
      return `Wrong region: set AWS_REGION to that of the bucket (${reason})`;
    case "EPROTO":
      return `Wrong endpoint: ${server} does not speak HTTPS, try http://`;
    default:
      if (error.status === "PERMISSION_DENIED") return `${error.message}. ${error.remedy}`;
      return endpoint === null
        ? `Wrong region, or no network: Amazon S3 does not answer (${reason}). Check AWS_REGION, or name another server with --endpoint`
        : `Wrong endpoint: no S3 server answers at ${endpoint} (${reason}). Check its scheme, host and port`;
  }
}
