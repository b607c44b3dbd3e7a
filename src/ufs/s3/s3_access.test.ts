import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type RequestListener, type Server } from "node:http";
import { createServer as createSecureServer } from "node:https";
import { type AddressInfo, connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { after, beforeEach, type TestContext, test } from "node:test";
import { proxyOfEnvironment } from "../http_proxy.ts";
import { S3Bucket } from "./s3_client.ts";
import type { S3Options } from "./s3_types.ts";

const PEM = "test/fixtures/localhost.pem";
const folder = mkdtempSync(join(tmpdir(), "aws-"));
const config = join(folder, "config");
const original = { ...process.env };

function useVariables(variables: NodeJS.ProcessEnv): void {
  for (const name of Object.keys(process.env))
    if (/^AWS_|_PROXY$/i.test(name)) delete process.env[name];
  Object.assign(process.env, variables);
}

beforeEach(() => {
  writeFileSync(config, "");
  useVariables({
    AWS_CONFIG_FILE: config,
    AWS_SHARED_CREDENTIALS_FILE: join(folder, "credentials"),
    AWS_EC2_METADATA_DISABLED: "true",
    AWS_ACCESS_KEY_ID: "variable",
    AWS_SECRET_ACCESS_KEY: "secret",
  });
});
after(() => {
  useVariables(original);
  rmSync(folder, { recursive: true });
});

/** Every object consists of the access key and the target of its request. */
const echo: RequestListener = ({ headers, url = "" }, response) =>
  response.end(
    `${/Credential=(\w+)/.exec(headers.authorization ?? "")?.[1] ?? "unsigned"} ${url.split("?")[0]}`,
  );
const secureEcho = () =>
  createSecureServer({ key: readFileSync(PEM), cert: readFileSync(PEM) }, echo);

async function listen(t: TestContext, server: Server): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  return (server.address() as AddressInfo).port;
}

const bucketAt = (endpoint: string, options: Partial<S3Options> = {}) =>
  new S3Bucket({
    bucket: "lake",
    region: "r",
    attemptsMax: 1,
    socketsMax: 1,
    endpoint,
    ...options,
  });
const proxyAt = (port: number) => ({
  address: `127.0.0.1:${port}`,
  source: "TEST",
  isBypassed: () => false,
});

test("a profile gives the addressing style, and keys once it has some", async (t) => {
  const endpoint = `http://localhost:${await listen(t, createServer(echo))}`;
  process.env["AWS_PROFILE"] = "own";
  writeFileSync(config, "[profile own]\ns3 =\n  addressing_style = path\n");
  let nowMs = 0;
  t.mock.method(performance, "now", () => nowMs);
  const bucket = bucketAt(endpoint);
  assert.equal(await bucket.readSmall("f"), "variable /lake/f");
  for (const key of ["first", "renewed"]) {
    writeFileSync(
      join(folder, "credentials"),
      `[own]\naws_access_key_id=${key}\naws_secret_access_key=s\n`,
    );
    nowMs += 1000;
    assert.equal(await bucket.readSmall("f"), `${key} /lake/f`);
  }
  assert.equal(await bucketAt(endpoint, { isAnonymous: true }).readSmall("f"), "unsigned /lake/f");
});

test("each set-up signs with the documented identity", async (t) => {
  const endpoint = `http://127.0.0.1:${await listen(t, createServer(echo))}`;
  const profile = (header: string, key: string) =>
    `[${header}]\r\naws_access_key_id = ${key}\r\naws_secret_access_key = s\r\n`;
  const sections = [
    profile("default", "main"),
    profile("profile work", "work"),
    profile('profile "my work"', "blank"),
    "[profile upper]\nAWS_ACCESS_KEY_ID=upper\nAWS_SECRET_ACCESS_KEY=s\n",
    "[profile mfa]\nsource_profile=default\nrole_arn=r\nmfa_serial=m\n",
  ];
  writeFileSync(config, sections.join(""));
  const { AWS_ACCESS_KEY_ID, ...base } = process.env;
  t.mock.method(console, "warn", () => {});
  for (const [chosen, alone, withVariables] of [
    [{}, "main", "variable"],
    [{ AWS_PROFILE: "work" }, "work", "work"],
    [{ AWS_DEFAULT_PROFILE: "work" }, "work", "variable"],
    [{ AWS_DEFAULT_PROFILE: "my work" }, "blank", "variable"],
    [{ AWS_DEFAULT_PROFILE: "missing" }, "main", "variable"],
    [{ AWS_DEFAULT_PROFILE: "work", AWS_PROFILE: "default" }, "main", "main"],
    [{ AWS_PROFILE: "my work" }, "blank", "variable"],
    [{ AWS_PROFILE: "upper" }, "upper", "variable"],
    [{ AWS_PROFILE: "mfa" }, null, "variable"],
  ] as const) {
    const signer = async (more: object) => {
      useVariables({ ...base, AWS_ENDPOINT_URL_STS: endpoint, ...chosen, ...more });
      return (
        (
          await bucketAt(endpoint)
            .readSmall("f")
            .catch(() => null)
        )?.split(" ")[0] ?? null
      );
    };
    const found = [await signer({}), await signer({ AWS_ACCESS_KEY_ID })];
    assert.deepEqual(found, [alone, withVariables], JSON.stringify(chosen));
  }
});

