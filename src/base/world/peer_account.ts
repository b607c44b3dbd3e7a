/**
 * Finds the other ends of TCP connections in the tables of Linux: their accounts, and addresses.
 * @module
 */
import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { isIPv4, SocketAddress } from "node:net";
import { endianness } from "node:os";
import { promisify } from "node:util";
import { isLoopbackAddress } from "./addresses.ts";

/** Both ends as "host:port", as the accepting side sees them. */
export type Endpoints = { readonly peer: string; readonly local: string };

/** The kernel lists its sockets page by page, and skips one when others end meanwhile. */
const READS_MAX = 3;
const ESTABLISHED = "01";
const MAPPED_PREFIX = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255, 255];
const IPV6_LOOPBACK = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1];

/** The address of "host:port", with an IPv4 address in its own form. */
export function addressOf(endpoint: string): string {
  const host = endpoint.slice(0, endpoint.lastIndexOf(":")).replace(/^\[|\]$/g, "");
  return host.replace(/^::ffff:(?=\d+\.)/i, "");
}

/** A system without IPv6, or without /proc, has no such table. */
const readTable = (table: "tcp" | "tcp6") =>
  readFile(`/proc/net/${table}`, "latin1").catch(() => "");

const portForm = (port: number) => port.toString(16).toUpperCase().padStart(4, "0");

/** An endpoint on the loopback, as a table of the kernel prints it. */
function tableForm(endpoint: string, table: "tcp" | "tcp6"): string {
  const address = addressOf(endpoint);
  const prefix = table === "tcp6" ? MAPPED_PREFIX : [];
  const bytes = Buffer.from(
    isIPv4(address) ? [...prefix, ...address.split(".").map(Number)] : IPV6_LOOPBACK,
  );
  if (endianness() === "LE") bytes.swap32();
  const port = Number(endpoint.slice(endpoint.lastIndexOf(":") + 1));
  return `${bytes.toString("hex").toUpperCase()}:${portForm(port)}`;
}

async function uidIn(table: "tcp" | "tcp6", { peer, local }: Endpoints): Promise<number | null> {
  const text = await readTable(table);
  const at = text.indexOf(` ${tableForm(peer, table)} ${tableForm(local, table)} `);
  if (at < 0) return null;
  const [, , state, , , , uid, , inode] = text.slice(at + 1, text.indexOf("\n", at)).split(/ +/);
  // A socket that its process has closed shows as root's.
  return state === ESTABLISHED && inode !== "0" ? Number(uid) : null;
}

/** @returns null for a connection from elsewhere, or one that has ended */
export async function peerUid(ends: Endpoints): Promise<number | null> {
  if (![ends.peer, ends.local].map(addressOf).every(isLoopbackAddress)) return null;
  for (let reads = 0; reads < READS_MAX; reads++) {
    const uid = (await uidIn("tcp", ends)) ?? (await uidIn("tcp6", ends));
    if (uid !== null) return uid;
  }
  return null;
}

/** Whether an account can read the private files of this process anyway. */
export function isOwnerUid(uid: number | null): boolean {
  return uid === 0 || (uid !== null && uid === process.geteuid?.());
}

/** The name of an account; its number if it has none. */
export function accountName(uid: number): Promise<string> {
  return promisify(execFile)("id", ["-nu", String(uid)]).then(
    ({ stdout }) => stdout.trim(),
    () => String(uid),
  );
}

/** The reverse of `tableForm`, without the port. */
function addressIn(column: string): string {
  const bytes = Buffer.from(column.slice(0, column.indexOf(":")), "hex");
  if (endianness() === "LE") bytes.swap32();
  if (bytes.length === 4) return bytes.join(".");
  const address = bytes.toString("hex").replace(/.{4}(?!$)/g, "$&:");
  return addressOf(`${new SocketAddress({ address, family: "ipv6" }).address}:`);
}

/** The addresses that are connected to a port of this host. */
export async function peersOfPort(port: number): Promise<readonly string[]> {
  const text = (await Promise.all([readTable("tcp"), readTable("tcp6")])).join("");
  const row = new RegExp(`:${portForm(port)} ([0-9A-F]+:[0-9A-F]{4}) ${ESTABLISHED} `, "g");
  return [...new Set(text.matchAll(row).map(([, peer = ""]) => addressIn(peer)))];
}
