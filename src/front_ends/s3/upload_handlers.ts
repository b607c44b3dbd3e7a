/**
 * Requests about uploads in parts.
 * @module
 */
import { isRockpoolError } from "../../base/common/errors.ts";
import { keyText } from "./buckets.ts";
import {
  checkOwner,
  checksumElements,
  checksumHeaders,
  type Handler,
  isoTime,
  limitOf,
  NO_CONTENT,
  ownerOf,
  quoted,
  type S3Call,
  xmlReply,
} from "./call.ts";
import { DEFAULT_ALGORITHM } from "./checksums/digests.ts";
import { parseCompletion, uploadChecksum } from "./complete_request.ts";
import { copyRangeOf, preconditionFailed } from "./conditions.ts";
import { invalidArgument, S3Error } from "./errors.ts";
import { compareKeys } from "./key_order.ts";
import { isDirectoryKey } from "./names.ts";
import type { Written } from "./objects.ts";
import { encryptionOf, privacyOf } from "./protection.ts";
import { partNumberOf } from "./read_object.ts";
import { parameter } from "./request.ts";
import { withKeepAlive } from "./slow_reply.ts";
import { isUploadId, type Upload } from "./uploads.ts";
import { copyOf, newAttributes, openSource } from "./write_object.ts";

/** 10,000 parts with checksums. */
const DOCUMENT_BYTES_MAX = 8 * 1024 * 1024;
const LIST_MAX = 1000;

export const createUpload: Handler = async (call) => {
  const { request, bucket, key, uploads } = call;
  await checkOwner(call, bucket);
  if (isDirectoryKey(key)) throw new S3Error("DirectoryObjectContainsData");
  const attributes = await newAttributes(call);
  const checksum = uploadChecksum(request.headers);
  const id = await uploads.create(bucket, key, attributes, checksum, {
    isPrivate: privacyOf(request),
    encryption: encryptionOf(request),
  });
  const reply = xmlReply("InitiateMultipartUploadResult", {
    Bucket: bucket,
    Key: key,
    UploadId: id,
  });
  if (checksum === null) return reply;
  return {
    ...reply,
    headers: {
      ...reply.headers,
      "x-amz-checksum-algorithm": checksum.algorithm,
      "x-amz-checksum-type": checksum.type,
    },
  };
};

function uploadOf(call: S3Call): Promise<Upload> {
  const id = parameter(call.request, "uploadId") ?? "";
  return call.uploads.get(call.bucket, call.key, id);
}

const numberOf = ({ request }: S3Call) => partNumberOf(parameter(request, "partNumber") ?? "");

export const putPart: Handler = async (call) => {
  const { body, uploads, signal } = call;
  const number = numberOf(call);
  await checkOwner(call, call.bucket);
  const upload = await uploadOf(call);
  const wanted = upload.checksum;
  const given = body.claim?.algorithm ?? null;
  const differs = given === null ? wanted?.type === "COMPOSITE" : given !== wanted?.algorithm;
  if (wanted !== null && differs)
    throw new S3Error(
      "InvalidRequest",
      `Checksum Type mismatch occurred, expected checksum Type: ${wanted.algorithm}, actual checksum Type: ${given ?? "null"}`,
    );
  const source = body.chunks(wanted?.algorithm ?? DEFAULT_ALGORITHM);
  const digests = () => ({ etag: body.facts.md5, checksum: body.facts.checksum });
  await uploads.putPart(upload, number, source, digests, signal);
  const { md5, checksum } = body.facts;
  const { "x-amz-checksum-type": _, ...headers } = checksumHeaders(checksum);
  return { status: 200, headers: { etag: quoted(md5), ...headers } };
};

export const copyPart: Handler = async (call) => {
  const { request, uploads, signal } = call;
  const number = numberOf(call);
  await checkOwner(call, call.bucket);
  await call.objects.bucket(call.bucket); // refused before the source is
  const source = await openSource(call);
  const upload = await uploadOf(call);
  const range = copyRangeOf(request.headers.get("x-amz-copy-source-range"), source.lengthBytes);
  const stored = source.attributes.checksum;
  const isWhole = range.lengthBytes === source.lengthBytes;
  const algorithm =
    upload.checksum?.algorithm ??
    (isWhole && stored?.type === "FULL_OBJECT" ? stored.algorithm : DEFAULT_ALGORITHM);
  const { bytes, digests } = copyOf(source, { ...range, signal }, algorithm);
  return withKeepAlive("CopyPartResult", async () => {
    await uploads.putPart(upload, number, bytes(), digests, signal);
    const { ChecksumType: _, ...checksum } = checksumElements(digests().checksum);
    return {
      ETag: quoted(digests().etag),
      LastModified: isoTime(Date.now()),
      ...(upload.checksum === null ? {} : checksum),
    };
  });
};

