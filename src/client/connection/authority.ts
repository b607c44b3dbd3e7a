/**
 * Parses Alluxio URIs and authorities, which tell a client where the masters are.
 * Pure. It follows the authority classes of the 2.9 client, and also accepts blanks around
 * addresses, IPv6 literals and `alluxio-ft`.
 *
 *     alluxio://h:19998/p   alluxio://h1:19998,h2:19998/p   (also ";" and "+" between addresses)
 *     alluxio:///p          the configured masters
 *     alluxio://ebj@name/p  a logical name, spelled out in the configuration
 *     alluxio://zk@h:2181/p ZooKeeper knows the masters
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";

export type Authority =
  | { readonly kind: "none" }
  | { readonly kind: "masters"; readonly addresses: readonly string[] }
  | { readonly kind: "logical"; readonly name: string }
  | { readonly kind: "zookeeper"; readonly addresses: readonly string[] }
  | { readonly kind: "zookeeperLogical"; readonly name: string }
  | { readonly kind: "unknown"; readonly text: string };

export type AlluxioUri = {
  /** "" for a bare path. */
  readonly scheme: string;
  readonly authority: Authority;
  /** As written, unchecked. "/" when there is none. */
  readonly path: string;
};

const NONE: Authority = { kind: "none" };

/**
 * Checks the address of one master, "host:port"; null when it is malformed. IPv6 hosts are in
 * brackets.
 */
export function parseHostPort(input: string): string | null {
  const text = input.trim();
  const match = /^(\[[0-9a-fA-F:.%]+\]|[^\s:,;+@/[\]]+):(\d{1,5})$/.exec(text);
  if (match === null) return null;
  const port = Number(match[2]);
  return port >= 1 && port <= 65_535 ? text : null;
}

function parseAddresses(text: string): readonly string[] | null {
  const found: string[] = [];
  for (const part of text.split(/[,;+]/)) {
    if (part.trim() === "") continue;
    const address = parseHostPort(part);
    if (address === null) return null;
    if (!found.includes(address)) found.push(address);
  }
  return found.length === 0 ? null : found;
}

/** Parses the authority of a URI. Never throws: an invalid one is of kind `unknown`. */
export function parseAuthority(input: string): Authority {
  const text = input.trim();
  if (text === "") return NONE;
  const prefixed = /^(ebj|zk)@(.*)$/.exec(text);
  if (prefixed !== null) {
    const [, kind, rest = ""] = prefixed;
    if (kind === "zk") {
      const addresses = parseAddresses(rest);
      if (addresses !== null) return { kind: "zookeeper", addresses };
      if (isName(rest)) return { kind: "zookeeperLogical", name: rest };
    } else if (isName(rest)) return { kind: "logical", name: rest };
    return { kind: "unknown", text };
  }
  const addresses = parseAddresses(text);
  return addresses === null ? { kind: "unknown", text } : { kind: "masters", addresses };
}

function isName(text: string): boolean {
  return /^[A-Za-z0-9_.-]+$/.test(text);
}

/**
 * Splits a URI or bare path. The path of `alluxio://h:1` is "/". Blanks in a path are part of its
 * names.
 */
export function parseUri(input: string): AlluxioUri {
  const match = /^\s*([A-Za-z][A-Za-z0-9+.-]*):(?:\/\/([^/]*))?(\/.*)?$/s.exec(input);
  if (match === null) return { scheme: "", authority: NONE, path: input === "" ? "/" : input };
  const [, scheme = "", authority = "", path = "/"] = match;
  const lower = scheme.toLowerCase();
  // The host of an alluxio-ft URI is ignored; the configuration names the masters.
  if (lower === "alluxio-ft") return { scheme: lower, authority: NONE, path };
  return { scheme: lower, authority: parseAuthority(authority), path };
}

/** Reads a property of the client's configuration; undefined when it is not set. */
export type PropertyReader = (key: string) => string | undefined;

/** Where the masters are: at fixed addresses, or known to ZooKeeper. */
export type MasterPlace =
  | { readonly kind: "addresses"; readonly addresses: readonly string[] }
  /** "host1:2181,host2:2181", optionally followed by a node's path. */
  | { readonly kind: "zookeeper"; readonly connect: string };

/** A text for messages and cache keys; equal places have equal texts. */
export function placeText(place: MasterPlace): string {
  return place.kind === "addresses" ? place.addresses.join(",") : `zk@${place.connect}`;
}

