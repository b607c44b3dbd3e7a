/**
 * What other programs do with files in HDFS.
 * @module
 */
import assert from "node:assert/strict";
import { request } from "node:http";
import { setTimeout as delay } from "node:timers/promises";
import { orNull } from "../../src/base/common/or_null.ts";
import { answerTo, objectOf, textOf, WebHdfsClient } from "../../src/ufs/hdfs/webhdfs_client.ts";
import type { HdfsServers } from "./hdfs_servers.ts";

export function clientOf({ httpAddresses: nameNodes, uri }: HdfsServers): WebHdfsClient {
  return new WebHdfsClient({ nameNodes, user: "root", uri });
}

export async function create(servers: HdfsServers, path: string, bytes: Uint8Array): Promise<void> {
  const client = clientOf(servers);
  const location = await client.location("PUT", path, "CREATE", {});
  assert.equal(await textOf(await answerTo(client.toDataNode(location, "PUT", {}).end(bytes))), "");
}

/** Makes a file with the text "theirs", and holds it open. @returns what closes it */
export async function hold(servers: HdfsServers, path: string): Promise<() => Promise<void>> {
  const client = clientOf(servers);
  const body = request(await client.location("PUT", path, "CREATE", {}), {
    method: "PUT",
    agent: false,
  });
  const answer = answerTo(body);
  answer.catch(() => {}); // thrown when the file is closed
  body.write("theirs");
  while ((await orNull(client.call("GET", path, "GETFILESTATUS"))) === null) await delay(10);
  return async () => {
    body.end();
    assert.equal(await textOf(await answer), "");
  };
}

export async function append(servers: HdfsServers, path: string, bytes: Uint8Array): Promise<void> {
  const answer = await clientOf(servers).call("POST", path, "APPEND", { noredirect: true });
  const asked = request(String(objectOf(answer)["Location"]), { method: "POST", agent: false });
  assert.equal(await textOf(await answerTo(asked.end(bytes))), "");
}
