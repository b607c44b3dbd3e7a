/**
 * The simulator's scenarios and model, against real processes and Alluxio's own Java client over a
 * local store. The only fault is a killed leader. ROCKPOOL_SEED selects another scenario; real
 * timing does not replay.
 * @module
 */

import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Semaphore } from "../../src/base/world/concurrency.ts";
import { FileSystem } from "../../src/client/file_system.ts";
import { CommandJvm, javaToolchain, spawnJava } from "../interop/java_client.ts";
import { LocalCluster } from "../process/local_cluster.ts";
import { S3Proxy } from "../process/s3_proxy.ts";
import {
  ABSENT,
  BLOCK_BYTES,
  bytesOf,
  contentOf,
  INCOMPLETE,
} from "../sim/system/contract/content.ts";
import type { Operation } from "../sim/system/contract/history.ts";
import { typed } from "../sim/system/contract/history.ts";
import { Driver } from "../sim/system/driver.ts";
import { clientFrontEnd, type FrontEnd } from "../sim/system/front_ends/client.ts";
import { kernelFrontEnd } from "../sim/system/front_ends/mount.ts";
import { mountKernel } from "../sim/system/front_ends/mount_process.ts";
import { s3FrontEnd } from "../sim/system/front_ends/s3.ts";
import { scenarioOf } from "../sim/system/plots.ts";
import type { Round } from "../sim/system/scenario.ts";
import { Folder } from "../sim/system/stores/folder.ts";

const ROUNDS = 30;
const DEFINITE =
  /DoesNotExist|NotFound|AlreadyExists|InvalidPath|InvalidArgument|FailedPrecondition|Aborted/;

function argumentsOf(operation: Operation): unknown[] {
  if (operation.kind !== "write") return "to" in operation ? [operation.to] : [];
  const { writeType, mode, openMs, aborts, content } = operation;
  const sent = writeType === "DEFAULT" ? "ASYNC_THROUGH" : writeType;
  return [sent, mode !== "create", openMs, aborts, bytesOf(content).toString("base64")];
}

/** Operations through test/interop/java/Calls.java. */
function jvmFrontEnd(jvm: CommandJvm): FrontEnd {
  const turn = new Semaphore(1);
  return async (operation) => {
    const { kind, path } = operation;
    const fields = [kind, path, ...argumentsOf(operation).map(String)];
    const { exit, stdout, stderr: error } = await turn.run(() => jvm.ask(fields));
    if (exit === 0)
      return kind === "read" ? { outcome: "ok", seen: [contentOf(stdout)] } : { outcome: "ok" };
    if (kind === "read" && /FileDoesNotExist|FileIncomplete/.test(error))
      return { outcome: "ok", seen: [error.includes("Incomplete") ? INCOMPLETE : ABSENT] };
    return { outcome: DEFINITE.test(error) ? "rejected" : "unknown", error };
  };
}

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
  const { setup, rounds } = scenarioOf(Number(process.env["ROCKPOOL_SEED"] ?? 1), {
    roundCount: ROUNDS,
    setup: { deployment: "defaults", isNested: false },
  });
  const java = javaToolchain();
  if (java.kind === "missing") return t.skip(java.why);
  const cluster = await LocalCluster.start({
    masters: 1,
    workers: 1,
    definitions: ["rockpool.data.threads=2"],
  });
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
  const mount = async () =>
    kernelFrontEnd(
      await mountKernel(
        await connect({ ...typed(setup.mountWriteType), comparesWithStore: false, via: "mount" }),
        { folder: dir },
      ),
    );
  const startJvm = async (isShortCircuit: boolean) => {
    const settings = [
      `alluxio.master.rpc.addresses=${masters}`,
      `alluxio.user.block.size.bytes.default=${BLOCK_BYTES}`,
      `alluxio.user.short.circuit.enabled=${isShortCircuit}`,
      "alluxio.user.block.read.retry.max.duration=5s",
    ];
    const jvm = new CommandJvm(
      spawnJava(java.classpath, ["calls", ...settings], { heap: "512m", isLongRunning: false }),
    );
    t.after(() => jvm.close());
    await jvm.ask(["read", "/warm-up"]);
    return jvmFrontEnd(jvm);
  };
  const frontEnds = {
    client1: clientFrontEnd(await connect()),
    client2: clientFrontEnd(await connect()),
    s3: s3FrontEnd({ host: "localhost", port, key: { id: user, user, secret: proxy.secret } }),
    java1: await startJvm(false),
    java2: await startJvm(true),
    mount1: await mount(),
    mount2: await mount(),
  };
  let struck = Promise.resolve<string[]>([]);
  const driver = new Driver({
    store: new Folder(join(dir, "underFSStorage")),
    auditor: await connect({ via: "mount" }),
    perform: (actor, operation) => frontEnds[actor](operation),
    injectFaults(round) {
      struck = restartLeader(cluster, round);
    },
    heal: async () => ({ faults: await struck, lateChanges: [] }),
    note() {},
  });
  await driver.play(rounds);
  t.diagnostic(JSON.stringify(driver.counts));
});
