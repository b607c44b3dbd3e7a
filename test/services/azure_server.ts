/**
 * Azure's Blob service on this machine: the emulator Azurite, which npm installs once into .cache/.
 * @module
 */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { ContainerClient, StorageSharedKeyCredential } from "@azure/storage-blob";
import { cachedFolder } from "../tool_cache.ts";
import { freePorts } from "./ports.ts";

const VERSION = "3.37.0";
const START_WITHIN_MS = 120_000;

export const ACCOUNT = "pond";
export const KEY = Buffer.from("a key that only tests have").toString("base64");

/** @returns the emulator's script */
function install(): string {
  const words = ["install", "--no-audit", "--no-fund", "--ignore-scripts", "--loglevel=error"];
  const folder = cachedFolder(`services/azurite-${VERSION}`, (partial) =>
    execFileSync("npm", [...words, "--prefix", partial, `azurite@${VERSION}`], {
      stdio: ["ignore", "ignore", "inherit"],
    }),
  );
  return join(folder, "node_modules/azurite/dist/src/blob/main.js");
}

export class AzureServer {
  readonly endpoint: string;
  readonly #folder: string;
  readonly #child: ChildProcess;

  private constructor(script: string, port: number) {
    this.endpoint = `http://127.0.0.1:${port}/${ACCOUNT}`;
    this.#folder = mkdtempSync(join(tmpdir(), "azure-"));
    const words = ["--blobPort", String(port), "--silent", "--skipApiVersionCheck"];
    // It would report its use to its makers.
    words.push("--inMemoryPersistence", "--disableTelemetry");
    this.#child = spawn(process.execPath, [script, ...words], {
      stdio: ["ignore", "ignore", "inherit"],
      cwd: this.#folder,
      env: { ...process.env, AZURITE_ACCOUNTS: `${ACCOUNT}:${KEY}` },
    });
  }

  static async start(): Promise<AzureServer> {
    const script = install();
    const [port = 0] = await freePorts(1);
    const server = new AzureServer(script, port);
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
