/**
 * When the data threads of a daemon start.
 * @module
 */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { defaultThreadCount, thisHost } from "../../src/data_plane/sizing.ts";
import { LocalCluster } from "./local_cluster.ts";
import { S3Proxy } from "./s3_proxy.ts";

const COUNT_MAX = defaultThreadCount(thisHost());

async function threadCountAt(origin: string): Promise<number> {
  const page = await (await fetch(`${origin}/metrics/prometheus/`)).text();
  return page.match(/^Rockpool_ThreadBusySeconds.*thread="data\d+"/gm)?.length ?? 0;
}

describe("with default settings", { skip: COUNT_MAX < 3 }, () => {
  let cluster: LocalCluster;
  before(async () => {
    cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  });
  after(() => cluster.stop());

  test("a worker has all its threads before a client connects", async () => {
    const { webPort } = cluster.node("worker", 1);
    assert.equal(await threadCountAt(`http://localhost:${webPort}`), COUNT_MAX);
  });

  test("an idle gateway has one", async (t) => {
    const proxy = await S3Proxy.start(cluster);
    t.after(() => proxy.stop());
    assert.equal(await threadCountAt(proxy.endpoint), 1);
  });
});
