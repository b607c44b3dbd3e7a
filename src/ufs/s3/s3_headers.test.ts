import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { gzipSync } from "node:zlib";
import {
  ENCRYPTION,
  encodingIn,
  forNewContent,
  META,
  xattrOfEncoding,
} from "../../base/common/object_headers.ts";
import { HeaderCache } from "../../base/world/header_cache.ts";
import type { S3Bucket } from "./s3_client.ts";
import { FakeS3 } from "./s3_fixture.ts";
import { S3Headers } from "./s3_headers.ts";
import { S3UnderFileSystem } from "./s3_ufs.ts";

async function started(t: TestContext) {
  const s3 = new FakeS3();
  await s3.start();
  t.after(() => s3.stop());
  return { s3, store: new S3UnderFileSystem("/", s3.options) };
}

test("a write has all its metadata and tags, or fails", async (t) => {
  const { s3, store } = await started(t);
  const own = new Map([
    ["x-amz-tagging", "a=b"],
    ["x-amz-meta-name", "ü\n"],
    ["x-amz-meta-rockpool-former-etags", "another"],
    ["content-language", "a\r\nb"],
  ]);
  own.set("x-amz-meta-long", "x".repeat(1900));
  const options = { key: "k", replaces: false, headers: { own, inherits: false } };
  const publish = (path: string) =>
    store.publish({ kind: "inline", bytes: Buffer.from("x") }, path, options);
  let sent: unknown;
  s3.gate = ({ method, headers }) => {
    if (method === "PUT") sent = [...own.keys()].flatMap((name) => headers[name] ?? []);
    return null;
  };
  await publish("/whole");
  assert.deepEqual(sent, ["a=b", "=?UTF-8?B?w7wK?=", "x".repeat(1900)]);
  for (const refused of ["x-amz-tagging", "x-amz-meta-name"]) {
    s3.gate = ({ headers }) => (refused in headers ? { status: 403, code: "AccessDenied" } : null);
    await assert.rejects(publish("/f"), {
      status: "PERMISSION_DENIED",
      message: /PutObjectTagging/,
    });
  }
  assert.deepEqual([...s3.objects.keys()], ["whole"]);
});

test("tags are not sent to a server that would take them for the object's bytes", async (t) => {
  const { s3, store } = await started(t);
  s3.put("f", "bytes");
  const methods: unknown[] = [];
  s3.gate = ({ method }) => {
    methods.push(method);
    return null;
  };
  const version = { path: "/f", fingerprint: "", modifiedMs: 0 };
  const tagging = async () => store.capabilities.headers?.setTags(version, new Map([["a", "b"]]));
  await assert.rejects(tagging, /has no tags/);
  assert.deepEqual(methods, ["GET", "HEAD"]);
});

test("the tags that are known for an outage are the last ones that were set", async () => {
  const bucket = {
    traits: { hasTags: true },
    look: async () => ({ found: { ETag: "e" }, headers: { "x-amz-tagging-count": "1" } }),
    tags: async () => new Map([["scan", "pending"]]),
    putTags: async () => {},
  };
  const headers = new S3Headers(bucket as unknown as S3Bucket, new HeaderCache());
  const version = { path: "/f", fingerprint: "e", modifiedMs: 0 };
  await headers.fetch(version, true);
  await headers.setTags(version, new Map([["scan", "infected"]]));
  assert.equal(headers.known(version)?.get("x-amz-tagging"), "scan=infected");
});

test("a rename looks for a KMS key only where an ETag is not known to be a digest", async (t) => {
  const { s3, store } = await started(t);
  s3.removeMany = s3.removeVersions;
  s3.put("a/external", "theirs");
  const own = { kind: "inline", bytes: Buffer.from("ours") } as const;
  await store.publish(own, "/a/own", { key: "k", replaces: false });
  const looksOf = async (from: string, to: string) => {
    s3.asked = [];
    await store.rename(`/${from}`, `/${to}`, { isFirst: true });
    return ["external", "own"].map(
      (name) => s3.asked.filter((one) => one === `HEAD ${from}/${name}`).length,
    );
  };
  const [[external = 0, known = 0], again] = [await looksOf("a", "b"), await looksOf("b", "c")];
  assert.deepEqual([external - known, again], [1, [known, known]]);
});

const PROVENANCE = ["git-hash", "commit-sha1", "image-digest", "config_hash", "input-etag"];
const DIGESTS = ["sha256", "content-md5", "gcsfuse_mtime", "large_file_sha1", "s3cmd-attrs"];
const metadataOf = (names: readonly string[]) => new Map(names.map((name) => [META + name, "x"]));

test("an append keeps no digest under any name, and all other metadata", () => {
  const others = ["team", "hashtag", "x-amz-key-v2"];
  const headers = metadataOf([...others, ...PROVENANCE, ...DIGESTS, "csv-sha256", "sha256-sum"]);
  assert.deepEqual(forNewContent(headers, {}), metadataOf(others));
});

test("a rewrite keeps no digest under any name, and an encoding that its bytes show", () => {
  const others = ["team"];
  const headers = metadataOf([...others, ...PROVENANCE, ...DIGESTS, "model-sha256"]);
  headers.set("content-encoding", "gzip");
  const keptFor = (bytes: Uint8Array) => {
    const encoding = encodingIn(Object.fromEntries(xattrOfEncoding(bytes)));
    const kept = forNewContent(headers, { isRewrite: true, encoding });
    return [...kept.keys()].map((name) => name.replace(META, ""));
  };
  assert.deepEqual(keptFor(Buffer.from("plain")), others);
  assert.deepEqual(keptFor(gzipSync("packed")), [...others, "content-encoding"]);
});

for (const copyPartBytes of [100, 2])
  test(`a rename in parts of ${copyPartBytes} bytes keeps key and storage class, or fails`, async (t) => {
    const { s3 } = await started(t);
    const store = new S3UnderFileSystem("/", { ...s3.options, attemptsMax: 1, copyPartBytes });
    const keyId = `${ENCRYPTION}-aws-kms-key-id`;
    const notes = {
      [ENCRYPTION]: "aws:kms",
      [keyId]: "partner",
      "x-amz-storage-class": "STANDARD_IA",
    };
    s3.objects.set("f", { bytes: Buffer.from("bytes"), maker: undefined, notes });
    s3.gate = ({ headers }) => (keyId in headers ? { status: 403, code: "AccessDenied" } : null);
    await assert.rejects(store.rename("/f", "/g"), /kms:GenerateDataKey for its key partner/);
    assert.deepEqual(s3.texts, { f: "bytes" });
    const sent: unknown[] = [];
    s3.gate = ({ headers }) => {
      if (keyId in headers) sent.push(headers[keyId], headers["x-amz-storage-class"]);
      return null;
    };
    await store.rename("/f", "/g");
    assert.deepEqual(sent, ["partner", "STANDARD_IA"]);
  });
