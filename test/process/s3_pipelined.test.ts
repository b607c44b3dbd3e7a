/**
 * Requests of S3 that are sent on one connection before the first is answered.
 * @module
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { connect } from "node:net";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "./local_cluster.ts";
import { S3Proxy } from "./s3_proxy.ts";

test("a client that leaves with a download in its queue keeps no block open", async (t) => {
  const cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  const files = await FileSystem.connect({ masters: cluster.masters });
  const proxy = await S3Proxy.start(cluster, `rockpool.s3.anonymous.user=${cluster.user}`);
  t.after(async () => {
    await proxy.stop();
    await files.close();
    await cluster.stop();
  });
  await files.writeFile("/photos/large", Buffer.alloc(40 << 20), { writeType: "CACHE_THROUGH" });
  const [block] = (await files.getStatus("/photos/large")).blocks;
  const descriptors = `/proc/${/pid=(\d+)/.exec(proxy.log)?.[1]}/fd`;
  const reads = () =>
    `${spawnSync("ls", ["-l", descriptors]).stdout}`.split(`/${block?.id}\n`).length - 1;
  const untilReads = async (count: number) => {
    for (let tries = 0; tries < 200 && reads() !== count; tries++) await setTimeout(100);
    assert.equal(reads(), count);
  };

  const socket = connect(Number(new URL(proxy.endpoint).port), "localhost");
  socket.write("GET /photos/large HTTP/1.1\r\nhost: localhost\r\n\r\n".repeat(2));
  await once(socket, "readable");
  await untilReads(2);
  socket.destroy();
  await untilReads(0);
});
