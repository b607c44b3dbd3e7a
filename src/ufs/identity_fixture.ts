/** Mock identity providers, and a sandbox that keeps the vendors' libraries away from real ones. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type IncomingHttpHeaders } from "node:http";
import { createServer as createSecureServer } from "node:https";
import { type AddressInfo, Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import type { TestContext } from "node:test";

const CLOUD_VARIABLE = /^(AZURE|IDENTITY|IMDS|MSI|GOOGLE|GCE|GCLOUD|CLOUDSDK)_|_PROXY$/i;

/**
 * Until the test ends, the process has no cloud identity, and connects only to 127.0.0.1. Changes
 * of `process.env` end with it, too.
 * @returns its empty home directory
 */
export function isolate(t: TestContext): string {
  const { env } = process;
  const home = mkdtempSync(join(tmpdir(), "identity-"));
  const kept = Object.entries(env).filter(([name]) => !CLOUD_VARIABLE.test(name));
  process.env = { ...Object.fromEntries(kept), HOME: home, METADATA_SERVER_DETECTION: "none" };
  const { connect } = Socket.prototype;
  t.mock.method(Socket.prototype, "connect", function (this: Socket, ...parameters: unknown[]) {
    assert.equal(Object(parameters.flat()[0]).host, "127.0.0.1");
    return Reflect.apply(connect, this, parameters);
  });
  t.after(() => {
    process.env = env;
    rmSync(home, { recursive: true });
  });
  return home;
}

export type MockRequest = {
  readonly url: URL;
  readonly headers: IncomingHttpHeaders;
  readonly form: URLSearchParams;
};

/** Serves JSON until the test ends; with the status 400 if it has the field `error`. */
export async function mockProvider(
  t: TestContext,
  answer: (request: MockRequest) => object,
  tls: { readonly cert: string; readonly key: string } | null = null,
): Promise<{ readonly origin: string; readonly requests: readonly MockRequest[] }> {
  const server = tls === null ? createServer() : createSecureServer(tls);
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo; // it listens on TCP
  const origin = `${tls === null ? "http" : "https"}://127.0.0.1:${port}`;
  const requests: MockRequest[] = [];
  server.on("request", async (incoming, response) => {
    const form = new URLSearchParams(await text(incoming));
    const request = { url: new URL(incoming.url ?? "", origin), headers: incoming.headers, form };
    requests.push(request);
    const body = answer(request);
    const json = JSON.stringify(body);
    response.writeHead("error" in body ? 400 : 200, {
      "content-type": "application/json",
      "content-length": Buffer.byteLength(json),
      "metadata-flavor": "Google",
      "x-ms-request-id": "1",
    });
    response.end(json);
  });
  t.after(() => {
    server.closeAllConnections();
    server.close();
  });
  return { origin, requests };
}
