/**
 * A real MinIO on this machine, behind a proxy that records requests. It is taken from the PATH,
 * or installed once from conda-forge.
 * @module
 */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { S3 } from "@aws-sdk/client-s3";
import { cached, canRun, install } from "../engines/engine.ts";
import { HttpProxy } from "../fakes/proxy.ts";
import { isRunnable } from "../interop/java_client.ts";
import { freePorts } from "./ports.ts";
import { ACCESS_KEY, SECRET_KEY } from "./s3_servers.ts";

const START_WITHIN_MS = 120_000;

export const canRunMinio = () =>
  isRunnable("minio", "--version") || canRun("MINIO", { micromamba: "--version" });

function minioProgram(): string {
  if (isRunnable("minio", "--version")) return "minio";
  const folder = cached("minio", (partial) =>
    install("micromamba", [
      "create",
      "-qy",
      "-p",
      join(partial, "env"),
      "-c",
      "conda-forge",
      "minio-server",
    ]),
  );
  return join(folder, "env/bin/minio");
}

/** Starts a server, and waits until a URL answers. @returns a function that stops it */
export async function serve(
  command: readonly [string, ...string[]],
  variables: NodeJS.ProcessEnv,
  url: string,
) {
  const [program, ...words] = command;
  const child = spawn(program, words, { env: { ...process.env, ...variables }, stdio: "ignore" });
  const ended = once(child, "exit");
  const stop = async () => {
    child.kill("SIGKILL");
    await ended;
  };
  const deadlineMs = performance.now() + START_WITHIN_MS;
  while (child.exitCode === null && performance.now() < deadlineMs) {
    if ((await fetch(url).catch(() => null))?.ok === true) return stop;
    await delay(100);
  }
  await stop();
  throw new Error(`${command.join(" ")} did not start`);
}

export function s3At(endpoint: string): S3 {
  const credentials = { accessKeyId: ACCESS_KEY, secretAccessKey: SECRET_KEY };
  return new S3({ endpoint, credentials, region: "us-east-1", forcePathStyle: true });
}

/** The options of `fs mount` for a bucket of that server. */
export function mountOptionsFor(endpoint: string): readonly string[] {
  return [
    `s3a.accessKeyId=${ACCESS_KEY}`,
    `s3a.secretKey=${SECRET_KEY}`,
    `alluxio.underfs.s3.endpoint=${endpoint}`,
    "alluxio.underfs.s3.disable.dns.buckets=true",
  ].flatMap((option) => ["--option", option]);
}

export type Minio = Awaited<ReturnType<typeof startMinio>>;

export async function startMinio(bucket: string, variables: NodeJS.ProcessEnv = {}) {
  const dir = mkdtempSync(join(tmpdir(), "minio-"));
  mkdirSync(join(dir, "data", bucket), { recursive: true });
  const [port = 0] = await freePorts(1);
  const own = `http://127.0.0.1:${port}`;
  const stop = await serve(
    [
      minioProgram(),
      "server",
      `--certs-dir=${dir}/certs`,
      `--address=127.0.0.1:${port}`,
      `${dir}/data`,
    ],
    {
      MINIO_ROOT_USER: ACCESS_KEY,
      MINIO_ROOT_PASSWORD: SECRET_KEY,
      MINIO_UPDATE: "off",
      MINIO_BROWSER: "off",
      ...variables,
    },
    `${own}/minio/health/cluster`,
  );
  /** "METHOD /bucket/key" of those to `endpoint`. */
  const requests: string[] = [];
  let resumed = Promise.resolve();
  const proxy = await HttpProxy.start(port);
  proxy.passes = async ({ method, url = "" }) => {
    await resumed;
    requests.push(`${method} ${url.split("?")[0]}`);
    return true;
  };
  const client = s3At(own);
  return {
    endpoint: proxy.endpoint,
    /** Of the server itself. */
    port,
    requests,
    client,
    /** Holds the requests to `endpoint` until the returned function is called. */
    silence() {
      let resume = () => {};
      resumed = new Promise((resolve) => {
        resume = resolve;
      });
      return resume;
    },
    async stop() {
      client.destroy();
      proxy.stop();
      await stop();
      rmSync(dir, { recursive: true, force: true });
    },
  };
}
