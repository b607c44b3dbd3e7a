/**
 * The same seeded calls go to one bucket of MinIO directly, and to another through the S3 API.
 * Their answers and the buckets must agree, but for ETags, times and the driver's own metadata.
 * @module
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { after, before, describe, test } from "node:test";
import { type HeadObjectOutput, S3 } from "@aws-sdk/client-s3";
import * as fc from "fast-check";
import { FileSystem } from "../../src/client/file_system.ts";
import { S3Bucket } from "../../src/ufs/s3/s3_client.ts";
import { S3Copier } from "../../src/ufs/s3/s3_copy.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { S3Proxy } from "../process/s3_proxy.ts";
import { bucketOptions } from "./cold_data.ts";
import { canRunMinio, type Minio, mountOptionsFor, startMinio } from "./minio_server.ts";

const SEED = Number(process.env["ROCKPOOL_SEED"] ?? 1);
const CALLS = 100;
const KEYS = ["a.json", "b", "d/c ü+.txt", "d/e"];
const MiB = 1024 * 1024;

const described = fc.record(
  {
    ContentType: fc.constantFrom("application/json", "text/html; charset=utf-8"),
    ContentEncoding: fc.constantFrom("gzip", "br"),
    CacheControl: fc.constant("public, max-age=60"),
    ContentDisposition: fc.constant('attachment; filename="a b.txt"'),
    ContentLanguage: fc.constant("de"),
    Metadata: fc.constantFrom<Record<string, string>>({ team: "web" }, { a: "1, 2", "b-c": "{x}" }),
    Tagging: fc.constantFrom("keep=yes", "a%20b=c%2Bd&e="),
  },
  { requiredKeys: ["ContentType"] },
);
const directive = fc.constantFrom("COPY", "REPLACE");
const call = fc.record({
  kind: fc.constantFrom(
    "external",
    "external",
    "put",
    "parts",
    "copy",
    "copy",
    "get",
    "head",
    "tags",
    "tag",
    "untag",
    "delete",
  ),
  key: fc.constantFrom(...KEYS),
  source: fc.constantFrom(...KEYS),
  lengthBytes: fc.constantFrom(0, 10, 100_000, 2 * MiB),
  directives: fc.record({ MetadataDirective: directive, TaggingDirective: directive }),
  described,
});
type Call = typeof call extends fc.Arbitrary<infer T> ? T : never;
type Place = { readonly Bucket: string; readonly Key: string };

const SHOWN = /^(Content(Type|Encoding|Disposition|Language)|CacheControl|ExpiresString|TagCount)$/;

function headersOf(answer: HeadObjectOutput) {
  const meta = Object.entries(answer.Metadata ?? {}).filter(([name]) => !/^rockpool-/.test(name));
  const headers = Object.entries(answer).filter(([name, value]) => SHOWN.test(name) && value);
  return Object.fromEntries([...headers, ...meta]);
}

async function read(s3: S3, place: Place) {
  const answer = await s3.getObject(place);
  const bytes = (await answer.Body?.transformToByteArray()) ?? "";
  return [headersOf(answer), createHash("md5").update(bytes).digest("hex")] as const;
}

async function tagsOf(s3: S3, place: Place) {
  const { TagSet = [] } = await s3.getObjectTagging(place);
  return TagSet.map(({ Key, Value }) => `${Key}=${Value}`).sort();
}

async function send(s3: S3, place: Place, one: Call, Body: Buffer, CopySource: string) {
  switch (one.kind) {
    case "external":
    case "put":
      return void (await s3.putObject({ ...place, ...one.described, Body }));
    case "parts": {
      const { UploadId } = await s3.createMultipartUpload({ ...place, ...one.described });
      const { ETag } = await s3.uploadPart({ ...place, UploadId, PartNumber: 1, Body });
      const MultipartUpload = { Parts: [{ PartNumber: 1, ETag }] };
      return void (await s3.completeMultipartUpload({ ...place, UploadId, MultipartUpload }));
    }
    case "copy": {
      const { Tagging = "new=1", ...headers } = one.described;
      const tags = one.directives.TaggingDirective === "REPLACE" && { Tagging };
      return void (await s3.copyObject({
        ...place,
        ...headers,
        ...tags,
        ...one.directives,
        CopySource,
      }));
    }
    case "get":
      return read(s3, place);
    case "head":
      return headersOf(await s3.headObject(place));
    case "tags":
      return tagsOf(s3, place);
    case "tag":
      return void (await s3.putObjectTagging({
        ...place,
        Tagging: { TagSet: [{ Key: "bytes", Value: `${Body.length}` }] },
      }));
    case "untag":
      return void (await s3.deleteObjectTagging(place));
    case "delete":
      return void (await s3.deleteObject(place));
  }
}

const outcome = (work: Promise<unknown>) => work.catch((error: Error) => error.name);
const stateOf = async (s3: S3, place: Place) => [
  await outcome(read(s3, place)),
  await outcome(tagsOf(s3, place)),
];

for (const writeType of ["CACHE_THROUGH", "ASYNC_THROUGH"] as const)
  describe(`headers of objects with ${writeType}`, { skip: !canRunMinio() }, () => {
    const Bucket = "cached";
    let minio: Minio;
    let cluster: LocalCluster;
    let proxy: S3Proxy;
    let files: FileSystem;
    let through: S3;
    const stored = (Key: string) =>
      outcome(files.getStatus(`/cached/${Key}`, { awaitsPersist: true }));
    const inBucket = async (Key: string) => {
      await stored(Key);
      return [
        headersOf(await minio.client.headObject({ Bucket, Key })),
        await tagsOf(minio.client, { Bucket, Key }),
      ];
    };

    before(async () => {
      minio = await startMinio(Bucket);
      await minio.client.createBucket({ Bucket: "direct" });
      cluster = await LocalCluster.start({ masters: 1, workers: 2 });
      const mounted = await cluster.cli(
        "fs",
        "mount",
        ...mountOptionsFor(minio.endpoint),
        "/cached",
        "s3://cached/",
      );
      assert.equal(mounted.exit, 0, mounted.stderr);
      files = await FileSystem.connect({ masters: cluster.masters });
      proxy = await S3Proxy.start(cluster, `alluxio.proxy.s3.writetype=${writeType}`);
      const credentials = { accessKeyId: cluster.user, secretAccessKey: proxy.secret };
      through = new S3({
        endpoint: proxy.endpoint,
        region: "us-east-1",
        forcePathStyle: true,
        credentials,
      });
    });
    after(async () => {
      through?.destroy();
      await files?.close();
      await proxy?.stop();
      await cluster?.stop();
      await minio?.stop();
    });

    test(`answers and buckets are those of MinIO, with seed ${SEED}`, async () => {
      for (const [step, one] of (await fc.sample(call, { seed: SEED, numRuns: CALLS })).entries()) {
        const { kind, key: Key, source, lengthBytes } = one;
        // A sync knows an object by its ETag, so each external one has other bytes.
        const Body = Buffer.alloc(lengthBytes + Number(kind === "external"), step);
        const sendTo = (s3: S3, Bucket: string) =>
          outcome(send(s3, { Bucket, Key }, one, Body, `${Bucket}/${encodeURIComponent(source)}`));
        const answer = await sendTo(kind === "external" ? minio.client : through, Bucket);
        if (kind === "external")
          await files.getStatus(`/cached/${Key}`, { loadMetadata: "ALWAYS", accessBits: 4 });
        await stored(Key);
        const wanted = await sendTo(minio.client, "direct");
        const state = await stateOf(minio.client, { Bucket: "direct", Key });
        // Not always, since a read fills the caches.
        const shown = step % 2 === 0 ? await stateOf(through, { Bucket, Key }) : state;
        const at = `${step}: ${JSON.stringify(one)}`;
        assert.deepEqual(
          { at, answer, shown, bucket: await stateOf(minio.client, { Bucket, Key }) },
          { at, answer: wanted, shown: state, bucket: state },
        );
      }
    });

    test("edits and renames keep them, rewrites all but the encoding; other files get a type", async () => {
      const kept = [
        { ContentType: "a/b", ContentEncoding: "gzip", TagCount: 1, team: "web" },
        ["k=v"],
      ];
      const given = {
        ContentType: "a/b",
        ContentEncoding: "gzip",
        Tagging: "k=v",
        Metadata: { team: "web", md5chksum: "outdated", sha256: "outdated", gcsfuse_mtime: "1" },
      };
      for (const [at, s3] of [minio.client, through].entries())
        for (const lengthBytes of [0, 10, 9 * MiB]) {
          const Key = `edited/${at}-${lengthBytes}.html`;
          const [path, Body] = [`/cached/${Key}`, Buffer.alloc(lengthBytes)];
          await s3.putObject({ Bucket, Key, Body, ...given });
          await stored(Key);
          await files.appendFile(path, "more");
          assert.deepEqual(await inBucket(Key), kept, `append to ${Key}`);
          await files.rename(path, `${path}.css`);
          assert.deepEqual(await inBucket(`${Key}.css`), kept, `rename of ${Key}`);
          const shown = async () =>
            headersOf(await through.headObject({ Bucket, Key: `${Key}.css` }));
          assert.equal((await shown())["sha256"], undefined);
          await files.writeFile(`${path}.css`, Body, { isRewrite: true, writeType });
          await files.appendFile(`${path}.css`, "before the rewrite is stored");
          const named = { ContentType: "a/b", TagCount: 1, team: "web" };
          assert.deepEqual(await inBucket(`${Key}.css`), [named, ["k=v"]], `rewrite of ${Key}`);
          assert.deepEqual(await shown(), named, `rewrite of ${Key}`);
          await files.writeFile(`${path}.css`, Body, { isOverwrite: true, writeType });
          assert.deepEqual(await inBucket(`${Key}.css`), [{ ContentType: "text/css" }, []]);
          assert.equal(
            (await through.headObject({ Bucket, Key: `${Key}.css` })).ContentType,
            "text/css",
          );
        }
    });

    test("multipart objects with wide or many headers can be renamed", async () => {
      const disposition = 'attachment; filename="résumé.pdf"';
      const fields = {
        wide: { ContentDisposition: disposition },
        many: { Metadata: { a: "x".repeat(1950) } },
      };
      const bucket = new S3Bucket({
        ...bucketOptions(`http://127.0.0.1:${minio.port}`),
        bucket: Bucket,
      });
      for (const [name, given] of Object.entries(fields)) {
        const Key = `parts/${name}`;
        // The driver's client, since the SDK alone cannot sign such a header.
        const UploadId = await bucket.begin(Key, "", undefined, given);
        const part = { Bucket, Key, UploadId, PartNumber: 1 };
        const { ETag } = await minio.client.uploadPart({ ...part, Body: Buffer.alloc(6 * MiB) });
        await minio.client.completeMultipartUpload({
          ...part,
          MultipartUpload: { Parts: [{ ...part, ETag }] },
        });
        const before = await inBucket(Key);
        await files.rename(`/cached/${Key}`, `/cached/${Key}.whole`);
        assert.deepEqual(await inBucket(`${Key}.whole`), before, name);
        const original = (await bucket.head(`${Key}.whole`)) ?? assert.fail();
        await new S3Copier(bucket, 5 * MiB).copy(
          `${Key}.whole`,
          `${Key}.split`,
          original,
          "nothing",
        );
        assert.deepEqual(await inBucket(`${Key}.split`), before, name);
      }
    });

    test("tags that others set in the bucket show, also those of an upload", async () => {
      const object = { Bucket, Key: "scanned" };
      await through.putObject({ ...object, Body: "x", Tagging: "scan=pending" });
      await stored(object.Key);
      const Tagging = { TagSet: [{ Key: "scan", Value: "infected" }] };
      await minio.client.putObjectTagging({ ...object, Tagging });
      assert.deepEqual(await tagsOf(through, object), ["scan=infected"]);
      await minio.client.deleteObjectTagging(object);
      assert.deepEqual(await tagsOf(through, object), []);
    });

    test("headers that others replace show after a sync, although the ETag stays", async () => {
      const object = { Bucket, Key: "retyped" };
      const typeOf = async () => (await through.headObject(object)).ContentType;
      await minio.client.putObject({ ...object, Body: "x", ContentType: "a/old" });
      assert.equal(await typeOf(), "a/old");
      await cluster.until("the object has a later time, and shows its new type", async () => {
        await minio.client.putObject({ ...object, Body: "x", ContentType: "a/new" });
        await files.getStatus("/cached/retyped", { loadMetadata: "ALWAYS" });
        return (await typeOf()) === "a/new";
      });
    });

    test("copies of cached objects do not wait for a silent bucket, and new tags do", async (t) => {
      const [model, queued] = [
        { Bucket, Key: "silent/model" },
        { Bucket, Key: "silent/new" },
      ];
      await minio.client.putObject({ ...model, Body: "x", Tagging: "a=b", Metadata: { c: "d" } });
      const before = await stateOf(through, model);
      await through.putObject({ ...queued, Body: Buffer.alloc(2 * MiB) });
      await through.createBucket({ Bucket: "own" });
      const resume = minio.silence();
      t.after(resume);
      const copy = { Bucket: "own", Key: "model" };
      const Tagging = { TagSet: [{ Key: "e", Value: "f" }] };
      const tagged = through.putObjectTagging({ ...queued, Tagging }).then(() => "tagged");
      await through.copyObject({ ...copy, CopySource: "cached/silent/model" });
      assert.deepEqual(
        [await stateOf(through, model), await stateOf(through, copy)],
        [before, before],
      );
      assert.equal(await Promise.race([tagged, "waiting"]), "waiting");
      resume();
      await tagged;
      assert.deepEqual(await tagsOf(minio.client, queued), ["e=f"]);
    });

    // Not among the seeded calls, since MinIO's copies drop it.
    test("a copy keeps Expires", async () => {
      const Expires = new Date("2040-01-02T03:04:05Z");
      await minio.client.putObject({ Bucket, Key: "old", Body: "x", ContentType: "a/b", Expires });
      await through.copyObject({ Bucket, Key: "new", CopySource: "cached/old" });
      assert.deepEqual(await inBucket("new"), [
        { ContentType: "a/b", ExpiresString: Expires.toUTCString() },
        [],
      ]);
    });

    test("they cost no request, whichever client has cached the bytes", async () => {
      const keys = Array.from({ length: 40 }, (_, at) => `set/${at}`);
      for (const Key of keys)
        await minio.client.putObject({ Bucket, Key, Body: Key, Metadata: { name: Key } });
      await through.listObjectsV2({ Bucket, Prefix: "set/" });
      minio.requests.length = 0;
      for (const key of keys.slice(20)) await files.readFile(`/cached/${key}`);
      for (const Key of [...keys, ...keys])
        assert.equal((await read(through, { Bucket, Key }))[0]["name"], Key);
      const requests = minio.requests.filter((one) => one.includes("/set/"));
      assert.deepEqual(requests.sort(), keys.map((key) => `GET /cached/${key}`).sort());
    });
  });
