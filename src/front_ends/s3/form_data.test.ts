import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { readForm } from "./form_data.ts";

const CONTENT = "grün\r\n--edg\r\n\r\n--";
const part = (parameters: string, value: string) =>
  `--edge\r\nContent-Disposition: form-data; ${parameters}\r\n\r\n${value}\r\n`;
const FIELDS = part('filename="; name=x"; name="Key"', "ü") + part("name=empty", "");
const FILE = part('name="file"; filename="C:\\docs\\a.txt"', CONTENT);

async function read(body: string, pieceBytes = 1000) {
  const bytes = Buffer.from(body);
  async function* pieces() {
    for (let at = 0; at < bytes.length; at += pieceBytes) yield bytes.subarray(at, at + pieceBytes);
  }
  const { fields, fileName, file } = await readForm(
    'multipart/form-data; boundary="edge"',
    pieces(),
  );
  return { content: await text(file), fileName, fields: Object.fromEntries(fields) };
}

test("a form reads the same in pieces of any size, without the fields after its file", async () => {
  const body = `${FIELDS}${FILE}${part('name="submit"', "Send")}--edge--\r\n`;
  const wanted = { content: CONTENT, fileName: "a.txt", fields: { key: "ü", empty: "" } };
  for (let size = 1; size <= body.length; size++) assert.deepEqual(await read(body, size), wanted);
});

test("a form that is cut off anywhere before the end of its file is refused", async () => {
  const body = `${FIELDS}${FILE}--edge`;
  for (let length = 0; length < body.length; length++)
    await assert.rejects(read(body.slice(0, length)), { code: "MalformedPOSTRequest" });
});

test("a form needs a file, after small fields that come once each", async () => {
  await assert.rejects(read(`${FIELDS}--edge--\r\n`), /part named file/);
  await assert.rejects(read(FIELDS + FIELDS), /key twice/);
  await assert.rejects(read(part("name=a", "x".repeat(70_000))), /too large/);
});

test("a form keeps a large file, names in UTF-8, and a file without a name", async () => {
  const large = "0123456789\r\n-".repeat(100_000);
  for (const [parameters, fileName] of [
    ['name="FILE"; filename="grün 100%25.txt"', "grün 100%25.txt"],
    ['name="file"', ""],
  ] as const)
    for (const size of [70_000, 2_000_000]) {
      const found = await read(`${FIELDS}${part(parameters, large)}${FILE}--edge--\r\n`, size);
      assert.deepEqual([found.fileName, found.content === large], [fileName, true]);
    }
});

test("large fields are refused also when the file arrives with them", async () => {
  const body = `${part("name=a", "x".repeat(70_000))}${FILE}--edge--\r\n`;
  await assert.rejects(read(body, body.length), /too large/);
});

test("a form needs a boundary", async () => {
  const source = (async function* () {})();
  await assert.rejects(readForm("multipart/form-data", source), { code: "MalformedPOSTRequest" });
});
