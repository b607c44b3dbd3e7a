/**
 * Changes of objects: PutObject, CopyObject, DeleteObject, DeleteObjects, and tags.
 * @module
 */

import { setMaxListeners } from "node:events";
import type { ObjectLock } from "../../base/common/object_lock.ts";
import { Semaphore } from "../../base/world/concurrency.ts";
import { retry } from "../../base/world/waiting.ts";
import type { XmlElement } from "../../base/world/xml.ts";
import type { ReadRange } from "../../client/read/opened_file.ts";
import { describedBy, NO_ATTRIBUTES, type ObjectAttributes } from "./attributes.ts";
import {
  checkOwner,
  checksumElements,
  checksumHeaders,
  type Handler,
  isoTime,
  NO_CONTENT,
  quoted,
  type S3Call,
  xmlReply,
} from "./call.ts";
import {
  ALGORITHMS,
  type ChecksumAlgorithm,
  DEFAULT_ALGORITHM,
  type Digest,
} from "./checksums/digests.ts";
import { requiredAlgorithm } from "./complete_request.ts";
import {
  checkRemoval,
  checkWrite,
  hasRemovalCondition,
  preconditionFailed,
  readRefusal,
  writeCondition,
} from "./conditions.ts";
import { invalidArgument, S3Error, s3ErrorOf } from "./errors.ts";
import { lockOfHeaders } from "./locks.ts";
import { isDirectoryKey, namesOfKey } from "./names.ts";
import { COMPARED, Overtaken, type StoredObject, type Written } from "./objects.ts";
import { encryptionOf, privacyOf } from "./protection.ts";
import { CHANGED_TRIES } from "./publish.ts";
import type { S3Request } from "./request.ts";
import { withKeepAlive } from "./slow_reply.ts";
import { exactAttributes } from "./stored_headers.ts";
import { setTags } from "./stored_tags.ts";
import { OBJECT_TAGS_MAX, tagSet, tagsOfDocument, tagsOfHeader } from "./tags.ts";
import { childrenOf, parseXmlAs, textOf } from "./xml.ts";

const DOCUMENT_BYTES_MAX = 4 * 1024 * 1024;
const DELETIONS_MAX = 1000;
/** Deletions of one request that run at a time. */
const DELETIONS_AT_ONCE = 16;

type Headers = S3Request["headers"];

/** The lock that a new object shall have. @throws S3Error when its bucket has no locks */
async function lockOf({ request, objects, bucket, key, nowMs }: S3Call): Promise<ObjectLock> {
  const lock = lockOfHeaders(request.headers, nowMs);
  const isLocked = lock.retention !== null || lock.isHeld === true;
  if (isLocked && (await objects.locksOf(bucket, key)) === null)
    throw new S3Error("InvalidRequest", "Bucket is missing ObjectLockConfiguration");
  return lock;
}

/** What the headers of a request say about a new object. */
export async function newAttributes(
  call: S3Call,
): Promise<Pick<ObjectAttributes, "headers" | "meta" | "tags" | "lock">> {
  const { headers } = call.request;
  const lock = await lockOf(call);
  return { ...describedBy(headers), tags: tagsOfHeader(headers.get("x-amz-tagging")), lock };
}

/** Headers by which a body is only a piece of its object. */
const PIECE_HEADERS = ["x-amz-write-offset-bytes", "content-range"];

