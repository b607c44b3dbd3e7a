import assert from "node:assert/strict";
import { test } from "node:test";
import { checkProtections, encryptionOf } from "./protection.ts";
import { parseRequest } from "./request.ts";

const request = (method: string, ...headers: string[]) => parseRequest(method, "/b/k", headers, []);

const STRICT = { checksPermissions: true, isStrict: true };
const UNCHECKED = { ...STRICT, checksPermissions: false };

test("in strict mode, a write is refused when it asks for a protection that is not given", () => {
  for (const [name, value, code] of [
    ["x-amz-server-side-encryption", "aws:kms", "NotImplemented"],
    ["x-amz-server-side-encryption-customer-key", "a2V5", "NotImplemented"],
    ["x-amz-grant-read", "id=bob", "AccessControlListNotSupported"],
    ["x-amz-acl", "authenticated-read", "AccessControlListNotSupported"],
    ["x-amz-acl", "Private", "InvalidArgument"],
  ] as const) {
    for (const method of ["PUT", "POST"])
      assert.throws(() => checkProtections(request(method, name, value), STRICT), { code });
    checkProtections(request("GET", name, value), STRICT);
  }
});

test("the ACL private needs a cluster that checks permissions", () => {
  const write = request("PUT", "x-amz-acl", "private");
  checkProtections(write, STRICT);
  checkProtections({ ...write, key: "folder/" }, UNCHECKED);
  assert.throws(() => checkProtections(write, UNCHECKED), /checks no permissions/);
  checkProtections(request("PUT", "x-amz-acl", "bucket-owner-full-control"), UNCHECKED);
});

test("otherwise such headers are reported, and only customer keys are refused", () => {
  const check = (...headers: string[]) =>
    checkProtections(request("PUT", ...headers), { ...UNCHECKED, isStrict: false });
  assert.deepEqual(check("x-amz-acl", "private"), ["x-amz-acl"]);
  assert.deepEqual(check("x-amz-grant-read", "id=bob"), ["x-amz-grant-read"]);
  assert.deepEqual(check("x-amz-server-side-encryption", "AES256"), []);
  assert.throws(() => check("x-amz-server-side-encryption-customer-key", "a2V5"), /not encrypt/);
});

test("a KMS key needs its algorithm, and a value that can be passed on", () => {
  const name = "x-amz-server-side-encryption";
  for (const [algorithm, key] of [
    ["", "k"],
    ["AES256", "k"],
    ["aws:kms", "my key"],
  ] as const) {
    const write = request("PUT", name, algorithm, `${name}-aws-kms-key-id`, key);
    assert.throws(() => encryptionOf(write), { code: "InvalidArgument" });
  }
});
