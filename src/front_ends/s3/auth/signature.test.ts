import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeChunked } from "../chunked.ts";
import { parseRequest } from "../request.ts";
import { checkSignature, type SignatureRules } from "./signature.ts";

// The examples of "Authenticating Requests (AWS Signature Version 4)" in Amazon's S3 API reference.
const SECRET = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY";
const ID = "AKIAIOSFODNN7EXAMPLE";
const SCOPE = `${ID}/20130524/us-east-1/s3/aws4_request`;
const EMPTY = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
const RULES: SignatureRules = {
  keyOf: (id) => (id === ID ? { id, user: "ann", secret: SECRET } : null),
  region: null,
  nowMs: Date.parse("2013-05-24T00:05:00Z"),
};

type Headers = Readonly<Record<string, string>>;

function request(method: string, url: string, headers: Headers, signature = "") {
  const all: Record<string, string> = { "x-amz-date": "20130524T000000Z", ...headers };
  const signed = Object.keys(all).sort().join(";");
  if (signature !== "")
    all["Authorization"] =
      `AWS4-HMAC-SHA256 Credential=${SCOPE},SignedHeaders=${signed},Signature=${signature}`;
  return parseRequest(method, url, Object.entries(all).flat(), ["s3.amazonaws.com"]);
}

const HOST = { host: "examplebucket.s3.amazonaws.com" };
const signed = [
  {
    what: "GET of an object",
    given: request(
      "GET",
      "/test.txt",
      { ...HOST, range: "bytes=0-9", "x-amz-content-sha256": EMPTY },
      "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41",
    ),
  },
  {
    what: "PUT of an object",
    given: request(
      "PUT",
      "/test$file.text",
      {
        ...HOST,
        date: "Fri, 24 May 2013 00:00:00 GMT",
        "x-amz-storage-class": "REDUCED_REDUNDANCY",
        "x-amz-content-sha256": "44ce7dd67c959e0d3524ffac1771dfbba87d2b6b4b4e99e42034a8b803f8b072",
      },
      "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd",
    ),
  },
  {
    what: "GET of a parameter without value",
    given: request(
      "GET",
      "/?lifecycle",
      { ...HOST, "x-amz-content-sha256": EMPTY },
      "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543",
    ),
  },
  {
    what: "GET of a listing",
    given: request(
      "GET",
      "/?max-keys=2&prefix=J",
      { ...HOST, "x-amz-content-sha256": EMPTY },
      "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7",
    ),
  },
];

test("checkSignature() accepts the examples of Amazon's documentation", () => {
  for (const { what, given } of signed)
    assert.equal(checkSignature(given, RULES).key.user, "ann", what);
});

test("checkSignature() refuses every change of what is signed", () => {
  for (const { what, given } of signed)
    for (const changed of [
      { ...given, method: "DELETE" },
      { ...given, signedPath: `${given.signedPath}x` },
      { ...given, query: [...given.query, ["x", ""] as const] },
      { ...given, headers: new Map([...given.headers, ["host", "elsewhere"]]) },
      { ...given, headers: new Map([...given.headers, ["x-amz-content-sha256", "f".repeat(64)]]) },
    ])
      assert.throws(() => checkSignature(changed, RULES), { code: "SignatureDoesNotMatch" }, what);
  const [{ given }] = signed as [(typeof signed)[0]];
  const more = { ...given, headers: new Map([...given.headers, ["x-amz-copy-source", "b/k"]]) };
  assert.throws(() => checkSignature(more, RULES), {
    details: { HeadersNotSigned: "x-amz-copy-source" },
  });
  assert.throws(() => checkSignature(given, { ...RULES, keyOf: () => null }), {
    code: "InvalidAccessKeyId",
  });
  assert.throws(() => checkSignature(given, { ...RULES, region: "eu-west-1" }), {
    code: "AuthorizationHeaderMalformed",
  });
  assert.throws(() => checkSignature(given, { ...RULES, nowMs: RULES.nowMs + 3_600_000 }), {
    code: "RequestTimeTooSkewed",
  });
});

const PRESIGNED = `/test.txt?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=${encodeURIComponent(SCOPE)}&X-Amz-Date=20130524T000000Z&X-Amz-Expires=86400&X-Amz-SignedHeaders=host&X-Amz-Signature=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404`;

