import assert from "node:assert/strict";
import { test } from "node:test";
import { childrenOf, parseXml, parseXmlAs, textOf, xmlDocument } from "./xml.ts";

test("xmlDocument() repeats arrays, leaves out null, and escapes text", () => {
  assert.equal(
    xmlDocument("R", { A: ["x", "<&>"], B: null, C: { D: 1, E: false }, F: "a\u0001\r\n" }),
    '<?xml version="1.0" encoding="UTF-8"?>\n<R xmlns="http://s3.amazonaws.com/doc/2006-03-01/">' +
      "<A>x</A><A>&lt;&amp;&gt;</A><C><D>1</D><E>false</E></C><F>a&#x1;&#xd;\n</F></R>",
  );
});

test("parseXml() reads what clients send", () => {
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

test("parseXml() refuses what is no document, and every definition of entities", () => {
  for (const text of [
    "",
    "text",
    "<a>",
    "<a></b>",
    "</a>",
    "<a/><b/>",
    "<a>&bomb;</a>",
    "<a>&#xffffffff;</a>",
    '<!DOCTYPE a [<!ENTITY b "c">]><a>&b;</a>',
    `${"<a>".repeat(100)}${"</a>".repeat(100)}`,
  ])
    assert.throws(() => parseXml(text), { code: "MalformedXML" }, text);
});
