/**
 * A real S3 server on this machine: versitygw with a folder.
 * @module
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { signalChild, type TestSignal } from "../process/signals.ts";
import { buildGoProgram, type GoProgram, missingGoProgram } from "./go_program.ts";
import { freePorts } from "./ports.ts";

/** In earlier versions, two conflicting conditional writes could both succeed. */
export const VERSITYGW: GoProgram = {
  path: "github.com/versity/versitygw/cmd/versitygw",
  version: "v1.8.0",
};
const START_WITHIN_MS = 60_000;
const HOST = "127.0.0.1";

export const ACCESS_KEY = "test-access-key";
export const SECRET_KEY = "test-secret-key-that-nobody-may-see";

export class S3Server {
  readonly #binary: string;
  readonly #dir: string;
  readonly #port: number;
  #child: ChildProcess | null = null;

  private constructor(binary: string, dir: string, port: number) {
    this.#binary = binary;
    this.#dir = dir;
    this.#port = port;
  }

  /** Why the server cannot run here; null when it can. */
  static missing(): string | null {
    return missingGoProgram(VERSITYGW);
  }

  /** @param buckets buckets to create */
  static async start(...buckets: readonly string[]): Promise<S3Server> {
    const binary = buildGoProgram(VERSITYGW);
    const dir = mkdtempSync(join(tmpdir(), "s3-"));
    for (const bucket of ["", ...buckets])
      mkdirSync(join(dir, "data", bucket), { recursive: true });
    const [port = 0] = await freePorts(1);
    const server = new S3Server(binary, dir, port);
    try {
      await server.restart();
    } catch (error) {
      await server.stop();
      throw error;
    }
    return server;
  }

  get port(): number {
    return this.#port;
  }

  get endpoint(): string {
    return `http://${HOST}:${this.#port}`;
  }

  /** The folder of a bucket's objects. */
  folder(bucket: string): string {
    return join(this.#dir, "data", bucket);
  }

  signal(signal: TestSignal): void {
    signalChild(this.#child, signal);
  }

  async restart(): Promise<void> {
    const log = openSync(join(this.#dir, "log"), "a");
    const words = ["--port", `${HOST}:${this.#port}`, "posix", join(this.#dir, "data")];
    this.#child = spawn(this.#binary, words, {
      stdio: ["ignore", log, log],
      env: { ...process.env, ROOT_ACCESS_KEY: ACCESS_KEY, ROOT_SECRET_KEY: SECRET_KEY },
    });
    closeSync(log);
    const deadlineMs = performance.now() + START_WITHIN_MS;
    while (!(await this.#answers())) {
      if (performance.now() > deadlineMs)
        throw new Error(`versitygw does not answer\n${readFileSync(join(this.#dir, "log"))}`);
      await delay(20);
    }
  }

  async #answers(): Promise<boolean> {
    try {
      await fetch(this.endpoint, { signal: AbortSignal.timeout(1000) });
      return true;
    } catch {
      return false; // not ready yet
    }
  }

  async stop(): Promise<void> {
    const child = this.#child;
    if (child !== null && child.exitCode === null && child.signalCode === null) {
      const ended = once(child, "exit");
      child.kill("SIGKILL");
      await ended;
    }
    rmSync(this.#dir, { recursive: true, force: true });
  }
}