test("a refused tunnel is the proxy's answer, not the store's", async (t) => {
  for (const status of [403, 407]) {
    const server = createServer().on("connect", (_, socket) =>
      socket.end(`HTTP/1.1 ${status} No\r\n\r\n`),
    );
    const port = await listen(t, server);
    const bucket = bucketAt(`https://127.0.0.1:${port}`, { proxy: proxyAt(port) });
    const refusal = { message: new RegExp(`proxy of TEST: .* ${status}$`), remedy: /NO_PROXY/ };
    await Promise.all([..."abc"].map((key) => assert.rejects(bucket.head(key), refusal)));
  }
});

test("a private CA is trusted by the profile's bundle, also through a reused tunnel", async (t) => {
  const port = await listen(t, secureEcho());
  const endpoint = `https://127.0.0.1:${port}`;
  const tunnels: unknown[] = [];
  const server = createServer().on("connect", ({ url }, socket) => {
    tunnels.push(url);
    socket.write("HTTP/1.1 200 OK\r\n\r\n");
    pipeline(socket, connect(port, "127.0.0.1"), socket, () => {});
  });
  const proxy = proxyAt(await listen(t, server));
  for (const options of [{}, { proxy }])
    await assert.rejects(bucketAt(endpoint, options).readSmall("f"), { remedy: /AWS_CA_BUNDLE/ });
  writeFileSync(config, `[default]\nca_bundle=${PEM}\n`);
  tunnels.length = 0;
  for (const options of [{}, { proxy }, { proxy: { ...proxy, isBypassed: () => true } }]) {
    const bucket = bucketAt(endpoint, options);
    await Promise.all([..."abc"].map((key) => bucket.readSmall(key)));
    assert.equal(await bucket.readSmall("f"), "variable /lake/f");
  }
  assert.deepEqual(tunnels, [`127.0.0.1:${port}`]);
});

test("ranges of the pinned version are received in place, also over TLS", async (t) => {
  const body = randomBytes(1_000_000);
  const headers = {
    etag: '"v"',
    "content-range": "bytes 5-1000004/2000000",
    "content-length": 1e6,
  };
  const server = createSecureServer(
    { key: readFileSync(PEM), cert: readFileSync(PEM) },
    (_, response) => response.writeHead(206, headers).end(body),
  );
  writeFileSync(config, `[default]\nca_bundle=${PEM}\n`);
  const bucket = bucketAt(`https://127.0.0.1:${await listen(t, server)}`);
  await bucket.readSmall("first");
  const pin = { lengthBytes: 2e6, signal: undefined, onRetried() {} };
  for (const etag of "vvw") {
    const into = Buffer.alloc(body.length);
    const count = await bucket.getInto("f", { into, first: 5, etag }, pin);
    assert.deepEqual([count, into.equals(body)], etag === "v" ? [body.length, true] : [0, false]);
  }
});

test("an answer of 200 is received in place only for a range that is the whole object", async (t) => {
  const body = randomBytes(5000);
  const headers = { etag: '"v"', "content-length": body.length };
  const server = createServer((_, response) => response.writeHead(200, headers).end(body));
  const bucket = bucketAt(`http://127.0.0.1:${await listen(t, server)}`);
  for (const [etag, lengthBytes, expected] of [
    ["v", 5000, 5000],
    ["v", 6000, 0],
    ["w", 5000, 0],
  ] as const) {
    await bucket.readSmall("first");
    const [into, pin] = [Buffer.alloc(5000), { lengthBytes, signal: undefined, onRetried() {} }];
    assert.equal(await bucket.getInto("f", { into, first: 0, etag }, pin), expected);
    assert.equal(into.equals(body), expected > 0);
  }
});

test("HTTP_PROXY gets each plain request with its whole URL", async (t) => {
  process.env["HTTP_PROXY"] = `http://127.0.0.1:${await listen(t, createServer(echo))}`;
  const bucket = bucketAt("http://store.invalid:9000", { isPathStyle: true });
  for (const key of "ab")
    assert.equal(await bucket.readSmall(key), `variable http://store.invalid:9000/lake/${key}`);
});

test("a failing proxy is named, also to requests that waited for a connection", async (t) => {
  const port = await listen(
    t,
    createServer().on("connect", (_, socket) => socket.destroy()),
  );
  const bucket = bucketAt(`https://127.0.0.1:${port}`, { proxy: proxyAt(port) });
  await Promise.all(
    [..."abc"].map((key) => assert.rejects(bucket.readSmall(key), /the proxy of TEST/)),
  );
});

test("NO_PROXY exempts domains, ports and ranges", () => {
  const proxy = proxyOfEnvironment("https", {
    https_proxy: "p:1",
    NO_PROXY: ".corp.test, s3:9000,10.0.0.0/8",
  });
  const hosts = [
    "corp.test",
    "a.corp.test",
    "s3",
    "127.0.0.1",
    "10.1.2.3",
    "acorp.test",
    "192.0.2.1",
  ];
  assert.deepEqual(
    hosts.filter((host) => !proxy?.isBypassed(host, 9000)),
    ["acorp.test", "192.0.2.1"],
  );
  assert.equal(proxy?.isBypassed("s3", 443), false);
  assert.equal(proxyOfEnvironment("http", { https_proxy: "p:1" }), null);
});