export const putObject: Handler = async (call) => {
  const { request, body, bucket, key, objects, signal } = call;
  const { headers } = request;
  const Header = PIECE_HEADERS.find((name) => headers.has(name));
  if (Header !== undefined) throw new S3Error("NotImplemented", null, { Header });
  namesOfKey(key);
  await checkOwner(call, bucket);
  const described = await newAttributes(call);
  const condition = writeCondition(headers);
  const isPrivate = privacyOf(request);
  if (body.lengthBytes === null && headers.get("transfer-encoding") === undefined)
    throw new S3Error("MissingContentLength");
  const attributes = () => ({
    ...described,
    etag: body.facts.md5,
    checksum: body.facts.checksum,
  });
  if (isDirectoryKey(key)) {
    if ((body.lengthBytes ?? 0) > 0) throw new S3Error("DirectoryObjectContainsData");
    await body.text(0);
    await objects.putDirectory(bucket, key, attributes(), condition);
  } else {
    // Refused early, and checked again when the object takes its place.
    if (condition.kind !== "none") checkWrite(condition, await objects.find(bucket, key));
    await objects.put(bucket, key, {
      source: body.chunks(),
      lengthBytes: body.lengthBytes,
      described,
      attributes,
      condition,
      isPrivate,
      encryption: encryptionOf(request),
      signal,
    });
  }
  const { md5, checksum, lengthBytes } = body.facts;
  return {
    status: 200,
    headers: {
      etag: quoted(md5),
      ...checksumHeaders(checksum),
      "x-amz-object-size": lengthBytes,
    },
  };
};

export type CopySource = { readonly bucket: string; readonly key: string };

const SOURCE = "x-amz-copy-source";
/** IP addresses, which are no names of buckets. */
const ADDRESS = /^((\d+\.){3}\d+|([0-9a-f]{1,4}:){7}[0-9a-f]{1,4})$/i;

