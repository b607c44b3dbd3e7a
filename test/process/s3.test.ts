/**
 * The S3 API with real processes: the AWS SDK writes and reads through the process `proxy`, and
 * other clients of the cluster see the same files.
 * @module
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { Readable } from "node:stream";
import { after, before, describe, test } from "node:test";
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CopyObjectCommand,
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  DeleteBucketCommand,
  DeleteObjectCommand,
  DeleteObjectsCommand,
  GetObjectCommand,
  GetObjectRetentionCommand,
  ListMultipartUploadsCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  PutObjectLegalHoldCommand,
  PutObjectLockConfigurationCommand,
  S3Client,
  type S3ServiceException,
  UploadPartCommand,
} from "@aws-sdk/client-s3";
import { FileSystem } from "../../src/client/file_system.ts";
import type { FileOutStream } from "../../src/client/write/file_out_stream.ts";
import { encodeAttributes } from "../../src/front_ends/s3/attributes.ts";
import { ALGORITHMS } from "../../src/front_ends/s3/checksums/digests.ts";
import { Objects } from "../../src/front_ends/s3/objects.ts";
import { Uploads, type WantedPart } from "../../src/front_ends/s3/uploads.ts";
import { LocalCluster } from "./local_cluster.ts";
import { S3Proxy } from "./s3_proxy.ts";

const PART_BYTES = 5 * 1024 * 1024;
const Bucket = "photos";

describe("the S3 API", () => {
  let cluster: LocalCluster;
  let files: FileSystem;
  let proxy: S3Proxy;
  let client: S3Client;

  const clientOf = (accessKeyId: string, secretAccessKey: string) =>
    new S3Client({
      endpoint: proxy.endpoint,
      region: "us-east-1",
      forcePathStyle: true,
      credentials: { accessKeyId, secretAccessKey },
    });
  const contentOf = async (Key: string, Range?: string) => {
    const range = Range === undefined ? {} : { Range };
    const { Body } = await client.send(new GetObjectCommand({ Bucket, Key, ...range }));
    return Buffer.from((await Body?.transformToByteArray()) ?? []);
  };
  const keys = async () => {
    const { Contents = [] } = await client.send(new ListObjectsV2Command({ Bucket }));
    return Contents.map(({ Key }) => Key);
  };
  /** Names of unfinished uploads, and of what they have left. */
  const hidden = async () => {
    const names: string[] = [];
    for await (const { name } of files.listStatus(`/${Bucket}`))
      if (name.startsWith(".")) names.push(name);
    return names;
  };

  before(async () => {
    cluster = await LocalCluster.start({ masters: 1, workers: 1 });
    files = await FileSystem.connect({ masters: cluster.masters });
    proxy = await S3Proxy.start(cluster);
    client = clientOf(cluster.user, proxy.secret);
    await client.send(new CreateBucketCommand({ Bucket }));
  });
  after(async () => {
    await proxy?.stop();
    client?.destroy();
    await files?.close();
    await cluster?.stop();
  });

  test("objects are files, and files are objects", async () => {
    await client.send(
      new PutObjectCommand({ Bucket, Key: "2024/a.txt", Body: "hello", ContentType: "text/plain" }),
    );
    assert.equal(Buffer.from(await files.readFile("/photos/2024/a.txt")).toString(), "hello");
    await files.writeFile("/photos/2024-b", "from elsewhere");
    assert.equal((await contentOf("2024-b")).toString(), "from elsewhere");
    assert.equal((await contentOf("2024-b", "bytes=5-8")).toString(), "else");
    assert.deepEqual(await keys(), ["2024-b", "2024/a.txt"]);
    const both = [{ Key: "2024-b" }, { Key: "2024/a.txt" }];
    await client.send(new DeleteObjectsCommand({ Bucket, Delete: { Objects: both } }));
    assert.equal(await files.exists("/photos/2024"), false, "it went with its last object");
  });

  test("a directory with any name is a bucket, which clients may create again", async () => {
    const odd = { Bucket: "My_Data" };
    const create = () => client.send(new CreateBucketCommand(odd));
    await assert.rejects(create(), { name: "InvalidBucketName" });
    await files.createDirectory("/My_Data");
    await assert.rejects(create(), { name: "BucketAlreadyOwnedByYou" });
    await client.send(new PutObjectCommand({ ...odd, Key: "a", Body: "x" }));
    await files.delete("/My_Data", { isRecursive: true });
  });

  test("a default time to live is that of objects, not of their directories", async () => {
    const folder = `/${Bucket}/logs`;
    const ttl = ["ttl=7d", "ttl.action=DELETE"].map((one) => `alluxio.user.file.create.${one}`);
    const words = ttl.flatMap((one) => ["--property", one]);
    const { exit, stderr } = await cluster.cli("fsadmin", "pathConf", "add", ...words, folder);
    assert.equal(exit, 0, stderr);
    let number = 0;
    const ttlOf = async (path: string) => (await files.getStatus(path)).ttlMs;
    // Clients learn of new defaults after some seconds.
    await cluster.until("the default is known", async () => {
      number += 1;
      const Key = `logs/${number}/app.log`;
      await client.send(new PutObjectCommand({ Bucket, Key, Body: "line" }));
      return (await ttlOf(`/${Bucket}/${Key}`)) === 7 * 24 * 3_600_000;
    });
    assert.deepEqual([await ttlOf(`${folder}/${number}`), await ttlOf(folder)], [-1, -1]);
    await files.delete(folder, { isRecursive: true });
  });

  test("a bucket whose objects ended by themselves can be removed", async () => {
    const other = { Bucket: "ended" };
    await client.send(new CreateBucketCommand(other));
    for (const Key of ["a/b/old", "a/c/old", "a/c/new"])
      await client.send(new PutObjectCommand({ ...other, Key, Body: "x" }));
    for (const path of ["b/old", "c/old"]) await files.delete(`/ended/a/${path}`);
    await assert.rejects(client.send(new DeleteBucketCommand(other)), { name: "BucketNotEmpty" });
    assert.equal(await files.exists("/ended/a/c/new"), true);
    await files.delete("/ended/a/c/new");
    await client.send(new DeleteBucketCommand(other));
    assert.equal(await files.exists("/ended"), false);
  });

  test("an upload in parts becomes one object, and can be copied", async () => {
    const Key = "large";
    const { UploadId } = await client.send(new CreateMultipartUploadCommand({ Bucket, Key }));
    const content = Buffer.alloc(PART_BYTES + 1000, "0123456789abcdef-");
    const pieces = [content.subarray(0, PART_BYTES), content.subarray(PART_BYTES)];
    const Parts = await Promise.all(
      pieces.map(async (Body, at) => {
        const part = { Bucket, Key, UploadId, PartNumber: at + 1 };
        const { ETag } = await client.send(new UploadPartCommand({ ...part, Body }));
        return { ETag, PartNumber: at + 1 };
      }),
    );
    assert.deepEqual(await keys(), [], "it is not there before its end");
    const sum = ALGORITHMS.CRC64NVME.open();
    sum.update(content);
    const ChecksumCRC64NVME = sum.digest().toString("base64");
    const whole = { Bucket, Key, UploadId, MultipartUpload: { Parts }, ChecksumCRC64NVME };
    const { ETag } = await client.send(new CompleteMultipartUploadCommand(whole));
    assert.match(ETag ?? "", /-2"$/);
    const again = await client.send(new CompleteMultipartUploadCommand(whole));
    assert.equal(again.ETag, ETag, "a client that lost the answer gets it again");
    await client.send(new CopyObjectCommand({ Bucket, Key: "b/copy", CopySource: "photos/large" }));
    assert.ok(content.equals(await contentOf("b/copy")));
  });

  test("uploads can be given up while they are listed page by page", async () => {
    for (const Key of ["u1", "u2", "u2", "u3"])
      await client.send(new CreateMultipartUploadCommand({ Bucket, Key }));
    const found: string[] = [];
    let marker: { KeyMarker?: string | undefined; UploadIdMarker?: string | undefined } = {};
    for (let isTruncated = true; isTruncated;) {
      const page = await client.send(
        new ListMultipartUploadsCommand({ Bucket, MaxUploads: 1, ...marker }),
      );
      for (const { Key = "", UploadId } of page.Uploads ?? []) {
        found.push(Key);
        await client.send(new AbortMultipartUploadCommand({ Bucket, Key, UploadId }));
      }
      marker = { KeyMarker: page.NextKeyMarker, UploadIdMarker: page.NextUploadIdMarker };
      isTruncated = page.IsTruncated === true;
    }
    assert.deepEqual(found, ["u1", "u2", "u2", "u3"]);
  });

  /** Ends an upload as a gateway does that dies when the object has its name. */
  const endAndDie = async (upload: { Key: string; UploadId: string }, part: WantedPart) => {
    const died = new Error("the gateway died");
    const dying = new Proxy(files, {
      get: (_, name: keyof FileSystem) => {
        if (name === "delete") return () => Promise.reject(died);
        const value: unknown = files[name];
        return typeof value === "function" ? value.bind(files) : value;
      },
    });
    const user = { user: cluster.user, overridesLocks: false, nowMs: Date.now };
    const uploads = new Uploads(new Objects(dying, user), Date.now);
    const join = await uploads.prepare(
      Bucket,
      await uploads.get(Bucket, upload.Key, upload.UploadId),
      {
        ...{ parts: [part], condition: { kind: "none" }, check: () => {} },
        ...{ wantedChecksum: null, wantedLengthBytes: null, signal: new AbortController().signal },
      },
    );
    await assert.rejects(join(), died);
  };

  test("the end of an upload is repeated at a gateway after the first one has died", async () => {
    for (const [Key, isReplaced] of [
      ["ended", false],
      ["replaced", true],
    ] as const) {
      const { UploadId = "" } = await client.send(
        new CreateMultipartUploadCommand({ Bucket, Key }),
      );
      const part = { Bucket, Key, UploadId, PartNumber: 1 };
      const { ETag = "" } = await client.send(new UploadPartCommand({ ...part, Body: "parts" }));
      await endAndDie(part, { number: 1, etag: ETag });
      if (isReplaced) await client.send(new PutObjectCommand({ Bucket, Key, Body: "newer" }));
      const MultipartUpload = { Parts: [{ ETag, PartNumber: 1 }] };
      const end = { Bucket, Key, UploadId, MultipartUpload };
      const again = client.send(
        new CompleteMultipartUploadCommand(isReplaced ? end : { ...end, IfNoneMatch: "*" }),
      );
      if (isReplaced) await assert.rejects(again, { name: "NoSuchUpload" });
      else assert.match((await again).ETag ?? "", /-1"$/);
      assert.equal((await contentOf(Key)).toString(), isReplaced ? "newer" : "parts");
      assert.deepEqual(await hidden(), []);
      await client.send(new DeleteObjectCommand({ Bucket, Key }));
    }
  });

  test("an object that a gateway was writing when it died is in nobody's way", async () => {
    const leave = async (path: string, uploadId?: string) => {
      const xattr = encodeAttributes({ etag: "of the dead", ...(uploadId && { uploadId }) });
      const out = await files.createFile(path, { xattr });
      left.push(out);
      return out.status.ufsPath.replace("file://", "");
    };
    const left: FileOutStream[] = [];
    await leave(`/${Bucket}/first`);
    await client.send(new PutObjectCommand({ Bucket, Key: "first", Body: "x", IfNoneMatch: "*" }));

    writeFileSync(await leave(`/${Bucket}/stored`), "its bytes came into the store");
    await client.send(new DeleteObjectCommand({ Bucket, Key: "stored" }));
    assert.equal((await keys()).includes("stored"), false);

    const Key = "parts";
    const { UploadId } = await client.send(new CreateMultipartUploadCommand({ Bucket, Key }));
    const part = { Bucket, Key, UploadId, PartNumber: 1 };
    const { ETag } = await client.send(new UploadPartCommand({ ...part, Body: "joined" }));
    await leave(`/${Bucket}/${Key}`, UploadId);
    const MultipartUpload = { Parts: [{ ETag, PartNumber: 1 }] };
    await client.send(
      new CompleteMultipartUploadCommand({ Bucket, Key, UploadId, MultipartUpload }),
    );
    assert.equal((await contentOf(Key)).toString(), "joined");

    const other = { Bucket: "interrupted" };
    await client.send(new CreateBucketCommand(other));
    await client.send(new PutObjectCommand({ ...other, Key: "deep/one", Body: "x" }));
    await leave("/interrupted/one");
    await leave("/interrupted/deep/.rockpool-s3-1");
    const prefixes = async () =>
      (await client.send(new ListObjectsV2Command({ ...other, Delimiter: "/" }))).CommonPrefixes;
    for (const at of [2, 3, 4, 5]) await leave(`/interrupted/deep/.rockpool-s3-${at}`);
    assert.deepEqual(await prefixes(), [{ Prefix: "deep/" }]);
    await client.send(new DeleteObjectCommand({ ...other, Key: "deep/one" }));
    assert.equal(await prefixes(), undefined);
    await client.send(new DeleteBucketCommand(other));
    for (const out of left) out.destroy();
    const written = ["first", Key].map((one) => ({ Key: one }));
    await client.send(new DeleteObjectsCommand({ Bucket, Delete: { Objects: written } }));
  });

  test("an object cannot be below another one", async () => {
    await client.send(new PutObjectCommand({ Bucket, Key: "file", Body: "x" }));
    for (const Key of ["file/below", "file/far/below"])
      await assert.rejects(client.send(new PutObjectCommand({ Bucket, Key, Body: "x" })), {
        name: "ObjectParentIsFile",
      });
    await client.send(new DeleteObjectCommand({ Bucket, Key: "file" }));
  });

  test("an upload that breaks off, or has wrong bytes, leaves the old object and nothing else", async () => {
    await client.send(new PutObjectCommand({ Bucket, Key: "kept", Body: "old" }));
    const before = await keys();
    await assert.rejects(
      client.send(
        new PutObjectCommand({
          Bucket,
          Key: "kept",
          Body: "new",
          ContentMD5: "XrY7u+Ae7tCTyyK7j1rNww==",
        }),
      ),
      { name: "BadDigest" },
    );
    const { UploadId } = await client.send(
      new CreateMultipartUploadCommand({ Bucket, Key: "given up" }),
    );
    await client.send(new AbortMultipartUploadCommand({ Bucket, Key: "given up", UploadId }));
    assert.equal((await contentOf("kept")).toString(), "old");
    assert.deepEqual(await keys(), before);
    assert.deepEqual(await hidden(), []);
  });

  test("one of many writers wins with If-None-Match: *", async () => {
    const writes = Array.from({ length: 8 }, (_, at) =>
      client.send(new PutObjectCommand({ Bucket, Key: "once", Body: `${at}`, IfNoneMatch: "*" })),
    );
    const results = await Promise.allSettled(writes);
    assert.equal(results.filter(({ status }) => status === "fulfilled").length, 1);
    for (const result of results)
      if (result.status === "rejected") assert.equal(result.reason.name, "PreconditionFailed");
    assert.deepEqual(await hidden(), []);
  });

  test("gateways that write and remove the same keys at once refuse nobody", async () => {
    const writeType = "CACHE_THROUGH";
    const connect = () => FileSystem.connect({ masters: cluster.masters, writeType });
    const clients = await Promise.all([connect(), connect()]);
    const user = { user: cluster.user, overridesLocks: false, nowMs: Date.now };
    const gateways = clients.map((one) => new Objects(one, user));
    const put = (gateway: Objects, key: string, text: string) =>
      gateway.put(Bucket, key, {
        ...{ source: Readable.from([Buffer.from(text)]), attributes: () => ({}) },
        ...{ condition: { kind: "none" }, signal: new AbortController().signal },
      });
    const works = gateways.flatMap((gateway) =>
      ["at-once", "deep/at-once"].flatMap((key) => [
        ...[1, 2, 3].map((writer) => async () => {
          for (let at = 0; at < 8; at++) await put(gateway, key, `${writer} ${at}`);
        }),
        async () => {
          for (let at = 0; at < 8; at++) await gateway.remove(Bucket, key, () => {});
        },
      ]),
    );
    await Promise.all(works.map((work) => work()));
    await Promise.all(gateways.map((gateway, at) => put(gateway, "at-once", `last ${at}`)));
    const text = (await contentOf("at-once")).toString();
    assert.match(text, /^last/);
    const { ufsPath } = await files.getStatus(`/${Bucket}/at-once`);
    assert.equal(readFileSync(ufsPath.replace("file://", ""), "utf8"), text);
    assert.deepEqual(await hidden(), []);
    const written = ["at-once", "deep/at-once"].map((Key) => ({ Key }));
    await client.send(new DeleteObjectsCommand({ Bucket, Delete: { Objects: written } }));
    for (const one of clients) await one.close();
  });

  test("writers of one key replace a file that only the under store had", async () => {
    const Key = "unlisted";
    await keys();
    const place = `${(await files.getStatus(`/${Bucket}`)).ufsPath.replace("file://", "")}/${Key}`;
    writeFileSync(place, "of others");
    const bodies = Array.from({ length: 8 }, (_, at) => `${at}`.repeat(100_000));
    const put = (Body: string) => client.send(new PutObjectCommand({ Bucket, Key, Body }));
    await Promise.all(bodies.map(put));
    const text = (await contentOf(Key)).toString();
    assert.ok(bodies.includes(text));
    assert.equal(readFileSync(place, "utf8"), text);
    assert.deepEqual(await hidden(), []);
    await client.send(new DeleteObjectCommand({ Bucket, Key }));
  });

  test("conditions hold for who replaces and who removes", async () => {
    const Key = "contested";
    const { ETag } = await client.send(new PutObjectCommand({ Bucket, Key, Body: "first" }));
    const puts = Array.from({ length: 6 }, (_, at) =>
      client.send(new PutObjectCommand({ Bucket, Key, Body: `new ${at}`, IfMatch: ETag })),
    );
    const results = await Promise.allSettled(puts);
    assert.equal(results.filter(({ status }) => status === "fulfilled").length, 1);
    for (const result of results)
      if (result.status === "rejected") assert.equal(result.reason.name, "PreconditionFailed");
    const remove = async (condition: object) => {
      const Delete = { Objects: [{ Key, ...condition }] };
      const { Errors = [] } = await client.send(new DeleteObjectsCommand({ Bucket, Delete }));
      return Errors.map(({ Code }) => Code);
    };
    assert.deepEqual(await remove({ ETag }), ["PreconditionFailed"]);
    assert.deepEqual(await remove({ VersionId: "another" }), ["InvalidArgument"]);
    assert.match((await contentOf(Key)).toString(), /^new/);
    assert.deepEqual(await remove({ VersionId: "null" }), []);
    assert.equal(await files.exists(`/photos/${Key}`), false);
    const marker = { Bucket, Key: "marker/", IfNoneMatch: "*" };
    const marks = [1, 2, 3].map(() => client.send(new PutObjectCommand(marker)));
    const made = await Promise.allSettled(marks);
    assert.equal(made.filter(({ status }) => status === "fulfilled").length, 1);
    await client.send(new DeleteObjectCommand({ Bucket, Key: "marker/" }));
  });

  describe("what others wrote into the under store over an object", () => {
    const Key = "rewritten";
    const CopySource = `${Bucket}/${Key}`;
    /** Makes a request with the ETag from before. @returns the name of its error, if any */
    const outcomeOf = async (request: (etag: string) => Promise<unknown>) => {
      const { ETag = "" } = await client.send(new PutObjectCommand({ Bucket, Key, Body: "old" }));
      const local = (await files.getStatus(`/${CopySource}`)).ufsPath.replace("file://", "");
      writeFileSync(local, "theirs");
      const outcome = await request(ETag).then(
        () => null,
        (error: Error) => error.name,
      );
      assert.equal(readFileSync(local, "utf8"), "theirs");
      await files.getStatus(`/${CopySource}`, { syncIntervalMs: 0 });
      assert.equal(Buffer.from(await files.readFile(`/${CopySource}`)).toString(), "theirs");
      return outcome;
    };
    after(() => client.send(new DeleteObjectCommand({ Bucket, Key })));

    test("fails the condition of a write", async () => {
      const put = (IfMatch: string) =>
        client.send(new PutObjectCommand({ Bucket, Key, Body: "new", IfMatch }));
      assert.equal(await outcomeOf(put), "PreconditionFailed");
    });

    test("fails the condition of a deletion", async () => {
      const remove = (IfMatch: string) =>
        client.send(new DeleteObjectCommand({ Bucket, Key, IfMatch }));
      assert.equal(await outcomeOf(remove), "PreconditionFailed");
      const removeMany = (ETag: string) =>
        client.send(new DeleteObjectsCommand({ Bucket, Delete: { Objects: [{ Key, ETag }] } }));
      await outcomeOf(removeMany);
    });

    test("fails a write or deletion once, if the old version was just read", async () => {
      const afterRead = (change: () => Promise<unknown>) => async () => {
        const { Body } = await client.send(new GetObjectCommand({ Bucket, Key }));
        assert.equal(await Body?.transformToString(), "old");
        await change();
      };
      const put = () => client.send(new PutObjectCommand({ Bucket, Key, Body: "new" }));
      const remove = () => client.send(new DeleteObjectCommand({ Bucket, Key }));
      for (const change of [put, remove])
        assert.equal(await outcomeOf(afterRead(change)), "PreconditionFailed");
    });

    test("stays when the object is copied onto itself to change its metadata", async () => {
      const copy = new CopyObjectCommand({ Bucket, Key, CopySource, MetadataDirective: "REPLACE" });
      assert.equal(await outcomeOf(() => client.send(copy)), null);
    });
  });

  test("a locked object can be neither removed nor replaced", async () => {
    const locked = { Bucket: "kept-for-years", Key: "a" };
    const at = { Bucket: locked.Bucket };
    await client.send(new CreateBucketCommand({ ...at, ObjectLockEnabledForBucket: true }));
    const free = { ...at, Key: "free" };
    const puts = Array.from({ length: 24 }, () => new PutObjectCommand({ ...free, Body: "x" }));
    await Promise.all(puts.map((put) => client.send(put))); // one after the other replaces it
    await client.send(new DeleteObjectCommand(free));
    const Rule = { DefaultRetention: { Mode: "GOVERNANCE", Days: 1 } } as const;
    const ObjectLockConfiguration = { ObjectLockEnabled: "Enabled", Rule } as const;
    await client.send(new PutObjectLockConfigurationCommand({ ...at, ObjectLockConfiguration }));
    await client.send(new PutObjectCommand({ ...locked, Body: "old" }));
    const { Retention } = await client.send(new GetObjectRetentionCommand(locked));
    assert.equal(Retention?.Mode, "GOVERNANCE");
    const refused = { name: "AccessDenied", message: /object lock/ };
    await assert.rejects(client.send(new DeleteObjectCommand(locked)), refused);
    await assert.rejects(client.send(new PutObjectCommand({ ...locked, Body: "new" })), refused);
    const path = "/kept-for-years/a";
    for (const change of [
      () => files.delete(path),
      () => files.appendFile(path, "more"),
      () => files.writeFile(path, "new", { isOverwrite: true }),
      () => files.writeFile(path, "new", { isOverwrite: true, isStaged: true }),
      () => files.writeFile(path, "new", { isRewrite: true }),
    ])
      await assert.rejects(change(), { status: "PERMISSION_DENIED", message: /object lock/ });
    assert.equal(Buffer.from(await files.readFile(path)).toString(), "old");
    const owner = { BypassGovernanceRetention: true };
    const hold = (Status: "ON" | "OFF") =>
      client.send(new PutObjectLegalHoldCommand({ ...locked, LegalHold: { Status } }));
    await hold("ON");
    const removal = new DeleteObjectCommand({ ...locked, ...owner });
    await assert.rejects(client.send(removal), refused);
    await hold("OFF");
    await client.send(removal);
    await client.send(new DeleteBucketCommand(at));
  });

  test("requests without a valid signature are refused, and secrets are in no log", async () => {
    const answer = await fetch(`${proxy.endpoint}/photos/kept`);
    assert.equal(answer.status, 403);
    const wrong = clientOf(cluster.user, "not the secret");
    const read = new GetObjectCommand({ Bucket, Key: "kept" });
    await assert.rejects(wrong.send(read), { name: "SignatureDoesNotMatch" });
    await assert.rejects(clientOf("nobody", "x").send(read), { name: "InvalidAccessKeyId" });
    wrong.destroy();
    assert.ok(!proxy.log.includes(proxy.secret), proxy.log);
  });

  test("a client that vanishes in the middle of an upload leaves nothing", async () => {
    const Body = new Readable({ read() {} });
    Body.push(Buffer.alloc(2_000_000));
    const { ufsPath } = await files.getStatus("/photos");
    const isStaged = () =>
      readdirSync(ufsPath.replace("file://", "")).some((name) => name.includes(".lease-"));
    const gone = new AbortController();
    const upload = client.send(
      new PutObjectCommand({ Bucket, Key: "half", Body, ContentLength: 4_000_000 }),
      { abortSignal: gone.signal },
    );
    upload.catch(() => undefined);
    await cluster.until("the upload has begun", isStaged);
    gone.abort();
    await assert.rejects(upload, { name: "AbortError" });
    await cluster.until("its bytes are removed", () => !isStaged());
    assert.equal(await files.exists("/photos/half"), false);
  });

  test("an object for which a quota has no room is refused, once", async () => {
    await files.quotas.set({ path: "/photos" }, { filesMax: 1000 });
    const [{ bytes } = { bytes: -1 }] = (await files.quotas.at("/photos")).quotas;
    await files.quotas.set({ path: "/photos" }, { bytesMax: bytes + 10 });
    const put = (Body: string) => client.send(new PutObjectCommand({ Bucket, Key: "q", Body }));
    await put("12345");
    await assert.rejects(put("0123456789ab"), (error: S3ServiceException) => {
      assert.equal(error.name, "QuotaExceeded");
      assert.deepEqual([error.$metadata.httpStatusCode, error.$metadata.attempts], [403, 1]);
      return true;
    });
    assert.equal((await contentOf("q")).toString(), "12345");
    await files.quotas.set({ path: "/photos" }, { bytesMax: null, filesMax: null });
    await client.send(new DeleteObjectCommand({ Bucket, Key: "q" }));
  });

  test("a bucket with objects stays; an empty one is removed", async () => {
    await assert.rejects(client.send(new DeleteBucketCommand({ Bucket })), {
      name: "BucketNotEmpty",
    });
    const Objects = (await keys()).map((Key) => ({ Key }));
    await client.send(new DeleteObjectsCommand({ Bucket, Delete: { Objects } }));
    await client.send(new DeleteBucketCommand({ Bucket }));
    assert.equal(await files.exists("/photos"), false);
  });
});
