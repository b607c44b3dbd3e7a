/**
 * For tests: ports for a local cluster. The default ones are left for the user's own.
 * @module
 */
import { takenPorts } from "../processes/ports.ts";
import { type ClusterShape, planNodes, portsOf } from "./plan.ts";

/** An offset from `lowest` on at which all ports of a cluster are free. */
export async function freeOffset(shape: ClusterShape, lowest: number): Promise<number> {
  for (let portOffset = lowest + (process.pid % 1000); ; portOffset += 7) {
    const ports = planNodes({ ...shape, portOffset }).flatMap(portsOf);
    if ((await takenPorts(ports)).length === 0) return portOffset;
  }
}
