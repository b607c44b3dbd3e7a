/**
 * Replaces src/data_plane/current_plane.ts: each simulated process has its own data plane. Freed
 * buffers are overwritten. In some seeds the pools are tiny, and chunks arrive with flipped bits.
 * @module
 */

import { PAGE_BYTES } from "../../../../src/base/common/limits.ts";
import { type BlockKernel, CHUNK_TAG } from "../../../../src/base/kernels/block_kernel.ts";
import { DataPlane, type DataPlaneOptions } from "../../../../src/data_plane/data_plane.ts";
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
  const flipChance = random.chance(0.3) ? FLIP_CHANCE : 0;
  return { random, budgetBytes: pageCount * PAGE_BYTES, flipChance, peerFlipChance: 0 };
}

function currentConditions() {
  const own = conditions.get(machine()) ?? conditionsOf(machine());
  conditions.set(machine(), own);
  return own;
}

/** Sets the share of the chunks that workers read from each other, and get damaged. */
export function damagePeerReads(chance: number): void {
  currentConditions().peerFlipChance = chance;
}

/** Damages messages where they leave the network. Those of Alluxio's client have no checksums. */
function flipBits(kernel: BlockKernel, isWorker: boolean): void {
  const decode = kernel.decodeChunk.bind(kernel);
  kernel.decodeChunk = (message, tag) => {
    const { random, flipChance, peerFlipChance } = currentConditions();
    const decoded = decode(message, tag);
    if (decoded === null || decoded === "damaged") return decoded;
    const dataBytes = message.length - decoded.dataOffset;
    const isOfAlluxio =
      tag === CHUNK_TAG.write &&
      decoded.dataOffset === kernel.frameChunk(tag, dataBytes, null).length;
    const isOfPeer = isWorker && tag === CHUNK_TAG.read;
    if (isOfAlluxio || !random.chance(flipChance + (isOfPeer ? peerFlipChance : 0))) return decoded;
    const at = decoded.dataOffset + random.below(dataBytes);
    machine().scheduler.note(`FAULT a bit flips in byte ${at} of a chunk`);
    message[at] = (message[at] as number) ^ (1 << random.below(8));
    return decode(message, tag);
  };
}

export function dataPlane(): DataPlane {
  const { current } = machine();
  const known = planes.get(current);
  if (known !== undefined) return known;
  const { budgetBytes } = currentConditions();
  const plane = DataPlane.open({ flavour: "wasm", budgetBytes, poisons: true });
  flipBits(plane.kernel, current.name.startsWith("worker"));
  planes.set(current, plane);
  return plane;
}

export function openDataPlane(_options: DataPlaneOptions): DataPlane {
  return dataPlane();
}

export const openClientPlane = dataPlane;

export function useDataPlane(_opener: () => DataPlane): void {}
