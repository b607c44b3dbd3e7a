/**
 * Uploads through the web port of a master.
 * @module
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { request } from "node:http";
import { json } from "node:stream/consumers";
import { test } from "node:test";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "./local_cluster.ts";

test("an upload is answered as done when its leader and its name have changed meanwhile", async (t) => {
  const cluster = await LocalCluster.start({ masters: 3, workers: 1 });
  t.after(() => cluster.stop());
  const files = await FileSystem.connect({ masters: cluster.masters });
  t.after(() => files.close());
  const first = await cluster.leader();
  const { webPort } = cluster.node("master", first);
  const url = `http://localhost:${webPort}/api/v1/master/upload?path=/f`;
  const headers = { "content-type": "application/octet-stream" };
  const ranged = { ...headers, "content-range": "bytes 3-5/6" };
  const resumed = await fetch(url, { method: "POST", headers: ranged, body: "end" });
  assert.match(await resumed.text(), /cannot be resumed/);
  const upload = request(url, { method: "POST", headers });
  const answered = once(upload, "response");
  upload.write("before, ");
  await cluster.until("the file is begun", () => files.exists("/f"));
  const heir = (first % 3) + 1;
  await cluster.cli("journal", "quorum", "elect", "-address", cluster.journalAddress(heir));
  await cluster.until("another master leads", async () => (await cluster.leader()) === heir);
  await files.rename("/f", "/g");
  upload.end("and after");
  const [answer] = await answered;
  assert.deepEqual(await json(answer), { path: "/g", lengthBytes: 17 });
  assert.equal(Buffer.from(await files.readFile("/g")).toString(), "before, and after");
});
