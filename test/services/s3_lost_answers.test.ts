/**
 * Calls to a real S3 server whose answers are lost, that arrive after their repetition, or that
 * fail with the status 200.
 * @module
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { after, before, describe, test } from "node:test";
import { S3Bucket } from "../../src/ufs/s3_client.ts";
import { S3UnderFileSystem } from "../../src/ufs/s3_ufs.ts";
import { ACCESS_KEY, S3Server, SECRET_KEY } from "./s3_servers.ts";

const why = S3Server.missing();
if (why !== null && process.env["ROCKPOOL_REQUIRE_GO"] === "1")
  throw new Error(`These tests need Go: ${why}`);
const COPY = /x-id=CopyObject/;
const REMOVAL = /^POST .*\?delete/;
const ERROR = "<Error><Code>InternalError</Code><Message>Try again</Message></Error>\n";

/** Passes a call on to the server. */
type Send = () => Promise<IncomingMessage>;
/** What the proxy does with the next call whose method, URL and body match. */
type Fault = {
  readonly call: RegExp;
  readonly act: (send: Send, answer: ServerResponse) => unknown;
};

describe("lost answers of S3", { skip: why === null ? false : `NOT RUN: ${why}` }, () => {
  let server: S3Server;
  let store: S3UnderFileSystem;
  let others: S3Bucket;
  let fault: Fault | null = null;
  const proxy = createServer((asked, answer) => {
    pass(asked, answer).catch(() => answer.destroy());
  });

  async function pass(asked: IncomingMessage, answer: ServerResponse): Promise<void> {
    const { method, url: path, headers } = asked;
    const body = await buffer(asked);
    const send = async () => {
      const target = { host: "127.0.0.1", port: server.port, agent: false };
      const passed = request({ ...target, method, path, headers }).end(body);
      return (await once(passed, "response"))[0] as IncomingMessage; // as documented
    };
    const due = fault;
    if (due?.call.test(`${method} ${path} ${body}`)) {
      fault = null;
      return void (await due.act(send, answer));
    }
    const response = await send();
    response.pipe(answer.writeHead(response.statusCode ?? 0, response.headers));
  }

  before(async () => {
    server = await S3Server.start("under");
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    const { port } = proxy.address() as AddressInfo; // it listens on TCP
    const options = {
      ...{ bucket: "under", region: "us-east-1", isPathStyle: true },
      credentials: { accessKeyId: ACCESS_KEY, secretAccessKey: SECRET_KEY },
    };
    others = new S3Bucket({ ...options, endpoint: server.endpoint });
    store = new S3UnderFileSystem("/", { ...options, endpoint: `http://127.0.0.1:${port}` });
  });
  after(async () => {
    proxy.closeAllConnections();
    proxy.close();
    await server?.stop();
  });

  const put = (key: string, text: string) => others.put(key, Buffer.from(text));
  const texts = (...keys: string[]) => Promise.all(keys.map((key) => others.readSmall(key)));

  function answerWith(call: RegExp, body: string): void {
    fault = { call, act: (_send, answer) => answer.end(body) };
  }

  /** The server carries out a call, and others write a key before the connection breaks. */
  function loseAnswer(call: RegExp, key: string): void {
    const act = async (send: Send, answer: ServerResponse) => {
      await buffer(await send());
      await put(key, "theirs");
      answer.destroy();
    };
    fault = { call, act };
  }

  /** Breaks the connection of a call. @returns what lets the call arrive after all */
  function delay(call: RegExp): () => Promise<void> {
    let late: Send = () => assert.fail("There was no such call");
    const act = (send: Send, answer: ServerResponse) => {
      late = send;
      answer.destroy();
    };
    fault = { call, act };
    return async () => void (await buffer(await late()));
  }

  test("an error in an answer with the status 200 is no success", async () => {
    await put("error/a", "one");
    await put("error/c", "two");
    answerWith(COPY, ERROR);
    await store.rename("/error/a", "/error/b");
    assert.deepEqual(await texts("error/a", "error/b"), [null, "one"]);
    answerWith(REMOVAL, ERROR);
    await store.remove("/error", true);
    assert.deepEqual(await texts("error/b", "error/c"), [null, null]);
  });

  test("a listing that has failed with the status 200 is not empty", async () => {
    await put("listed/a", "one");
    for (const body of [ERROR, ""]) {
      answerWith(/list-type/, body);
      assert.equal((await store.list("/listed"))?.length, 1);
    }
  });

  test("a late copy does not take the next file of the old name", async () => {
    await put("late/a", "one");
    const arrive = delay(COPY);
    await store.rename("/late/a", "/late/b");
    await put("late/a", "two");
    await arrive();
    assert.deepEqual(await texts("late/a", "late/b"), ["two", "one"]);
  });

  test("a repeated copy spares what others have written since the first one", async () => {
    await put("copied/a", "ours");
    loseAnswer(COPY, "copied/b");
    await assert.rejects(store.rename("/copied/a", "/copied/b"), { status: "ALREADY_EXISTS" });
    assert.deepEqual(await texts("copied/a", "copied/b"), ["ours", "theirs"]);
  });

  test("a repeated removal of many objects spares what others have written since", async () => {
    await put("removed/a", "one");
    await put("removed/b", "two");
    loseAnswer(REMOVAL, "removed/a");
    await store.remove("/removed", true);
    assert.deepEqual(await texts("removed/a", "removed/b"), ["theirs", null]);
  });

  test("a late note of a rename does not stop the next one with the same names", async () => {
    await put("noted/from/a", "one");
    const arrive = delay(/^PUT .*tmp\.rename.* 1[0-9a-f]+r$/);
    await store.rename("/noted/from", "/noted/to", { isFirst: true });
    await arrive();
    await store.remove("/noted/to", true);
    await put("noted/from/b", "two");
    await store.rename("/noted/from", "/noted/to", { isFirst: true });
    assert.deepEqual(await texts("noted/from/b", "noted/to/b"), [null, "two"]);
  });
});
