/**
 * Hosts in network namespaces on one bridge, and packet loss between them by nftables.
 *
 * This process must run in a namespace of its own, where it builds the bridge. The namespaces have
 * no names and no route to the machine, and vanish with their processes.
 * @module
 */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { networkInterfaces } from "node:os";

export type Host = {
  readonly address: string;
  /** A process in its namespace. */
  readonly pid: number;
};

/** Packets are dropped where they arrive, so that their sender gets no error. */
const RULES = `table ip faults {
  set cut { type ipv4_addr . ipv4_addr; }
  chain input { type filter hook input priority 0; ip saddr . ip daddr @cut counter drop; }
}`;

/** Arguments for `nsenter` that run a command on a host. */
export function onHost({ pid }: Pick<Host, "pid">, ...command: readonly string[]): string[] {
  return ["--target", String(pid), "--net", ...command];
}

function run(pid: number, command: readonly string[], input = ""): string {
  return execFileSync("nsenter", onHost({ pid }, ...command), { input, encoding: "utf8" });
}

const ip = (pid: number, ...lines: string[]) =>
  run(pid, ["ip", "-batch", "-"], `${lines.join("\n")}\n`);
const nft = (pid: number, script: string) => run(pid, ["nft", script]);

export class Network {
  readonly #holders: ChildProcess[] = [];
  readonly #namespaces = [process.pid];
  #hostCount = 0;

  constructor() {
    if (Object.keys(networkInterfaces()).length > 0)
      throw new Error("The network suite must run in an empty network namespace");
    ip(
      process.pid,
      "link set lo up",
      "link add name hub address 02:00:00:00:00:01 type bridge",
      "link set hub up",
    );
    nft(process.pid, RULES);
  }

  #nextAddress(): string {
    return `10.0.0.${++this.#hostCount}`;
  }

  /** An address in this process's namespace. Its connections come from the first one. */
  addLocalHost(): Host {
    const address = this.#nextAddress();
    ip(process.pid, `address add ${address}/24 dev hub`);
    return { address, pid: process.pid };
  }

  async addHost(): Promise<Host> {
    const holder = spawn("unshare", ["--net", "sh", "-c", "echo $$; exec cat"]);
    this.#holders.push(holder);
    const pid = Number(String(await once(holder.stdout, "data")));
    const address = this.#nextAddress();
    const port = `port${this.#hostCount}`;
    ip(
      process.pid,
      `link add name ${port} type veth peer name eth0 netns ${pid}`,
      `link set ${port} master hub up`,
    );
    ip(pid, "link set lo up", `address add ${address}/24 dev eth0`, "link set eth0 up");
    nft(pid, RULES);
    this.#namespaces.push(pid);
    return { address, pid };
  }

  /** Drops all packets in one direction. */
  drop(senders: readonly Host[], receivers: readonly Host[]): void {
    for (const { pid, address } of receivers) {
      const pairs = senders.map((sender) => `${sender.address} . ${address}`);
      nft(pid, `add element ip faults cut { ${pairs.join(", ")} }`);
    }
  }

  /** Drops all packets in both directions. */
  cut(host: Host, others: readonly Host[]): void {
    this.drop(others, [host]);
    this.drop([host], others);
  }

  heal(): void {
    for (const pid of this.#namespaces) nft(pid, "flush set ip faults cut");
  }

  /** Since the start, on all hosts. */
  droppedPackets(): number {
    return this.#namespaces
      .map((pid) => Number(/packets (\d+)/.exec(nft(pid, "list chain ip faults input"))?.[1]))
      .reduce((sum, count) => sum + count);
  }

  close(): void {
    for (const holder of this.#holders) holder.kill();
  }
}