/** Reads the header that names the object to copy. @throws S3Error */
export function copySourceOf(headers: Headers): CopySource {
  const header = headers.get(SOURCE) ?? "";
  const [path = "", query = ""] = header.replace(/^\//, "").split("?versionId=");
  let text: string;
  try {
    text = decodeURIComponent(path);
  } catch (error) {
    if (!(error instanceof URIError)) throw error;
    throw invalidArgument(SOURCE, header, "Invalid copy source encoding");
  }
  if (query !== "" && query !== "null") throw new S3Error("NoSuchVersion");
  const slash = text.indexOf("/");
  const [bucket, key] = slash < 0 ? [text, ""] : [text.slice(0, slash), text.slice(slash + 1)];
  if (!/^[\w.:-]+$/.test(bucket) || ADDRESS.test(bucket) || /(^|:)\.*(:|$)/.test(bucket))
    throw invalidArgument(SOURCE, header, "Invalid copy source bucket name");
  if (
    key
      .split("/")
      .some(
        (name, at, all) =>
          /^\.{0,2}$/.test(name) && !(name === "" && at > 0 && at === all.length - 1),
      )
  )
    throw invalidArgument(SOURCE, key, "Invalid copy source object key");
  return { bucket, key };
}

/** Compares paths, since an object can be named through several buckets. */
async function isOntoItself(call: S3Call, source: CopySource): Promise<boolean> {
  const pathOf = async ({ bucket, key }: CopySource) =>
    (await call.objects.layout(bucket)).pathOf(key);
  const path = await pathOf(source);
  return path !== null && path === (await pathOf(call));
}

/** The object to copy, if its conditions are met. */
export async function openSource(call: S3Call): Promise<StoredObject & CopySource> {
  const source = copySourceOf(call.request.headers);
  await checkOwner(call, source.bucket, "x-amz-source-expected-bucket-owner");
  // A copy onto itself would put cached bytes over newer ones.
  const isSame = await isOntoItself(call, source);
  const object = await call.objects.get(source.bucket, source.key, isSame ? COMPARED : {});
  if (readRefusal(call.request.headers, object, `${SOURCE}-`) !== null)
    throw preconditionFailed("x-amz-copy-source conditions");
  return { ...object, ...source };
}

function directive(headers: Headers, name: "metadata" | "tagging"): "COPY" | "REPLACE" {
  const header = `x-amz-${name}-directive`;
  const value = headers.get(header) ?? "COPY";
  if (value === "COPY" || value === "REPLACE") return value;
  throw invalidArgument(header, value, `Unknown ${name} directive.`);
}

/** The attributes of a copy, without what follows from its bytes. */
async function copiedAttributes(call: S3Call, { status }: StoredObject) {
  const { headers } = call.request;
  const copiesAny = [directive(headers, "metadata"), directive(headers, "tagging")].includes(
    "COPY",
  );
  const attributes = copiesAny ? await exactAttributes(call.objects.files, status) : NO_ATTRIBUTES;
  const given = await newAttributes(call);
  // This header is never copied.
  const { "x-amz-website-redirect-location": _, ...kept } = attributes.headers;
  const redirect = given.headers["x-amz-website-redirect-location"];
  const described =
    directive(headers, "metadata") === "REPLACE"
      ? { headers: given.headers, meta: given.meta }
      : {
          headers: {
            ...kept,
            ...(redirect === undefined ? {} : { "x-amz-website-redirect-location": redirect }),
          },
          meta: attributes.meta,
        };
  return {
    ...described,
    tags: directive(headers, "tagging") === "REPLACE" ? given.tags : attributes.tags,
    lock: given.lock,
  };
}

/** The bytes of a copy, and their digests once all have been read. */
export function copyOf({ file }: StoredObject, range: ReadRange, algorithm: ChecksumAlgorithm) {
  const md5: Digest = ALGORITHMS.MD5.open();
  const sum: Digest = ALGORITHMS[algorithm].open();
  let written: Written | null = null;
  return {
    async *bytes(): AsyncGenerator<Uint8Array> {
      for await (const piece of file?.chunks({ ...range, reusesMemory: true }) ?? []) {
        md5.update(piece);
        sum.update(piece);
        yield piece;
      }
    },
    digests(): Written {
      written ??= {
        etag: md5.digest().toString("hex"),
        checksum: { algorithm, value: sum.digest().toString("base64"), type: "FULL_OBJECT" },
      };
      return written;
    },
  };
}

/** Checks a copy and opens its source. @returns what writes the copy */
async function prepareCopy(call: S3Call): Promise<() => Promise<Written>> {
  const { request, bucket, key, objects, signal } = call;
  const { headers } = request;
  namesOfKey(key);
  await checkOwner(call, bucket);
  directive(headers, "metadata");
  directive(headers, "tagging");
  const algorithmName = headers.get("x-amz-checksum-algorithm") ?? "";
  const wanted = algorithmName === "" ? null : requiredAlgorithm(algorithmName);
  const condition = writeCondition(headers);
  const source = await openSource(call);
  const isSame = await isOntoItself(call, source);
  const replaces =
    directive(headers, "metadata") === "REPLACE" ||
    headers.has("x-amz-website-redirect-location") ||
    encryptionOf(request) !== undefined ||
    (wanted !== null && wanted !== source.attributes.checksum?.algorithm);
  if (isSame && !replaces)
    throw new S3Error(
      "InvalidRequest",
      "This copy request is illegal because it is trying to copy an object to itself without changing the object's metadata, storage class, website redirect location or encryption attributes.",
    );
  const described = await copiedAttributes(call, source);
  const stored = source.attributes.checksum;
  const algorithm = wanted ?? stored?.algorithm ?? DEFAULT_ALGORITHM;
  const copy = copyOf(source, { lengthBytes: source.lengthBytes, signal }, algorithm);
  const attributes = () => ({ ...described, ...copy.digests() });
  if (isDirectoryKey(key) && source.lengthBytes > 0)
    throw new S3Error("DirectoryObjectContainsData");
  const original = isSame ? source.status : undefined;
  const isPrivate = privacyOf(request);
  return async () => {
    const object = {
      source: copy.bytes(),
      described,
      attributes,
      condition,
      original,
      isPrivate,
      encryption: encryptionOf(request),
      signal,
    };
    if (!isDirectoryKey(key)) await objects.put(bucket, key, object);
    else await objects.putDirectory(bucket, key, attributes(), condition, original);
    return copy.digests();
  };
}

export const copyObject: Handler = async (call) => {
  const { bucket, key, objects } = call;
  const first = await prepareCopy(call);
  const copy = async (attempt: number) => {
    // A copy onto itself begins anew with the object that others have left.
    const write = attempt === 1 ? first : await prepareCopy(call);
    const { etag, checksum } = await write();
    const now = await objects.find(bucket, key);
    return {
      ETag: quoted(etag),
      LastModified: isoTime(now?.etag === etag ? now.modifiedMs : call.nowMs),
      ...checksumElements(checksum),
    };
  };
  const retryIf = (error: unknown) => error instanceof Overtaken;
  return withKeepAlive("CopyObjectResult", () =>
    retry({ attemptsMax: CHANGED_TRIES, retryIf }, copy),
  );
};

/** There is one version of each object, called "null". */
export function checkVersion(versionId: string | null): void {
  if (versionId !== null && versionId !== "" && versionId !== "null")
    throw invalidArgument("versionId", versionId, "Invalid version id specified");
}

/** Removes an object, if it meets the conditions among the headers. */
async function removeIf({ objects, bucket }: S3Call, key: string, headers: Headers): Promise<void> {
  const freshness = hasRemovalCondition(headers) ? COMPARED : {};
  await objects.remove(bucket, key, (object) => checkRemoval(headers, object), freshness);
}

export const deleteObject: Handler = async (call) => {
  if (call.request.headers.has("if-none-match"))
    throw new S3Error("NotImplemented", null, { Header: "If-None-Match" });
  await checkOwner(call, call.bucket);
  await removeIf(call, call.key, call.request.headers);
  return NO_CONTENT;
};

/** One of the objects that a request removes, with its conditions as headers. */
type Deletion = {
  readonly key: string;
  readonly versionId: string | null;
  readonly headers: Headers;
};

const CONDITIONS = {
  ETag: "if-match",
  Size: "x-amz-if-match-size",
  LastModifiedTime: "x-amz-if-match-last-modified-time",
} as const;

function deletionOf(element: XmlElement): Deletion {
  const key = textOf(element, "Key");
  if (key === null) throw new S3Error("MalformedXML");
  const conditions = Object.entries(CONDITIONS).flatMap(([name, header]) => {
    const value = textOf(element, name);
    return value === null ? [] : [[header, value] as const];
  });
  return { key, versionId: textOf(element, "VersionId"), headers: new Map(conditions) };
}

export const deleteObjects: Handler = async (call) => {
  const { body, bucket, objects } = call;
  await checkOwner(call, bucket);
  const document = parseXmlAs("Delete", await body.text(DOCUMENT_BYTES_MAX));
  const isQuiet = textOf(document, "Quiet")?.trim() === "true";
  const deletions = childrenOf(document, "Object").map(deletionOf);
  if (deletions.length > DELETIONS_MAX) throw new S3Error("MalformedXML");
  await objects.bucket(bucket);
  const results = new Map<string, S3Error | null>();
  const remove = async ({ key, versionId, headers }: Deletion) => {
    try {
      call.signal.throwIfAborted();
      checkVersion(versionId);
      await removeIf(call, key, headers);
      if (!results.has(key)) results.set(key, null);
    } catch (error) {
      results.set(key, s3ErrorOf(error));
    }
  };
  setMaxListeners(0, call.signal); // each removal adds some
  const turns = new Semaphore(DELETIONS_AT_ONCE);
  await Promise.all(deletions.map((one) => turns.run(() => remove(one))));
  const inOrder = [...new Set(deletions.map(({ key }) => key))];
  return xmlReply("DeleteResult", {
    Deleted: isQuiet ? [] : inOrder.flatMap((Key) => (results.get(Key) === null ? [{ Key }] : [])),
    Error: inOrder.flatMap((Key) => {
      const error = results.get(Key) ?? null;
      return error === null ? [] : [{ Key, Code: error.code, Message: error.message }];
    }),
  });
};

export const getTagging: Handler = async ({ objects, bucket, key }) => {
  const attributes = await exactAttributes(objects.files, (await objects.get(bucket, key)).status);
  return xmlReply("Tagging", { TagSet: tagSet(attributes.tags) });
};

export const putTagging: Handler = async (call) => {
  const { bucket, body } = call;
  await checkOwner(call, bucket);
  const tags = tagsOfDocument(await body.text(DOCUMENT_BYTES_MAX), OBJECT_TAGS_MAX);
  await setTags(call, tags);
  return { status: 200 };
};

export const deleteTagging: Handler = async (call) => {
  await checkOwner(call, call.bucket);
  await setTags(call, NO_ATTRIBUTES.tags);
  return NO_CONTENT;
};
