/**
 * The names of this machine, from its own files. Nobody outside can add a name.
 * @module
 */
import { readFileSync } from "node:fs";
import { hostname } from "node:os";

function linesOf(path: string): readonly (readonly string[])[] {
  try {
    const lines = readFileSync(path, "utf8").split("\n");
    return lines.map((line) => (line.split("#", 1)[0] ?? "").trim().split(/\s+/));
  } catch {
    return []; // this system stores its names elsewhere
  }
}

/**
 * The host name, with and without its domain and in the machine's search domains, and other names
 * from the hosts file.
 * @param own the host name
 */
export function machineNames(
  own = hostname(),
  hostsFile = "/etc/hosts",
  resolverFile = "/etc/resolv.conf",
): readonly string[] {
  const short = own.split(".", 1)[0] ?? own;
  const domains = linesOf(resolverFile)
    .filter(([word]) => word === "search" || word === "domain")
    .flatMap(([, ...rest]) => rest.filter((domain) => domain !== "."));
  const aliases = linesOf(hostsFile)
    .map(([, ...names]) => names)
    .filter((names) => names.includes(own) || names.includes(short))
    .flat();
  return [...new Set([own, short, ...domains.map((domain) => `${short}.${domain}`), ...aliases])];
}
