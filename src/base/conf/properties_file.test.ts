import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { formatProperty, parseProperties } from "./properties_file.ts";

const pairs = (text: string) =>
  parseProperties(text).properties.map(({ key, value }) => [key, value]);

test("parseProperties() takes =, : and blanks as separators", () => {
  assert.deepEqual(pairs("a=1\nb: 2\nc 3\n d\t=\t4\ne\nf==5\n\\=g\\:h=i"), [
    ["a", "1"],
    ["b", "2"],
    ["c", "3"],
    ["d", "4"],
    ["e", ""],
    ["f", "=5"],
    ["=g:h", "i"],
  ]);
});

test("parseProperties() joins continued lines and counts from where they begin", () => {
  const { properties } = parseProperties(
    "# c\r\n! d\r\n\r\na=1,\\\r\n   2,\\\r\n   3\r\nb=x\\\\\nc=end\\",
  );
  assert.deepEqual(properties, [
    { key: "a", value: "1,2,3", line: 4 },
    { key: "b", value: "x\\", line: 7 },
    { key: "c", value: "end", line: 8 },
  ]);
});

test("parseProperties() reads escapes", () => {
  assert.deepEqual(pairs("a=\\u00e9\\t\\q\\\\n"), [["a", "é\tq\\n"]]);
});

test("parseProperties() takes a comment off a value and reports its line", () => {
  const { properties, warnings } = parseProperties(
    "x=1\nalluxio.master.hostname=m1 # Only needed on master node\ny=http://h/#part\nz=#1",
  );
  assert.deepEqual(
    properties.map(({ value }) => value),
    ["1", "m1", "http://h/#part", "#1"],
  );
  assert.deepEqual(
    warnings.map(({ line }) => line),
    [2],
  );
  assert.match(warnings[0]?.text ?? "", /Only needed on master node/);
});

test("parseProperties() reads back what formatProperty() wrote", () => {
  fc.assert(
    fc.property(fc.string({ minLength: 1 }), fc.string(), (key, text) => {
      const value = text.trim();
      const { properties, warnings } = parseProperties(`${formatProperty(key, value)}\nlast=1`);
      const isQuoted = value.length > 1 && value[0] === value.at(-1) && /^["']/.test(value);
      const ofQuotes = { line: 1, text: `the quotes are part of the value of ${key}` };
      assert.deepEqual(warnings, isQuoted ? [ofQuotes] : []);
      assert.deepEqual(properties, [
        { key, value, line: 1 },
        { key: "last", value: "1", line: 2 },
      ]);
    }),
    { examples: [["key", "''"]] },
  );
});

test("parseProperties() reports lines that hardly mean what Java reads", () => {
  const { warnings } = parseProperties('a=1\nb\nc="x"\nd=C:\\users\ne=C:\\\\users\nf=\\u00e9');
  assert.deepEqual(
    warnings.map(({ line, text }) => `${line} ${text}`),
    [
      '2 "b" sets nothing: write key=value',
      "3 the quotes are part of the value of c",
      "4 \\u needs four hexadecimal digits; write \\\\ for a backslash in d",
    ],
  );
});

test("parseProperties() names a setting that has become part of the line before it", () => {
  const lines = [
    "a=/xalluxio.debug=true",
    "b=/y\\",
    "rockpool.core = js",
    "c=-Dalluxio.debug=true -Dspark.hadoop.alluxio.debug=true",
    "d=s3://b/alluxio.db=1/x",
    "s3a.secretKey=Xrockpool.Summer2024=",
    "e=1s3a.secretKey=X",
  ];
  assert.deepEqual(parseProperties(lines.join("\n")).warnings, [
    { line: 1, text: "alluxio.debug has no effect: it is part of the value of a" },
    { line: 2, text: "rockpool.core has no effect: it is part of the value of b" },
    { line: 7, text: "s3a.secretKey has no effect: it is part of the value of e" },
  ]);
});
