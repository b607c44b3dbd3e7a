/**
 * A master and workers with an address each, so that only one worker is local to a client: on
 * loopback addresses for tests, and in network namespaces for benches.
 * @module
 */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import {
  closeSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { freePortOffset } from "../../src/tools/local/free_ports.ts";

const ROCKPOOL = resolve("bin/rockpool");
const WAIT_MS = 120_000;

/** @property prefix runs a command on this host */
export type FleetHost = { readonly address: string; readonly prefix?: readonly string[] };
type Settings = Readonly<Record<string, string | number>>;

export async function until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  for (const endMs = performance.now() + WAIT_MS; !(await holds()); await delay(100))
    if (performance.now() > endMs) throw new Error(`It never happens that ${what}`);
}

export class Fleet {
  readonly folder = mkdtempSync(join(tmpdir(), "rockpool-fleet-"));
  readonly #master: FleetHost;
  readonly #portOffset: number;
  readonly #settings: Settings;
  readonly #daemons = new Map<string, ChildProcess>();

  private constructor(master: FleetHost, portOffset: number, settings: Settings) {
    this.#master = master;
    this.#portOffset = portOffset;
    this.#settings = settings;
  }

  static async create(master: FleetHost, settings: Settings): Promise<Fleet> {
    return new Fleet(master, await freePortOffset(1, 1), settings);
  }

  get masterAddress(): string {
    return `${this.#master.address}:${19_998 + this.#portOffset}`;
  }

  async start(workers: readonly FleetHost[]): Promise<void> {
    this.#configure(this.#master, this.#master);
    await this.run(this.#master, "journal", "format");
    await this.#startDaemon(this.#master, "master", 19_999);
    await Promise.all(workers.map((host) => this.startWorker(host)));
  }

  /** @param diskOf the host whose cache folder it takes */
  async startWorker(host: FleetHost, diskOf = host): Promise<void> {
    this.#configure(host, diskOf);
    await this.#startDaemon(host, "worker", 30_000);
  }

  async stopWorker({ address }: FleetHost, signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    await end(this.#daemons.get(`${address} worker`), signal);
  }

  /** Runs a command of `bin/rockpool`. */
  async run(host: FleetHost, ...words: string[]): Promise<string> {
    const [file = "", ...rest] = [...(host.prefix ?? []), ROCKPOOL, ...words];
    return (await promisify(execFile)(file, rest, { env: this.#envOf(host) })).stdout;
  }

  /** A worker's counter or gauge. */
  async metric({ address }: FleetHost, name: string): Promise<number> {
    const answer = await fetch(`http://${address}:${30_000 + this.#portOffset}/metrics/json/`);
    const pattern = `"Worker\\.${name}(?:\\.[^"]*)?"\\s*:\\s*\\{\\s*"(?:count|value)"\\s*:\\s*(\\d+)`;
    return Number(new RegExp(pattern).exec(await answer.text())?.[1]);
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#daemons.values()].map((daemon) => end(daemon, "SIGKILL")));
    rmSync(this.folder, { recursive: true, maxRetries: 5 });
  }

  #envOf({ address }: FleetHost) {
    const home = join(this.folder, address);
    return { ...process.env, ALLUXIO_HOME: home, AWS_EC2_METADATA_DISABLED: "true" };
  }

  #configure({ address }: FleetHost, diskOf: FleetHost): void {
    const conf = join(this.folder, address, "conf");
    const cache = join(this.folder, diskOf.address, "cache");
    const settings = {
      "alluxio.master.hostname": this.#master.address,
      "alluxio.master.rpc.port": 19_998 + this.#portOffset,
      "alluxio.master.web.port": 19_999 + this.#portOffset,
      "alluxio.master.embedded.journal.port": 19_200 + this.#portOffset,
      "alluxio.user.hostname": address,
      "rockpool.security.dir": join(this.folder, "security"),
      "rockpool.security.trusted.hosts": `127.0.0.0/8,${this.#master.address}/16`,
      "alluxio.worker.hostname": address,
      "alluxio.worker.bind.host": address,
      "alluxio.worker.web.bind.host": address,
      "alluxio.worker.rpc.port": 29_999 + this.#portOffset,
      "alluxio.worker.web.port": 30_000 + this.#portOffset,
      "alluxio.worker.tieredstore.level0.dirs.path": cache,
      ...this.#settings,
    };
    for (const folder of [conf, cache]) mkdirSync(folder, { recursive: true });
    const lines = Object.entries(settings).map((pair) => `${pair.join("=")}\n`);
    writeFileSync(join(conf, "alluxio-site.properties"), lines.join(""));
  }

  async #startDaemon(host: FleetHost, role: string, webPort: number): Promise<void> {
    const [file = "", ...rest] = [...(host.prefix ?? []), ROCKPOOL, role];
    const logPath = join(this.folder, host.address, `${role}.log`);
    const log = openSync(logPath, "a");
    const daemon = spawn(file, rest, { env: this.#envOf(host), stdio: ["ignore", log, log] });
    closeSync(log);
    this.#daemons.set(`${host.address} ${role}`, daemon);
    await until(`the ${role} on ${host.address} serves`, async () => {
      if (daemon.exitCode !== null) throw new Error(readFileSync(logPath, "utf8"));
      const url = `http://${host.address}:${webPort + this.#portOffset}/healthz`;
      return (await fetch(url).catch(() => null))?.ok === true;
    });
  }
}

async function end(daemon: ChildProcess | undefined, signal: NodeJS.Signals): Promise<void> {
  if (daemon?.kill(signal)) await once(daemon, "exit");
}
