/**
 * The systems that `hot_paths` compares, each with three masters and a worker. A build of Rockpool
 * is used through its own client, proxy and mount.
 * @module
 */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import type { FileSystem } from "../../src/client/file_system.ts";
import { LocalCluster } from "../../test/process/local_cluster.ts";
import { AlluxioCluster } from "../anchors/alluxio_cluster.ts";
import { S3Client } from "../doors/s3_client.ts";
import { cpuMs } from "../harness.ts";
import type { JavaTarget } from "./java_load.ts";

const ALLUXIO_PORT = 25_100;
export const BUCKET = "bench";

export type System = JavaTarget & { readonly name: string };
/** Registers a clean-up. They run in reverse order. */
export type Defer = (cleanUp: () => unknown) => void;
/** @param name below the bucket */
export type WriteFile = (name: string, bytes: Uint8Array) => Promise<unknown>;

export type Build = {
  readonly name: string;
  readonly folder: string;
  readonly node: string;
  readonly definitions: readonly string[];
};

const cpuOf = (pids: readonly number[]) => pids.reduce((sum, pid) => sum + cpuMs(pid), 0);

export async function startAlluxio(defer: Defer): Promise<System> {
  const folder = mkdtempSync(join(tmpdir(), "rockpool-alluxio-"));
  defer(() => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
  const cluster = new AlluxioCluster(folder, ALLUXIO_PORT);
  defer(() => cluster.stop());
  await cluster.start();
  await cluster.untilServing();
  return { name: "Alluxio", addresses: cluster.addresses(), cpuMs: () => cpuOf(cluster.pids()) };
}

export type Rockpool = Awaited<ReturnType<typeof startRockpool>>;

export async function startRockpool({ name, folder, node, definitions }: Build, defer: Defer) {
  const cli = join(folder, "bin/rockpool");
  const cluster = await LocalCluster.start({
    masters: 3,
    workers: 1,
    workerBytes: 4 * 1024 ** 3,
    cli,
    node,
    definitions,
  });
  defer(() => cluster.stop());
  const library: { FileSystem: typeof FileSystem } = await import(join(folder, "dist/client.js"));
  const files = await library.FileSystem.connect({ masters: cluster.masters });
  defer(() => files.close());
  await files.createDirectory(`/${BUCKET}`);
  const pids = cluster.processes.nodes.map(({ kind, number }) => cluster.pid(kind, number));
  // Builds before 0.6.0 have reader processes.
  for (const [, pid] of cluster.log("worker", 1).matchAll(/readerStarted pid=(\d+)/g))
    pids.push(Number(pid));
  const home = mkdtempSync(join(cluster.dir, "gateways-"));
  const env = { ...process.env, ALLUXIO_HOME: home, ALLUXIO_CONF_DIR: join(cluster.dir, "conf") };
  const command = (...words: string[]) => promisify(execFile)(node, [cli, ...words], { env });

  async function client(): Promise<WriteFile> {
    return (file, bytes) => files.writeFile(`/${BUCKET}/${file}`, bytes);
  }

  async function s3(): Promise<WriteFile> {
    const keys = `-Drockpool.s3.keys.path=${join(home, "keys")}`;
    const { stdout } = await command("s3", keys, "key", "add", cluster.user);
    const secret = /SECRET_ACCESS_KEY=(\S+)/.exec(stdout)?.[1] ?? "";
    const words = [cli, "proxy", keys, "-Dalluxio.proxy.web.port=0"];
    const proxy = spawn(node, words, { env, stdio: ["ignore", "pipe", "inherit"] });
    defer(() => proxy.kill("SIGKILL") && once(proxy, "exit"));
    const port = await new Promise<string>((resolve, reject) => {
      proxy.once("exit", () => reject(new Error(`The proxy of ${name} has ended`)));
      createInterface({ input: proxy.stdout }).on("line", (line) => {
        const found = /started s3Port=(\d+)/.exec(line)?.[1];
        if (found !== undefined) resolve(found);
      });
    });
    const api = new S3Client({
      endpoint: `http://localhost:${port}`,
      accessKey: cluster.user,
      secret,
    });
    defer(() => api.close());
    return (file, bytes) => api.send("PUT", `${BUCKET}/${file}`, bytes);
  }

  async function mount(): Promise<WriteFile> {
    const point = join(home, "mount");
    mkdirSync(point);
    await command("mount", `/${BUCKET}`, point);
    defer(() => command("unmount", "--lazy", point));
    return (file, bytes) => writeFile(join(point, file), bytes);
  }

  const addresses = cluster.masters.join(",");
  const open = { client, s3: shared(s3), mount: shared(mount) };
  return { name, addresses, cluster, files, cpuMs: () => cpuOf(pids), open };
}

function shared(start: () => Promise<WriteFile>): () => Promise<WriteFile> {
  let started: Promise<WriteFile> | undefined;
  return () => {
    started ??= start();
    return started;
  };
}

/** Runs `work`, and then its clean-ups, also after a failure or a signal. */
export async function withCleanUp(work: (defer: Defer) => Promise<void>): Promise<void> {
  const cleanUps: (() => unknown)[] = [];
  const interrupted = ["SIGINT", "SIGTERM"].map(async (signal) => {
    await once(process, signal);
    throw new Error(`Ended by ${signal}`);
  });
  try {
    await Promise.race([work((cleanUp) => cleanUps.unshift(cleanUp)), ...interrupted]);
  } finally {
    for (const cleanUp of cleanUps) await Promise.resolve().then(cleanUp).catch(console.error);
  }
}
