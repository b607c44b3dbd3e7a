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
import { FakeS3 } from "./s3_fixture.ts";
import { S3UnderFileSystem } from "./s3_ufs.ts";

async function started(t: TestContext) {
  const s3 = new FakeS3();
  await s3.start();
  t.after(() => s3.stop());
  return { s3, store: new S3UnderFileSystem("/", s3.options) };
}

test("an object is stored without the headers that its bucket refuses", async (t) => {
  const { s3, store } = await started(t);
  const own = new Map([
    ["x-amz-tagging", "a=b"],
    ["x-amz-meta-name", "ü\n"],
    ["x-amz-meta-rockpool-former-etags", "another"],
    ["content-language", "a\r\nb"],
  ]);
  for (const [refused, wanted] of [
    ["none", ["a=b", "=?UTF-8?B?w7wK?="]],
    ["x-amz-tagging", ["=?UTF-8?B?w7wK?="]],
    ["x-amz-meta-name", []],
  ] as const) {
    let sent: unknown;
    s3.gate = ({ method, headers }) => {
      if (method === "PUT") sent = [...own.keys()].flatMap((name) => headers[name] ?? []);
      return refused in headers ? { status: 403, code: "AccessDenied" } : null;
    };
    const options = { key: "k", replaces: false, headers: { own, inherits: false } };
    await store.publish({ kind: "inline", bytes: Buffer.from("x") }, `/${refused}`, options);
    assert.deepEqual([sent, s3.objects.has(refused)], [wanted, true]);
  }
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
  await store.capabilities.headers?.setTags(version, new Map([["a", "b"]]));
  assert.deepEqual(methods, ["GET"]);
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

for (const isUsable of [true, false])
  test(`an inherited KMS key is ${isUsable ? "kept" : "given up with a warning if it is refused"}`, async (t) => {
    const { s3, store } = await started(t);
    const warn = t.mock.method(process, "emitWarning", () => {});
    const keyId = `${ENCRYPTION}-aws-kms-key-id`;
    const own = new Map([
      [ENCRYPTION, "aws:kms"],
      [keyId, "partner"],
      ["cache-control", "none"],
    ]);
    let sent: unknown;
    s3.gate = ({ method, headers }) => {
      if (method === "PUT") sent = [headers[keyId], headers["cache-control"]];
      return keyId in headers && !isUsable ? { status: 403, code: "AccessDenied" } : null;
    };
    const options = { key: "k", replaces: false, headers: { own, inherits: false } };
    await store.publish({ kind: "inline", bytes: Buffer.from("x") }, "/f", options);
    assert.deepEqual(sent, [isUsable ? "partner" : undefined, "none"]);
    const warnings = warn.mock.calls.filter((call) =>
      /KMS key partner/.test(`${call.arguments[0]}`),
    );
    assert.equal(warnings.length, isUsable ? 0 : 1);
  });
