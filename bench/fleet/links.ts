/**
 * Hosts whose links have a fixed rate, so that a fleet is limited by its network and not by the
 * cores of this machine.
 * @module
 */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { Network, onHost } from "../../test/network/network.ts";
import type { FleetHost } from "../../test/services/fleet.ts";

export type LinkedHost = Required<FleetHost> & { readonly pid: number };

/** Ethernet and TCP headers are on top of the rate. */
const FRAME_SHARE = 1514 / 1448;

function run(pid: number, ...lines: string[]): void {
  execFileSync("nsenter", onHost({ pid }, "sh", "-ec", lines.join("\n")));
}

/** A slow link stands for a fast one, so short packets such as pings do not queue behind data. */
function limit(pid: number, device: string, bytesPerSecond: number): void {
  const bits = Math.round(8 * bytesPerSecond * FRAME_SHARE);
  const burst = Math.round(bytesPerSecond / 100);
  const addClass = (parent: string, id: number, rate: number) =>
    `tc class add dev ${device} parent ${parent} classid 1:${id} htb prio ${id} rate ${rate} ` +
    `ceil ${bits} burst ${burst} cburst ${burst} quantum 16384`;
  run(
    pid,
    `ip link set ${device} gso_max_size 16384`,
    `tc qdisc add dev ${device} root handle 1: htb default 3`,
    addClass("1:", 1, bits),
    addClass("1:1", 2, bits >> 1),
    addClass("1:1", 3, bits >> 1),
    `tc filter add dev ${device} parent 1: protocol ip u32 match u16 0 0xff80 at 2 flowid 1:2`,
    "echo 4096 65536 98304 > /proc/sys/net/ipv4/tcp_rmem",
  );
}

export class Links {
  readonly #network = new Network();
  /** The address of this process, which serves the bucket. */
  readonly hub = this.#network.addLocalHost().address;

  constructor(hubBytesPerSecond: number) {
    limit(process.pid, "hub", hubBytesPerSecond);
  }

  async addHost(bytesPerSecond: number): Promise<LinkedHost> {
    const { address, pid } = await this.#network.addHost();
    limit(pid, "eth0", bytesPerSecond);
    limit(process.pid, `port${address.split(".")[3]}`, bytesPerSecond);
    const named = ["unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', address];
    return { address, pid, prefix: ["nsenter", ...onHost({ pid }, ...named)] };
  }

  close(): void {
    this.#network.close();
  }
}

export function receivedBytes(hosts: readonly LinkedHost[]): number {
  const countOf = ({ pid }: LinkedHost) =>
    Number(/eth0:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/net/dev`, "utf8"))?.[1]);
  return hosts.reduce((sum, host) => sum + countOf(host), 0);
}
