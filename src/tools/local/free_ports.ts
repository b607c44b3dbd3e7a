/**
 * Finds ports for a cluster that lives for one test. The default ones are left for the user's own.
 * @module
 */
import { randomInt } from "node:crypto";
import { RockpoolError } from "../../base/common/errors.ts";
import { takenPorts } from "../processes/ports.ts";
import { DEFAULT_SHAPE, planNodes, portsOf } from "./plan.ts";

const TRIES = 50;

/** A port offset with which all ports of such a cluster are free. */
export async function freePortOffset(masterCount: number, workerCount: number): Promise<number> {
  for (let tries = 0; tries < TRIES; tries++) {
    const portOffset = randomInt(-9000, -1000);
    const nodes = planNodes({ ...DEFAULT_SHAPE, masterCount, workerCount, portOffset });
    if ((await takenPorts(nodes.flatMap(portsOf))).length === 0) return portOffset;
  }
  throw new RockpoolError("UNAVAILABLE", "No free ports were found", "Try again");
}
