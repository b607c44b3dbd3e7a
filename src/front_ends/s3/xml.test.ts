import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { childrenOf, parseRequestXml, parseXmlAs, textOf, xmlDocument } from "./xml.ts";

test("xmlDocument() repeats arrays, leaves out null, and escapes text", () => {
  assert.equal(
    xmlDocument("R", { A: ["x", "<&>"], B: null, C: { D: 1, E: false }, F: "a\u0001\r\n" }),
    '<?xml version="1.0" encoding="UTF-8"?>\n<R xmlns="http://s3.amazonaws.com/doc/2006-03-01/">' +
      "<A>x</A><A>&lt;&amp;&gt;</A><C><D>1</D><E>false</E></C><F>a&#x1;&#xd;\n</F></R>",
  );
});

test("parseRequestXml() reads what clients send", () => {
  const root = parseXmlAs(
    "Delete",
    `<?xml version="1.0"?>\n<!-- two --><Delete xmlns="urn:x">
       <Object><Key>a &amp; b&#x21;</Key></Object><Object><Key><![CDATA[<c>]]></Key></Object>
       <Quiet>true</Quiet><Empty/></Delete>`,
  );
  assert.deepEqual(
    childrenOf(root, "Object").map((object) => textOf(object, "Key")),
    ["a & b!", "<c>"],
  );
  assert.equal(textOf(root, "Quiet"), "true");
  assert.equal(textOf(root, "Empty"), "");
  assert.equal(textOf(root, "Absent"), null);
});

test("parseRequestXml() refuses what is no document, and every definition of entities", () => {
  for (const text of [
    "",
    "text",
    "<a>",
    "<a></b>",
    "</a>",
    "<a/><b/>",
    "<a>&bomb;</a>",
    "<a>&#xffffffff;</a>",
    "<a>&nbsp;</a>",
    "<a>&constructor;</a>",
    "<!DOCTYPE a><a/>",
    '<a><!DOCTYPE a [<!ENTITY b "c">]></a>',
    '<!DOCTYPE a [<!ENTITY b "c">]><a>&b;</a>',
    `${"<a>".repeat(100)}${"</a>".repeat(100)}`,
    `<a>${"<b/>".repeat(100_000)}</a>`,
  ])
    assert.throws(() => parseRequestXml(text), { code: "MalformedXML" }, text);
});

test("parseXmlAs() reads back every key as xmlDocument() wrote it", async () => {
  const keys = fc.string({ unit: "binary" }).filter((key) => !key.includes("\0"));
  const tricky = [" a ", "007", "1e3", "true", "&lt;", "\u0001\u001f\u007f\u0085", "\r\n\t\u2028"];
  await fc.assert(
    fc.property(keys, (Key) => {
      assert.equal(textOf(parseXmlAs("R", xmlDocument("R", { Key })), "Key"), Key);
    }),
    { examples: [...tricky, "x".repeat(200_000)].map((key): [string] => [key]) },
  );
});

test("parseRequestXml() takes a byte-order mark, any name, and each spelling of a reference", () => {
  const root = parseRequestXml(
    '\ufeff<s3:R __proto__="a"><__proto__>&#1;&#x01;&#x001F;\u0002\r\n</__proto__></s3:R>',
  );
  assert.equal(textOf(root, "__proto__"), "\u0001\u0001\u001f\u0002\n");
});

test("parseRequestXml() reads references to the characters that keys may have, but XML may not", () => {
  const root = parseXmlAs("Object", "<Object><Key>&#x1;&#xFFFE;&#65535;</Key></Object>");
  assert.equal(textOf(root, "Key"), "\u0001\ufffe\uffff");
});
