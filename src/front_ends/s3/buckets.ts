/**
 * Requests about buckets, and listings.
 * @module
 */

import { uriEncode } from "../../base/common/uri_encode.ts";
import type { FileStatus } from "../../client/file_status.ts";
import { STAYS } from "../../client/options.ts";
import {
  decodeAttributes,
  encodeAttributes,
  NO_ATTRIBUTES,
  type ObjectAttributes,
} from "./attributes.ts";
import {
  checkOwner,
  describeBucket,
  type Handler,
  isoTime,
  limitOf,
  NO_CONTENT,
  ownerOf,
  type S3Call,
  xmlReply,
} from "./call.ts";
import { invalidArgument, S3Error } from "./errors.ts";
import { compareKeys, type Listed, listKeys } from "./key_order.ts";
import { forgottenByAll } from "./known_locks.ts";
import { isBucketName, isDirectoryKey, parentOf } from "./names.ts";
import { objectOf } from "./objects.ts";
import { keyOfToken, tokenOf } from "./page_token.ts";
import { asksPrivate, directoryMode, isPrivateMode } from "./protection.ts";
import { parameter } from "./request.ts";
import { BUCKET_TAGS_MAX, tagSet, tagsOfDocument, tagsOfSet } from "./tags.ts";
import {
  childrenOf,
  elementOf,
  Markup,
  parseRequestXml,
  textOf,
  XML_HEAD,
  type XmlValue,
  xmlText,
} from "./xml.ts";

const DOCUMENT_BYTES_MAX = 1024 * 1024;
const KEYS_MAX = 1000;
const BUCKETS_MAX = 10_000;
const USUAL_REGION = "us-east-1";
const NAMESPACE = 'xmlns="http://s3.amazonaws.com/doc/2006-03-01/"';
/** An element with an attribute, which no other document has. */
const GRANTEE =
  '<Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="CanonicalUser">';

export const listBuckets: Handler = async ({ request, objects, user, region }) => {
  const limitText = parameter(request, "max-buckets");
  const limit = limitText === null ? BUCKETS_MAX : Number(limitText);
  if (!Number.isInteger(limit) || limit < 1 || limit > BUCKETS_MAX)
    throw invalidArgument(
      "max-buckets",
      limitText ?? "",
      `Argument max-buckets must be an integer between 1 and ${BUCKETS_MAX}.`,
    );
  const prefix = parameter(request, "prefix") ?? "";
  const found: { readonly name: string; readonly createdMs: number }[] = [];
  for await (const status of objects.buckets(parameter(request, "continuation-token") ?? "")) {
    if (status.name.startsWith(prefix)) found.push(status);
    if (found.length > limit) break;
  }
  const shown = found.slice(0, limit);
  return xmlReply("ListAllMyBucketsResult", {
    Owner: ownerOf(user),
    Buckets: {
      Bucket: shown.map(({ name, createdMs }) => ({
        Name: name,
        CreationDate: isoTime(createdMs),
        BucketRegion: region,
      })),
    },
    ContinuationToken: found.length > limit ? shown.at(-1)?.name : null,
    Prefix: prefix === "" ? null : prefix,
  });
};

const ENFORCED = "BucketOwnerEnforced";
const OWNERSHIPS = [ENFORCED, "BucketOwnerPreferred", "ObjectWriter"];

type Settings = Pick<ObjectAttributes, "tags" | "locks">;

/** @throws RockpoolError ALREADY_EXISTS, also for a bucket of which any part is mounted */
async function makeDirectory({ request, objects, bucket }: S3Call, settings: Settings) {
  const options = { ...STAYS, ...directoryMode(asksPrivate(request)), isRecursive: false };
  const path = (await objects.layout(bucket)).directory();
  await objects.files.createDirectory(path, { ...options, xattr: encodeAttributes(settings) });
}

