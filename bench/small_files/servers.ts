/**
 * The S3 servers and mounts that are compared: Rockpool's, versitygw with rclone's mount of it,
 * and SeaweedFS's. Each has a master and a worker of its own, or a local folder.
 * @module
 */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { openSync, readFileSync, writeFileSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { answers } from "../../test/alluxio/alluxio_server.ts";
import { LocalCluster } from "../../test/process/local_cluster.ts";
import { S3Proxy } from "../../test/process/s3_proxy.ts";
import { freePorts } from "../../test/services/ports.ts";
import { ACCESS_KEY, S3Server, SECRET_KEY } from "../../test/services/s3_servers.ts";
import type { S3Place } from "./s3_client.ts";

/** The bucket, which the mounts show. */
export const BUCKET = "bench";

const WRITE_BACK = ["alluxio.user.file.writetype.default", "alluxio.proxy.s3.writetype"].map(
  (name) => `${name}=ASYNC_THROUGH`,
);

export type Rival = {
  readonly name: string;
  readonly s3: S3Place;
  /** Mounts the bucket. */
  readonly mount: (folder: string) => Promise<void>;
  readonly stop: () => Promise<void>;
};

const isMounted = (folder: string) => readFileSync("/proc/mounts", "utf8").includes(` ${folder} `);

async function ended(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const end = once(child, "exit");
  child.kill();
  await end;
}

/** Starts a program, and waits until it serves. */
async function started(
  command: readonly [string, ...string[]],
  log: string,
  isUp: () => Promise<boolean> | boolean,
  variables: Readonly<Record<string, string>> = {},
): Promise<ChildProcess> {
  const [program, ...words] = command;
  const out = openSync(log, "a");
  const env = { ...process.env, ...variables };
  const child = spawn(program, words, { stdio: ["ignore", out, out], env });
  while (!(await isUp())) {
    if (child.exitCode !== null) throw new Error(`${program} ended: ${readFileSync(log)}`);
    await delay(100);
  }
  return child;
}

export async function startRockpool({ writesBack = false } = {}): Promise<Rival> {
  const definitions = writesBack ? WRITE_BACK : [];
  const cluster = await LocalCluster.start({ masters: 1, workers: 1, definitions });
  const proxy = await S3Proxy.start(cluster, ...definitions);
  let mounted: string | null = null;
  return {
    name: writesBack ? "Rockpool, write-back" : "Rockpool",
    s3: { endpoint: proxy.endpoint, accessKey: cluster.user, secret: proxy.secret },
    async mount(folder) {
      const { exit, stderr } = await cluster.cli("mount", `/${BUCKET}`, folder);
      if (exit !== 0) throw new Error(stderr);
      mounted = folder;
    },
    async stop() {
      if (mounted !== null) await cluster.cli("unmount", "--lazy", mounted);
      await proxy.stop();
      await cluster.stop();
    },
  };
}

export async function startVersitygw(folder: string): Promise<Rival> {
  const server = await S3Server.start();
  const { endpoint } = server;
  let mounted: ChildProcess | null = null;
  return {
    name: "versitygw, rclone",
    s3: { endpoint, accessKey: ACCESS_KEY, secret: SECRET_KEY },
    async mount(at) {
      const variables = {
        AWS_CA_BUNDLE: "", // this rclone cannot read it
        RCLONE_CONFIG_S_TYPE: "s3",
        RCLONE_CONFIG_S_PROVIDER: "Other",
        RCLONE_CONFIG_S_ENDPOINT: endpoint,
        RCLONE_CONFIG_S_ACCESS_KEY_ID: ACCESS_KEY,
        RCLONE_CONFIG_S_SECRET_ACCESS_KEY: SECRET_KEY,
      };
      const command = ["rclone", "mount", `s:${BUCKET}`, at] as const;
      mounted = await started(
        [...command],
        join(folder, "rclone.log"),
        () => isMounted(at),
        variables,
      );
    },
    async stop() {
      if (mounted !== null) await ended(mounted);
      await server.stop();
    },
  };
}

/** Newer releases start further services on fixed ports, and older ones refuse their flags. */
const seaweedfsHas = (flag: string) =>
  String(spawnSync("weed", ["server", "-h"]).stderr).includes(`-${flag} `);

/** One process for all its servers. It keeps files in volumes of its own, not as they are. */
export async function startSeaweedfs(folder: string): Promise<Rival> {
  const home = join(folder, "seaweedfs");
  await mkdir(home);
  const [master = 0, masterGrpc, volume, volumeGrpc, filer = 0, filerGrpc, s3 = 0, s3Grpc] =
    await freePorts(8);
  const credentials = [{ accessKey: ACCESS_KEY, secretKey: SECRET_KEY }];
  const identities = [{ name: "bench", credentials, actions: ["Admin"] }];
  writeFileSync(join(home, "s3.json"), JSON.stringify({ identities }));
  const settings = {
    dir: home,
    ip: "127.0.0.1",
    "ip.bind": "127.0.0.1",
    "master.port": master,
    "master.port.grpc": masterGrpc,
    "master.telemetry": false,
    "master.volumeSizeLimitMB": 1024,
    "volume.port": volume,
    "volume.port.grpc": volumeGrpc,
    "volume.max": 100,
    filer: true,
    "filer.port": filer,
    "filer.port.grpc": filerGrpc,
    s3: true,
    "s3.config": join(home, "s3.json"),
    "s3.port": s3,
    "s3.port.grpc": s3Grpc,
    "s3.port.iceberg": 0,
    ...(seaweedfsHas("s3.port.lance") ? { "s3.port.lance": 0 } : {}),
  };
  const flags = Object.entries(settings).map(([name, value]) => `-${name}=${value}`);
  const assigns = async () => {
    const answer = await fetch(`http://127.0.0.1:${master}/dir/assign?collection=${BUCKET}`);
    return answer.ok && !(await answer.text()).includes('"error"');
  };
  /** The first assignment makes the volumes, after which the master refuses writes for a while. */
  const isUp = async () =>
    (await answers(s3)) && (await answers(master)) && (await assigns()) && (await assigns());
  const server = await started(["weed", "server", ...flags], join(home, "server.log"), isUp);
  let mounted: ChildProcess | null = null;
  return {
    name: "SeaweedFS",
    s3: { endpoint: `http://127.0.0.1:${s3}`, accessKey: ACCESS_KEY, secret: SECRET_KEY },
    async mount(at) {
      const places = [`-filer=127.0.0.1:${filer}.${filerGrpc}`, `-filer.path=/buckets/${BUCKET}`];
      const command = ["weed", "mount", ...places, `-dir=${at}`, `-cacheDir=${home}`] as const;
      mounted = await started([...command], join(home, "mount.log"), () => isMounted(at));
    },
    async stop() {
      if (mounted !== null) await ended(mounted);
      await ended(server);
    },
  };
}
