/**
 * Under stores at Google, Alibaba Cloud, Tencent Cloud and Huawei Cloud: the contract of all under
 * stores, against servers that refuse what these stores refuse.
 */
import assert from "node:assert/strict";
import { createVerify, generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { gzipSync } from "node:zlib";
import { googleSigner } from "../google/google_signer.ts";
import { isolate } from "../identity_fixture.ts";
import { testUnderFileSystem } from "../under_file_system_contract.ts";
import { COS, googleDialect, OBS, OSS, type S3Dialect } from "./s3_dialect.ts";
import { S3UnderFileSystem } from "./s3_ufs.ts";
import { KEYS, TOKEN, type Vendor, VendorS3 } from "./vendor_fixture.ts";

const OWNER = { owner: "", group: "", mode: 0o600 };
const hmacKey = {
  kind: "hmac",
  accessKeyId: KEYS.accessKeyId,
  secret: KEYS.secretAccessKey,
} as const;
const DIALECTS: readonly S3Dialect[] = [googleDialect(googleSigner(hmacKey)), OSS, COS, OBS];
const servers = new Map<string, VendorS3>();

function serverOf(vendor: Vendor): VendorS3 {
  const server = servers.get(vendor) ?? new VendorS3(vendor);
  servers.set(vendor, server);
  return server;
}

function ufsOf(dialect: S3Dialect, credentials = KEYS, attemptsMax = 1): S3UnderFileSystem {
  const { endpoint } = serverOf(dialect.scheme);
  const options = { bucket: "bucket", region: "r", isPathStyle: true, attemptsMax };
  return new S3UnderFileSystem("/", { ...options, endpoint, credentials, dialect });
}

before(async () => {
  for (const { scheme } of DIALECTS) await serverOf(scheme).start();
});
after(() => {
  for (const server of servers.values()) server.stop();
});

for (const dialect of DIALECTS) {
  const { scheme } = dialect;
  let folders = 0;
  const create = async () => ({ ufs: ufsOf(dialect), root: `/contract-${++folders}` });
  // The others differ from these two only in how they keep files from being replaced.
  const isFull = scheme === "gs" || scheme === "oss";
  testUnderFileSystem(scheme, create, { wanted: isFull ? /^/ : /commit|replace|same file/ });

  test(`${scheme}: large files are written once, and leave neither parts nor temporary objects`, async () => {
    const ufs = ufsOf(dialect);
    const bytes = Buffer.alloc(9_000_000, "0123456789");
    const writer = await ufs.create("/large/file", OWNER);
    await writer.write(bytes);
    assert.equal((await writer.commit()).lengthBytes, bytes.length);
    await ufs.rename("/large/file", "/large/moved");
    const { objects, unfinishedCount } = serverOf(scheme);
    const left = [...objects.keys()].filter((key) => key.startsWith("large/"));
    assert.deepEqual([left, unfinishedCount], [["large/moved"], 0]);
    assert.equal(objects.get("large/moved")?.bytes.equals(bytes), true);
    const reader = await ufs.open("/large/moved");
    await reader.close();
    assert.notDeepEqual(reader.version.formerFingerprints, []);
  });

  test(`${scheme}: an empty file replaces another`, async () => {
    const ufs = ufsOf(dialect);
    const old = await ufs.create("/emptied", OWNER);
    await old.write(Buffer.from("old"));
    await old.commit();
    const empty = await ufs.create("/emptied", { ...OWNER, replaces: true });
    assert.equal((await empty.commit()).lengthBytes, 0);
  });

  test(`${scheme}: wrong keys are refused with the properties to correct`, async () => {
    const wrong = { accessKeyId: "nobody", secretAccessKey: "x" };
    const isGoogle = scheme === "gs";
    const signer = googleSigner({ kind: "hmac", accessKeyId: "nobody", secret: "x" });
    const ufs = ufsOf(isGoogle ? googleDialect(signer) : dialect, wrong);
    await assert.rejects(ufs.list("/"), (error: Error & { status?: string; remedy?: string }) => {
      assert.equal(error.status, "PERMISSION_DENIED", error.message);
      assert.match(error.message, new RegExp(`${scheme}://bucket/`));
      assert.match(error.remedy ?? "", new RegExp(`fs\\.${dialect.type}\\.`));
      return true;
    });
  });
}

test("gs: an object that was replaced since it was looked at is not removed", async () => {
  const [dialect] = DIALECTS;
  assert.ok(dialect);
  const ufs = ufsOf(dialect);
  const put = async (content: string, replaces = false) => {
    const writer = await ufs.create("/versions/f", { ...OWNER, replaces });
    await writer.write(Buffer.from(content));
    await writer.commit();
  };
  await put("one");
  await put("two", true);
  await ufs.rename("/versions/f", "/versions/g");
  assert.deepEqual(
    (await ufs.list("/versions"))?.map(({ name }) => name),
    ["g"],
  );
});

const PACKED = gzipSync("a line of a log\n".repeat(1000));

test("gs: an object with Content-Encoding: gzip is read as it is stored", async () => {
  const ufs = ufsOf(googleDialect(googleSigner(hmacKey)));
  serverOf("gs").putPacked("packed/log", PACKED);
  await ufs.rename("/packed/log", "/packed/moved");
  const reader = await ufs.open("/packed/moved");
  for (const first of [0, 20]) {
    const into = Buffer.alloc(1000);
    const count = await reader.read(into, first);
    assert.deepEqual(into.subarray(0, count), PACKED.subarray(first));
  }
  await reader.close();
  const [listed] = (await ufs.list("/packed")) ?? [];
  const found = await ufs.status("/packed/moved");
  assert.deepEqual([found?.lengthBytes, found?.fingerprint], [PACKED.length, listed?.fingerprint]);
});

test("an object that its store unpacks is neither read as empty, nor taken for another", async () => {
  const ufs = ufsOf(OSS);
  const server = serverOf("oss");
  server.putPacked("unpacked/one", PACKED);
  server.putPacked("unpacked/two", gzipSync("another"));
  await assert.rejects(ufs.rename("/unpacked/one", "/unpacked/two", { isFirst: true }), {
    status: "ALREADY_EXISTS",
  });
  await assert.rejects(ufs.rename("/unpacked/one", "/unpacked/two"), { status: "ALREADY_EXISTS" });
  await assert.rejects(ufs.open("/unpacked/one"), { message: /does not give it as it is stored/ });
  assert.equal((await ufs.status("/unpacked/one"))?.lengthBytes, PACKED.length);
  await ufs.rename("/unpacked", "/unpacked2");
  assert.deepEqual(server.objects.get("unpacked2/one")?.bytes, PACKED);
  assert.equal(await ufs.remove("/unpacked2/one", false), true);
  assert.equal(server.objects.has("unpacked2/one"), false);
});

test("gs: lost answers neither fail a written file nor pass for a removal", async () => {
  const [dialect] = DIALECTS;
  assert.ok(dialect);
  const server = serverOf("gs");
  const bytes = Buffer.alloc(9_000_000, "0123456789");
  const lost: string[] = [];
  try {
    server.losesAnswer = (method, key) => {
      const isCopy = method === "PUT" && key === "lost/file" && !lost.includes(method);
      const isLost = isCopy || method === "DELETE";
      if (isLost) lost.push(method);
      return isLost;
    };
    const writer = await ufsOf(dialect, KEYS, 2).create("/lost/file", OWNER);
    await writer.write(bytes);
    assert.equal((await writer.commit()).lengthBytes, bytes.length);
    assert.deepEqual(new Set(lost), new Set(["PUT", "DELETE"]));
    let looks = 0;
    server.losesAnswer = (method) => method === "HEAD" && ++looks > 1;
    await assert.rejects(ufsOf(dialect).remove("/lost/file", false), { status: "UNAVAILABLE" });
    assert.equal(server.objects.has("lost/file"), true);
  } finally {
    server.losesAnswer = () => false;
  }
});

test("gs: a service account's key is exchanged for a token, once for many calls", async (t) => {
  isolate(t);
  const { privateKey, publicKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const folder = mkdtempSync(join(tmpdir(), "google-"));
  let isRefusing = false;
  const asked: string[] = [];
  const server = createServer(async (request, response) => {
    const form = new URLSearchParams(await text(request));
    const [head = "", claims = "", signature = ""] = (form.get("assertion") ?? "").split(".");
    const verify = createVerify("RSA-SHA256").update(`${head}.${claims}`);
    const isOurs = verify.verify(publicKey, signature, "base64url");
    asked.push(JSON.parse(Buffer.from(claims, "base64url").toString()).iss);
    const isGiven = isOurs && !isRefusing;
    response.writeHead(isGiven ? 200 : 400, { "content-type": "application/json" });
    response.end(
      JSON.stringify(
        isGiven ? { access_token: TOKEN, expires_in: 3600 } : { error: "invalid_grant" },
      ),
    );
  });
  try {
    await once(server.listen(0, "127.0.0.1"), "listening");
    const { port } = server.address() as AddressInfo; // it listens on TCP
    const path = join(folder, "key.json");
    const pem = privateKey.export({ type: "pkcs8", format: "pem" });
    const file = {
      type: "service_account",
      client_email: "frog@pond",
      private_key: pem,
      token_uri: `http://127.0.0.1:${port}/token`,
    };
    writeFileSync(path, JSON.stringify(file));
    const open = () => ufsOf(googleDialect(googleSigner({ kind: "file", path })));
    const ufs = open();
    const names = ["a", "b", "c"];
    await Promise.all(
      names.map(async (name) => (await ufs.create(`/account/${name}`, OWNER)).commit()),
    );
    assert.equal((await ufs.list("/account"))?.length, names.length);
    assert.deepEqual(asked, ["frog@pond"]);
    isRefusing = true;
    await assert.rejects(open().list("/"), {
      status: "PERMISSION_DENIED",
      message: /invalid_grant/,
    });
    writeFileSync(path, JSON.stringify({ ...file, client_email: undefined }));
    const isBad = { status: "INVALID_ARGUMENT", isPassing: true };
    const message = /client_email/;
    await assert.rejects(open().list("/"), { ...isBad, message });
    writeFileSync(path, '{"type": "serv');
    await assert.rejects(open().list("/"), isBad);
  } finally {
    server.closeAllConnections();
    server.close();
    rmSync(folder, { recursive: true });
  }
});
