/**
 * Loaded into the servers of the bench `calls`. SIGUSR2 writes the bytes that the main thread has
 * allocated on its heap since the last signal.
 */
import { renameSync, writeFileSync } from "node:fs";
import { GCProfiler, getHeapStatistics } from "node:v8";

const path = `${process.env.ALLOCATIONS_DIR}/${process.pid}`;
const profiler = new GCProfiler();
let usedBytes = 0;

process.on("SIGUSR2", () => {
  let bytes = getHeapStatistics().used_heap_size - usedBytes;
  for (const { beforeGC, afterGC } of profiler.stop()?.statistics ?? [])
    bytes += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize;
  writeFileSync(`${path}.new`, String(bytes));
  renameSync(`${path}.new`, path);
  usedBytes = getHeapStatistics().used_heap_size;
  profiler.start();
});
