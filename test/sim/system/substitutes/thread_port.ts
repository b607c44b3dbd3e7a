/**
 * Replaces src/consensus/journal/thread_port.ts: the journal runs on the main thread. Small segments and
 * coarse ticks keep seeds cheap.
 * @module
 */

import { crc32c } from "../../../../src/base/kernels/fallback.ts";
import type { ConnectThread } from "../../../../src/consensus/journal/api/journal_protocol.ts";
import { inProcess } from "../../../../src/consensus/journal/thread_port.ts";

// biome-ignore lint/performance/noBarrelFile: the rest of the module stays as it is
export * from "../../../../src/consensus/journal/thread_port.ts";

export const SEGMENT_BYTES = 256 * 1024;
const TICK_MS = 100;

export function workerThread(): ConnectThread {
  return (...handlers) => {
    const port = inProcess({ crc32c })(...handlers);
    return {
      ...port,
      post(message) {
        if (message.kind !== "start") return port.post(message);
        const timings = { ...message.options.timings, tickMs: TICK_MS };
        port.post({
          ...message,
          options: { ...message.options, timings, segmentBytes: SEGMENT_BYTES },
        });
      },
    };
  };
}
