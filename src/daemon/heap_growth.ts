/**
 * Sets by how much the heap may grow between two full collections, in a process that receives data.
 *
 * V8 counts young buffers against that limit, and frees them only once they take 32 MB. Its own
 * choice for a small heap can be lower, so that full collections run back to back. And it lets a
 * large heap grow fourfold, which is too much for a mount whose kernel holds a million nodes.
 * @module
 */
import { getHeapStatistics, setFlagsFromString } from "node:v8";

const GROWTH_BYTES_MIN = 96 * 1024 * 1024;
const GROWTH_SHARE_MIN = 0.25;
const CHECK_MS = 1000;

function setGrowth(): void {
  const { used_heap_size: usedBytes } = getHeapStatistics();
  const share = Math.max(GROWTH_SHARE_MIN, GROWTH_BYTES_MIN / usedBytes);
  setFlagsFromString(`--heap-growing-percent=${Math.round(100 * share)}`);
}

export function limitHeapGrowth(): void {
  setGrowth();
  setInterval(setGrowth, CHECK_MS).unref();
}
