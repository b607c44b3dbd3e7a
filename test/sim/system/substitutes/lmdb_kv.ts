/**
 * Replaces src/base/kv/lmdb_kv.ts: metadata in memory, which a restart rebuilds from the journal.
 * @module
 */
import { readFile, writeFile } from "node:fs/promises";
import { MemoryKeyValueStore } from "../../../../src/base/kv/memory_kv.ts";

// biome-ignore lint/performance/noBarrelFile: the rest of the module stays as it is
export * from "../../../../src/base/kv/lmdb_kv.ts";

export function openLmdb() {
  const store = new MemoryKeyValueStore({
    write: writeFile,
    read: async (path, lengthBytes) => (await readFile(path)).subarray(0, lengthBytes),
  });
  return { store, discardReason: null, proven() {} };
}
