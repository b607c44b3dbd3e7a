/**
 * The routes by which a data loader reaches a bucket.
 * @module
 */
import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { BUCKET, Reader } from "../../test/services/cold_data.ts";
import { ACCESS_KEY, SECRET_KEY } from "../../test/services/s3_servers.ts";
import { fromConda, type Site, startRockpool } from "../cold/systems.ts";

const PACKAGES = ["python=3.12", "pytorch-cpu", "nomkl", "numpy", "botocore"];
/** As `--store` sets it. */
export const SYNC_SECONDS = 60;
export const SYNCED = `alluxio.user.file.metadata.sync.interval=${SYNC_SECONDS}s`;

export type Route = {
  readonly loader: Reader;
};

function loaderOf(...source: readonly string[]): Reader {
  const python = join(fromConda("pytorch", PACKAGES), "python");
  return new Reader(python, ["-Wignore", "bench/dataset/epochs.py", ...source]);
}

async function mounted(site: Site, mount: (point: string) => unknown): Promise<Route> {
  const point = join(site.folder, "files");
  mkdirSync(point);
  await mount(point);
  site.defer(() => execFileSync("umount", ["--lazy", point]));
  return { loader: loaderOf(point) };
}

export const ROUTES: Readonly<Record<string, (site: Site) => Promise<Route>>> = {
  async "rockpool-mount"(site) {
    const cluster = await startRockpool(site, [SYNCED]);
    return mounted(site, async (point) => {
      const logs = `-Dalluxio.logs.dir=${site.folder}/logs`;
      const { exit, stderr } = await cluster.cli("mount", logs, "/", point);
      if (exit !== 0) throw new Error(stderr);
    });
  },

  direct: async ({ endpoint }) => ({ loader: loaderOf(endpoint, ACCESS_KEY, SECRET_KEY, BUCKET) }),
};
