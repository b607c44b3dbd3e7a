/**
 * Calls to a real S3 server whose answers are lost, that arrive after their repetition, or that
 * fail with the status 200.
 * @module
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { after, before, describe, test } from "node:test";
import { S3Bucket } from "../../src/ufs/s3/s3_client.ts";
import type { S3Options } from "../../src/ufs/s3/s3_types.ts";
import { S3UnderFileSystem } from "../../src/ufs/s3/s3_ufs.ts";
import { ACCESS_KEY, S3Server, SECRET_KEY } from "./s3_servers.ts";

const why = S3Server.missing();
if (why !== null && process.env["ROCKPOOL_REQUIRE_GO"] === "1")
  throw new Error(`These tests need Go: ${why}`);
const COPY = /x-id=CopyObject/;
const REMOVAL = /^POST .*\?delete/;
const ERROR = "<Error><Code>InternalError</Code><Message>Try again</Message></Error>\n";
const PROLOG = '<?xml version="1.0" encoding="UTF-8"?>\n';
const PAGE = "<!DOCTYPE html><html><body>Back soon</body></html>";

/** Passes a call on to the server. */
type Send = () => Promise<IncomingMessage>;
/** A fault of the proxy, for the next call whose method, URL and body match. */
type Fault = {
  readonly call: RegExp;
  readonly act: (send: Send, answer: ServerResponse) => unknown;
};

