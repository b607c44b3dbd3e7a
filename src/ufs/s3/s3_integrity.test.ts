import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, type IncomingHttpHeaders, type RequestListener } from "node:http";
import { createServer as createSecureServer } from "node:https";
import { type AddressInfo, createServer as createTcpServer } from "node:net";
import { type TestContext, test } from "node:test";
import { crc32c } from "@node-rs/crc32";
import { TestCertificates } from "../../network/tls/certificate_fixture.ts";
import { CA_FILE, CERTIFICATE_FILE, KEY_FILE } from "../../network/tls/certificates.ts";
import { s3Agents } from "./s3_agents.ts";
import { BodyIntegrity } from "./s3_integrity.ts";
import { FALLBACK_MS } from "./s3_mode.ts";
import { s3 } from "./s3_sdk.ts";
import { UploadBody } from "./upload_body.ts";

const BODY = randomBytes(300_000);
const CRC = Buffer.from(crc32c(BODY).toString(16).padStart(8, "0"), "hex").toString("base64");
const HASHES: Record<string, string> = {
  "UNSIGNED-PAYLOAD": "unsigned",
  [createHash("sha256").update(BODY).digest("hex")]: "signed",
};

function wayOf(headers: IncomingHttpHeaders): string {
  const crc = headers["x-amz-checksum-crc32c"] === CRC ? "+crc" : "";
  const other = headers["x-amz-checksum-crc32"] === undefined ? "" : "+sdk";
  return `${HASHES[`${headers["x-amz-content-sha256"]}`] ?? "short"}${crc}${other}`;
}

/** Null for a success that echoes the CRC; else a status, and the error's code and message. */
type Store = (way: string, count: number) => string | null;

/**
 * Uploads three times, and once more after all fallbacks have expired.
 * @returns the ways of all requests, the changes of modes, and the error
 */
async function upload(t: TestContext, scheme: string, store: Store, body = BODY) {
  const ways: string[] = [];
  let count = 0;
  const answer: RequestListener = async (request, response) => {
    const isWhole = body.equals(Buffer.concat(await request.toArray()));
    const way = wayOf(request.headers);
    ways.push(isWhole ? way : "other bytes");
    const [status, code, message = "No"] = store(way, ++count)?.split(" ") ?? [];
    if (status === undefined && way.endsWith("+crc"))
      response.setHeader("x-amz-checksum-crc32c", CRC);
    response
      .writeHead(Number(status ?? 200))
      .end(code && `<Error><Code>${code}</Code><Message>${message}</Message></Error>`);
  };
  const certificates = await TestCertificates.make();
  const folder = certificates.folder(await certificates.issue());
  const [key, cert, ca] = [KEY_FILE, CERTIFICATE_FILE, CA_FILE].map((name) =>
    readFileSync(`${folder}/${name}`, "utf8"),
  );
  const server =
    scheme === "http" ? createServer(answer) : createSecureServer({ key, cert }, answer);
  await once(server.listen(0, "127.0.0.1"), "listening");
  const client = new s3.S3Client({
    endpoint: `${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}`,
    region: "us-east-1",
    credentials: { accessKeyId: "key", secretAccessKey: "secret" },
    requestHandler: s3Agents(1, { extraCas: [ca ?? ""] }),
  });
  t.after(() => [client.destroy(), server.close(), certificates.remove()]);
  const integrity = new BodyIntegrity(true, "part", ({ value }) => ways.push(`(${value})`));
  const put = () =>
    integrity.send(body, (fields, prepared) =>
      client.send(prepared(new s3.PutObjectCommand({ Bucket: "b", Key: "k", ...fields }))),
    );
  const putLater = () => {
    const now = performance.now.bind(performance);
    t.mock.method(performance, "now", () => now() + FALLBACK_MS);
    ways.push("…");
    return put();
  };
  await put()
    .then(put)
    .then(put)
    .then(putLater)
    .catch(({ name }: Error) => ways.push(name));
  return ways.join(" ");
}

