/**
 * Azure's Blob service on this machine: the emulator Azurite, which npm installs once into .cache/.
 * @module
 */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { ContainerClient, StorageSharedKeyCredential } from "@azure/storage-blob";
import { freePorts } from "./ports.ts";

const VERSION = "3.37.0";
const FOLDER = resolve(process.env["ROCKPOOL_CACHE"] ?? ".cache", "services", `azurite-${VERSION}`);
const MAIN = join(FOLDER, "node_modules/azurite/dist/src/blob/main.js");
const START_WITHIN_MS = 120_000;

export const ACCOUNT = "pond";
export const KEY = Buffer.from("a key that only tests have").toString("base64");

function install(): void {
  if (existsSync(MAIN)) return;
  const partial = `${FOLDER}.${process.pid}.partial`;
  mkdirSync(partial, { recursive: true });
  const words = ["install", "--no-audit", "--no-fund", "--ignore-scripts", "--loglevel=error"];
  execFileSync("npm", [...words, "--prefix", partial, `azurite@${VERSION}`], {
    stdio: ["ignore", "ignore", "inherit"],
  });
  renameSync(partial, FOLDER);
}

export class AzureServer {
  readonly endpoint: string;
  readonly #folder: string;
  readonly #child: ChildProcess;

  private constructor(port: number) {
    this.endpoint = `http://127.0.0.1:${port}/${ACCOUNT}`;
    this.#folder = mkdtempSync(join(tmpdir(), "azure-"));
    const words = ["--blobPort", String(port), "--silent", "--skipApiVersionCheck"];
    // It would report its use to its makers.
    words.push("--inMemoryPersistence", "--disableTelemetry");
    this.#child = spawn(process.execPath, [MAIN, ...words], {
      stdio: ["ignore", "ignore", "inherit"],
      cwd: this.#folder,
      env: { ...process.env, AZURITE_ACCOUNTS: `${ACCOUNT}:${KEY}` },
    });
  }

  static async start(): Promise<AzureServer> {
    install();
    const [port = 0] = await freePorts(1);
    const server = new AzureServer(port);
    const deadlineMs = performance.now() + START_WITHIN_MS;
    while (!(await server.#answers())) {
      if (performance.now() > deadlineMs) {
        await server.stop();
        throw new Error("Azurite does not answer");
      }
      await delay(50);
    }
    return server;
  }

  /** @returns the client by which a test acts as another program */
  async createContainer(name: string): Promise<ContainerClient> {
    const key = new StorageSharedKeyCredential(ACCOUNT, KEY);
    const container = new ContainerClient(`${this.endpoint}/${name}`, key);
    await container.create();
    return container;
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
    if (this.#child.exitCode === null && this.#child.signalCode === null) {
      const ended = once(this.#child, "exit");
      this.#child.kill("SIGKILL");
      await ended;
    }
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
