/**
 * Parses conf/masters and conf/workers, which list the hosts of the cluster, one on each line.
 * Pure.
 *
 *     # a comment
 *     node1                     by name
 *     10.0.0.7                  by address
 *     deploy@node2:2222         another user, another port of sshd
 *     [fd00::3]:2222            IPv6 with a port; without one the brackets may be left out
 *
 * Spaces around a line and text after a "#" are ignored, and so are repeated hosts. The same name
 * with different ports of sshd means different hosts, for example behind two tunnels.
 * @module
 */
import { requireDecoded } from "../../base/common/decode_text.ts";
import { RockpoolError } from "../../base/common/errors.ts";

export type HostEntry = {
  /** The name or address in the file, without user and port. */
  readonly host: string;
  /** Null: the user who runs the command. */
  readonly user: string | null;
  /** Port of sshd; null: ssh's default. */
  readonly sshPort: number | null;
};

/** Names must not begin with a dash, so that ssh cannot take them for options. */
const NAME = /^[A-Za-z0-9_](?:[A-Za-z0-9_.-]*[A-Za-z0-9_])?\.?$/;
const ADDRESS_V6 = /^[0-9A-Fa-f:]*:[0-9A-Fa-f:.]*(?:%[A-Za-z0-9_.-]+)?$/;
const USER = /^[A-Za-z0-9_][A-Za-z0-9_.-]*\$?$/;
const RIGHT_FORM = "Write one host a line: name, address, or [user@]host[:port of sshd]";

function splitPort(text: string): { readonly host: string; readonly port: string | null } {
  const bracketed = /^\[([^\]]+)\](?::(.*))?$/.exec(text);
  if (bracketed !== null) return { host: bracketed[1] ?? "", port: bracketed[2] ?? null };
  const colons = text.split(":").length - 1;
  if (colons !== 1) return { host: text, port: null };
  const [host = "", port = ""] = text.split(":");
  return { host, port };
}

/**
 * @param where shown in the message, such as "conf/workers:3"
 * @throws RockpoolError INVALID_ARGUMENT
 */
export function parseHost(text: string, where: string): HostEntry {
  const refuse = (why: string) =>
    new RockpoolError("INVALID_ARGUMENT", `${where}: "${text}" is no host: ${why}`, RIGHT_FORM);
  const at = text.lastIndexOf("@");
  const user = at < 0 ? null : text.slice(0, at);
  if (user !== null && !USER.test(user)) throw refuse(`"${user}" is no user`);
  const { host, port } = splitPort(text.slice(at + 1));
  if (!NAME.test(host) && !ADDRESS_V6.test(host)) {
    const why = /\s|,/.test(host) ? "one line holds one host" : `"${host}" is no name or address`;
    throw refuse(why);
  }
  const sshPort = port === null ? null : Number(port);
  if (sshPort !== null && (!/^\d{1,5}$/.test(port ?? "") || sshPort < 1 || sshPort > 65_535))
    throw refuse(`"${port}" is no port from 1 to 65535`);
  return { host, user, sshPort };
}

/** The same text for entries that mean the same host; also shown to users. */
export function hostKey({ host, sshPort }: HostEntry): string {
  if (sshPort === null || sshPort === 22) return host;
  return host.includes(":") ? `[${host}]:${sshPort}` : `${host}:${sshPort}`;
}

/**
 * @param path shown in messages
 * @throws RockpoolError INVALID_ARGUMENT with file, line and correct format
 */
export function parseHosts(text: string, path: string): readonly HostEntry[] {
  const found = new Map<string, HostEntry>();
  for (const [at, line] of text.split(/\r\n|\r|\n/).entries()) {
    const word = line.replace(/#.*$/, "").trim();
    if (word === "") continue;
    requireDecoded(word, path, at + 1);
    const entry = parseHost(word, `${path}:${at + 1}`);
    const name = hostKey(entry);
    if (!found.has(name)) found.set(name, entry);
  }
  return [...found.values()];
}