test("checkSignature() accepts a presigned URL until its time is over", () => {
  const presigned = (url: string) =>
    parseRequest("GET", url, Object.entries(HOST).flat(), ["s3.amazonaws.com"]);
  assert.equal(checkSignature(presigned(PRESIGNED), RULES).key.user, "ann");
  const late = { ...RULES, nowMs: Date.parse("2013-05-25T00:00:01Z") };
  assert.throws(() => checkSignature(presigned(PRESIGNED), late), {
    message: "Request has expired.",
  });
  assert.throws(() => checkSignature(presigned(PRESIGNED.replace("86400", "86401")), RULES), {
    code: "SignatureDoesNotMatch",
  });
});

async function* pieces(text: string, size: number) {
  const bytes = Buffer.from(text, "latin1");
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

const A = "a".repeat(65_536);
const CHUNKED = [
  `10000;chunk-signature=ad80c730a21e5b8d04586a2213dd63b9a0e99e0e2307b0ade35a65485a288648\r\n${A}`,
  `400;chunk-signature=0055627c9e194cb4542bae2aa5492e3c1575bbb81b612b7d234b86a503ef5497\r\n${A.slice(0, 1024)}`,
  "0;chunk-signature=b6c6ea8a5354eaf15b3cb7646744f4275b71ea724fed81ceb9323e279d449df9\r\n\r\n",
].join("\r\n");

const uploaded = request(
  "PUT",
  "/examplebucket/chunkObject.txt",
  {
    host: "s3.amazonaws.com",
    "content-encoding": "aws-chunked",
    "content-length": "66824",
    "x-amz-content-sha256": "STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
    "x-amz-decoded-content-length": "66560",
    "x-amz-storage-class": "REDUCED_REDUNDANCY",
  },
  "4f232c4386841ef735655705268965c44a0e4690baa4adea153f7db9fa80a0a9",
);

async function decoded(text: string, size: number): Promise<string> {
  const signer = checkSignature(uploaded, RULES).chunks;
  const options = { signer, lengthBytes: 66_560, trailerNames: [], onTrailer: () => {} };
  const parts: Uint8Array[] = [];
  for await (const bytes of decodeChunked(pieces(text, size), options)) parts.push(bytes);
  return Buffer.concat(parts).toString();
}

test("decodeChunked() reads the signed chunks of Amazon's documentation, however they arrive", async () => {
  for (const size of [61, 1024, 100_000])
    assert.equal(await decoded(CHUNKED, size), A + A.slice(0, 1024));
});

test("decodeChunked() refuses changed, missing and further bytes", async () => {
  const refused = (text: string, code: string) =>
    assert.rejects(decoded(text, 4096), { code }, code);
  await refused(CHUNKED.replace("aaaa", "aaba"), "SignatureDoesNotMatch");
  await refused(CHUNKED.slice(0, -1), "IncompleteBody");
  await refused(CHUNKED.slice(0, 30_000), "IncompleteBody");
  await refused(`${CHUNKED}x`, "IncompleteBody");
  await refused(CHUNKED.replace("10000;", "1000g;"), "IncompleteBody");
});

test("decodeChunked() gives announced trailers, and refuses others", async () => {
  const read = async (text: string, trailerNames: readonly string[]) => {
    const found: string[] = [];
    const onTrailer = (name: string, value: string) => found.push(name, value);
    const options = { signer: null, lengthBytes: 5, trailerNames, onTrailer };
    const parts: Uint8Array[] = [];
    for await (const bytes of decodeChunked(pieces(text, 3), options)) parts.push(bytes);
    return [Buffer.concat(parts).toString(), ...found];
  };
  const name = "x-amz-checksum-crc32";
  const whole = `5\r\nhello\r\n0\r\n${name}:NhCmhg==\r\n\r\n`;
  assert.deepEqual(await read(whole, [name]), ["hello", name, "NhCmhg=="]);
  assert.deepEqual(await read("5\r\nhello\r\n0\r\n\r\n", []), ["hello"]);
  await assert.rejects(read(whole, []), { code: "MalformedTrailerError" });
  await assert.rejects(read(whole, ["x-amz-checksum-sha1"]), { code: "MalformedTrailerError" });
  await assert.rejects(read("5\r\nhello\r\n0\r\n\r\n", [name]), { code: "MalformedTrailerError" });
  await assert.rejects(read("2\r\nhe\r\n3\r\nllo\r\n0\r\n\r\n", []), {
    code: "InvalidChunkSizeError",
  });
});
