/**
 * Checks all ports of a daemon before it starts, and reports every taken one with its process. If a
 * port is taken after this check, listening on it still fails.
 * @module
 */
import { RockpoolError } from "../base/common/errors.ts";
import { describeTaken, isPortFree } from "../tools/processes/ports.ts";

export type OwnPort = {
  /** Purpose of the port, such as "RPC". */
  readonly use: string;
  readonly key: string;
  readonly host: string;
  /** 0: the system chooses a free port. */
  readonly port: number;
};

/** @throws RockpoolError UNAVAILABLE with every taken port and the process that uses it */
export async function requireOwnPorts(ports: readonly OwnPort[]): Promise<void> {
  const isFree = await Promise.all(
    ports.map(({ host, port }) => port === 0 || isPortFree(port, host)),
  );
  const taken = ports.filter((_, at) => isFree[at] === false);
  if (taken.length === 0) return;
  throw new RockpoolError(
    "UNAVAILABLE",
    describeTaken(taken),
    `End that process, or set ${taken.map(({ key }) => key).join(" and ")} to another port`,
  );
}