/**
 * The masters of `alluxio:///`, from the properties. The addresses are empty when no property is
 * set.
 */
export function configuredMasters(property: PropertyReader): MasterPlace {
  const isZooKeepers =
    (property("alluxio.zookeeper.enabled") ?? "").trim().toLowerCase() === "true";
  const connect = (property("alluxio.zookeeper.address") ?? "").trim();
  if (isZooKeepers && connect !== "") return { kind: "zookeeper", connect };
  const addresses = parseAddresses(property("alluxio.master.rpc.addresses") ?? "") ?? [];
  return { kind: "addresses", addresses };
}

/**
 * Finds the masters of an authority.
 * @param configured the masters of `alluxio:///`
 * @throws RockpoolError INVALID_ARGUMENT for a name or address that cannot be resolved
 */
export function resolveMasters(
  authority: Authority,
  configured: MasterPlace,
  property: PropertyReader,
): MasterPlace {
  switch (authority.kind) {
    case "masters":
      return { kind: "addresses", addresses: authority.addresses };
    case "none":
      if (configured.kind === "zookeeper" || configured.addresses.length > 0) return configured;
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        "No master address is configured",
        "Set alluxio.master.rpc.addresses, or name the masters in the URI: alluxio://host:19998/path",
      );
    case "logical":
      return { kind: "addresses", addresses: resolveName(authority.name, MASTERS, property) };
    case "zookeeper":
      return { kind: "zookeeper", connect: authority.addresses.join(",") };
    case "zookeeperLogical":
      return {
        kind: "zookeeper",
        connect: resolveName(authority.name, ZOOKEEPERS, property).join(","),
      };
    case "unknown":
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `Authority "${authority.text}" is not understood`,
        hintFor(authority.text, property),
      );
  }
}

/** Suggests a correction for an invalid authority. */
function hintFor(text: string, property: PropertyReader): string {
  const forms =
    "Use host:port, host1:port1,host2:port2, ebj@name, zk@host:port, zk@name, or none for the configured masters";
  const names = /^(?:ebj@|zk@)?([A-Za-z0-9_.-]+)$/.exec(text);
  if (names === null) return forms;
  const name = names[1] ?? "";
  if (property(`alluxio.master.nameservices.${name}`) !== undefined)
    return `${name} is a logical name: write alluxio://ebj@${name}/`;
  if (property(`${ZOOKEEPERS.names}.${name}`) !== undefined)
    return `${name} is a logical name of ZooKeeper's: write alluxio://zk@${name}/`;
  return `Write the port, as in ${name}:19998, or alluxio://ebj@${name}/ for a logical name of alluxio.master.nameservices.${name}`;
}

/** Addresses behind a logical name, and the properties that define it. */
type Naming = { readonly what: string; readonly names: string; readonly address: string };
const MASTERS: Naming = {
  what: "Master",
  names: "alluxio.master.nameservices",
  address: "alluxio.master.rpc.address",
};
const ZOOKEEPERS: Naming = {
  what: "ZooKeeper server",
  names: "alluxio.master.zookeeper.nameservices",
  address: "alluxio.master.zookeeper.address",
};

function resolveName(
  name: string,
  { what, names, address: addressKey }: Naming,
  property: PropertyReader,
): readonly string[] {
  const idsKey = `${names}.${name}`;
  const ids = (property(idsKey) ?? "").split(/[,;]/).map((id) => id.trim());
  const named = [...new Set(ids.filter((id) => id !== ""))];
  if (named.length === 0)
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `Logical name "${name}" is not configured: ${idsKey} is not set`,
      `Set ${idsKey} to the ids of its ${what === "Master" ? "masters" : "servers"}, e.g. ${what === "Master" ? "master1,master2,master3" : "zk1,zk2,zk3"}`,
    );
  return named.map((id) => {
    const key = `${addressKey}.${name}.${id}`;
    const text = property(key);
    const address = parseHostPort(text ?? "");
    if (address !== null) return address;
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      text === undefined || text.trim() === ""
        ? `${what} "${id}" of the logical name "${name}" has no address: ${key} is not set`
        : `${what} "${id}" of the logical name "${name}" has no address: ${key}=${text} is none`,
      `Set ${key} to host:port`,
    );
  });
}
