/**
 * Tries the store of `local run --store` before a cluster is started, and says in one line which
 * setting is wrong.
 * @module
 */
import { messageOf, RockpoolError } from "../../base/common/errors.ts";
import type { Configuration } from "../../base/conf/configuration.ts";
import { UfsKeys } from "../../base/conf/ufs_keys.ts";
import { S3Error, UNTRUSTED } from "../s3/s3_errors.ts";
import { regionOfEndpoint } from "../s3/s3_region.ts";
import { S3UnderFileSystem } from "../s3/s3_ufs.ts";
import { isFinal, PROXY_REFUSED } from "../store_error.ts";
import { amazonBucketAt } from "./bucket_urls.ts";
import { likelyRegion, locate, UnderStores } from "./under_stores.ts";

/** The result of trying a store. */
export type StoreFindings = {
  /** Further options that its mount needs. */
  readonly properties: ReadonlyMap<string, string>;
  /** Lines for the user. */
  readonly notes: readonly string[];
};

type Store = {
  readonly uri: string;
  readonly properties: ReadonlyMap<string, string>;
  readonly isReadOnly: boolean;
};

type Property = readonly [key: string, value: string];

const PATH_STYLE: Property = [UfsKeys.s3DisableDnsBuckets.key, "true"];
const UNSIGNED: Property = [UfsKeys.s3Anonymous.key, "true"];
/** A person is waiting. */
const QUICKLY = [
  [UfsKeys.s3MaxErrorRetry.key, "1"],
  [UfsKeys.s3SocketTimeout.key, "10s"],
] as const;

const refusal = (line: string) => new RockpoolError("FAILED_PRECONDITION", line, "");

/** Only reads. @throws RockpoolError */
export async function checkStore(
  configuration: Configuration,
  store: Store,
): Promise<StoreFindings> {
  const { uri } = store;
  const { kind } = locate(uri);
  if (kind === "web") return checkWebServer(configuration, store);
  if (kind !== "s3") return examine(configuration, store, []);
  const { awsProfile } = await import("../s3/aws_setup.ts");
  const profile = await awsProfile();
  const named =
    store.properties.get(UfsKeys.s3Endpoint.key) ?? configuration.get(UfsKeys.s3Endpoint);
  // As with the AWS CLI, a custom endpoint implies paths.
  const needsPaths =
    named === null && profile.endpoint !== null && profile.addressingStyle === "auto";
  const hasOwnLogin =
    configuration.get(UfsKeys.s3AccessKey) !== null || store.properties.has(UNSIGNED[0]);
  const signer = `The profile "${profile.name}" signs, not AWS_ACCESS_KEY_ID: unset AWS_PROFILE to use that key.`;
  const notes = profile.variables === "ignored" && !hasOwnLogin ? [signer] : [];
  const lacksRegion =
    named !== null &&
    (regionOfEndpoint(named) ?? configuration.get(UfsKeys.s3Region)) === null &&
    profile.region !== likelyRegion(named);
  try {
    const found = await inRegion(lacksRegion ? profile.region : null, (region) =>
      checkBucket(configuration, store, needsPaths ? [PATH_STYLE] : region),
    );
    return { ...found, notes: [...notes, ...found.notes] };
  } catch (error) {
    if (!(error instanceof S3Error)) throw error;
    throw refusal([diagnose(error, uri, named ?? profile.endpoint), ...notes].join(". "));
  }
}

/** Tries the profile's region first. A server may refuse one that is meant for Amazon. */
async function inRegion(
  region: string | null,
  check: (added: readonly Property[]) => Promise<StoreFindings>,
): Promise<StoreFindings> {
  if (region === null) return check([]);
  try {
    return await check([[UfsKeys.s3Region.key, region]]);
  } catch (error) {
    if (!isFinal(error)) throw error;
    return check([]).catch(() => Promise.reject(error));
  }
}

/** Somebody without any keys may mean a public bucket. */
async function checkBucket(
  configuration: Configuration,
  store: Store,
  added: readonly Property[],
): Promise<StoreFindings> {
  try {
    return await examine(configuration, store, added);
  } catch (error) {
    // An expired login has another message, and is reported.
    if (!(error instanceof S3Error && error.message.includes("from any providers"))) throw error;
    const found = await examine(configuration, store, [...added, UNSIGNED]).catch(() =>
      Promise.reject(error),
    );
    return {
      ...found,
      notes: ["No AWS keys were found, so it is read as a public bucket.", ...found.notes],
    };
  }
}

async function checkWebServer(configuration: Configuration, store: Store): Promise<StoreFindings> {
  const { uri } = store;
  const ofAmazon = amazonBucketAt(uri);
  try {
    const found = await examine(configuration, store, []);
    return ofAmazon === null
      ? found
      : { ...found, notes: [`It is read as a web site. For the bucket, use: --store ${ofAmazon}`] };
  } catch (error) {
    if (ofAmazon !== null)
      throw refusal(`Wrong store: that is a bucket's web address. Use: --store ${ofAmazon}`);
    const { store: origin, path } = locate(uri);
    const bucket = path.length > 1 ? `s3:/${path}` : "s3://BUCKET";
    throw refusal(
      `${messageOf(error)}. If it is a bucket, use: --store ${bucket} --endpoint ${origin}`,
    );
  }
}

async function examine(
  configuration: Configuration,
  store: Store,
  added: readonly Property[],
): Promise<StoreFindings> {
  const { uri, properties, isReadOnly } = store;
  const { path } = locate(uri);
  const opened = UnderStores.of(configuration).at(
    uri,
    new Map([...properties, ...added, ...QUICKLY]),
  );
  const root = await opened.status(path);
  if (root === null) throw refusal(`Wrong store: ${uri} does not exist`);
  if (!root.isDirectory) throw refusal(`Wrong store: ${uri} is a file. Name its folder`);
  if (!isReadOnly) await opened.capabilities.objects?.requireSafeChanges();
  // A bucket has every prefix, so a mistyped one can only be told by its emptiness.
  const isEmpty = opened instanceof S3UnderFileSystem && (await opened.isEmpty());
  const note = `"${uri}" is empty. If you expected files, check the prefix: capitals, blanks, % and * count as typed.`;
  return { properties: new Map(added), notes: isEmpty ? [note] : [] };
}

function diagnose(error: S3Error, uri: string, endpoint: string | null): string {
  const server = endpoint ?? "Amazon S3";
  const reason = error.message.replace(/^Cannot .*?: /, "");
  if (UNTRUSTED.test(error.code))
    return `Unknown CA: the certificate of ${server} is not trusted. ${error.remedy}`;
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
    case PROXY_REFUSED:
      return `Refused by a proxy: ${server} was not reached (${reason}). ${error.remedy}`;
    case "EPROTO":
      return `Wrong endpoint: ${server} does not speak HTTPS, try http://`;
    default:
      if (error.status === "PERMISSION_DENIED") return `${error.message}. ${error.remedy}`;
      return endpoint === null
        ? `Wrong region, or no network: Amazon S3 does not answer (${reason}). Check AWS_REGION, or name another server with --endpoint`
        : `Wrong endpoint: no S3 server answers at ${endpoint} (${reason}). Check its scheme, host and port`;
  }
}
