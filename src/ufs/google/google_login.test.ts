/** Google's logins without a key, against mocks. s3_dialect.test.ts has the one with a key. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { isolate, mockProvider } from "../identity_fixture.ts";
import { googleLogin } from "./google_login.ts";

const grant = () => ({ access_token: "granted", token_type: "Bearer", expires_in: 600 });

test("gs: a VM or pod gets its token from the metadata server", async (t) => {
  isolate(t);
  const { origin, requests } = await mockProvider(t, grant);
  process.env["GCE_METADATA_HOST"] = origin;
  process.env["METADATA_SERVER_DETECTION"] = "ping-only";
  const { text, expiresMs } = await googleLogin(null);
  assert.equal(text, "granted");
  assert.ok(expiresMs <= Date.now() + 600_000);
  assert.match(requests.at(-1)?.url.pathname ?? "", /service-accounts\/default\/token$/);
});

test("gs: workload identity federation exchanges the current token of the pod", async (t) => {
  const home = isolate(t);
  const { origin, requests } = await mockProvider(t, grant);
  const [path, file] = [join(home, "federation.json"), join(home, "token")];
  const federation = {
    type: "external_account",
    audience: "pool",
    subject_token_type: "urn:ietf:params:oauth:token-type:jwt",
    token_url: `${origin}/v1/token`,
    credential_source: { file },
  };
  writeFileSync(path, JSON.stringify(federation));
  for (const subject of ["first", "rotated"]) {
    writeFileSync(file, subject);
    const { text, expiresMs } = await googleLogin(path);
    assert.deepEqual([text, requests.at(-1)?.form.get("subject_token")], ["granted", subject]);
    assert.ok(expiresMs <= Date.now() + 600_000);
  }
});

test("gs: a user's login is refreshed, and a damaged file is not quoted", async (t) => {
  const path = join(isolate(t), "user.json");
  const { origin, requests } = await mockProvider(t, grant);
  const user = { type: "authorized_user", client_id: "i", client_secret: "s", refresh_token: "r" };
  writeFileSync(path, JSON.stringify({ ...user, token_uri: origin }));
  assert.equal((await googleLogin(path)).text, "granted");
  assert.equal(requests[0]?.form.get("refresh_token"), "r");
  writeFileSync(path, "secret");
  await assert.rejects(googleLogin(path), { status: "INVALID_ARGUMENT", message: /is not JSON$/ });
});
