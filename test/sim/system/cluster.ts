/**
 * A simulated cluster with its store and its users, as a target of the driver.
 * @module
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type ConnectOptions, FileSystem } from "../../../src/client/file_system.ts";
import { SimRandom } from "../random.ts";
import { Bucket } from "./bucket.ts";
import type { Actor, Operation, Result } from "./contract/history.ts";
import { Daemon, S3_PORT, type Site } from "./daemons.ts";
import type { Store, Target } from "./driver.ts";
import { Folder } from "./folder.ts";
import { clientFrontEnd, type FrontEnd } from "./front_ends/client.ts";
import { mountFrontEnd } from "./front_ends/mount.ts";
import { S3_KEY, s3FrontEnd } from "./front_ends/s3.ts";
import { serveFolder } from "./machine/files.ts";
import { machine, type Process } from "./machine/machine.ts";
import { resetConnections, systemError } from "./machine/sockets.ts";
import { Nemesis } from "./nemesis.ts";
import { BLOCK_BYTES, type Fault, type Round, type Setup } from "./scenario.ts";
import { serveBucket } from "./substitutes/s3_sdk.ts";

type User = { readonly process: Process; frontEnd?: Promise<FrontEnd> };

const hosts = (kind: string, count: number) =>
  Array.from({ length: count }, (_, at) => `${kind}${at + 1}`);

function connect({ masters }: Site, options: Partial<ConnectOptions> = {}): Promise<FileSystem> {
  return FileSystem.connect({
    masters: masters.map((host) => `${host}:19998`),
    user: "sim",
    blockSizeBytes: BLOCK_BYTES,
    callTimeoutMs: 30_000,
    ...options,
  });
}

export class SimulatedCluster implements Target {
  readonly store: Store;
  readonly auditor: FileSystem;
  readonly #setup: Setup;
  readonly #site: Site;
  readonly #masters: readonly Daemon[];
  readonly #workers: readonly Daemon[];
  readonly #users = new Map<Actor, User>();
  readonly #nemesis = new Nemesis((fault) => this.#hit(fault));

  private constructor(setup: Setup, site: Site, auditor: FileSystem) {
    this.#setup = setup;
    this.#site = site;
    this.auditor = auditor;
    this.#masters = site.masters.map((host) => new Daemon(host, site));
    this.#workers = hosts("worker", setup.workers).map((host) => new Daemon(host, site));
    this.store = setup.store === "bucket" ? this.#bucket() : this.#folder();
  }

  #bucket(): Store {
    const bucket = new Bucket(this.#setup);
    serveBucket(bucket, this.#nemesis);
    return bucket;
  }

  #folder(): Store {
    serveFolder(this.#site.storeUri, (name, paths, apply) =>
      this.#nemesis.send({
        label: [name, ...paths].join(" "),
        isChange: /^(link|mkdir|rename|rm|rmdir|unlink)$/.test(name),
        apply,
        error: (kind) => systemError(kind === "lost" ? "ETIMEDOUT" : "EACCES"),
      }),
    );
    return new Folder(this.#site.storeUri);
  }

  static async start(setup: Setup, folder: string): Promise<SimulatedCluster> {
    const storeUri = setup.store === "bucket" ? "s3://bucket/" : `${folder}/store`;
    const site = { folder, masters: hosts("master", setup.masters), storeUri };
    const cluster = new SimulatedCluster(setup, site, await connect(site));
    for (const daemon of [...cluster.#masters, ...cluster.#workers]) await daemon.format();
    for (const master of cluster.#masters) master.start();
    while (cluster.#masters.every(({ electedMs }) => electedMs < 0)) await sleep(50);
    for (const worker of cluster.#workers) worker.start();
    do await sleep(150);
    while ((await cluster.auditor.workers()).length < setup.workers);
    return cluster;
  }

  async perform(actor: Actor, operation: Operation): Promise<Result> {
    const known = this.#users.get(actor);
    const user: User = known?.process.isAlive ? known : { process: machine().spawn(actor) };
    this.#users.set(actor, user);
    try {
      return await machine().call(user.process, async () => {
        user.frontEnd ??= this.#open(actor);
        return (await user.frontEnd)(operation);
      });
    } catch (error) {
      if (user.process.isAlive) throw error;
      return { outcome: "unknown", error: "killed" };
    }
  }

  async #open(actor: Actor): Promise<FrontEnd> {
    if (actor === "s3") return s3FrontEnd({ host: "worker1", port: S3_PORT, key: S3_KEY });
    if (actor !== "mount") return clientFrontEnd(await connect(this.#site));
    const options = { writeType: this.#setup.mountWriteType, comparesWithStore: false };
    return mountFrontEnd(await connect(this.#site, options), this.#site.folder);
  }

  injectFaults({ salt, faults }: Round): void {
    machine().timing = new SimRandom(salt);
    this.#nemesis.arm(faults);
  }

  heal(): Promise<readonly string[]> {
    return this.#nemesis.heal();
  }

  note(line: string): void {
    machine().scheduler.note(line.replaceAll(this.#site.folder, ""));
  }

  #hit({ kind, durationMs }: Fault): void {
    const { scheduler, timing } = machine();
    const leader = this.#masters.reduce((a, b) => (b.electedMs > a.electedMs ? b : a));
    const victim = kind === "killWorker" ? timing.pick(this.#workers) : leader;
    const { process } = victim;
    if (kind === "killClient") this.#users.get("client1")?.process.kill();
    else if (kind === "resetLeader") resetConnections(process);
    else if (kind === "pauseLeader") {
      scheduler.pause(process);
      setTimeout(() => scheduler.resume(process), durationMs);
    } else if (kind.startsWith("kill") && process.isAlive) {
      process.kill();
      setTimeout(() => victim.start(), durationMs);
    }
  }
}