const PROVEN = "signed+crc (unsigned)";
const CASES: readonly (readonly [string, string, Store, string])[] = [
  [
    "over TLS, the payload is unsigned once the store has echoed a CRC",
    "https",
    () => null,
    `${PROVEN} unsigned+crc unsigned+crc … unsigned+crc`,
  ],
  [
    "a store that ignores the CRC gets signed payloads",
    "https",
    () => "200",
    "signed+crc signed+crc signed+crc … signed+crc",
  ],
  [
    "an unsigned payload without an echo is sent again",
    "https",
    (_, count) => (count === 2 ? "200" : null),
    `${PROVEN} unsigned+crc (signed) signed+crc signed+crc … (unproven) ${PROVEN}`,
  ],
  [
    "over plain HTTP, it is signed",
    "http",
    () => null,
    "signed+crc signed+crc signed+crc … signed+crc",
  ],
  [
    "a policy against unsigned payloads is learned, for a while",
    "https",
    (way) => (way.startsWith("unsigned") ? "403 AccessDenied" : null),
    `${PROVEN} unsigned+crc signed+crc (signed) signed+crc … (unproven) ${PROVEN}`,
  ],
  [
    "a store without CRC-32C gets the SDK's checksum, for a while",
    "http",
    (way, count) => (way.endsWith("crc") && count < 5 ? "400 InvalidArgument" : null),
    "signed+crc signed+sdk (sdk) signed+sdk signed+sdk … (crc32c) signed+crc",
  ],
  [
    "a store that refuses every checksum gets a signed payload without one",
    "https",
    (way, count) => (way.includes("+") && count < 6 ? "400 InvalidRequest Checksum" : null),
    `signed+crc signed+sdk signed (none) signed signed … (crc32c) ${PROVEN}`,
  ],
  [
    "a missing permission is reported, and changes no mode",
    "https",
    (_, count) => (count > 1 ? "403 AccessDenied" : null),
    `${PROVEN} unsigned+crc signed+crc AccessDenied`,
  ],
  [
    "a signed payload that was damaged is no refusal",
    "http",
    () => "400 XAmzContentSHA256Mismatch",
    "signed+crc XAmzContentSHA256Mismatch",
  ],
  [
    "bytes that do not match are not sent again without their checksum",
    "https",
    (_, count) => (count > 1 ? "400 BadDigest" : null),
    `${PROVEN} unsigned+crc BadDigest`,
  ],
];

for (const [name, scheme, store, expected] of CASES)
  test(`an upload: ${name}`, async (t) => assert.equal(await upload(t, scheme, store), expected));

test("a short last part also reaches a store that refuses every checksum", async (t) => {
  const store: Store = (way) => (way.includes("+") ? "400 InvalidRequest Checksum" : null);
  const ways = await upload(t, "https", store, BODY.subarray(0, 9));
  assert.equal(ways, "short+sdk short (none) short short … (crc32c) short+sdk short (none)");
});

test("an upload that is refused before it is read frees its connection", async (t) => {
  const refusal = "<Error><Code>SlowDown</Code></Error>";
  const head = `HTTP/1.1 503 No\r\ncontent-length: ${refusal.length}\r\n\r\n`;
  const server = createTcpServer((socket) => {
    t.after(() => socket.destroy());
    socket.on("error", () => {}).once("readable", () => socket.write(head + refusal));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const client = new s3.S3Client({
    endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    region: "us-east-1",
    credentials: { accessKeyId: "key", secretAccessKey: "secret" },
    maxAttempts: 1,
    expectContinueHeader: false,
    requestHandler: s3Agents(1),
  });
  t.after(() => [client.destroy(), server.close()]);
  const body = new UploadBody();
  for (let count = 0; count < 100; count++) body.add(BODY, null);
  t.after(() => body.release());
  // There is one connection, so the second request needs that of the first to have ended.
  for (const Key of ["first", "second"]) {
    const sent = new BodyIntegrity(true).send(body, (fields, prepared) =>
      client.send(prepared(new s3.PutObjectCommand({ Bucket: "b", Key, ...fields }))),
    );
    await assert.rejects(sent, { name: "SlowDown" });
  }
});
