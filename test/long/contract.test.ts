/**
 * The simulator's scenarios and model, against real processes over a local store. The only fault
 * is a killed leader. ROCKPOOL_SEED selects another scenario; real timing does not replay.
 * @module
 */
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { S3Proxy } from "../process/s3_proxy.ts";
import { Driver } from "../sim/system/driver.ts";
import { Folder } from "../sim/system/folder.ts";
import { clientFrontEnd } from "../sim/system/front_ends/client.ts";
import { mountFrontEnd } from "../sim/system/front_ends/mount.ts";
import { s3FrontEnd } from "../sim/system/front_ends/s3.ts";
import { BLOCK_BYTES, type Round, scenarioOf } from "../sim/system/scenario.ts";

async function restartLeader(cluster: LocalCluster, { faults }: Round): Promise<string[]> {
  const fault = faults.find(({ kind }) => kind === "killLeader");
  if (fault === undefined) return [];
  await sleep(5 * fault.nth);
  cluster.kill("master", 1, "SIGKILL");
  await cluster.until("the master has ended", () => !cluster.isRunning("master", 1));
  await cluster.startProcess("master", 1);
  await cluster.untilHealthy();
  return [fault.kind];
}

test("real processes keep the contract", async (t) => {
  const { setup, rounds } = scenarioOf(Number(process.env["ROCKPOOL_SEED"] ?? 1));
  const cluster = await LocalCluster.start({ masters: 1, workers: 1 });
  t.after(() => cluster.stop());
  const proxy = await S3Proxy.start(cluster);
  t.after(() => proxy.stop());
  const { masters, user, dir } = cluster;
  const connect = async (options = {}) => {
    const files = await FileSystem.connect({ masters, blockSizeBytes: BLOCK_BYTES, ...options });
    t.after(() => files.close());
    return files;
  };
  const port = Number(new URL(proxy.endpoint).port);
  const mounted = await connect({ writeType: setup.mountWriteType, comparesWithStore: false });
  const frontEnds = {
    client1: clientFrontEnd(await connect()),
    client2: clientFrontEnd(await connect()),
    s3: s3FrontEnd({ host: "localhost", port, key: { id: user, user, secret: proxy.secret } }),
    mount: await mountFrontEnd(mounted, dir),
  };
  let struck = Promise.resolve<string[]>([]);
  const driver = new Driver({
    store: new Folder(join(dir, "underFSStorage")),
    auditor: await connect(),
    perform: (actor, operation) => frontEnds[actor](operation),
    injectFaults(round) {
      struck = restartLeader(cluster, round);
    },
    heal: () => struck,
    note() {},
  });
  await driver.play(rounds);
  t.diagnostic(JSON.stringify(driver.counts));
});
