/** Tests with fake name nodes whose page `/jmx` fails in ways that real ones do not on demand. */
import assert from "node:assert/strict";
import type { ServerResponse } from "node:http";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { serve } from "./hdfs_fixture.ts";
import { HdfsObservers } from "./hdfs_observers.ts";
import { WebHdfsClient } from "./webhdfs_client.ts";

type Page = (response: ServerResponse) => void;

const tells =
  (State: string): Page =>
  (response) =>
    response.end(JSON.stringify({ beans: [{ State }] }));
const FAILURES: Readonly<Record<string, Page>> = {
  hangs: () => {},
  breaks: (response) => response.destroy(),
  forbidden: (response) => response.writeHead(403).end(),
  overloaded: (response) => response.writeHead(503).end(),
  html: (response) => response.end("<html>Log in</html>"),
};

/** A name node that answers each call with its name. @returns host:port */
function startNameNode(name: string, jmx: Page): Promise<string> {
  return serve(({ url = "" }, response) =>
    url.startsWith("/jmx") ? jmx(response) : response.end(JSON.stringify(name)),
  );
}

async function whoAnswers(first: Page, second: Page): Promise<unknown> {
  const nameNodes = [await startNameNode("first", first), await startNameNode("second", second)];
  const client = new WebHdfsClient({ nameNodes, user: "u", uri: "hdfs://fake", silenceMaxMs: 500 });
  return client.call("GET", "/a", "GETFILESTATUS");
}

test("a name node that does not tell its state is believed unless another one is active", async () => {
  for (const [how, fails] of Object.entries(FAILURES)) {
    assert.equal(await whoAnswers(fails, tells("active")), "second", how);
    assert.equal(await whoAnswers(fails, tells("observer")), "first", how);
  }
});

test("an observer is not believed as the only address either, unlike a gateway", async () => {
  const ask = async (jmx: Page) => {
    const nameNodes = [await startNameNode("only", jmx)];
    const client = new WebHdfsClient({ nameNodes, user: "u", uri: "hdfs://fake" });
    return client.call("GET", "/a", "GETFILESTATUS");
  };
  await assert.rejects(ask(tells("observer")), /observer/);
  assert.equal(await ask((response) => response.writeHead(404).end()), "only");
});

test("a name node that is a standby right after its answer is not believed", async () => {
  assert.equal(await whoAnswers(tells("standby"), tells("active")), "second");
});

test("when questions for the state fail, an observer stays one, and reads of others go on", async () => {
  let isBroken = false;
  const ask = async (nameNode: string) => {
    if (isBroken) throw new Error("ENOSPC");
    return nameNode;
  };
  const observers = new HdfsObservers(["observer", "active"], ask, 0);
  assert.equal(await observers.has("observer"), true);
  isBroken = true;
  assert.equal(await observers.has("observer"), true);
  assert.equal(await observers.has("active"), false);
});

test("only the first call waits for servers that never tell their state", async () => {
  let answer = Promise.resolve(undefined);
  const observers = new HdfsObservers(["a", "b"], () => answer, 0);
  assert.equal(await observers.has("a"), false);
  answer = new Promise(() => {});
  assert.equal(await observers.has("a"), false);
});

test("only the first call waits for a name node that alone does not tell its state", async () => {
  let own = Promise.resolve(undefined);
  let other = "standby";
  let questions = 0;
  const ask = async (nameNode: string) => {
    if (nameNode === "other") return other;
    questions++;
    return own;
  };
  const observers = new HdfsObservers(["silent", "other"], ask, 0);
  assert.equal(await observers.has("silent"), false);
  own = new Promise(() => {});
  assert.equal(await observers.has("silent"), false);
  other = "active";
  assert.equal(await observers.has("silent"), true);
  assert.equal(questions, 2);
});

test("a name node that was away is believed on its own state, although others fail sooner", async () => {
  let states: Record<string, string> = { first: "active" };
  const ask = async (nameNode: string) => {
    if (nameNode === "second") await nextTurn();
    return states[nameNode];
  };
  const observers = new HdfsObservers(["first", "second"], ask, 0);
  assert.equal(await observers.has("second"), true);
  states = { second: "observer" };
  assert.equal(await observers.has("second"), true);
});
