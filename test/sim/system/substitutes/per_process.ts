/**
 * Replaces src/base/common/per_process.ts.
 * @module
 */
import { machine, type Process } from "../machine/machine.ts";

export function perProcess<T extends object>(make: () => T): () => T {
  const values = new WeakMap<Process, T>();
  return () => {
    const { current } = machine();
    const value = values.get(current) ?? make();
    values.set(current, value);
    return value;
  };
}
