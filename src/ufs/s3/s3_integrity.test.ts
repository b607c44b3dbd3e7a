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
import { s3 } from "./s3_sdk.ts";
import { UploadBody } from "./upload_body.ts";

const BODY = randomBytes(300_000);
const CRC = Buffer.from(crc32c(BODY).toString(16).padStart(8, "0"), "hex").toString("base64");
const HASHES: Record<string, string> = {
  "UNSIGNED-PAYLOAD": "unsigned",
  [createHash("sha256").update(BODY).digest("hex")]: "signed",
};

const wayOf = (headers: IncomingHttpHeaders) =>
  `${HASHES[`${headers["x-amz-content-sha256"]}`]}${headers["x-amz-checksum-crc32c"] === CRC ? "+crc" : ""}`;

/** Uploads twice. @returns the ways of all requests, and the error */
async function upload(t: TestContext, scheme: string, refusalOf: (way: string) => string | null) {
  const ways: string[] = [];
  const answer: RequestListener = async (request, response) => {
    const isWhole = BODY.equals(Buffer.concat(await request.toArray()));
    ways.push(isWhole ? wayOf(request.headers) : "other bytes");
    const [status = "200", code] = refusalOf(wayOf(request.headers))?.split(" ") ?? [];
    response
      .writeHead(Number(status))
      .end(code && `<Error><Code>${code}</Code><Message>No</Message></Error>`);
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
  const integrity = new BodyIntegrity(true);
  const put = () =>
    integrity.send(BODY, (fields, prepared) =>
      client.send(prepared(new s3.PutObjectCommand({ Bucket: "b", Key: "k", ...fields }))),
    );
  await put()
    .then(put)
    .catch(({ name }: Error) => ways.push(name));
  return ways.join(" ");
}

const CASES: readonly (readonly [string, string, (way: string) => string | null, string])[] = [
  ["over TLS, the payload is unsigned", "https", () => null, "unsigned+crc unsigned+crc"],
  ["over plain HTTP, it is signed", "http", () => null, "signed+crc signed+crc"],
  [
    "a policy against unsigned payloads is learned",
    "https",
    (way) => (way.startsWith("unsigned") ? "403 AccessDenied" : null),
    "unsigned+crc signed+crc signed+crc",
  ],
  [
    "a store without CRC-32C is learned",
    "http",
    (way) => (way.endsWith("crc") ? "400 InvalidArgument" : null),
    "signed+crc signed signed",
  ],
  [
    "a missing permission is reported",
    "https",
    () => "403 AccessDenied",
    "unsigned+crc signed+crc AccessDenied",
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
    () => "400 BadDigest",
    "unsigned+crc BadDigest",
  ],
];

for (const [name, scheme, refusalOf, expected] of CASES)
  test(`an upload: ${name}`, async (t) =>
    assert.equal(await upload(t, scheme, refusalOf), expected));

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
