/** Azure's identities, from Alluxio's properties to the token, against mocks. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { loadConfiguration } from "../../base/conf/load.ts";
import { TestCertificates } from "../../network/tls/certificate_fixture.ts";
import { azureLogin } from "../azure/azure_login.ts";
import { isolate, type MockRequest, mockProvider } from "../identity_fixture.ts";
import { azureIdentity } from "./azure_store.ts";
import { UnderStores } from "./under_stores.ts";

const OAUTH = "fs.azure.account.oauth2";
const ENDPOINT = "rockpool.underfs.azure.endpoint";

const configure = (definitions: readonly string[]) =>
  loadConfiguration({ kind: "master", definitions, variables: {}, home: "/nowhere" }).configuration;
const open = (...definitions: readonly string[]) =>
  UnderStores.of(configure(definitions)).at("abfs://box@pond/");

function provide({ url, form }: MockRequest): object {
  const tenant = `${url.origin}/tenant`;
  if (url.pathname.endsWith("openid-configuration"))
    return {
      issuer: `${tenant}/v2.0`,
      token_endpoint: `${tenant}/oauth2/v2.0/token`,
      authorization_endpoint: `${tenant}/oauth2/v2.0/authorize`,
      jwks_uri: `${tenant}/keys`,
    };
  if (form.get("client_secret") === "stale" || url.searchParams.get("client_id") === "unknown")
    return { error: "invalid_client", error_description: "stale is not valid" };
  const expires_on = String(Math.floor(Date.now() / 1000) + 3600);
  return { access_token: "granted", token_type: "Bearer", expires_in: 3600, expires_on };
}

async function mockEntra(t: TestContext) {
  const certificates = await TestCertificates.make();
  t.after(() => certificates.remove());
  const { origin, requests } = await mockProvider(t, provide, await certificates.issue());
  const login = async (...definitions: readonly string[]) => {
    const configuration = configure(definitions);
    const identity = azureIdentity("abfs", (spec) => configuration.get(spec), process.env);
    assert.ok(identity);
    return (await azureLogin(identity, { tlsOptions: { ca: certificates.ca.cert } })).text;
  };
  const sent = (...names: readonly string[]) =>
    names.map((name) => requests.at(-1)?.form.get(name));
  return { origin, login, sent };
}

test("abfs: a service principal logs in, and a refusal does not show its secret", async (t) => {
  isolate(t);
  const { origin, login, sent } = await mockEntra(t);
  const client = [
    `${OAUTH}.client.endpoint=${origin}/tenant/oauth2/token`,
    `${OAUTH}.client.id=app`,
  ];
  assert.equal(await login(...client, `${OAUTH}.client.secret=right`), "granted");
  assert.deepEqual(sent("client_id", "client_secret", "scope"), [
    "app",
    "right",
    "https://storage.azure.com/.default",
  ]);
  await assert.rejects(login(...client, `${OAUTH}.client.secret=stale`), {
    status: "PERMISSION_DENIED",
    isPassing: true,
    message: /\* is not valid/,
  });
});

test("abfs: a pod exchanges its current federated token", async (t) => {
  const file = join(isolate(t), "token");
  const { origin, login, sent } = await mockEntra(t);
  Object.assign(process.env, {
    AZURE_AUTHORITY_HOST: origin,
    AZURE_TENANT_ID: "tenant",
    AZURE_CLIENT_ID: "pod",
    AZURE_FEDERATED_TOKEN_FILE: file,
  });
  writeFileSync(file, "first");
  assert.equal(await login(), "granted");
  assert.deepEqual(sent("client_id", "client_assertion"), ["pod", "first"]);
  writeFileSync(file, "rotated");
  await login(`${OAUTH}.client.id=other`);
  assert.deepEqual(sent("client_id", "client_assertion"), ["other", "rotated"]);
});

for (const isConfigured of [false, true])
  test(`abfs: one token of the ${isConfigured ? "MSI endpoint" : "machine"} serves many calls`, async (t) => {
    isolate(t);
    const [machine, msi] = [await mockProvider(t, provide), await mockProvider(t, provide)];
    const blobs = await mockProvider(t, () => ({}));
    process.env["AZURE_POD_IDENTITY_AUTHORITY_HOST"] = machine.origin;
    const properties = [`${ENDPOINT}=${blobs.origin}`];
    if (isConfigured) properties.push(`${OAUTH}.msi.endpoint=${msi.origin}/token`);
    const ufs = open(...properties);
    await Promise.all([ufs.status("/a"), ufs.status("/b")]);
    assert.deepEqual(
      blobs.requests.map(({ headers }) => headers.authorization),
      ["Bearer granted", "Bearer granted"],
    );
    const { requests } = isConfigured ? msi : machine;
    assert.deepEqual(
      requests.map(({ headers }) => headers["metadata"]),
      ["true"],
    );
    const unknown = open(...properties, `${OAUTH}.client.id=unknown`);
    await assert.rejects(unknown.status("/a"), { status: "PERMISSION_DENIED", isPassing: true });
  });

test("abfs: incomplete or unsafe settings are refused when the store is opened", (t) => {
  isolate(t);
  assert.throws(() => open(`${OAUTH}.client.secret=s`), /incomplete/);
  assert.throws(() => open(`${OAUTH}.msi.endpoint=nowhere`), /is not a URL/);
  assert.throws(() => open(`${ENDPOINT}=http://blobs.invalid`), /without TLS/);
});