export const createBucket: Handler = async (call) => {
  const { request, body, bucket, objects, region, user } = call;
  const { headers } = request;
  // Some clients create the bucket before each upload. It may be a directory with any name.
  if (!isBucketName(bucket) && !(await objects.hasBucket(bucket)))
    throw new S3Error("InvalidBucketName", null, { BucketName: bucket });
  const ownership = headers.get("x-amz-object-ownership") ?? "";
  if (ownership !== "" && !OWNERSHIPS.includes(ownership))
    throw invalidArgument(
      "x-amz-object-ownership",
      ownership,
      `Invalid x-amz-object-ownership header: ${ownership}`,
    );
  if (ownership === ENFORCED && (headers.get("x-amz-acl") ?? "private") !== "private")
    throw new S3Error("InvalidBucketAclWithObjectOwnership");
  const text = await body.text(DOCUMENT_BYTES_MAX);
  const document = text.trim() === "" ? null : parseRequestXml(text);
  const location = document === null ? null : textOf(document, "LocationConstraint");
  if (location !== null && (location !== region || location === USUAL_REGION))
    throw new S3Error("InvalidLocationConstraint", null, { LocationConstraint: location });
  const [set] = document === null ? [] : childrenOf(document, "Tags");
  const tags = set === undefined ? {} : tagsOfSet(set, BUCKET_TAGS_MAX);
  try {
    const hasLocks = headers.get("x-amz-bucket-object-lock-enabled")?.toLowerCase() === "true";
    await makeDirectory(call, { tags, locks: hasLocks ? { retention: null } : null });
    // Others may remember a former bucket of that name.
    if (hasLocks) await forgottenByAll();
  } catch (error) {
    const there = await objects.bucket(bucket).catch(() => null);
    if (there === null) throw error;
    throw new S3Error(
      there.owner === user ? "BucketAlreadyOwnedByYou" : "BucketAlreadyExists",
      null,
      { BucketName: bucket },
    );
  }
  return {
    status: 200,
    headers: { location: `/${bucket}`, "x-amz-bucket-arn": `arn:aws:s3:::${bucket}` },
  };
};

export const headBucket: Handler = async (call) => {
  await checkOwner(call, call.bucket);
  await call.objects.bucket(call.bucket);
  return { status: 200, headers: { "x-amz-bucket-region": call.region } };
};

export const deleteBucket: Handler = async (call) => {
  await checkOwner(call, call.bucket);
  await call.objects.bucket(call.bucket);
  await call.objects.removeBucket(call.bucket);
  return NO_CONTENT;
};

export const getLocation: Handler = async ({ objects, bucket, region }) => {
  await objects.bucket(bucket);
  return {
    status: 200,
    headers: { "content-type": "application/xml" },
    body: `${XML_HEAD}<LocationConstraint ${NAMESPACE}>${region === USUAL_REGION ? "" : xmlText(region)}</LocationConstraint>`,
  };
};

/** Buckets never have versions. */
export const getVersioning: Handler = async ({ objects, bucket }) => {
  await objects.bucket(bucket);
  return xmlReply("VersioningConfiguration", {});
};

/** ACLs cannot be changed, which S3 calls this ownership. */
export const getOwnership: Handler = async ({ objects, bucket }) => {
  await objects.bucket(bucket);
  return xmlReply("OwnershipControls", { Rule: { ObjectOwnership: ENFORCED } });
};

const USERS_READ = `<Grant>${GRANTEE.replace("CanonicalUser", "Group")}<URI>http://acs.amazonaws.com/groups/global/AuthenticatedUsers</URI></Grantee><Permission>READ</Permission></Grant>`;

/**
 * Permissions are those of the file system; S3's lists show the owner only. A directory key also
 * shows other readers, since the ACL `private` does not keep them out.
 */
