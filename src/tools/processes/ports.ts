/**
 * Checks whether ports of this host are free, and finds the processes that use them.
 * @module
 */
import { createServer } from "node:net";
import { RockpoolError } from "../../base/common/errors.ts";
import { MASKED } from "../../base/conf/configuration.ts";
import { holdsSecret } from "../../base/conf/keys.ts";
import { portOwner } from "../../base/world/process_table.ts";

/** A port and its purpose. */
export type NamedPort = { readonly port: number; readonly use: string };

/**
 * Whether the port is free on all addresses of this machine, or on the one of `host`. Errors other
 * than a taken port, such as an address of another machine, are left to the daemon that listens.
 */
export function isPortFree(port: number, host?: string): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    // Without a host, other errors count as taken too.
    server.once("error", (error: NodeJS.ErrnoException) =>
      resolve(host !== undefined && error.code !== "EADDRINUSE"),
    );
    const where = host === undefined ? {} : { host };
    server.listen({ port, exclusive: true, ...where }, () => server.close(() => resolve(true)));
  });
}

export async function takenPorts(ports: readonly NamedPort[]): Promise<readonly NamedPort[]> {
  const isFree = await Promise.all(ports.map(({ port }) => isPortFree(port)));
  return ports.filter((_, at) => isFree[at] === false);
}

/** Masks the values of secret properties in a command line, up to the next space. */
export function withoutSecrets(command: string): string {
  return command.replace(/([^\s=]+)=(\S+)/g, (whole, name: string, value: string) =>
    holdsSecret(name, value) ? `${name}=${MASKED}` : whole,
  );
}

/** One line for each port, with the process that uses it. */
export function describeTaken(taken: readonly NamedPort[]): string {
  return taken
    .map(({ port, use }) => {
      const owner = portOwner(port);
      const who =
        owner === null
          ? "another program"
          : `process ${owner.pid} (${withoutSecrets(owner.command)})`;
      return `Port ${port} (${use}) is taken by ${who}`;
    })
    .join("\n");
}

/** @throws RockpoolError UNAVAILABLE with every taken port and its process */
export async function requireFree(ports: readonly NamedPort[], remedy: string): Promise<void> {
  const taken = await takenPorts(ports);
  if (taken.length > 0) throw new RockpoolError("UNAVAILABLE", describeTaken(taken), remedy);
}
