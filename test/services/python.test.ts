/**
 * Programs in Python: boto3 by the S3 API (`python_boto3.py`), and pandas by the package alluxiofs
 * (`python_alluxiofs.py`).
 * @module
 */
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, renameSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { after, before, describe, test } from "node:test";
import { promisify } from "node:util";
import { LocalCluster } from "../process/local_cluster.ts";
import { S3Proxy } from "../process/s3_proxy.ts";

const run = promisify(execFile);
const PACKAGES = [
  "boto3==1.45.15",
  "alluxiofs==1.1.17",
  "pandas==3.1.2",
  "pyarrow==27.0.0",
  "duckdb==2.0.1",
];
const CACHE = resolve(process.env["ROCKPOOL_CACHE"] ?? ".cache", "services");
const INSTALLED = join(
  CACHE,
  `python-${createHash("sha256").update(PACKAGES.join()).digest("hex").slice(0, 12)}`,
);
/**
 * alluxiofs reads ranges from one port only, so the proxy has an address of this machine to itself.
 */
const HOST = `127.${1 + (process.pid & 127)}.${(process.pid >> 7) & 255}.${1 + (process.pid >> 15)}`;

function missing(): string | false {
  try {
    execFileSync("python3", ["-m", "pip", "--version"], { stdio: "ignore" });
    return false;
  } catch {
    return "there is no python3 with pip on the PATH"; // not installed
  }
}

describe("programs in Python", { skip: missing() }, () => {
  let cluster: LocalCluster;
  let proxy: S3Proxy;
  before(async () => {
    if (!existsSync(INSTALLED)) {
      const partial = `${INSTALLED}.${process.pid}.partial`;
      rmSync(partial, { recursive: true, force: true });
      await run("python3", ["-m", "pip", "install", "-q", "--target", partial, ...PACKAGES]);
      renameSync(partial, INSTALLED);
    }
    cluster = await LocalCluster.start({ masters: 1, workers: 1 });
    const definitions = [
      `rockpool.rest.user=${cluster.user}`,
      `alluxio.proxy.web.bind.host=${HOST}`,
    ];
    proxy = await S3Proxy.start(cluster, ...definitions);
  });
  after(async () => {
    await proxy?.stop();
    await cluster?.stop();
  });

  /** Runs a script that prints what is not as it should be. */
  async function check(script: string, ...words: readonly string[]): Promise<void> {
    const env = {
      ...process.env,
      PYTHONPATH: INSTALLED,
      ALLUXIO_PYTHON_SDK_LOG_PATH: cluster.dir,
      AWS_ENDPOINT_URL: proxy.endpoint.replace("localhost", HOST),
      AWS_DEFAULT_REGION: "us-east-1",
      AWS_ACCESS_KEY_ID: cluster.user,
      AWS_SECRET_ACCESS_KEY: proxy.secret,
    };
    const given = [resolve("test/services", script), ...words];
    const failures = await run("python3", given, { env, cwd: cluster.dir }).then(
      ({ stdout }) => stdout,
      ({ stdout, stderr }: { stdout: string; stderr: string }) => `${stdout}${stderr}`,
    );
    assert.equal(failures, "");
  }

  test("every case of boto3 ends as in S3", () => check("python_boto3.py"));
  test("pandas, PyArrow and DuckDB work by alluxiofs", () =>
    check("python_alluxiofs.py", `${HOST}:28080`));
});
