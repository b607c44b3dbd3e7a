/**
 * Rockpool and Alluxio, each with three masters, two workers and default timeouts.
 * @module
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import type { NodeKind } from "../../src/tools/local/plan.ts";
import { LocalCluster } from "../../test/process/local_cluster.ts";
import { AlluxioCluster } from "../anchors/alluxio_cluster.ts";
import { type Client, EDGE_TOKEN, javaClient, rockpoolClients, WRITE_TYPE } from "./clients.ts";
import type { System, Victim } from "./trials.ts";

type Work = (system: System) => Promise<void>;

export async function withRockpool(classpath: string | null, work: Work): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "gap-"));
  const tokens = join(folder, "tokens");
  writeFileSync(tokens, `${userInfo().username} write ${EDGE_TOKEN}\n`);
  const definitions = [WRITE_TYPE, `rockpool.edge.tokens.path=${tokens}`];
  const cluster = await LocalCluster.start({ masters: 3, workers: 2, definitions });
  const victim = (kind: NodeKind, number: number): Victim => ({
    signal: (signal) => cluster.kill(kind, number, signal),
    async recover() {
      if (!cluster.isRunning(kind, number)) await cluster.startProcess(kind, number);
      await cluster.untilHealthy();
    },
  });
  const clients: Client[] = [];
  try {
    for await (const client of rockpoolClients(cluster, classpath)) clients.push(client);
    await work({
      name: "Rockpool",
      clients,
      leader: async () => victim("master", await cluster.leader()),
      worker: (index) => victim("worker", index + 1),
    });
  } finally {
    for (const client of clients) await client.close();
    await cluster.stop();
    rmSync(folder, { recursive: true });
  }
}

export async function withAlluxio(classpath: string, basePort: number, work: Work): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "gap-"));
  const cluster = new AlluxioCluster(folder, basePort);
  const client = javaClient("Java", classpath, [
    `-Dalluxio.master.rpc.addresses=${cluster.addresses()}`,
    "-Dalluxio.security.login.username=root",
  ]);
  const victim = (kind: NodeKind, index: number): Victim => ({
    signal: (signal) => cluster.signal(kind, index, signal),
    recover: () => cluster.revive(),
  });
  try {
    await cluster.start(2);
    await cluster.untilServing();
    await work({
      name: "Alluxio 2.9.4",
      clients: [client],
      async leader() {
        await cluster.revive(); // a deposed master may have ended since
        return victim("master", await cluster.untilServing());
      },
      worker: (index) => victim("worker", index),
    });
  } finally {
    client.close();
    cluster.stop();
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  }
}
