import assert from "node:assert/strict";
import { test } from "node:test";
import { corsHeaders, parseCors } from "./cors.ts";
import { parseRequest } from "./request.ts";

/** Stored by clusters: this text must decode for ever. */
const STORED =
  '<CORSConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><CORSRule><ID>app</ID><AllowedOrigin>https://app.*.example</AllowedOrigin><AllowedMethod>PUT</AllowedMethod><AllowedHeader>x-amz-*</AllowedHeader><ExposeHeader>ETag</ExposeHeader><MaxAgeSeconds>60</MaxAgeSeconds></CORSRule><CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>';
const APP = "https://app.eu.example";

function allowed(origin: string, method: string, names = "") {
  const headers = {
    origin,
    "access-control-request-method": method,
    "access-control-request-headers": names,
  };
  const request = parseRequest("OPTIONS", "/b/k", Object.entries(headers).flat(), []);
  const { vary = "", ...others } = Object.fromEntries(corsHeaders(parseCors(STORED), request));
  assert.match(vary, /Origin/);
  return others;
}

test("the first rule that allows origin, method and headers gives the answer", () => {
  assert.deepEqual(allowed(APP, "PUT", "X-Amz-Date,x-amz-acl"), {
    "access-control-allow-origin": APP,
    "access-control-allow-credentials": "true",
    "access-control-allow-methods": "PUT",
    "access-control-allow-headers": "X-Amz-Date, x-amz-acl",
    "access-control-expose-headers": "ETag",
    "access-control-max-age": "60",
  });
  assert.deepEqual(allowed(APP, "GET"), {
    "access-control-allow-origin": "*",
    "access-control-allow-methods": "GET",
  });
  assert.deepEqual(allowed(APP, "DELETE"), {});
  assert.deepEqual(allowed(APP, "PUT", "x-amz-acl, range"), {});
  for (const origin of [`${APP}.org`, "https://app.example"])
    assert.deepEqual(allowed(origin, "PUT"), {});
});

test("rules that cannot work are refused", () => {
  for (const [from, to, reason] of [
    ["PUT", "PATCH", /AllowedMethod "PATCH"/],
    ["https:", "*:", /at most one/],
    ["ETag", "E Tag", /header name/],
    [">60", ">soon", /a number/],
    ["<AllowedOrigin>*</AllowedOrigin>", "", /needs an AllowedOrigin/],
  ] as const)
    assert.throws(() => parseCors(STORED.replace(from, to)), reason);
});
