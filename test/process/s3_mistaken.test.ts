/**
 * Requests that look like a plain write, removal or read of an object, and mean something else.
 * @module
 */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import {
  AbortMultipartUploadCommand,
  CopyObjectCommand,
  CreateBucketCommand,
  DeleteObjectAnnotationCommand,
  DeleteObjectCommand,
  GetObjectAnnotationCommand,
  GetObjectCommand,
  PutObjectAnnotationCommand,
  PutObjectCommand,
  type S3Client,
  UploadPartCommand,
  UploadPartCopyCommand,
} from "@aws-sdk/client-s3";
import { LocalCluster } from "./local_cluster.ts";
import { S3Proxy } from "./s3_proxy.ts";

const OBJECT = { Bucket: "photos", Key: "a" };
const NOTE = { ...OBJECT, AnnotationName: "note" };
const NO_PART = { ...OBJECT, UploadId: undefined, PartNumber: undefined };
const LONG_AGO = new Date(0).toUTCString();

type Additions = Partial<Record<"headers" | "query", Record<string, string>>>;

describe("requests of S3 that are easily mistaken", () => {
  let cluster: LocalCluster;
  let proxy: S3Proxy;
  let client: S3Client;
  /** Additions to the next request, besides what the SDK sends. */
  let additions: Additions = {};

  const put = (Body: string) => client.send(new PutObjectCommand({ ...OBJECT, Body }));
  const read = async (range: { readonly Range?: string } = {}) =>
    (await client.send(new GetObjectCommand({ ...OBJECT, ...range }))).Body?.transformToString();
  const adding = <T>(more: Additions, send: () => Promise<T>) => {
    additions = more;
    return send();
  };
  const remove = () => client.send(new DeleteObjectCommand(OBJECT));

  before(async () => {
    cluster = await LocalCluster.start({ masters: 1, workers: 1 });
    proxy = await S3Proxy.start(cluster);
    client = proxy.connect();
    client.middlewareStack.add(
      (next) => (call) => {
        const { headers = {}, query = {} } = call.request as Additions; // an HTTP request
        Object.assign(headers, additions.headers);
        Object.assign(query, additions.query);
        additions = {};
        return next(call);
      },
      { step: "build" },
    );
    await client.send(new CreateBucketCommand({ Bucket: OBJECT.Bucket }));
  });
  after(async () => {
    await proxy?.stop();
    client?.destroy();
    await cluster?.stop();
  });

  const refused: Record<string, readonly [code: string, send: () => Promise<unknown>]> = {
    "a new annotation": [
      "NotImplemented",
      () => client.send(new PutObjectAnnotationCommand({ ...NOTE, AnnotationPayload: "x" })),
    ],
    "the removal of an annotation": [
      "NotImplemented",
      () => client.send(new DeleteObjectAnnotationCommand(NOTE)),
    ],
    "the read of an annotation": [
      "NotImplemented",
      () => client.send(new GetObjectAnnotationCommand(NOTE)),
    ],
    "the removal of an unknown part of an object": [
      "NotImplemented",
      () => adding({ query: { novelty: "" } }, remove),
    ],
    "an append": [
      "NotImplemented",
      () => client.send(new PutObjectCommand({ ...OBJECT, Body: "x", WriteOffsetBytes: 3 })),
    ],
    "a resumed upload": [
      "NotImplemented",
      () => adding({ headers: { "content-range": "bytes 3-3/4" } }, () => put("x")),
    ],
    "a part without the id of its upload": [
      "NoSuchUpload",
      () =>
        client.send(
          new UploadPartCommand({ ...OBJECT, UploadId: undefined, PartNumber: 1, Body: "x" }),
        ),
    ],
    "an abort without the id of its upload": [
      "NoSuchUpload",
      () => client.send(new AbortMultipartUploadCommand({ ...OBJECT, UploadId: undefined })),
    ],
    "a part without upload and number": [
      "InvalidArgument",
      () => client.send(new UploadPartCommand({ ...NO_PART, Body: "x" })),
    ],
    "a copied part without upload, number and source": [
      "InvalidArgument",
      () => client.send(new UploadPartCopyCommand({ ...NO_PART, CopySource: undefined })),
    ],
    "a copy without a source": [
      "InvalidArgument",
      () => client.send(new CopyObjectCommand({ ...OBJECT, CopySource: undefined })),
    ],
    "an append by its query": [
      "NotImplemented",
      () => adding({ query: { "x-amz-write-offset-bytes": "3" } }, () => put("x")),
    ],
    "a removal of another size by its query": [
      "PreconditionFailed",
      () => adding({ query: { "x-amz-if-match-size": "9" } }, remove),
    ],
    "metadata that no header can hold": [
      "InvalidArgument",
      () => adding({ query: { "x-amz-meta-a": "1\n2" } }, () => put("x")),
    ],
    "metadata whose name no header can have": [
      "InvalidArgument",
      () => adding({ query: { "x-amz-meta-a b": "1" } }, () => put("x")),
    ],
    "a write with If-Unmodified-Since": [
      "NotImplemented",
      () => adding({ headers: { "if-unmodified-since": LONG_AGO } }, () => put("x")),
    ],
    "a removal with If-None-Match": [
      "NotImplemented",
      () => adding({ headers: { "if-none-match": "*" } }, remove),
    ],
    "the removal of a part": ["NoSuchUpload", () => adding({ query: { partNumber: "1" } }, remove)],
    "a rename without its parameter": [
      "NotImplemented",
      () => adding({ headers: { "x-amz-rename-source": "photos/b" } }, () => put("")),
    ],
    "a removal of an older object": [
      "PreconditionFailed",
      () => adding({ headers: { "if-unmodified-since": LONG_AGO } }, remove),
    ],
  };
  for (const [what, [name, send]] of Object.entries(refused))
    test(`${what} is refused, and the object stays`, async () => {
      await put("old");
      await assert.rejects(send(), { name });
      assert.equal(await read(), "old");
    });

  test("a copy whose source is in the query, as in a presigned URL, is a copy", async () => {
    await client.send(new PutObjectCommand({ ...OBJECT, Key: "b", Body: "source" }));
    await adding({ query: { "x-amz-copy-source": "photos/b" } }, () => put(""));
    assert.equal(await read(), "source");
  });

  test("metadata in the query counts, and the checksum of no bytes there does not", async () => {
    const query = { "X-Amz-Meta-Place": "Köln", "x-amz-checksum-crc32": "AAAAAA==" };
    await adding({ query }, () => put("new"));
    const { Metadata, Body } = await client.send(new GetObjectCommand(OBJECT));
    assert.equal(await Body?.transformToString(), "new");
    assert.deepEqual(Object.keys(Metadata ?? {}), ["place"]);
  });

  test("a resumed download gets all of an object that was replaced", async () => {
    const resume = (version: string) =>
      adding({ headers: { "if-range": version } }, () => read({ Range: "bytes=1-" }));
    const { ETag = "" } = await put("old");
    const { LastModified, Body } = await client.send(new GetObjectCommand(OBJECT));
    await Body?.transformToString();
    assert.equal(await resume(ETag), "ld");
    assert.equal(await resume(LastModified?.toUTCString() ?? ""), "ld");
    await put("new");
    assert.equal(await resume(ETag), "new");
    assert.equal(await resume(LONG_AGO), "new");
  });
});
