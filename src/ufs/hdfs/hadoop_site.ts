/**
 * Reads Hadoop's site files, to find the name nodes of an hdfs:// URI and the addresses of their
 * HTTP servers.
 * @module
 */

import { requireDecoded } from "../../base/common/decode_text.ts";
import { RockpoolError } from "../../base/common/errors.ts";
import { parseXml, type XmlElement, XmlSyntaxError } from "../../base/world/xml.ts";

/** How name nodes serve the web: which property has the address, and its default port. */
type Web = { readonly key: string; readonly port: number; readonly prefix: string };
const HTTP: Web = { key: "dfs.namenode.http-address", port: 9870, prefix: "" };
const HTTPS: Web = { key: "dfs.namenode.https-address", port: 9871, prefix: "https://" };
/** Hadoop's default port for a name node's RPC server. */
const RPC_PORT = 8020;
/** Most variables that are replaced in one value. Ends values that refer to themselves. */
const SUBSTITUTIONS_MAX = 20;

export type HadoopProperties = ReadonlyMap<string, string>;
type SiteFile = { readonly path: string; readonly text: string };

function rootOf({ path, text }: SiteFile): XmlElement {
  try {
    return parseXml(text);
  } catch (error) {
    if (!(error instanceof XmlSyntaxError)) throw error;
    const { line, message } = error;
    requireDecoded(text.split("\n")[line - 1] ?? "", path, line);
    const remedy = "Make it well-formed XML without a DOCTYPE";
    throw new RockpoolError("INVALID_ARGUMENT", `${path}:${line}: ${message}`, remedy);
  }
}

/**
 * Reads the properties of site files. A later file overrides an earlier one, except for properties
 * that the earlier one marks as final. `${name}` in a value stands for another property, and
 * `${env.NAME}` for an environment variable; `${env.NAME:-text}` gives a default.
 * @param variables environment variables, and `user.name`
 * @throws RockpoolError INVALID_ARGUMENT when a file is not XML, or a property is not UTF-8
 */
export function readHadoopSites(
  files: readonly SiteFile[],
  variables: ReadonlyMap<string, string> = new Map(),
): HadoopProperties {
  const found = new Map<string, string>();
  const final = new Set<string>();
  for (const file of files)
    for (const element of rootOf(file).children) {
      if (element.name !== "property") continue;
      const field = (name: string) => {
        const child = element.children.find((one) => one.name === name);
        const text = child?.text ?? element.attributes.get(name);
        requireDecoded(text ?? "", file.path, (child ?? element).line);
        return text;
      };
      const name = field("name")?.trim() ?? "";
      const value = field("value");
      if (name === "" || value === undefined || final.has(name)) continue;
      found.set(name, value.trim());
      if (field("final")?.trim() === "true") final.add(name);
    }
  return new Map([...found].map(([name, value]) => [name, substituted(value, found, variables)]));
}

/** Replaces variables in a value. Unknown ones stay as they are written. */
function substituted(
  text: string,
  properties: HadoopProperties,
  variables: ReadonlyMap<string, string>,
): string {
  let value = text;
  for (let count = 0; count < SUBSTITUTIONS_MAX; count++) {
    const next = value.replace(/\$\{([^{}$\s]+)\}/, (whole, name: string) => {
      const [, variable, otherwise] = /^env\.(\w+)(?::?-(.*))?$/.exec(name) ?? [];
      if (variable !== undefined) return variables.get(variable) ?? otherwise ?? whole;
      return variables.get(name) ?? properties.get(name) ?? whole;
    });
    if (next === value) break;
    value = next;
  }
  return value;
}

function wrong(uri: string, what: string, remedy: string): RockpoolError {
  return new RockpoolError("INVALID_ARGUMENT", `${uri}: ${what}`, remedy);
}

/**
 * The web server at an address. A missing port is the default one; 0.0.0.0 is replaced by `host`.
 */
function webAddress(web: Web, address: string, host: string): string {
  const [, named = "", port = String(web.port)] = /^(.*?)(?::(\d+))?$/.exec(address) ?? [];
  return `${web.prefix}${named === "" || named === "0.0.0.0" ? host : named}:${port}`;
}

