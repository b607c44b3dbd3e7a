/**
 * The systems that the bench of cold reads compares. Each has a cache of 2 GiB on the same disk.
 * @module
 */
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { freePortOffset } from "../../src/tools/local/free_ports.ts";
import { fetchJars, isRunnable, javaToolchain } from "../../test/interop/java_client.ts";
import { LocalCluster } from "../../test/process/local_cluster.ts";
import { BUCKET, bucketSettings, Reader } from "../../test/services/cold_data.ts";
import { ACCESS_KEY, SECRET_KEY } from "../../test/services/s3_servers.ts";
import { AlluxioCluster } from "../anchors/alluxio_cluster.ts";

const CACHE = resolve(process.env["ROCKPOOL_CACHE"] ?? ".cache", "cold");
const PACKAGES = ["pyarrow==27.0.0", "numpy==2.6.0", "safetensors==0.8.0"];
export const READS = "bench/cold/reads.py";

export type Site = {
  readonly endpoint: string;
  /** An empty folder. */
  readonly folder: string;
  /** Registers a clean-up; the last one runs first. */
  readonly defer: (work: () => unknown) => void;
};

export async function withCleanUp<T>(work: (folder: string, defer: Site["defer"]) => Promise<T>) {
  const folder = mkdtempSync(join(tmpdir(), "rockpool-cold-"));
  const deferred: (() => unknown)[] = [() => rmSync(folder, { recursive: true, maxRetries: 5 })];
  try {
    return await work(folder, (cleanUp) => deferred.unshift(cleanUp));
  } finally {
    for (const cleanUp of deferred) await cleanUp();
  }
}

export function python(): string {
  const venv = join(CACHE, "python");
  if (!existsSync(join(venv, "installed"))) {
    execFileSync("python3", ["-m", "venv", venv]);
    execFileSync(join(venv, "bin/pip"), ["install", "--quiet", ...PACKAGES]);
    writeFileSync(join(venv, "installed"), "");
  }
  return join(venv, "bin/python");
}

/** Installs packages once. @returns the folder of their programs */
export function fromConda(name: string, packages: readonly string[]): string {
  const prefix = join(CACHE, name);
  if (!existsSync(prefix))
    execFileSync("micromamba", ["create", "-qy", "-p", prefix, "-c", "conda-forge", ...packages]);
  return join(prefix, "bin");
}

export function rclone(): string {
  return isRunnable("rclone", "version")
    ? "rclone"
    : join(fromConda("rclone", ["rclone"]), "rclone");
}

export function mountRclone({ endpoint, folder }: Site, point: string, more: object): void {
  const flags = Object.entries({
    config: "",
    "s3-provider": "Other",
    "s3-endpoint": endpoint,
    "s3-access-key-id": ACCESS_KEY,
    "s3-secret-access-key": SECRET_KEY,
    "use-server-modtime": true,
    "cache-dir": join(folder, "cache"),
    "vfs-cache-mode": "full",
    "vfs-cache-max-size": "2G",
    ...more,
  }).map(([name, value]) => `--${name}=${value}`);
  execFileSync(rclone(), ["mount", "--daemon", ...flags, `:s3:${BUCKET}`, point], {
    stdio: "inherit",
  });
}

export function javaReader(masters: string): Reader {
  const java = javaToolchain();
  if (java.kind === "missing") throw new Error(`Install a JDK and Maven: ${java.why}`);
  return Reader.java(java.classpath, masters);
}

export async function startRockpool(
  { endpoint, defer }: Site,
  more: readonly string[] = [],
  workerBytes = 2 ** 31,
): Promise<LocalCluster> {
  const definitions = Object.entries(bucketSettings(endpoint)).map((pair) => pair.join("="));
  const cluster = await LocalCluster.start({
    masters: 3,
    workers: 1,
    workerBytes,
    definitions: [...definitions, ...more],
  });
  defer(() => cluster.stop());
  return cluster;
}

export async function startAlluxio({ folder, endpoint, defer }: Site): Promise<AlluxioCluster> {
  const cluster = new AlluxioCluster(folder, 19_998 + (await freePortOffset(1, 1)), {
    settings: {
      ...bucketSettings(endpoint),
      "alluxio.worker.tieredstore.level0.dirs.quota": "2GB",
      "alluxio.underfs.object.store.breadcrumbs.enabled": "false",
      "com.amazonaws.sdk.disableEc2Metadata": "true",
    },
    jars: fetchJars(resolve("bench/cold/pom.xml"), "alluxio-s3"),
  });
  defer(() => cluster.stop());
  await cluster.start();
  return cluster;
}

function mountPointIn(folder: string): string {
  mkdirSync(join(folder, "files"));
  return join(folder, "files");
}

export const SYSTEMS: Readonly<Record<string, (site: Site) => Promise<Reader>>> = {
  "rockpool-java": async (site) => javaReader((await startRockpool(site)).masters.join()),

  "alluxio-java": async (site) => javaReader((await startAlluxio(site)).addresses()),

  async "rockpool-mount"(site) {
    const cluster = await startRockpool(site);
    const point = mountPointIn(site.folder);
    const { exit, stderr } = await cluster.cli("mount", "/", point);
    if (exit !== 0) throw new Error(stderr);
    site.defer(() => cluster.cli("unmount", "--lazy", point));
    return new Reader(python(), [READS, point]);
  },

  async "rclone-mount"(site) {
    const point = mountPointIn(site.folder);
    mountRclone(site, point, { "vfs-read-chunk-streams": 16, "vfs-read-chunk-size": "4M" });
    site.defer(() => execFileSync("umount", ["--lazy", point]));
    return new Reader(python(), [READS, point]);
  },

  direct: async ({ endpoint }) =>
    new Reader(python(), [READS, BUCKET, endpoint, ACCESS_KEY, SECRET_KEY]),
};