const completed = ({ bucket, key, request }: S3Call, { etag, checksum }: Written) => ({
  Location: `http://${request.headers.get("host") ?? ""}${request.signedPath}`,
  Bucket: bucket,
  Key: key,
  ETag: quoted(etag),
  ...checksumElements(checksum),
});

export const completeUpload: Handler = async (call) => {
  const { request, body, bucket, key, uploads, signal } = call;
  const id = parameter(request, "uploadId") ?? "";
  const document = await body.text(DOCUMENT_BYTES_MAX);
  await checkOwner(call, bucket);
  // A client repeats the request when the answer is lost; the object says which upload it is from.
  const earlier = async (error: unknown) => {
    const object = await uploads.resultOf(bucket, key, id);
    if (object === null) throw error;
    return object;
  };
  // An upload that others have ended meanwhile is the reason for whatever has failed.
  const failed = async (error: unknown) => {
    try {
      await uploadOf(call);
    } catch (reason) {
      if (!(reason instanceof S3Error)) throw reason;
      return earlier(reason);
    }
    return earlier(error);
  };
  const complete = async () => {
    let upload: Upload;
    try {
      upload = await uploads.get(bucket, key, id);
    } catch (error) {
      return earlier(error);
    }
    const completion = parseCompletion(request.headers, document, upload, signal);
    let join: () => Promise<Written>;
    try {
      join = await uploads.prepare(bucket, upload, completion);
    } catch (error) {
      // The under store is not waited for twice.
      if (isRockpoolError(error) && error.status !== "NOT_FOUND") throw error;
      return failed(error);
    }
    return join().catch(async (error: unknown) => {
      const isOutOfTurn = error instanceof S3Error && error.code === "ServiceUnavailable";
      if (isOutOfTurn) await uploads.waitForEnd(upload, signal);
      return failed(error);
    });
  };
  return withKeepAlive("CompleteMultipartUploadResult", async () =>
    completed(call, await call.inTurn(`upload ${id}`, complete)),
  );
};

export const abortUpload: Handler = async (call) => {
  const { request, uploads } = call;
  await checkOwner(call, call.bucket);
  const upload = await uploadOf(call);
  const initiated = request.headers.get("x-amz-if-match-initiated-time");
  const initiatedMs = Date.parse(initiated ?? "");
  const secondOf = (ms: number) => Math.floor(ms / 1000);
  // S3 ignores times that have not come.
  const isCompared = initiated !== undefined && !(initiatedMs > Date.now());
  if (isCompared && secondOf(initiatedMs) !== secondOf(upload.status.createdMs))
    throw preconditionFailed("If-Match-Initiated-Time");
  await uploads.abort(upload);
  return NO_CONTENT;
};

export const listParts: Handler = async (call) => {
  const { request, uploads, bucket, key, user } = call;
  const limit = limitOf("max-parts", parameter(request, "max-parts"), LIST_MAX);
  const markerText = parameter(request, "part-number-marker");
  const marker = limitOf("part-number-marker", markerText, 2 ** 31);
  const upload = await uploadOf(call);
  const parts = [];
  for await (const part of uploads.parts(upload, markerText === null ? 0 : marker)) {
    parts.push(part);
    if (parts.length > limit) break;
  }
  const shown = parts.slice(0, limit);
  return xmlReply("ListPartsResult", {
    Bucket: bucket,
    Key: key,
    UploadId: upload.id,
    Initiator: ownerOf(upload.status.owner),
    Owner: ownerOf(user),
    StorageClass: "STANDARD",
    PartNumberMarker: markerText === null ? 0 : marker,
    NextPartNumberMarker: shown.at(-1)?.number ?? 0,
    MaxParts: limit,
    IsTruncated: parts.length > limit,
    // S3 writes these words when an upload was begun without a checksum.
    ChecksumAlgorithm: upload.checksum?.algorithm ?? "null",
    ChecksumType: upload.checksum?.type ?? "null",
    Part: shown.map(({ number, object }) => {
      const { ChecksumType: _, ...checksum } = checksumElements(object.attributes.checksum);
      return {
        PartNumber: number,
        LastModified: isoTime(object.modifiedMs),
        ETag: quoted(object.etag),
        Size: object.lengthBytes,
        ...checksum,
      };
    }),
  });
};

