/**
 * Three masters and two workers with default timeouts, each on a host of a {@link Network}.
 * @module
 */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdirSync, mkdtempSync, openSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { formatProperty } from "../../src/base/conf/properties_file.ts";
import { ensureClusterKey } from "../../src/network/tls/cluster_key.ts";
import type { NodeKind } from "../../src/tools/local/plan.ts";
import { askHealth } from "../../src/tools/processes/probe.ts";
import { formatNode, until } from "../chaos/chaos_cluster.ts";
import { ZooKeeperServers } from "../services/zookeeper_servers.ts";
import { type Host, type Network, onHost } from "./network.ts";

export const SESSION_MS = 4000;
const WEB_PORTS = { master: 19999, worker: 30000 };
const ASK_TIMEOUT_MS = 1000;

export type Hosts = {
  readonly clients: Host;
  readonly zookeeper: Host;
  readonly masters: readonly Host[];
  readonly workers: readonly [Host, Host];
};

export async function addHosts(network: Network): Promise<Hosts> {
  return {
    clients: network.addLocalHost(),
    zookeeper: network.addLocalHost(),
    masters: [await network.addHost(), await network.addHost(), await network.addHost()],
    workers: [await network.addHost(), await network.addHost()],
  };
}

type Daemon = { readonly kind: NodeKind; readonly host: Host; readonly child: ChildProcess };

const hasEnded = ({ child }: Daemon) => child.exitCode !== null || child.signalCode !== null;

export class NetworkCluster {
  readonly dir = mkdtempSync(join(tmpdir(), "rockpool-network-"));
  readonly #securityDir = join(this.dir, "security");
  readonly masterAddresses: readonly string[];
  readonly #hosts: Hosts;
  readonly #daemons: Daemon[] = [];
  #zookeeper: ZooKeeperServers | null = null;

  constructor(hosts: Hosts) {
    this.#hosts = hosts;
    this.masterAddresses = hosts.masters.map(({ address }) => `${address}:19998`);
    for (const name of ["logs", "ufs"]) mkdirSync(join(this.dir, name));
    ensureClusterKey(this.#securityDir);
  }

  async start(mainScript: string, hasZooKeeper: boolean): Promise<void> {
    if (hasZooKeeper) this.#zookeeper = await ZooKeeperServers.start(1, "0.0.0.0");
    const nodes = [
      ...this.#hosts.masters.map((host) => ["master", host] as const),
      ...this.#hosts.workers.map((host) => ["worker", host] as const),
    ];
    for (const [kind, host] of nodes) await this.#prepare(kind, host);
    for (const [kind, host] of nodes) this.#spawn(mainScript, kind, host);
    await this.untilHealthy();
  }

  #journalProperties(): Record<string, string> {
    const { masters, zookeeper } = this.#hosts;
    if (this.#zookeeper === null)
      return {
        "alluxio.master.embedded.journal.addresses": masters
          .map(({ address }) => `${address}:19200`)
          .join(),
      };
    return {
      "alluxio.zookeeper.enabled": "true",
      "alluxio.zookeeper.address": this.#zookeeper.connectString.replace(
        "127.0.0.1",
        zookeeper.address,
      ),
      "alluxio.zookeeper.session.timeout": `${SESSION_MS}ms`,
      "alluxio.master.journal.folder": join(this.dir, "shared-journal"),
    };
  }

  async #prepare(kind: NodeKind, { address }: Host): Promise<void> {
    const home = join(this.dir, address);
    const confDir = join(home, "conf");
    const lines = Object.entries({
      ...this.#journalProperties(),
      [`alluxio.${kind}.hostname`]: address,
      "alluxio.master.mount.table.root.ufs": join(this.dir, "ufs"),
      "alluxio.worker.tieredstore.level0.dirs.path": join(home, "cache"),
      "alluxio.worker.ramdisk.size": "512MB",
      "rockpool.security.dir": this.#securityDir,
      "rockpool.security.trusted.hosts": this.#hosts.clients.address,
    }).map(([key, value]) => `${formatProperty(key, value)}\n`);
    mkdirSync(confDir, { recursive: true });
    writeFileSync(join(confDir, "alluxio-site.properties"), lines.join(""));
    await formatNode({ kind, home, confDir });
  }

  #spawn(mainScript: string, kind: NodeKind, host: Host): void {
    const home = join(this.dir, host.address);
    const log = openSync(join(this.dir, "logs", `${kind}-${host.address}.log`), "a");
    const command = [process.execPath, mainScript, kind, "--conf-dir", join(home, "conf")];
    const child = spawn("nsenter", onHost(host, ...command), {
      env: { ...process.env, ALLUXIO_HOME: home },
      stdio: ["ignore", log, log],
    });
    closeSync(log);
    this.#daemons.push({ kind, host, child });
  }

  /** @throws when a process has ended: no network fault may end one */
  async untilHealthy(): Promise<void> {
    for (const { kind, host } of this.#daemons)
      await until(`${kind} ${host.address} is healthy`, async () => {
        const ended = this.#daemons.find(hasEnded);
        if (ended !== undefined) throw new Error(`${ended.kind} ${ended.host.address} has ended`);
        const health = await askHealth({ webPort: WEB_PORTS[kind] }, ASK_TIMEOUT_MS, host.address);
        return health?.isHealthy === true;
      });
  }

  async stop(): Promise<void> {
    const running = this.#daemons.filter((daemon) => !hasEnded(daemon));
    for (const { child } of running) child.kill("SIGKILL");
    await Promise.all(running.map(({ child }) => once(child, "exit")));
    await this.#zookeeper?.stop();
  }
}
