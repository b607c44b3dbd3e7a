import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeText } from "./decode_text.ts";

const TEXT = "alluxio.master.hostname=zürich\r\n";
const big = (text: string) => Buffer.from(text, "utf16le").swap16();

test("decodeText() reads what editors and shells write", () => {
  for (const bytes of [
    Buffer.from(TEXT),
    Buffer.from(`\ufeff${TEXT}`),
    Buffer.from(TEXT, "latin1"),
    Buffer.from(TEXT, "utf16le"),
    Buffer.from(`\ufeff${TEXT}`, "utf16le"),
    big(TEXT),
    big(`\ufeff${TEXT}`),
  ])
    assert.equal(decodeText(bytes, "a"), TEXT, bytes.toString("hex"));
  assert.equal(decodeText(Buffer.alloc(0), "a"), "");
});

test("decodeText() refuses what is no text, and names it", () => {
  assert.throws(() => decodeText(Buffer.from("a=b\0c, and so on"), "conf/x"), /conf\/x is no text/);
  const utf32 = Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0]);
  assert.throws(() => decodeText(utf32, "conf/x"), /conf\/x is no text/);
});

test("decodeText() names the line at which a file changes its encoding", () => {
  const added = Buffer.from("b=2\r\nc=zürich\r\n", "utf16le");
  const refused = (bytes: readonly Buffer[], message: RegExp) =>
    assert.throws(() => decodeText(Buffer.concat(bytes), "conf/x"), { message });
  const line2 = /^conf\/x is in two encodings: line 2 is UTF-16,/;
  refused([Buffer.from("a=1\n"), added], line2);
  refused([Buffer.from("\ufeffa=zürich\r\n"), added], line2);
  refused([Buffer.from("a=1\n".repeat(5000)), added], /line 5001 is UTF-16/);
  refused([Buffer.from("a=1"), added], /line 1 is UTF-16/);
  refused([Buffer.from("\ufeff"), added, Buffer.from("d=4\n")], /line 1 is UTF-16/);
  refused([Buffer.from("\ufeff", "utf16le"), added, Buffer.from("d=4\n")], /line 3 is UTF-8/);
  refused([added, Buffer.from("d=4\ne=5\n")], /line 3 is UTF-8/);
  // Bytes of these characters are letters and line ends, too.
  for (const text of ["# 上海\na=上海", "# ਪੰਜਾਬ\na=ਪੰਜਾਬ", "上海=上海\n"])
    assert.equal(decodeText(Buffer.from(`\ufeff${text}`, "utf16le"), "a"), text);
  const unmarked = "a=b\n#上海\nc=上海";
  assert.equal(decodeText(Buffer.from(unmarked, "utf16le"), "a"), unmarked);
});
