import assert from "node:assert/strict";
import { test } from "node:test";
import { parseRequest } from "../request.ts";
import { KEY, SIGNED_MS, URLS } from "./presigned_fixture.ts";
import { checkSignatureV2, signV2 } from "./signature_v2.ts";

const TYPE = { "content-type": "text/plain" };

function userOf(
  method: string,
  url: string,
  headers: Record<string, string> = {},
  nowMs = SIGNED_MS,
) {
  const request = parseRequest(method, url, Object.entries(headers).flat(), ["s3.example"]);
  const keyOf = (id: string) => (id === KEY.id ? KEY : null);
  return checkSignatureV2(request, { keyOf, region: null, nowMs }).key.user;
}

test("boto3's default presigned URLs are accepted until they expire", () => {
  for (const url of [URLS.get, URLS.belowBase, URLS.list, URLS.listV2])
    assert.equal(userOf("GET", url), "ann");
  assert.equal(userOf("GET", URLS.get.replace("/box", ""), { host: "box.s3.example" }), "ann");
  assert.equal(userOf("PUT", URLS.put, TYPE), "ann");
  assert.equal(userOf("POST", URLS.create), "ann");
  assert.equal(userOf("PUT", URLS.part), "ann");
  assert.throws(() => userOf("GET", URLS.get, {}, SIGNED_MS + 3_700_000), /expired/);
});

test("a presigned URL serves no other request", () => {
  for (const [method, url, headers] of [
    ["DELETE", URLS.put, TYPE],
    ["PUT", URLS.put, { "content-type": "text/html" }],
    ["PUT", URLS.put, { ...TYPE, "x-amz-acl": "public-read" }],
    ["PUT", URLS.put, { ...TYPE, host: "other.s3.example" }],
    ["PUT", URLS.put.replace("/a?", "/b?"), TYPE],
    ["PUT", URLS.put.replace("Expires=", "Expires=1"), TYPE],
    ["PUT", `${URLS.put}&X-Amz-Acl=public-read`, TYPE],
    ["PUT", `${URLS.put}&x-amz-copy-source=box/b`, TYPE],
    ["PUT", `${URLS.put}&legal-hold`, TYPE],
  ] as const)
    assert.throws(() => userOf(method, url, headers), { code: "SignatureDoesNotMatch" }, url);
});

test("a signature in the header is bound to its date", () => {
  const date = new Date(SIGNED_MS).toUTCString();
  const headers = { date, authorization: `AWS ann:${signV2(KEY, `GET\n\n\n${date}\n/box/?cors`)}` };
  assert.equal(userOf("GET", "/box?cors", headers), "ann");
  assert.throws(() => userOf("GET", "/box?cors", headers, 0), { code: "RequestTimeTooSkewed" });
});
