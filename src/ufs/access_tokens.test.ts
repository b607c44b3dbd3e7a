import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { type AccessToken, cachedTokens, LOGIN_TIMEOUT_MS } from "./access_tokens.ts";

test("callers share a token, which is renewed before it expires", async () => {
  const lifetimesMs = [60_000, 3_600_000];
  let logins = 0;
  const token = cachedTokens(async () => ({
    text: `t${++logins}`,
    expiresMs: Date.now() + (lifetimesMs.shift() ?? 0),
  }));
  assert.deepEqual(await Promise.all([token(), token()]), ["t1", "t1"]);
  assert.equal(await token(), "t1");
  await setImmediate();
  assert.deepEqual([await token(), await token()], ["t2", "t2"]);
});

test("a valid token is used while its renewal fails", async () => {
  const granted = [{ text: "t", expiresMs: Date.now() + 170_000 }];
  const token = cachedTokens(async () => granted.pop() ?? assert.fail("the provider is down"));
  for (let calls = 0; calls < 3; calls++) {
    assert.equal(await token(), "t");
    await setImmediate();
  }
});

test("a login that hangs times out, and the next call begins another", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  let login = new Promise<AccessToken>(() => {});
  const token = cachedTokens(() => login);
  const first = token();
  t.mock.timers.tick(LOGIN_TIMEOUT_MS);
  t.mock.timers.reset();
  await assert.rejects(first, { status: "UNAVAILABLE" });
  login = Promise.resolve({ text: "t", expiresMs: 0 });
  assert.equal(await token(), "t");
});
