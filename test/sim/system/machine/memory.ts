/**
 * Reuses the WebAssembly memories of killed processes. A worker's memory is so large that each new
 * one causes a full garbage collection, which also discards optimized code.
 * @module
 */
import { machine } from "./machine.ts";

/** Covers a module's static data. The buffers behind it are always written before they are read. */
const CLEARED_BYTES = 256 * 1024;

export function poolMemories(): void {
  const pools = new Map<string, WebAssembly.Memory[]>();
  const Memory = new Proxy(WebAssembly.Memory, {
    construct(Real, [limits]) {
      if (limits.initial !== limits.maximum) return new Real(limits);
      const key = JSON.stringify(limits);
      const pool = pools.get(key) ?? [];
      pools.set(key, pool);
      const memory = pool.pop() ?? new Real(limits);
      new Uint8Array(memory.buffer).fill(0, 0, CLEARED_BYTES);
      const { current, harness } = machine();
      if (current !== harness) current.onExit.add(() => pool.push(memory));
      return memory;
    },
  });
  Object.assign(WebAssembly, { Memory });
}
