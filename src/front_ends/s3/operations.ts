/**
 * Which operation of S3 a request is, by its method, its level, and the parameter that names a
 * part of a bucket or object.
 * @module
 */

import { UNSIGNED_TRAILER } from "./auth/payload_hash.ts";
import * as buckets from "./buckets.ts";
import type { Handler } from "./call.ts";
import * as cors from "./cors.ts";
import { S3Error } from "./errors.ts";
import * as locking from "./lock_handlers.ts";
import * as reading from "./read_object.ts";
import { METHODS, parameter, type S3Request, SUBRESOURCES } from "./request.ts";
import * as uploading from "./upload_handlers.ts";
import * as writing from "./write_object.ts";

const SERVICE: Readonly<Record<string, Handler>> = { GET: buckets.listBuckets };

const BUCKET: Readonly<Record<string, Handler>> = {
  GET: buckets.listObjects,
  "GET acl": buckets.getAcl,
  "GET cors": cors.getCors,
  "GET location": buckets.getLocation,
  "GET object-lock": locking.getBucketLocks,
  "GET ownershipControls": buckets.getOwnership,
  "GET tagging": buckets.getBucketTagging,
  "GET uploads": uploading.listUploads,
  "GET versioning": buckets.getVersioning,
  "GET versions": buckets.listVersions,
  HEAD: buckets.headBucket,
  PUT: buckets.createBucket,
  "PUT acl": buckets.refuseAcl,
  "PUT cors": cors.putCors,
  "PUT object-lock": locking.putBucketLocks,
  "PUT tagging": buckets.putBucketTagging,
  DELETE: buckets.deleteBucket,
  "DELETE cors": cors.deleteCors,
  "DELETE tagging": buckets.deleteBucketTagging,
  "POST delete": writing.deleteObjects,
};

const OBJECT: Readonly<Record<string, Handler>> = {
  GET: reading.getObject,
  "GET acl": buckets.getAcl,
  "GET attributes": reading.getObjectAttributes,
  "GET legal-hold": locking.getLegalHold,
  "GET retention": locking.getRetention,
  "GET tagging": writing.getTagging,
  "GET uploadId": uploading.listParts,
  HEAD: reading.headObject,
  PUT: writing.putObject,
  "PUT acl": buckets.refuseAcl,
  "PUT legal-hold": locking.putLegalHold,
  "PUT retention": locking.putRetention,
  "PUT tagging": writing.putTagging,
  "PUT uploadId": uploading.putPart,
  DELETE: writing.deleteObject,
  "DELETE tagging": writing.deleteTagging,
  "DELETE uploadId": uploading.abortUpload,
  "POST uploads": uploading.createUpload,
  "POST uploadId": uploading.completeUpload,
};

/** Operations on an upload, as some SDKs name them in `x-id`. They leave out an undefined id. */
const OF_UPLOADS = ["AbortMultipartUpload", "ListParts", "UploadPart", "UploadPartCopy"];
const COPIES = ["CopyObject", "UploadPartCopy"];

/** Undefined: the request is about a bucket or object itself. */
function subresourceOf(request: S3Request): string | undefined {
  const { method, query } = request;
  const known = query.find(([name]) => SUBRESOURCES.includes(name))?.[0];
  if (known !== undefined) return known;
  if (OF_UPLOADS.includes(parameter(request, "x-id") ?? "")) return "uploadId";
  if (method !== "PUT" && method !== "DELETE") return undefined;
  if (parameter(request, "partNumber") !== null) return "uploadId";
  if (request.headers.has("x-amz-rename-source")) return "renameObject";
  // S3 gets new operations, and names them by a parameter without a value.
  return query.find(([name, value]) => value === "" && !/^(versionId$|x-)/i.test(name))?.[0];
}

/** @throws S3Error MethodNotAllowed, NotImplemented */
export function handlerOf(request: S3Request): Handler {
  const { method, bucket, key, headers } = request;
  if (!METHODS.includes(method)) throw new S3Error("MethodNotAllowed");
  writing.checkVersion(parameter(request, "versionId"));
  const subresource = subresourceOf(request);
  const isDescribed = method === "PUT" && subresource !== undefined && subresource !== "uploadId";
  // Documents are hashed whole.
  if (isDescribed && headers.get("x-amz-content-sha256") === UNSIGNED_TRAILER)
    throw new S3Error("InvalidRequest", "The value of x-amz-content-sha256 header is invalid.");
  const name = subresource === undefined ? method : `${method} ${subresource}`;
  const table = bucket === null ? SERVICE : key === null ? BUCKET : OBJECT;
  if (name === "GET" && table === BUCKET && parameter(request, "list-type") === "2")
    return buckets.listObjectsV2;
  const isCopy =
    headers.has("x-amz-copy-source") || COPIES.includes(parameter(request, "x-id") ?? "");
  if (method === "PUT" && key !== null && isCopy) {
    if (subresource === undefined) return writing.copyObject;
    if (subresource === "uploadId") return uploading.copyPart;
  }
  const handler = table[name];
  if (handler !== undefined) return handler;
  if (subresource === undefined) throw new S3Error("MethodNotAllowed");
  throw new S3Error("NotImplemented", `This service does not support ?${subresource} here.`);
}
