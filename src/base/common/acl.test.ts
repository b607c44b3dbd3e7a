import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import {
  type AclEntry,
  type AclEntryType,
  aclEntryText,
  modeEntries,
  parseAclEntries,
} from "./acl.ts";
import { isRockpoolError } from "./errors.ts";

const SET = { hasBits: true, isDefault: false };
const REMOVE = { hasBits: false, isDefault: false };

const name = fc.stringMatching(/^[A-Za-z_ä\\@.$-][A-Za-z0-9 _ä\\@.$-]{0,8}[a-z]$/);
const word = fc.constantFrom<AclEntryType>(
  ...(["OWNING_USER", "NAMED_USER", "OWNING_GROUP", "NAMED_GROUP", "MASK", "OTHER"] as const),
);
const entry = fc
  .record({
    type: word,
    subject: name,
    bits: fc.integer({ min: 0, max: 7 }),
    isDefault: fc.boolean(),
  })
  .map((one): AclEntry => ({ ...one, subject: one.type.startsWith("NAMED") ? one.subject : "" }));

test("parseAclEntries() gives back what aclEntryText() wrote", async () => {
  await fc.assert(
    fc.property(fc.array(entry, { minLength: 1 }), (entries) => {
      assert.deepEqual(parseAclEntries(entries.map(aclEntryText).join(","), SET), entries);
    }),
  );
});

test("modeEntries() are the three that getfacl prints of a mode", () => {
  assert.deepEqual(modeEntries(0o750, false).map(aclEntryText), [
    "user::rwx",
    "group::r-x",
    "other::---",
  ]);
  assert.deepEqual(modeEntries(0o601, true).map(aclEntryText), [
    "default:user::rw-",
    "default:group::---",
    "default:other::--x",
  ]);
});

test("parseAclEntries() takes entries to be removed without permissions", () => {
  const texts = (text: string) =>
    parseAclEntries(text, REMOVE).map(({ type, subject, isDefault }) => [type, subject, isDefault]);
  assert.deepEqual(texts("user:a,group:b:,mask,default:mask::,other"), [
    ["NAMED_USER", "a", false],
    ["NAMED_GROUP", "b", false],
    ["MASK", "", false],
    ["MASK", "", true],
    ["OTHER", "", false],
  ]);
  assert.throws(() => parseAclEntries("user:a:r--", REMOVE), /named without permissions/);
});

test("parseAclEntries() makes all entries those of the default list when it is asked to", () => {
  const entries = parseAclEntries("user:a:r--,default:other::---", { ...SET, isDefault: true });
  assert.deepEqual(entries.map(aclEntryText), ["default:user:a:r--", "default:other::---"]);
});

test("parseAclEntries() refuses what is no entry, and says what it should be", () => {
  const cases = [
    "",
    "user",
    "user:a",
    "user:a:",
    "user:a:rw",
    "user:a:wrx",
    "user:a:7",
    "usr:a:rwx",
    "mask:a:rwx",
    "other:a:rwx",
    "default",
    "default:default:user::rwx",
    "user:a:rwx:x",
    "user:a:rwx,",
  ];
  for (const text of cases)
    assert.throws(
      () => parseAclEntries(text, SET),
      (error) => isRockpoolError(error, "INVALID_ARGUMENT") && error.remedy.includes("user:alice"),
      text,
    );
});
