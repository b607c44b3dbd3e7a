import assert from "node:assert/strict";
import { test } from "node:test";
import { checkProtections } from "./protection.ts";
import { parseRequest } from "./request.ts";

const request = (method: string, ...headers: string[]) => parseRequest(method, "/b/k", headers, []);

test("a write is refused when it asks for a protection that is not given", () => {
  for (const [name, value, code] of [
    ["x-amz-server-side-encryption", "aws:kms", "NotImplemented"],
    ["x-amz-server-side-encryption-customer-key", "a2V5", "NotImplemented"],
    ["x-amz-grant-read", "id=bob", "AccessControlListNotSupported"],
    ["x-amz-acl", "authenticated-read", "AccessControlListNotSupported"],
    ["x-amz-acl", "Private", "InvalidArgument"],
  ] as const) {
    for (const method of ["PUT", "POST"])
      assert.throws(() => checkProtections(request(method, name, value), true), { code });
    checkProtections(request("GET", name, value), true);
  }
});

test("the ACL private needs a cluster that checks permissions", () => {
  const write = request("PUT", "x-amz-acl", "private");
  checkProtections(write, true);
  checkProtections({ ...write, key: "folder/" }, false);
  assert.throws(() => checkProtections(write, false), /checks no permissions/);
  checkProtections(request("PUT", "x-amz-acl", "bucket-owner-full-control"), false);
});
