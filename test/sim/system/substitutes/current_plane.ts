/**
 * Replaces src/data_plane/current_plane.ts: each simulated process has its own data plane. Freed
 * buffers are overwritten. In some seeds the pools are tiny, and chunks arrive with flipped bits.
 * @module
 */

import { PAGE_BYTES } from "../../../../src/common/limits.ts";
import { DataPlane, type DataPlaneOptions } from "../../../../src/data_plane/data_plane.ts";
import type { BlockKernel } from "../../../../src/kernels/block_kernel.ts";
import { SimRandom } from "../../random.ts";
import { type Machine, machine, type Process } from "../machine/machine.ts";

export const CLIENT_BUDGET_BYTES = 0;
const BUDGET_PAGES = { usual: 1024, tiny: 16 };
const FLIP_CHANCE = 0.01;

const planes = new WeakMap<Process, DataPlane>();
const conditions = new WeakMap<Machine, ReturnType<typeof conditionsOf>>();

function conditionsOf({ seed }: Machine) {
  const random = new SimRandom(seed).fork("data plane");
  const pageCount = random.chance(0.2) ? BUDGET_PAGES.tiny : BUDGET_PAGES.usual;
  return { random, budgetBytes: pageCount * PAGE_BYTES, flipsBits: random.chance(0.3) };
}

/** Damages messages where they leave the network. */
function flipBits(kernel: BlockKernel, random: SimRandom): void {
  const decode = kernel.decodeChunk.bind(kernel);
  kernel.decodeChunk = (message, tag) => {
    const decoded = decode(message, tag);
    if (decoded === null || decoded === "damaged" || !random.chance(FLIP_CHANCE)) return decoded;
    const at = decoded.dataOffset + random.below(message.length - decoded.dataOffset);
    machine().scheduler.note(`FAULT a bit flips in byte ${at} of a chunk`);
    message[at] = (message[at] as number) ^ (1 << random.below(8));
    return decode(message, tag);
  };
}

export function dataPlane(): DataPlane {
  const { current } = machine();
  const known = planes.get(current);
  if (known !== undefined) return known;
  const own = conditions.get(machine()) ?? conditionsOf(machine());
  conditions.set(machine(), own);
  const plane = DataPlane.open({ flavour: "wasm", budgetBytes: own.budgetBytes, poisons: true });
  if (own.flipsBits) flipBits(plane.kernel, own.random);
  planes.set(current, plane);
  return plane;
}

export function openDataPlane(_options: DataPlaneOptions): DataPlane {
  return dataPlane();
}

export function useDataPlane(_opener: () => DataPlane): void {}
