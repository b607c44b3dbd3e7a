/**
 * The process `proxy` beside a cluster of real processes, with an access key for the cluster's
 * superuser.
 * @module
 */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { S3Client, type S3ClientConfig } from "@aws-sdk/client-s3";
import type { LocalCluster } from "./local_cluster.ts";

export class S3Proxy {
  readonly secret: string;
  readonly #user: string;
  readonly #child: ChildProcess;
  #log = "";
  #port = 0;

  private constructor(child: ChildProcess, user: string, secret: string) {
    this.#user = user;
    this.#child = child;
    this.secret = secret;
  }

  /** @param definitions further "key=value" texts */
  static async start(cluster: LocalCluster, ...definitions: readonly string[]): Promise<S3Proxy> {
    const home = join(cluster.dir, "proxy");
    mkdirSync(home);
    const path = `-Drockpool.s3.keys.path=${join(home, "keys")}`;
    const made = await cluster.cli("s3", path, "key", "add", cluster.user);
    assert.equal(made.exit, 0, made.stderr);
    const secret = /SECRET_ACCESS_KEY=(\S+)/.exec(made.stdout)?.[1] ?? "";
    const own = [
      `alluxio.master.rpc.addresses=${cluster.masters.join()}`,
      "alluxio.proxy.web.port=0",
      ...definitions,
    ];
    const words = [resolve("dist/main.js"), "proxy", path, ...own.map((one) => `-D${one}`)];
    const child = spawn(process.execPath, words, {
      env: { ...process.env, ALLUXIO_HOME: home },
      stdio: ["ignore", "pipe", "inherit"],
    });
    const proxy = new S3Proxy(child, cluster.user, secret);
    await proxy.#started();
    return proxy;
  }

  /** Resolves when the log names the port. */
  #started(): Promise<void> {
    return new Promise((resolveStart, reject) => {
      this.#child.stdout?.on("data", (text: Buffer) => {
        this.#log += text.toString();
        const port = /started s3Port=(\d+)/.exec(this.#log)?.[1];
        if (port === undefined) return;
        this.#port = Number(port);
        resolveStart();
      });
      this.#child.once("exit", () => reject(new Error(this.#log)));
    });
  }

  get endpoint(): string {
    return `http://localhost:${this.#port}`;
  }

  /** A client with the superuser's key, which the caller destroys. */
  connect(options: S3ClientConfig = {}): S3Client {
    const credentials = { accessKeyId: this.#user, secretAccessKey: this.secret };
    const { endpoint } = this;
    return new S3Client({
      endpoint,
      region: "us-east-1",
      forcePathStyle: true,
      credentials,
      ...options,
    });
  }

  get pid(): number {
    return this.#child.pid ?? assert.fail("the proxy has not started");
  }

  /** What it has logged so far. */
  get log(): string {
    return this.#log;
  }

  async stop(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const ended = once(this.#child, "exit");
    this.#child.kill();
    await ended;
  }
}