/** The uploads after a marker, which is a key, or a key and the id of an upload. */
function uploadsAfter(
  sorted: readonly Upload[],
  keyMarker: string,
  idMarker: string,
): readonly Upload[] {
  if (keyMarker === "") return sorted;
  const later = sorted.filter(({ key }) => compareKeys(key, keyMarker) > 0);
  if (idMarker === "") return later;
  // A page may have ended with a common prefix, and any upload below it.
  const near = sorted.filter(({ key }) => key.startsWith(keyMarker) || key === later[0]?.key);
  const last = near.find(({ id }) => id === idMarker);
  if (last !== undefined) return sorted.slice(sorted.indexOf(last) + 1);
  // Clients that end one upload after the other name one that is gone.
  if (!isUploadId(idMarker) || sorted.some(({ id }) => id === idMarker))
    throw invalidArgument("upload-id-marker", idMarker, "Invalid uploadId marker");
  return sorted.filter(({ key, id }) => {
    const order = compareKeys(key, keyMarker);
    return order > 0 || (order === 0 && id > idMarker);
  });
}

export const listUploads: Handler = async (call) => {
  const { request, uploads, bucket } = call;
  const limit = limitOf("max-uploads", parameter(request, "max-uploads"), LIST_MAX);
  const text = (name: string) => parameter(request, name) ?? "";
  const [prefix, delimiter, keyMarker] = [text("prefix"), text("delimiter"), text("key-marker")];
  const shown = keyText(call);
  const sorted = [...(await uploads.list(bucket))].sort(
    (a, b) => compareKeys(a.key, b.key) || (a.id < b.id ? -1 : 1),
  );
  const found: { readonly group: string | null; readonly upload: Upload }[] = [];
  for (const upload of uploadsAfter(sorted, keyMarker, text("upload-id-marker"))) {
    if (!upload.key.startsWith(prefix)) continue;
    const end = delimiter === "" ? -1 : upload.key.indexOf(delimiter, prefix.length);
    const group = end < 0 ? null : upload.key.slice(0, end + delimiter.length);
    // Without an id, the next page would be the same one.
    if (group === keyMarker && text("upload-id-marker") === "") continue;
    if (group === null || found.at(-1)?.group !== group) found.push({ group, upload });
    if (found.length > limit) break;
  }
  const isTruncated = found.length > limit;
  const page = found.slice(0, limit);
  const last = isTruncated ? page.at(-1) : undefined;
  return xmlReply("ListMultipartUploadsResult", {
    Bucket: bucket,
    KeyMarker: shown(keyMarker),
    UploadIdMarker: text("upload-id-marker"),
    NextKeyMarker: last === undefined ? null : shown(last.group ?? last.upload.key),
    NextUploadIdMarker: last?.upload.id,
    Prefix: shown(prefix),
    Delimiter: delimiter === "" ? null : shown(delimiter),
    EncodingType: parameter(request, "encoding-type"),
    MaxUploads: limit,
    IsTruncated: isTruncated,
    Upload: page.flatMap(({ group, upload }) =>
      group !== null
        ? []
        : [
            {
              Key: shown(upload.key),
              UploadId: upload.id,
              Initiator: ownerOf(upload.status.owner),
              Owner: ownerOf(upload.status.owner),
              StorageClass: "STANDARD",
              Initiated: isoTime(upload.status.createdMs),
              ChecksumAlgorithm: upload.checksum?.algorithm,
              ChecksumType: upload.checksum?.type,
            },
          ],
    ),
    CommonPrefixes: page.flatMap(({ group }) => (group === null ? [] : [{ Prefix: shown(group) }])),
  });
};