export const getAcl: Handler = async ({ objects, bucket, key }) => {
  const { owner, mode } =
    key === "" ? await objects.bucket(bucket) : (await objects.get(bucket, key)).status;
  const isOpen =
    isDirectoryKey(key) && ![mode, (await objects.bucket(bucket)).mode].some(isPrivateMode);
  const id = `<ID>${xmlText(owner)}</ID>`;
  const grant = `<Grant>${GRANTEE}${id}</Grantee><Permission>FULL_CONTROL</Permission></Grant>`;
  return {
    status: 200,
    headers: { "content-type": "application/xml" },
    body: `${XML_HEAD}<AccessControlPolicy ${NAMESPACE}><Owner>${id}</Owner><AccessControlList>${grant}${isOpen ? USERS_READ : ""}</AccessControlList></AccessControlPolicy>`,
  };
};

/** S3's answer for buckets whose objects all belong to the owner, as new ones do there. */
export const refuseAcl: Handler = async ({ objects, bucket }) => {
  await objects.bucket(bucket);
  throw new S3Error("AccessControlListNotSupported");
};

export const getBucketTagging: Handler = async ({ objects, bucket }) => {
  const { tags } = decodeAttributes((await objects.bucket(bucket)).xattr);
  if (Object.keys(tags).length === 0)
    throw new S3Error("NoSuchTagSet", null, { BucketName: bucket });
  return xmlReply("Tagging", { TagSet: tagSet(tags) });
};

export const putBucketTagging: Handler = async (call) => {
  await checkOwner(call, call.bucket);
  const document = await call.body.text(DOCUMENT_BYTES_MAX);
  await describeBucket(call, { tags: tagsOfDocument(document, BUCKET_TAGS_MAX) });
  return NO_CONTENT;
};

export const deleteBucketTagging: Handler = async (call) => {
  await checkOwner(call, call.bucket);
  await describeBucket(call, { tags: NO_ATTRIBUTES.tags });
  return NO_CONTENT;
};

type Page = { readonly entries: readonly Listed[]; readonly isTruncated: boolean };

/** @param isContinued whether it follows another page */
async function pageOf(
  call: S3Call,
  after: string,
  limit: number,
  isContinued: boolean,
): Promise<Page> {
  const { request, objects, bucket } = call;
  const entries: Listed[] = [];
  const prefix = parameter(request, "prefix") ?? "";
  const delimiter = parameter(request, "delimiter") ?? "";
  const layout = await objects.layout(bucket);
  const keys = layout.list(
    { prefix, delimiter, after },
    (query) => {
      const tree = objects.tree(parentOf(`${query.root}/${query.prefix}`), isContinued);
      return listKeys(layout.pruned(query.root, tree), query);
    },
    (key) => objects.bucket(bucket, key),
  );
  if (limit > 0)
    for await (const page of keys) {
      for (const entry of page) entries.push(entry);
      if (entries.length > limit) break;
    }
  // A key shows that the bucket exists, which saves a call.
  if (entries.length === 0) await objects.bucket(bucket);
  return { entries: entries.slice(0, limit), isTruncated: entries.length > limit };
}

/** How a client wants keys in the answer. */
export function keyText({ request }: Pick<S3Call, "request">): (key: string) => string {
  const encoding = parameter(request, "encoding-type") ?? "";
  if (encoding !== "" && encoding !== "url")
    throw invalidArgument(
      "encoding-type",
      encoding,
      "Invalid Encoding Method specified in Request",
    );
  return encoding === "url" ? (key) => uriEncode(key).replaceAll("%2F", "/") : (key) => key;
}

type Listing = { readonly limit: number; readonly hasOwner: boolean; readonly isVersioned?: true };