describe("lost answers of S3", { skip: why === null ? false : `NOT RUN: ${why}` }, () => {
  let server: S3Server;
  let store: S3UnderFileSystem;
  let others: S3Bucket;
  let through: S3Options;
  let fault: Fault | null = null;
  /** The `If-None-Match` of the last copy. */
  let condition: string | undefined;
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
    if (COPY.test(path ?? "")) condition = headers["if-none-match"];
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
    through = { ...options, endpoint: `http://127.0.0.1:${port}` };
    store = new S3UnderFileSystem("/", through);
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

  /** Breaks the connection of a call. @returns a function that delivers the call late */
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

  for (const [name, body] of Object.entries({
    prolog: `${PROLOG}  `,
    page: PAGE,
  }))
    test(`an answer with the status 200 and no result is no success: ${name}`, async () => {
      await put(`${name}/a`, "one");
      await put(`${name}/c`, "two");
      answerWith(COPY, body);
      await store.rename(`/${name}/a`, `/${name}/b`);
      assert.deepEqual(await texts(`${name}/a`, `${name}/b`), [null, "one"]);
      answerWith(/list-type/, body);
      assert.equal((await store.list(`/${name}`))?.length, 2);
      answerWith(REMOVAL, body);
      await store.remove(`/${name}`, true);
      assert.deepEqual(await texts(`${name}/b`, `${name}/c`), [null, null]);
    });

  test("an answer that breaks off is asked for again", async () => {
    await put("broken/a", "one");
    fault = { call: COPY, act: (_send, answer) => answer.write(PROLOG, () => answer.destroy()) };
    await store.rename("/broken/a", "/broken/b");
    assert.deepEqual(await texts("broken/a", "broken/b"), [null, "one"]);
  });

  test("a repeated copy accepts the object that the first one has made", async () => {
    await put("own/a", "one");
    loseAnswer(COPY, "own/other");
    await store.rename("/own/a", "/own/b");
    assert.deepEqual(await texts("own/a", "own/b"), [null, "one"]);
  });

  test("a late copy does not take the next file of the old name", async () => {
    await put("late/a", "one");
    const arrive = delay(COPY);
    await store.rename("/late/a", "/late/b");
    await put("late/a", "two");
    await arrive();
    assert.deepEqual(await texts("late/a", "late/b"), ["two", "one"]);
  });

  test("a copy keeps its condition after a passing error with the status 400", async () => {
    await put("timed/a", "one");
    let arrive = async (): Promise<void> => assert.fail("The copy was not refused");
    const act = (_send: Send, answer: ServerResponse) => {
      arrive = delay(COPY);
      answer.writeHead(400).end("<Error><Code>ExpiredToken</Code></Error>");
    };
    fault = { call: COPY, act };
    await assert.rejects(store.rename("/timed/a", "/timed/b"), /ExpiredToken/);
    await store.rename("/timed/a", "/timed/b");
    await put("timed/a", "two");
    await arrive();
    assert.deepEqual(await texts("timed/a", "timed/b"), ["two", "one"]);
  });

  test("a refused copy gives up the condition on its original first", async () => {
    await put("refused/a", "one");
    const body = "<Error><Code>NotImplemented</Code></Error>";
    fault = { call: COPY, act: (_send, answer) => answer.writeHead(501).end(body) };
    await store.rename("/refused/a", "/refused/b");
    assert.equal(condition, "*");
  });

  test("an unknown code within the status 200 is a refusal, and a page passes", async () => {
    await put("unknown/a", "one");
    const impatient = new S3UnderFileSystem("/", { ...through, attemptsMax: 1 });
    for (const [body, status, message] of [
      ["<Error><Code>KeyDisabled</Code></Error>", "FAILED_PRECONDITION", /KeyDisabled: an answer/],
      ["<Error><Code>XMinioStorageFull</Code></Error>", "RESOURCE_EXHAUSTED", /StorageFull/],
      [ERROR, "UNAVAILABLE", /InternalError: Try again$/],
      [PAGE, "UNAVAILABLE", /b: an answer with the status 200 and no result$/],
    ] as const) {
      answerWith(COPY, body);
      await assert.rejects(impatient.rename("/unknown/a", "/unknown/b"), { status, message });
    }
    assert.deepEqual(await texts("unknown/a", "unknown/b"), ["one", null]);
  });

  test("a failed condition within the status 200 counts as one with 412", async () => {
    await put("within/a", "one");
    answerWith(COPY, "<Error><Code>PreconditionFailed</Code></Error>");
    await new S3UnderFileSystem("/", { ...through, attemptsMax: 1 }).rename(
      "/within/a",
      "/within/b",
    );
    assert.deepEqual(await texts("within/a", "within/b"), [null, "one"]);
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

  test("a repeated removal spares a file that has replaced one without an etag", async () => {
    for (const names of [["a"], ["a", "b"]]) {
      const key = `untagged${names.length}`;
      const folder = join(server.folder("under"), key);
      mkdirSync(folder);
      for (const name of names) writeFileSync(join(folder, name), name);
      loseAnswer(/^DELETE|^POST .*\?delete/, `${key}/a`);
      await store.remove(`/${key}`, true);
      assert.deepEqual(await texts(`${key}/a`, `${key}/b`), ["theirs", null]);
    }
  });

  test("a file that takes an old name after a lost removal does not replace the moved one", async () => {
    await put("reused/from/", "");
    await put("reused/from/a", "one");
    await put("reused/from/b", "two");
    loseAnswer(REMOVAL, "reused/from/a");
    await store.rename("/reused/from", "/reused/to");
    assert.deepEqual(await texts("reused/from/a", "reused/to/a"), ["theirs", "one"]);
  });

  test("a new rename does not replace what a dropped one has moved", async () => {
    await put("dropped/from/a", "one");
    await put("dropped/from/b", "two");
    const confirm = async () => {
      if ((await others.head("dropped/from/a")) === null) throw new Error("dropped");
    };
    await assert.rejects(store.rename("/dropped/from", "/dropped/to", { confirm }), /dropped$/);
    await put("dropped/from/a", "three");
    for (const isFirst of [true, false])
      await assert.rejects(store.rename("/dropped/from", "/dropped/to", { isFirst }), /keep both/);
    assert.deepEqual(await texts("dropped/from/a", "dropped/to/a"), ["three", "one"]);
    await others.remove("dropped/to/a");
    await store.rename("/dropped/from", "/dropped/to");
    assert.deepEqual(await texts("dropped/to/a", "dropped/to/b"), ["three", "two"]);
  });

  test("a late note of a rename does not stop the next one with the same names", async () => {
    await put("noted/from/a", "one");
    const arrive = delay(/^PUT .*tmp\.rename.* 1[0-9a-f]+r$/);
    await store.rename("/noted/from", "/noted/to", { isFirst: true });
    await arrive();
    await store.remove("/noted/to", true);
    await put("noted/from/b", "two");
    await store.rename("/noted/from", "/noted/to"); // the first attempt may not reach the store
    assert.deepEqual(await texts("noted/from/b", "noted/to/b"), [null, "two"]);
  });
});
