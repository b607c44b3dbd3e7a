import assert from "node:assert/strict";
import { test } from "node:test";
import type { FileSystem } from "../../client/file_system.ts";
import { checkProtections, encryptionOf, hasPrivateFile } from "./protection.ts";
import { parseRequest } from "./request.ts";

const request = (method: string, ...headers: string[]) => parseRequest(method, "/b/k", headers, []);

const CHECKED = { checksPermissions: true };
const UNCHECKED = { checksPermissions: false };

test("a write is refused for a customer key or an unknown ACL", () => {
  for (const [name, value, code] of [
    ["x-amz-server-side-encryption-customer-key", "a2V5", "NotImplemented"],
    ["x-amz-acl", "Private", "InvalidArgument"],
  ] as const) {
    for (const method of ["PUT", "POST"])
      assert.throws(() => checkProtections(request(method, name, value), CHECKED), { code });
    assert.deepEqual(checkProtections(request("GET", name, value), CHECKED), []);
  }
});

test("the ACL private needs a cluster that checks permissions", () => {
  const write = request("PUT", "x-amz-acl", "private");
  assert.deepEqual(checkProtections(write, CHECKED), []);
  assert.deepEqual(checkProtections({ ...write, key: "folder/" }, UNCHECKED), []);
  assert.deepEqual(checkProtections(write, UNCHECKED), ["x-amz-acl"]);
});

test("a file is private unless its mode or its directory's default ACL admits others", async () => {
  for (const [mode, maskBits, hasDefault, isPrivate] of [
    [0o600, null, false, true],
    [0o640, null, false, false],
    [0o640, 0, true, true],
    [0o600, 4, false, true],
    [0o600, 4, true, false],
  ] as const) {
    const acl = maskBits === null ? [] : [{ type: "MASK", bits: maskBits }];
    const getStatus = async (path: string) =>
      path === "/b" ? { defaultAcl: hasDefault ? {} : null } : { type: "file", mode, acl };
    const files = { getStatus } as unknown as FileSystem;
    assert.equal(await hasPrivateFile(files, "/b/k"), isPrivate, `${[mode, maskBits, hasDefault]}`);
  }
});

test("grants are reported as ignored, and encryption is left to the store", () => {
  const check = (...headers: string[]) => checkProtections(request("PUT", ...headers), UNCHECKED);
  assert.deepEqual(check("x-amz-grant-read", "id=bob"), ["x-amz-grant-read"]);
  assert.deepEqual(check("x-amz-acl", "authenticated-read"), ["x-amz-acl"]);
  assert.deepEqual(check("x-amz-acl", "bucket-owner-full-control"), []);
  assert.deepEqual(check("x-amz-server-side-encryption", "AES256"), []);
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
