/**
 * Connections on data threads behave as those of the main thread.
 * @module
 */
import assert from "node:assert/strict";
import dns from "node:dns";
import { once } from "node:events";
import { appendFileSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer, get, type RequestListener } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { type TestContext, test } from "node:test";
import { pathToFileURL } from "node:url";
import { CHUNK_BYTES } from "../../src/base/common/limits.ts";
import { useDataPlane } from "../../src/data_plane/current_plane.ts";
import { DataPlane } from "../../src/data_plane/data_plane.ts";
import { serveOnThreads } from "../../src/data_plane/http_threads.ts";
import { s3Agents } from "../../src/ufs/s3/s3_agents.ts";

const SCRIPT = pathToFileURL("dist/data_thread.js");
const openPlane = () =>
  DataPlane.open({ flavour: "wasm", budgetBytes: 64 * CHUNK_BYTES, threadCount: 3 });
const plane = openPlane();
useDataPlane(() => plane);
await plane.startThreads({ script: SCRIPT, onFailure: assert.fail });

async function serve(t: TestContext, listener: RequestListener, isOnThreads: boolean) {
  const server = createServer(listener);
  const options = { tls: undefined, protocols: [] };
  if (isOnThreads) serveOnThreads(server, plane.threadPool ?? assert.fail(), options);
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  return (server.address() as AddressInfo).port;
}

test("a write is done only when the kernel has its bytes", async (t) => {
  const sent = () => Number(/wchar: (\d+)/.exec(readFileSync("/proc/self/io", "utf8"))?.[1]);
  const piece = Buffer.alloc(CHUNK_BYTES / 2);
  const missing: number[] = [];
  const port = await serve(
    t,
    async (_, response) => {
      const earlier = sent();
      for (let count = 1; count <= 32; count++) {
        await new Promise((written) => response.write(piece, written));
        missing.push(Math.max(0, count * piece.length - (sent() - earlier)));
      }
      response.end();
    },
    true,
  );
  const client = connect(port, "127.0.0.1").resume();
  client.write("GET / HTTP/1.1\r\nhost: h\r\nconnection: close\r\n\r\n");
  await once(client, "close");
  assert.deepEqual(missing, Array(32).fill(0));
});

test("all threads use the names that the process has resolved", async (t) => {
  const port = await serve(t, (_, response) => response.end(), false);
  const answers: unknown[][] = [[null, [{ address: "127.0.0.1", family: 4 }]]];
  const failure = [Object.assign(new Error("no name server"), { code: "EAI_AGAIN" })];
  t.mock.method(dns, "lookup", (_: string, __: unknown, answer: (...all: unknown[]) => void) =>
    answer(...(answers.shift() ?? failure)),
  );
  const ask = (host: string) =>
    once(
      get({ host, port, agent: s3Agents(1).httpAgent, headers: { connection: "close" } }),
      "response",
    );
  for (let count = 0; count < 2 * plane.threads.length; count++)
    (await ask("store.test"))[0].resume();
  await assert.rejects(ask("other.test"), { code: "EAI_AGAIN" });
});

test("a process goes on with its threads when a further one cannot start", async (t) => {
  const folder = mkdtempSync("dist/tests/build-");
  t.after(() => rmSync(folder, { recursive: true }));
  const script = pathToFileURL(`${folder}/thread.js`);
  appendFileSync(script, `import "${SCRIPT}";`);
  const [own, failures] = [openPlane(), [] as unknown[]];
  const onCannotGrow = (error: unknown) => failures.push(error);
  await own.startThreads({ script, onFailure: assert.fail, onCannotGrow }, { isOnDemand: true });
  const pool = own.threadPool ?? assert.fail();
  const burst = (count: number) =>
    Promise.all(Array.from({ length: count }, () => pool.forConnection().thread));
  assert.equal(own.threads.length, 1);
  assert.equal(new Set(await burst(2)).size, 2);
  appendFileSync(script, "throw new Error('no more');");
  await burst(3);
  assert.equal(own.threads.length, 2);
  assert.match(`${failures}`, /no more/);
});
