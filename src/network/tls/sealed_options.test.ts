import assert from "node:assert/strict";
import { test } from "node:test";
import {
  joinKeyFiles,
  newKeyFile,
  openOptions,
  parseKeyFile,
  sealOptions,
} from "./sealed_options.ts";

const PATH = "/conf/security/secrets.key";
const isSecret = (name: string) => name.endsWith("Key");
const OPTIONS = new Map([
  ["s3a.accessKeyId", "AKIA"],
  ["s3a.secretKey", "s3cr3t – ü"],
  ["alluxio.underfs.s3.endpoint", "http://store"],
]);

test("secret options are sealed and opened; others stay readable", () => {
  const keys = parseKeyFile(newKeyFile(), PATH);
  const sealed = sealOptions(OPTIONS, keys, isSecret);
  assert.match(sealed.get("s3a.secretKey") ?? "", /^sealed:1:[0-9a-f]{16}:[\w+/=]+$/);
  assert.equal(sealed.get("alluxio.underfs.s3.endpoint"), "http://store");
  assert.deepEqual(sealOptions(sealed, keys, isSecret), sealed, "what is sealed stays as it is");
  assert.deepEqual(
    openOptions(sealed, () => keys, PATH),
    OPTIONS,
  );
});

test("without keys nothing is sealed, and plain options need none", () => {
  assert.equal(sealOptions(OPTIONS, [], isSecret), OPTIONS);
  assert.deepEqual(
    openOptions(OPTIONS, () => assert.fail("no key is needed"), PATH),
    OPTIONS,
  );
});

test("a new key is put in front, and the old one still opens", () => {
  const old = newKeyFile();
  const sealed = sealOptions(OPTIONS, parseKeyFile(old, PATH), isSecret);
  const both = parseKeyFile(newKeyFile() + old, PATH);
  assert.deepEqual(
    openOptions(sealed, () => both, PATH),
    OPTIONS,
  );
  const refused = { status: "FAILED_PRECONDITION", message: /secrets\.key does not have/ };
  assert.throws(() => openOptions(sealed, () => both.slice(0, 1), PATH), refused);
});

test("a value that was changed, or moved to another option, is refused", () => {
  const keys = parseKeyFile(newKeyFile(), PATH);
  const value = sealOptions(OPTIONS, keys, isSecret).get("s3a.secretKey") ?? "";
  const refused = { status: "FAILED_PRECONDITION", message: /is damaged/ };
  for (const options of [
    new Map([["other.secretKey", value]]),
    new Map([["s3a.secretKey", `${value.slice(0, -8)}AAAAAAA=`]]),
    new Map([["s3a.secretKey", value.slice(0, 30)]]),
  ])
    assert.throws(() => openOptions(options, () => keys, PATH), refused);
});

test("the files of several hosts are joined, with the newest key in front", () => {
  const [old, next, other] = [newKeyFile(), newKeyFile(), newKeyFile()];
  assert.equal(joinKeyFiles([old, next + old, "", old]), next + old);
  assert.equal(joinKeyFiles([old + next, `Welcome!\n${other}`]), old + next + other);
  assert.equal(joinKeyFiles([old + other, next, next]), next + old + other, "a host that was away");
  assert.equal(joinKeyFiles([next], [old + other, old]), next + old + other, "workers have no say");
  assert.equal(joinKeyFiles([""], [old]), old);
  assert.equal(joinKeyFiles(["", "Welcome!\n"]), "");
});

test("keys that are no keys are refused", () => {
  assert.throws(() => parseKeyFile("secret\n", PATH), { status: "INVALID_ARGUMENT" });
});

test("values of version 1 can be opened for ever", () => {
  const keys = parseKeyFile(`${"0123456789abcdef".repeat(4)}\n`, PATH);
  const options = new Map([
    [
      "s3a.secretKey",
      "sealed:1:4884fdaafea47c29:9HTqhE5OzTf2xwCUlP09RU5PAuFAV6P9MVOow+hbQXZ6OtmFrowiOlU=",
    ],
  ]);
  assert.deepEqual(
    openOptions(options, () => keys, PATH),
    new Map([["s3a.secretKey", "kept for ever"]]),
  );
});
