import assert from "node:assert/strict";
import { test } from "node:test";
import { WholeReader } from "./http_answers.ts";

const OK = "HTTP/1.1 200 OK\r\n";
const CHUNKED = `${OK}Transfer-Encoding: chunked\r\n\r\n`;

/** Each piece comes in the same memory, as from a socket. @returns the body, or how it has ended */
function read(text: string, pieceBytes: number, isHead = false): string {
  const reader = new WholeReader(isHead);
  const scratch = Buffer.alloc(pieceBytes);
  for (let at = 0; at < text.length; at += pieceBytes) {
    const progress = reader.take(scratch.subarray(0, scratch.write(text.slice(at), "latin1")));
    if (progress === "refused") return progress;
    if (progress === "done") return `${reader.answer().body}${text.slice(at + pieceBytes)}`;
  }
  return reader.endsWithClose ? `${reader.answer().body} until closed` : "more";
}

test("a whole answer is read however its bytes arrive", () => {
  for (const [text, expected] of [
    [`${OK}Content-Length: 4\r\n\r\na\r\nb`, "a\r\nb"],
    [`${OK}Content-Length: 0\r\n\r\n`, ""],
    [`${OK}Content-Length: 5\r\n\r\nfour`, "more"],
    ["HTTP/1.1 204 No Content\r\n\r\n", ""],
    [`HTTP/1.1 100 Continue\r\n\r\n${OK}Content-Length: 1\r\n\r\na`, "a"],
    ["HTTP/1.0 200 OK\r\n\r\nall", "all until closed"],
    [`${CHUNKED}2;x=y\r\n\r\n\r\nA\r\n0123456789\r\n0\r\nA: b\r\n\r\n`, "\r\n0123456789"],
    [`${CHUNKED}1\r\na\r\n0\r\n`, "more"],
    [`${CHUNKED}1\r\nab\r\n0\r\n\r\n`, "refused"],
    [`${CHUNKED}-1\r\n`, "refused"],
    [`${OK}Transfer-Encoding: gzip\r\n\r\n`, "refused"],
    [`${OK}Content-Length: 1\r\nContent-Length: 2\r\n\r\na`, "refused"],
    ["SSH-2.0\r\n\r\n", "refused"],
  ] as const)
    for (let pieceBytes = 1; pieceBytes <= text.length; pieceBytes++)
      assert.equal(read(text, pieceBytes), expected, `${text} by ${pieceBytes}`);
});

test("the answer to a HEAD has no body, and nothing may follow an answer", () => {
  assert.equal(read(`${OK}Content-Length: 9\r\n\r\n`, 100, true), "");
  assert.equal(read(`${OK}Content-Length: 1\r\n\r\nab`, 100), "refused");
  assert.equal(read(`${CHUNKED}0\r\n\r\nb`, 100), "refused");
});
