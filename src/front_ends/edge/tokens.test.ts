import assert from "node:assert/strict";
import { test } from "node:test";
import { isRockpoolError } from "../../base/common/errors.ts";
import { type Path, parsePath } from "../../base/common/path.ts";
import { identify, parseTokens, requireUserName, signToken, verifyToken } from "./tokens.ts";

const SECRET = Buffer.alloc(32, 7);

test("parseTokens() takes lines of user, right and token, and names a line that is none", () => {
  const text = "# comment\n\nreports read 0123456789abcdef\n  up write  fedcba9876543210  \n";
  const tokens = parseTokens(text, "tokens");
  const rules = { tokens, secret: null, anonymousUser: null };
  assert.deepEqual(identify("0123456789abcdef", rules, 0), { user: "reports", canWrite: false });
  assert.deepEqual(identify("fedcba9876543210", rules, 0), { user: "up", canWrite: true });
  for (const bad of [
    "a read short",
    "a fly 0123456789abcdef",
    "a read",
    "-x read 0123456789abcdef",
  ])
    assert.throws(() => parseTokens(`# ok\n${bad}`, "tokens"), /Line 2 of tokens/);
});

test("identify() refuses unknown tokens, also where everybody may read without one", () => {
  const rules = { tokens: new Map(), secret: SECRET, anonymousUser: "guest" };
  assert.deepEqual(identify(null, rules, 0), { user: "guest", canWrite: false });
  for (const token of ["", "x", "rp1.e30.", "rp1..", "rp1.a.b.c"])
    assert.throws(
      () => identify(token, rules, 0),
      (error) => isRockpoolError(error, "UNAUTHENTICATED"),
    );
  assert.throws(() => identify(null, { ...rules, anonymousUser: null }, 0), /without a token/);
});

test("verifyToken() takes what signToken() made, until its time is over, and nothing that was changed", () => {
  const claims = { user: "ann", canWrite: true, expiresMs: 1000 };
  const token = signToken(claims, SECRET);
  assert.deepEqual(verifyToken(token, SECRET, 999), claims);
  assert.equal(verifyToken(token, SECRET, 1000), null);
  assert.equal(verifyToken(token, Buffer.alloc(32, 8), 999), null);
  for (let at = 0; at < token.length - 1; at++) {
    const other = token[at] === "A" ? "B" : "A";
    const changed = token.slice(0, at) + other + token.slice(at + 1);
    assert.equal(verifyToken(changed, SECRET, 999), null, `changed at ${at}`);
  }
});

test("a token for a folder has a prefix of its own, and is void without a valid path", () => {
  const claims = { user: "ann", canWrite: true, expiresMs: 1000 };
  const scope = { kind: "folder", path: parsePath("/a") } as const;
  const token = signToken({ ...claims, scope }, SECRET);
  assert.deepEqual(verifyToken(token, SECRET, 0), { ...claims, scope });
  assert.equal(verifyToken(token.replace("rp2.", "rp1."), SECRET, 0), null);
  for (const path of ["", "a", "/a/.."]) {
    const invalid = signToken({ ...claims, scope: { ...scope, path: path as Path } }, SECRET);
    assert.equal(verifyToken(invalid, SECRET, 0), null);
  }
});

test("a name that no token can have is refused as a name", () => {
  requireUserName("ann.lee@example.org");
  for (const name of ["ann lee", "", "-ann", `ann write ${"0".repeat(16)}\nbob`, "#ann"])
    assert.throws(() => requireUserName(name), /is no name of a user/);
});
