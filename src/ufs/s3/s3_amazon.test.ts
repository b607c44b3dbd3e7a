/** Documented behaviour of Amazon's store that the servers of test/services do not have. */
import assert from "node:assert/strict";
import { after, before, beforeEach, test } from "node:test";
import { FakeS3 } from "./s3_fixture.ts";
import { regionOfEndpoint } from "./s3_region.ts";
import { type S3UfsOptions, S3UnderFileSystem } from "./s3_ufs.ts";
import { PART_BYTES } from "./s3_upload.ts";

const s3 = new FakeS3();
before(() => s3.start());
after(() => s3.stop());
beforeEach(() => s3.reset());

const OWNED = { owner: "", group: "", mode: 0o600 };
const DENIED = { status: 403, code: "AccessDenied" };

const storeWith = (options: Partial<S3UfsOptions> = {}) =>
  new S3UnderFileSystem("/data", { ...s3.options, ...options });

async function write(store: S3UnderFileSystem, path: string, lengthBytes = 1) {
  const writer = await store.create(path, OWNED);
  await writer.write(new Uint8Array(lengthBytes));
  return writer.commit();
}

test("a policy for one prefix is enough to mount it, empty or not, and to write", async () => {
  s3.gate = ({ method }, url) => {
    const key = url.searchParams.get("prefix") ?? url.pathname.slice("/bucket/".length);
    const isHidden = method === "HEAD" && (!s3.objects.has(key) || key === "data/secret");
    return key.startsWith("data/") && !isHidden ? null : DENIED;
  };
  const store = storeWith();
  assert.equal((await store.status("/data"))?.isDirectory, true);
  await store.requireSafeChanges();
  await store.createDirectory("/data", OWNED);
  await write(store, "/data/d/f");
  assert.equal((await store.status("/data"))?.isDirectory, true);
  s3.put("data/secret", "x");
  await assert.rejects(store.status("/data/secret"), { status: "PERMISSION_DENIED" });
});

test("throttled requests do not use up the attempts of a write", async () => {
  const left = new Map([
    ["HEAD", 2],
    ["GET", 2],
    ["PUT", 4],
  ]);
  s3.gate = ({ method = "" }) => {
    const count = left.get(method) ?? 0;
    left.set(method, count - 1);
    return count > 0 ? { status: 503, code: "SlowDown" } : null;
  };
  assert.equal((await write(storeWith({ attemptsMax: 2 }), "/data/f")).lengthBytes, 1);
});

test("a directory bucket is refused for writing", async () => {
  s3.gate = (_, { searchParams }) =>
    searchParams.has("start-after") ? { status: 400, code: "InvalidRequest" } : null;
  await assert.rejects(storeWith().requireSafeChanges(), /directory bucket/);
});

test("the region that the store names is used from then on", async () => {
  s3.put("data/f", "x");
  for (const [status, code] of [
    [301, "PermanentRedirect"],
    [400, "AuthorizationHeaderMalformed"],
  ] as const) {
    s3.asked = [];
    s3.gate = ({ headers }) =>
      headers.authorization?.includes("/eu-west-1/") ? null : { status, code, region: "eu-west-1" };
    const store = storeWith();
    for (const _ of [1, 2]) assert.equal((await store.status("/data/f"))?.lengthBytes, 1);
    assert.equal(s3.asked.length, 3);
  }
});

test("regionOfEndpoint() knows the forms of Amazon's host names", () => {
  for (const [host, region] of [
    ["s3.eu-west-1.amazonaws.com", "eu-west-1"],
    ["s3-us-west-2.amazonaws.com", "us-west-2"],
    ["s3-fips.dualstack.us-gov-east-1.amazonaws.com", "us-gov-east-1"],
    ["bucket.vpce-1a2b.s3.cn-north-1.vpce.amazonaws.com.cn", "cn-north-1"],
    ["s3.amazonaws.com", null],
    ["my-store-1.example.com:9000", null],
  ])
    assert.equal(regionOfEndpoint(`https://${host}`), region);
});

test("every request accepts the charges, and every new object names the KMS key", async () => {
  s3.gate = ({ method, headers }, { searchParams }) => {
    const isNew =
      searchParams.has("uploads") || (method === "PUT" && !searchParams.has("uploadId"));
    const hasKey =
      headers["x-amz-server-side-encryption"] === "aws:kms" &&
      headers["x-amz-server-side-encryption-aws-kms-key-id"] === "alias/k";
    return headers.authorization?.includes("x-amz-request-payer") && hasKey === isNew
      ? null
      : DENIED;
  };
  const store = storeWith({ kmsKeyId: "alias/k", paysRequests: true });
  await write(store, "/data/small");
  await write(store, "/data/large", PART_BYTES + 1);
  await store.rename("/data/small", "/data/moved");
  assert.deepEqual([...s3.objects.keys()], ["data/large", "data/moved"]);
});

test("an upload that met a conflict is not completed again", async () => {
  let completions = 0;
  s3.gate = ({ method }, { searchParams }) => {
    if (method !== "POST" || !searchParams.has("uploadId")) return null;
    completions += 1;
    return { status: 409, code: "ConditionalRequestConflict" };
  };
  await assert.rejects(write(storeWith(), "/data/f", PART_BYTES + 1), { status: "ABORTED" });
  assert.deepEqual([completions, s3.unfinishedCount], [1, 0]);
});

test("requests to a custom domain do not name the bucket", async () => {
  const paths: string[] = [];
  s3.gate = (_, { pathname }) => {
    paths.push(pathname);
    return DENIED;
  };
  await assert.rejects(storeWith({ isBucketEndpoint: true }).status("/data/f"));
  assert.deepEqual(paths, ["/data/f", "/"]);
});