/** The URL of a name node's web server, without a path. */
export function originOf(nameNode: string): string {
  return nameNode.includes("://") ? nameNode : `http://${nameNode}`;
}

function hostOf(address: string): string {
  return address.replace(/:\d+$/, "");
}

function ofNameService(
  service: string,
  ids: string,
  sites: HadoopProperties,
  web: Web,
): readonly string[] {
  return ids
    .split(",")
    .map((id) => id.trim())
    .filter((id) => id !== "")
    .map((id) => {
      const rpc = sites.get(`dfs.namenode.rpc-address.${service}.${id}`) ?? "";
      const http = sites.get(`${web.key}.${service}.${id}`) ?? "";
      if (rpc === "" && http === "")
        throw wrong(
          `hdfs://${service}`,
          `its name node "${id}" has no address`,
          `Set ${web.key}.${service}.${id} in hdfs-site.xml`,
        );
      return webAddress(web, http, hostOf(rpc));
    });
}

/**
 * The name nodes of a URI in the order in which to ask them: "host:port" of their HTTP servers, or
 * "https://host:port" when `dfs.http.policy` is HTTPS_ONLY.
 *
 *     hdfs://service/…            as the site files name its members
 *     hdfs://host:8020/…          port 9870 of that host, or what the site files say of that name node
 *     hdfs://h1:8020,h2:8020/…    two name nodes without site files
 *     webhdfs://host:9870/…       that very server; swebhdfs://host:9871/… by HTTPS
 *     hdfs:///…                   fs.defaultFS of the site files
 * @throws RockpoolError INVALID_ARGUMENT
 */
export function nameNodesOf(uri: string, sites: HadoopProperties): readonly string[] {
  const [, scheme = "", authority = ""] = /^([a-z]+):\/\/([^/]*)/i.exec(uri) ?? [];
  if (authority === "") {
    const standard = sites.get("fs.defaultFS") ?? "";
    if (/^(s?web)?hdfs:\/\/[^/]+/i.test(standard)) return nameNodesOf(standard, sites);
    throw wrong(
      uri,
      "it names no host, and no site file has fs.defaultFS",
      "Write hdfs://host:port/path, or name the site files in alluxio.underfs.hdfs.configuration",
    );
  }
  if (/@/.test(authority)) throw wrong(uri, "users in it are not understood", "Leave the user out");
  const members = authority.split(",");
  if (/^webhdfs$/i.test(scheme)) return members;
  if (/^swebhdfs$/i.test(scheme)) return members.map((one) => `${HTTPS.prefix}${one}`);
  const web = /^HTTPS_ONLY$/i.test(sites.get("dfs.http.policy") ?? "") ? HTTPS : HTTP;
  const ids = sites.get(`dfs.ha.namenodes.${authority}`);
  if (ids !== undefined) return ofNameService(authority, ids, sites, web);
  return members.map((one) => webAddress(web, ownWebAddress(web, one, sites), hostOf(one)));
}

/**
 * The web address that the site files give for a name node, which is named by its RPC address or
 * by its name service. "" when they give none.
 */
function ownWebAddress(web: Web, authority: string, sites: HadoopProperties): string {
  const ofService = sites.get(`${web.key}.${authority}`);
  if (ofService !== undefined) return ofService;
  const http = sites.get(web.key) ?? "";
  const standard = /^hdfs:\/\/([^/]+)/i.exec(sites.get("fs.defaultFS") ?? "")?.[1];
  const rpc = sites.get("dfs.namenode.rpc-address") ?? standard;
  if (rpc !== undefined) return withPort(rpc) === withPort(authority) ? http : "";
  const host = hostOf(http).toLowerCase();
  return /^(|0\.0\.0\.0)$/.test(host) || host === hostOf(authority).toLowerCase() ? http : "";
}

function withPort(rpcAddress: string): string {
  const text = rpcAddress.toLowerCase();
  return /:\d+$/.test(text) ? text : `${text}:${RPC_PORT}`;
}
