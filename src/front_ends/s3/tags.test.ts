import assert from "node:assert/strict";
import { test } from "node:test";
import { BUCKET_TAGS_MAX, OBJECT_TAGS_MAX, tagsOfDocument, tagsOfHeader } from "./tags.ts";

test("tagsOfHeader() decodes pairs, and refuses what is none", () => {
  assert.deepEqual(tagsOfHeader(undefined), {});
  assert.deepEqual(tagsOfHeader("&&"), {});
  assert.deepEqual(tagsOfHeader("a=1&b&c%2E+d=x%2Fy"), { a: "1", b: "", "c. d": "x/y" });
  for (const header of ["=", "a%", "a=1&a=2"])
    assert.throws(() => tagsOfHeader(header), { code: "InvalidArgument" }, header);
  for (const header of ["a!=1", "a=1!", `${"x".repeat(129)}=1`, `a=${"x".repeat(257)}`])
    assert.throws(() => tagsOfHeader(header), { code: "InvalidTag" }, header);
  const many = Array.from({ length: OBJECT_TAGS_MAX + 1 }, (_, at) => `k${at}=v`).join("&");
  assert.throws(() => tagsOfHeader(many), { code: "BadRequest" });
});

test("tagsOfDocument() reads tags, and refuses equal names and other documents", () => {
  const document = (tags: string) => `<Tagging><TagSet>${tags}</TagSet></Tagging>`;
  const tag = (name: string) => `<Tag><Key>${name}</Key><Value>1</Value></Tag>`;
  assert.deepEqual(tagsOfDocument(document(tag("a") + tag("b")), BUCKET_TAGS_MAX), {
    a: "1",
    b: "1",
  });
  const refused = (text: string, code: string) =>
    assert.throws(() => tagsOfDocument(text, BUCKET_TAGS_MAX), { code }, text);
  refused(document(tag("a") + tag("a")), "InvalidTag");
  refused(document("<Tag><Key>a</Key></Tag>"), "MalformedXML");
  refused("<Tagging/>", "MalformedXML");
});
