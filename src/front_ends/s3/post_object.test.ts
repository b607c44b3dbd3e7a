/** Forms through a gateway's port, up to the file that it creates. */
import assert from "node:assert/strict";
import { Writable } from "node:stream";
import { type TestContext, test } from "node:test";
import type { FileSystem } from "../../client/file_system.ts";
import type { CreateFileOptions } from "../../client/options.ts";
import { UserClients } from "../../client/user_clients.ts";
import { decodeAttributes } from "./attributes.ts";
import { FORMS, KEY, SIGNED_MS } from "./auth/presigned_fixture.ts";
import { signV2 } from "./auth/signature_v2.ts";
import { hashHere } from "./checksums/body_hashes.ts";
import { S3Gateway } from "./gateway.ts";

type Fields = Readonly<Record<string, string>>;

async function start(t: TestContext) {
  const created: (CreateFileOptions & { user: string; path: string; content: string })[] = [];
  const filesOf = (user: string): Partial<Record<keyof FileSystem, unknown>> => ({
    getStatus: async () => ({ isDirectory: true, xattr: new Map() }),
    createFile: async (path: string, options: CreateFileOptions) => {
      const file = { ...options, user, path, content: "" };
      const out = new Writable({
        write(bytes, _, done) {
          file.content += bytes;
          done();
        },
      });
      const publish = async (how: object) => void created.push({ ...file, ...how });
      return Object.assign(out, { status: { ttlMs: -1 }, dropOn() {}, publish });
    },
    close: async () => {},
  });
  const gateway = new S3Gateway({
    bindHost: "127.0.0.1",
    port: 0,
    domains: [],
    anonymousUser: "guest",
    serviceUser: "rockpool",
    checksPermissions: true,
    rules: () => ({ region: null, keyOf: (id) => (id === KEY.id ? KEY : null) }),
    clients: new UserClients(async (user) => filesOf(user) as unknown as FileSystem),
    hashLarge: hashHere,
    nowMs: () => SIGNED_MS,
    onEvent: () => {},
  });
  const port = await gateway.listen();
  t.after(() => gateway.close());
  function post(fields: Fields, content = "hello", bucket = "box") {
    const body = new FormData();
    for (const [name, value] of Object.entries(fields)) body.append(name, value);
    body.append("file", new Blob([content]), "$&.txt");
    return fetch(`http://127.0.0.1:${port}/${bucket}`, {
      method: "POST",
      body,
      redirect: "manual",
    });
  }
  return { post, created };
}

/** A form for the key `a` and 1 to 5 bytes. */
function signed(fields: Fields): Fields {
  const all = { bucket: "box", key: "a", ...fields };
  const matches = Object.entries(all).map(([name, value]) => ({ [name]: value }));
  const conditions = [...matches, ["content-length-range", 1, 5]];
  const policy = btoa(JSON.stringify({ expiration: new Date(SIGNED_MS), conditions }));
  return { ...all, AWSAccessKeyId: KEY.id, policy, signature: signV2(KEY, policy) };
}

test("boto3's forms of both versions write as the user who signed them", async (t) => {
  const { post, created } = await start(t);
  for (const fields of Object.values(FORMS)) {
    assert.equal((await post(fields)).status, 204);
    const { user, path, content, mode } = created.pop() ?? assert.fail();
    assert.deepEqual([user, path, content, mode], ["ann", "/box/up-$&.txt", "hello", undefined]);
  }
});

test("fields describe the object and choose the answer", async (t) => {
  const { post, created } = await start(t);
  const response = await post(
    signed({
      acl: "private",
      "Content-Type": "text/plain",
      "x-amz-meta-colour": "red",
      tagging: "<Tagging><TagSet><Tag><Key>a b</Key><Value>c+</Value></Tag></TagSet></Tagging>",
      success_action_status: "201",
    }),
  );
  assert.equal(response.status, 201);
  assert.match(await response.text(), /<PostResponse>.*<Key>a<\/Key>/);
  const { mode, xattr = new Map() } = created.pop() ?? assert.fail();
  const { headers, meta, tags } = decodeAttributes(xattr);
  assert.deepEqual(
    [mode, headers, meta, tags],
    [0o600, { "content-type": "text/plain" }, { colour: "red" }, { "a b": "c+" }],
  );
  const moved = await post(signed({ success_action_redirect: "https://app.example/done?n=1" }));
  assert.equal(moved.status, 303);
  assert.equal(
    moved.headers.get("location"),
    "https://app.example/done?n=1&bucket=box&key=a&etag=%225d41402abc4b2a76b9719d911017c592%22",
  );
});

test("a refused form writes nothing, and its sender learns why", async (t) => {
  const { post, created } = await start(t);
  const large = "x".repeat(4_000_000);
  for (const [code, fields, content, bucket] of [
    ["AccessDenied", { key: "a" }, large],
    ["AccessDenied", signed({}), "hello", "other"],
    ["SignatureDoesNotMatch", { ...FORMS.v2, policy: FORMS.v4.policy }],
    ["SignatureDoesNotMatch", { ...FORMS.v4, policy: FORMS.v2.policy }],
    ["EntityTooLarge", signed({}), large],
    ["EntityTooSmall", signed({}), ""],
    ["BadDigest", signed({ "x-amz-checksum-crc32": "AAAAAA==" })],
    ["InvalidArgument", signed({ "x-amz-meta-a b": "c" })],
    ["NotImplemented", signed({ "x-amz-server-side-encryption-customer-key": "a2V5" })],
  ] as const)
    assert.match(await (await post(fields, content, bucket)).text(), new RegExp(`<Code>${code}<`));
  assert.deepEqual(created, []);
});
