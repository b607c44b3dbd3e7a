/**
 * V8 lets a heap grow to four times its live objects before it collects them. That is right for a
 * small heap, and too much for a mount whose kernel holds a million nodes.
 * @module
 */
import { getHeapStatistics, setFlagsFromString } from "node:v8";

const LARGE_BYTES = 160 * 1024 * 1024;
const LARGE_GROWTH_PERCENT = 25;
const CHECK_MS = 1000;

export function limitHeapGrowth(): void {
  let wasLarge = false;
  setInterval(() => {
    const isLarge = getHeapStatistics().used_heap_size >= LARGE_BYTES;
    if (isLarge === wasLarge) return;
    wasLarge = isLarge;
    setFlagsFromString(`--heap-growing-percent=${isLarge ? LARGE_GROWTH_PERCENT : 0}`); // 0: V8's
  }, CHECK_MS).unref();
}
