/**
 * State that a process has once. The system simulator replaces this module, since its processes
 * share their modules.
 * @module
 */

/** @returns a function that makes the value at its first call */
export function perProcess<T extends object>(make: () => T): () => T {
  let value: T | undefined;
  return () => {
    value ??= make();
    return value;
  };
}
