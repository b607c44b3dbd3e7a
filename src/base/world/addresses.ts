/**
 * Looks up the addresses of host names, and tells whether other machines can reach them.
 * @module
 */

import { lookup } from "node:dns/promises";
import { BlockList, isIPv6 } from "node:net";
import { hostname, networkInterfaces } from "node:os";
import { orTimeout } from "./waiting.ts";

const RESOLVE_WITHIN_MS = 5000;

/** True for 127.x.y.z and ::1, also in the IPv6 form of an IPv4 address. */
export function isLoopbackAddress(address: string): boolean {
  return /^(::ffff:)?127\.|^::1$/i.test(address);
}

/** The addresses of a name; null when it does not resolve within a few seconds. */
export async function addressesOf(host: string): Promise<readonly string[] | null> {
  // Any error means that the name does not resolve.
  const found = await orTimeout(lookup(host, { all: true }), RESOLVE_WITHIN_MS).catch(() => null);
  return found?.map(({ address }) => address) ?? null;
}

/**
 * True when a name stands only for this machine, so that others would reach themselves with it.
 * False when it does not resolve.
 */
export async function isLoopbackHost(host: string): Promise<boolean> {
  const addresses = await addressesOf(host);
  return addresses !== null && addresses.length > 0 && addresses.every(isLoopbackAddress);
}

/** Empty in a sandbox that hides the network devices. */
export function ownAddresses(): readonly string[] {
  try {
    return Object.values(networkInterfaces()).flatMap((one = []) =>
      one.map(({ address }) => address),
    );
  } catch {
    return [];
  }
}

/**
 * The first address of this machine that others can reach, IPv4 before IPv6; null without a
 * network.
 */
export function visibleAddress(): string | null {
  const all = Object.values(networkInterfaces()).flatMap((one) => one ?? []);
  const outside = all.filter(({ internal, address }) => !internal && !address.startsWith("fe80:"));
  return (outside.find(({ family }) => family === "IPv4") ?? outside[0])?.address ?? null;
}

/**
 * Warns when this process tells others a name that only works on this machine, while others run
 * elsewhere.
 * @param own the name that others get; @param peers hosts that must reach it
 * @returns null when there is no problem
 */
export async function loopbackProblem(
  own: string,
  peers: readonly string[],
): Promise<string | null> {
  const remote: string[] = [];
  for (const peer of new Set(peers))
    if (peer !== own && !(await isLoopbackHost(peer))) remote.push(peer);
  if (remote.length === 0 || !(await isLoopbackHost(own))) return null;
  return `${own} is the loopback of this machine, and ${remote.join(", ")} cannot reach it`;
}

/** The name of this machine, or its address if that is preferred and there is one. */
export function ownHost(prefersAddress: boolean): string {
  return (prefersAddress ? visibleAddress() : null) ?? hostname();
}

/** A test of whether an address is in one of the networks, such as "10.0.0.0/24" or "::1". */
export function inNetworks(networks: readonly string[]): (address: string) => boolean {
  const familyOf = (address: string) => (isIPv6(address) ? "ipv6" : "ipv4");
  const list = new BlockList();
  for (const [address = "", bits] of networks.map((text) => text.split("/")))
    if (bits === undefined) list.addAddress(address, familyOf(address));
    else list.addSubnet(address, Number(bits), familyOf(address));
  return (address) => list.check(address, familyOf(address));
}