/** An object in a listing. It is written directly, since a listing spends most of its time here. */
function rowOf(key: string, status: FileStatus, { hasOwner, isVersioned }: Listing): Markup {
  const { attributes, modifiedMs, etag, lengthBytes } = objectOf(key, status);
  const { checksum } = attributes;
  let text = isVersioned ? "<VersionId>null</VersionId><IsLatest>true</IsLatest>" : "";
  text += `<Key>${xmlText(key)}</Key><LastModified>${isoTime(modifiedMs)}</LastModified><ETag>&quot;${xmlText(etag)}&quot;</ETag>`;
  if (checksum !== null)
    text += `<ChecksumAlgorithm>${checksum.algorithm}</ChecksumAlgorithm><ChecksumType>${checksum.type}</ChecksumType>`;
  text += `<Size>${lengthBytes}</Size><StorageClass>STANDARD</StorageClass>`;
  return new Markup(hasOwner ? text + elementOf("Owner", ownerOf(status.owner)) : text);
}

/** The elements that all listings share. */
function commonElements(
  call: S3Call,
  { entries, isTruncated }: Page,
  options: Listing,
): { readonly [name: string]: XmlValue } {
  const shown = keyText(call);
  const given = (name: string) => {
    const value = parameter(call.request, name) ?? "";
    return value === "" ? null : shown(value);
  };
  return {
    Name: call.bucket,
    Prefix: given("prefix") ?? "",
    Delimiter: given("delimiter"),
    MaxKeys: options.limit,
    EncodingType: parameter(call.request, "encoding-type"),
    IsTruncated: isTruncated,
    [options.isVersioned ? "Version" : "Contents"]: entries
      .filter((entry) => entry.kind === "object")
      .map(({ key, status }) => rowOf(shown(key), status, options)),
    CommonPrefixes: entries.flatMap(({ kind, key }) =>
      kind === "prefix" ? [{ Prefix: shown(key) }] : [],
    ),
  };
}

export const listObjects: Handler = async (call) => {
  const { request } = call;
  const limit = limitOf("max-keys", parameter(request, "max-keys"), KEYS_MAX);
  const marker = parameter(request, "marker") ?? "";
  const shown = keyText(call);
  const page = await pageOf(call, marker, limit, marker !== "");
  return xmlReply("ListBucketResult", {
    Marker: shown(marker),
    NextMarker: page.isTruncated ? shown(page.entries.at(-1)?.key ?? "") : null,
    ...commonElements(call, page, { limit, hasOwner: true }),
  });
};

export const listObjectsV2: Handler = async (call) => {
  const { request } = call;
  const limit = limitOf("max-keys", parameter(request, "max-keys"), KEYS_MAX);
  const shown = keyText(call);
  const startAfter = parameter(request, "start-after") ?? "";
  const token = parameter(request, "continuation-token") ?? "";
  const last = keyOfToken(token);
  const after = compareKeys(last, startAfter) > 0 ? last : startAfter;
  const page = await pageOf(call, after, limit, token !== "");
  return xmlReply("ListBucketResult", {
    StartAfter: startAfter === "" ? null : shown(startAfter),
    ContinuationToken: token === "" ? null : token,
    NextContinuationToken: page.isTruncated ? tokenOf(page.entries.at(-1)?.key ?? "") : null,
    KeyCount: page.entries.length,
    ...commonElements(call, page, {
      limit,
      hasOwner: parameter(request, "fetch-owner") === "true",
    }),
  });
};

/** Each object has one version, whose id is "null". */
export const listVersions: Handler = async (call) => {
  const { request } = call;
  const limit = limitOf("max-keys", parameter(request, "max-keys"), KEYS_MAX);
  const marker = parameter(request, "key-marker") ?? "";
  const shown = keyText(call);
  const page = await pageOf(call, marker, limit, marker !== "");
  return xmlReply("ListVersionsResult", {
    KeyMarker: shown(marker),
    VersionIdMarker: "",
    NextKeyMarker: page.isTruncated ? shown(page.entries.at(-1)?.key ?? "") : null,
    NextVersionIdMarker: page.isTruncated ? "null" : null,
    ...commonElements(call, page, { limit, hasOwner: true, isVersioned: true }),
  });
};
