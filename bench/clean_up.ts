/**
 * Ends the servers and mounts of a bench, however the bench ends.
 * @module
 */
import { once } from "node:events";

/** Registers a clean-up. They run in reverse order. */
export type Defer = (cleanUp: () => unknown) => void;

/** Runs `work`, and then its clean-ups, also after a failure or a signal. */
export async function withCleanUp(work: (defer: Defer) => Promise<void>): Promise<void> {
  const cleanUps: (() => unknown)[] = [];
  const interrupted = ["SIGINT", "SIGTERM"].map(async (signal) => {
    await once(process, signal);
    throw new Error(`Ended by ${signal}`);
  });
  try {
    await Promise.race([work((cleanUp) => cleanUps.unshift(cleanUp)), ...interrupted]);
  } finally {
    for (const cleanUp of cleanUps) await Promise.resolve().then(cleanUp).catch(console.error);
  }
}
