/**
 * A simulated cluster with its store and its users, as a target of the driver.
 * @module
 */

import { existsSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { WorkerNetAddress } from "../../../src/base/common/file_facts.ts";
import { connectMasters, connectWorkers } from "../../../src/client/connection/connections.ts";
import { type ConnectOptions, FileSystem } from "../../../src/client/file_system.ts";
import { SimRandom } from "../random.ts";
import { fillCaches } from "./cache_pressure.ts";
import { BLOCK_BYTES } from "./contract/content.ts";
import {
  type Actor,
  type Faults,
  type Operation,
  type Result,
  ROOT,
  typed,
  type User,
} from "./contract/history.ts";
import {
  certificatesOf,
  Daemon,
  keyFolderOf,
  pathProperties,
  S3_PORT,
  type Site,
  TIERS,
} from "./daemons.ts";
import type { Target } from "./driver.ts";
import { clientFrontEnd, type FrontEnd } from "./front_ends/client.ts";
import { javaFrontEnd, type Ports } from "./front_ends/java.ts";
import type { Kernel } from "./front_ends/kernel.ts";
import { kernelFrontEnd } from "./front_ends/mount.ts";
import { mountKernel, RecoveringMount } from "./front_ends/mount_process.ts";
import { type Gateway, S3_KEY, s3FrontEnd } from "./front_ends/s3.ts";
import { serveFolder } from "./machine/files.ts";
import { machine, type Process } from "./machine/machine.ts";
import { partition, resetConnections, systemError } from "./machine/sockets.ts";
import { Nemesis } from "./nemesis.ts";
import { type Fault, type Round, type Setup, SMALL_CACHE_BYTES } from "./scenario.ts";
import { Bucket } from "./stores/bucket.ts";
import { Folder } from "./stores/folder.ts";
import { HAS_NEWER_RULES, offerRules } from "./substitutes/rules.ts";
import { serveBucket } from "./substitutes/s3_sdk.ts";

const CALL_TIMEOUT_MS = 30_000;
/** Time for heartbeats and registrations after all clocks have jumped. */
const RESUME_MS = 3000;
const ERRNOS = { lost: "ETIMEDOUT", denied: "EACCES", full: "ENOSPC" };

export type Login = { readonly user: string; readonly token?: string };
type Program = { readonly process: Process; frontEnd?: Promise<FrontEnd> };

const hosts = (kind: string, count: number) =>
  Array.from({ length: count }, (_, at) => `${kind}${at + 1}`);

function slowLookups(durationMs: number): void {
  machine().lookupMs = durationMs;
  setTimeout(() => (machine().lookupMs = 0), durationMs);
}

/** Only one clock is wrong at a time. */
function stepClock(host: string, durationMs: number): void {
  const { clockErrorsMs, timing } = machine();
  if (clockErrorsMs.size > 0) return;
  clockErrorsMs.set(host, timing.pick([8, -8]) * 3_600_000);
  setTimeout(() => clockErrorsMs.delete(host), durationMs);
}

function refuseLink(): never {
  throw systemError("ENOTSUP");
}

function connect(site: Site, options: Partial<ConnectOptions> = {}): Promise<FileSystem> {
  return FileSystem.connect({
    masters: site.masters.map((host) => `${host}:19998`),
    tls: certificatesOf(site, options.token === undefined ? "member" : "user"),
    securityDir: keyFolderOf(site),
    user: "sim",
    blockSizeBytes: BLOCK_BYTES,
    callTimeoutMs: CALL_TIMEOUT_MS,
    ...options,
  });
}

export class SimulatedCluster implements Target {
  readonly store: Bucket | Folder;
  readonly auditor: FileSystem;
  readonly #setup: Setup;
  readonly #site: Site;
  readonly #masters: readonly Daemon[];
  readonly #workers: readonly Daemon[];
  readonly #users = new Map<Actor, Program>();
  readonly #nemesis: Nemesis;
  #workerAddresses: readonly WorkerNetAddress[] = [];
  #ports: Ports | undefined;
  /** The default of all clients but the auditor, which has a member's certificate. */
  #login: Login = { user: "sim" };
  #mountCount = 0;
  /** The client that this round's faults hit. */
  #victim: Actor = "external";

  private constructor(setup: Setup, site: Site, auditor: FileSystem) {
    this.#setup = setup;
    this.#site = site;
    this.auditor = auditor;
    this.#masters = site.masters.map((host) => new Daemon(host, site));
    this.#workers = hosts("worker", setup.workers).map((host) => new Daemon(host, site));
    this.store = setup.store === "bucket" ? new Bucket(setup) : new Folder(`${site.folder}/store`);
    this.#nemesis = new Nemesis(this.store, (fault) => this.#hit(fault));
    if (this.store instanceof Bucket) serveBucket(this.store, this.#nemesis);
    else this.#serveFolder();
  }

  #serveFolder(): void {
    serveFolder(`${this.#site.folder}/store`, (name, paths, apply) =>
      this.#nemesis.send({
        label: [name, ...paths].join(" "),
        paths: paths.slice(-1),
        isChange: /^(link|mkdir|rename|rm|rmdir|unlink)$/.test(name),
        takesSpace: /^(link|mkdir)$/.test(name),
        apply: name === "link" && !this.#setup.hasAllCalls ? refuseLink : apply,
        error: (kind) => systemError(ERRNOS[kind]),
      }),
    );
  }

  /** @param isUpgraded it begins under the last release's rules */
  static async start(setup: Setup, folder: string, isUpgraded = false): Promise<SimulatedCluster> {
    offerRules(isUpgraded ? "released" : "newest");
    const storeUri = setup.store === "bucket" ? "s3://bucket" : `${folder}/store`;
    const site = {
      folder,
      masters: hosts("master", setup.masters),
      rootUri: setup.isNested ? `${folder}/root` : `${storeUri}/`,
      setup,
    };
    const cluster = new SimulatedCluster(setup, site, await connect(site, { via: "mount" }));
    if (setup.isNested) mkdirSync(site.rootUri);
    for (const daemon of [...cluster.#masters, ...cluster.#workers]) await daemon.format();
    for (const master of cluster.#masters) master.start();
    while (cluster.#masters.every(({ electedMs }) => electedMs < 0)) await sleep(50);
    for (const worker of cluster.#workers) worker.start();
    while (cluster.#workerAddresses.length < setup.workers) {
      await sleep(150);
      cluster.#workerAddresses = (await cluster.auditor.workers()).map(({ address }) => address);
    }
    if (setup.isNested) await cluster.#mount(storeUri + ROOT);
    cluster.#login = await cluster.logIn("sim");
    if (setup.ageMs > 0) await cluster.age(setup.ageMs);
    return cluster;
  }

  async #mount(uri: string): Promise<void> {
    if (this.store instanceof Bucket) this.store.execute("PutObject", { Key: `${ROOT.slice(1)}/` });
    else mkdirSync(uri);
    await this.auditor.mount(ROOT, uri);
    await this.auditor.setPathDefaults(ROOT, new Map(Object.entries(pathProperties(this.#setup))));
  }

  async logIn(user: string): Promise<Login> {
    return this.#setup.requiresLogins
      ? { user, token: await this.auditor.tokens.add(user) }
      : { user };
  }

  /** Skips time, since a day of heartbeats would take minutes to simulate. */
  async age(durationMs: number): Promise<void> {
    this.note(`AGE by ${durationMs} ms`);
    machine().skip(durationMs);
    await sleep(RESUME_MS);
  }

  get hasSyncInterval(): boolean {
    return this.#setup.syncIntervalMs >= 0;
  }

  get gateway(): Gateway {
    return { host: "worker1", port: S3_PORT, key: S3_KEY, tls: certificatesOf(this.#site, "user") };
  }

  /** A further client in the calling process. */
  connect(options: Partial<ConnectOptions> = {}): Promise<FileSystem> {
    return connect(this.#site, { ...this.#login, ...options });
  }

  async perform(actor: User, operation: Operation): Promise<Result> {
    const known = this.#users.get(actor);
    const user: Program = known?.process.isAlive ? known : { process: machine().spawn(actor) };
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

  async #open(actor: User): Promise<FrontEnd> {
    if (actor === "s3") return s3FrontEnd(this.gateway);
    if (actor.startsWith("client"))
      return clientFrontEnd(await this.connect({ defaults: { mayOverflow: actor === "client1" } }));
    if (actor.startsWith("java")) return javaFrontEnd(this.connectPorts());
    return kernelFrontEnd(await this.mount());
  }

  /** Connections of the calling process, for requests that the TypeScript client does not make. */
  connectPorts(role: "member" | "user" = "user"): Ports {
    const auth = {
      kind: "simple",
      ...this.#login,
      tls: certificatesOf(this.#site, role),
      securityDir: keyFolderOf(this.#site),
    } as const;
    const addresses = this.#site.masters.map((host) => `${host}:19998`);
    return {
      masters: connectMasters({ addresses, auth, callTimeoutMs: CALL_TIMEOUT_MS }),
      workers: connectWorkers({ auth, silenceMs: CALL_TIMEOUT_MS }),
    };
  }

  /** A further mount in the calling process. */
  async mount(login = this.#login): Promise<Kernel> {
    return mountKernel(await this.#connectMount(login), this.#mountOptions(login));
  }

  async mountWith(writeType: Setup["mountWriteType"], spoolBytes: number): Promise<Kernel> {
    const files = await this.#connectMount({}, writeType);
    return mountKernel(files, { ...this.#mountOptions(this.#login), spoolBytes });
  }

  /** A further mount in a process of its own. */
  recoveringMount(
    host: string,
    limits: { spoolBytes?: number; sessionTimeoutMs?: number } = {},
  ): Promise<RecoveringMount> {
    const connect = () => this.#connectMount({ ...this.#login, instanceId: host });
    return new RecoveringMount(host, connect, {
      ...this.#mountOptions(this.#login),
      ...limits,
    }).start();
  }

  #connectMount(options: Partial<ConnectOptions>, writeType = this.#setup.mountWriteType) {
    const isInherited = this.#setup.writesBack && writeType === "ASYNC_THROUGH";
    return this.connect({
      ...(isInherited ? {} : typed(writeType)),
      ...options,
      comparesWithStore: false,
      via: "mount",
    });
  }

  #mountOptions({ user }: Login) {
    const folder = `${this.#site.folder}/mount${++this.#mountCount}`;
    return { folder, user, recovers: this.#setup.recoversMounts };
  }

  injectFaults({ salt, faults, tasks }: Round): void {
    this.#victim = tasks[0]?.actor ?? "external";
    machine().timing = new SimRandom(salt);
    this.#nemesis.arm(faults);
  }

  /** Arms a fault outside a round. */
  inject(fault: Fault): void {
    this.#nemesis.arm([fault]);
  }

  /** Delays the uploads of some paths, as if they were large. */
  slowDown(paths: RegExp, delayMs: number): void {
    this.#nemesis.latencyMsOf = ({ label, takesSpace }) =>
      takesSpace && paths.test(label) ? delayMs : 0;
  }

  /** Keeps a host from reaching the store; null ends that. */
  cutOff(host: string | null): void {
    this.#nemesis.cutOffHost = host;
  }

  delayStore(delayMs: number): void {
    this.#nemesis.storeDelayMs = delayMs;
  }

  /** Holds back the packets between workers and masters. */
  isolateWorkers(durationMs: number): void {
    const masters = this.#masters.map(({ process }) => process);
    for (const { process } of this.#workers) partition(process, masters, durationMs);
  }

  onStoreChange(listener: () => void): void {
    this.#nemesis.onChange = listener;
  }

  get #leader(): Daemon {
    return this.#masters.reduce((a, b) => (b.electedMs > a.electedMs ? b : a));
  }

  get leaderHost(): string {
    return this.#leader.process.name;
  }

  /** Those of masters and workers. */
  get hosts(): readonly string[] {
    return [...this.#masters, ...this.#workers].map(({ process }) => process.name);
  }

  get workerProcesses() {
    return this.#workers.map(({ process }) => process);
  }

  /** Makes the workers evict all that they may. */
  async fillCaches(share?: number): Promise<void> {
    this.#ports ??= this.connectPorts("member");
    await fillCaches(this.#ports.workers, this.#workerAddresses, this.#setup, share);
  }

  /** The files in which workers keep a block, or some of its pages. */
  filesOfBlock(id: bigint): string[] {
    return this.#workers
      .flatMap(({ process }) => TIERS.map((tier) => `${process.name}/${tier}/alluxioworker`))
      .map((folder) => `${this.#site.folder}/${folder}`)
      .flatMap((at) => [`${at}/${id}`, `${at}/partial/${id}`, ...packsWith(id, `${at}/packs`)])
      .filter((path) => existsSync(path));
  }

  get hasStruck(): boolean {
    return this.#nemesis.hasStruck;
  }

  async heal(): Promise<Faults> {
    const { faults: struck, ...observed } = await this.#nemesis.heal();
    const awaitsRules = HAS_NEWER_RULES && struck.includes("upgrade");
    while (awaitsRules && !this.#masters.some((one) => one.hasAdoptedRules)) await sleep(100);
    const faults = struck.map((kind) =>
      kind.endsWith("Client") ? `${kind} ${this.#victim}` : kind,
    );
    const isSmall = this.#setup.cacheBytes <= SMALL_CACHE_BYTES;
    return { faults: isSmall ? [...faults, "smallCache"] : faults, ...observed };
  }

  note(line: string): void {
    machine().scheduler.note(line.replaceAll(this.#site.folder, ""));
  }

  #hit({ kind, durationMs }: Fault): void {
    const { scheduler, timing } = machine();
    const leader = this.#leader;
    if (kind === "slowLookups") slowLookups(durationMs);
    if (kind === "stepClock") {
      const masters = this.#masters.length > 1 ? [leader, leader, ...this.#masters] : [];
      stepClock(timing.pick([...masters, ...this.#workers]).process.name, durationMs);
    }
    if (kind === "upgrade") {
      offerRules("newest");
      for (const master of this.#masters) master.restart(durationMs);
    }
    if (kind === "fullCache") void this.fillCaches();
    if (kind === "isolateLeader")
      partition(
        leader.process,
        this.#masters.map(({ process }) => process),
        durationMs,
      );
    const daemon = kind.endsWith("Worker") ? timing.pick(this.#workers) : leader;
    const { process } = (kind.endsWith("Client") ? this.#users.get(this.#victim) : daemon) ?? {};
    if (process?.isAlive !== true) return;
    if (kind === "killClient") process.kill();
    else if (kind.startsWith("kill")) daemon.restart(durationMs);
    else if (kind.startsWith("reset")) resetConnections(process);
    else if (kind.startsWith("pause")) {
      scheduler.pause(process);
      setTimeout(() => scheduler.resume(process), durationMs);
    }
  }
}

/** The packs whose index names a block. */
function packsWith(id: bigint, folder: string): string[] {
  const named = Buffer.alloc(8);
  named.writeBigUInt64LE(id);
  return (existsSync(folder) ? readdirSync(folder) : [])
    .filter((name) => name.endsWith(".index") && readFileSync(`${folder}/${name}`).includes(named))
    .map((name) => `${folder}/${Number.parseInt(name, 10)}`);
}
