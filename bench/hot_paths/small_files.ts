/**
 * Writes files of 4 KiB with the default write type.
 * @module
 */
import { randomUUID } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { inParallel } from "../harness.ts";
import type { Figures } from "./java_load.ts";
import { BUCKET, type Rockpool, type WriteFile } from "./systems.ts";

const CONTENT = Buffer.alloc(4096, "0123456789abcdef-");

/** The speed counts acknowledgements. The CPU includes persisting, which the next turn waits for. */
export async function writeSmallFiles(
  { files, cpuMs }: Rockpool,
  write: WriteFile,
  count: number,
  concurrency: number,
): Promise<Figures> {
  const folder = randomUUID();
  await files.createDirectory(`/${BUCKET}/${folder}`);
  const [cpuBefore, begunMs] = [cpuMs(), performance.now()];
  await inParallel(count, concurrency, (at) => write(`${folder}/${at}`, CONTENT));
  const speed = (1000 * count) / (performance.now() - begunMs);
  for (let at = Math.max(0, count - concurrency); at < count; at++)
    while ((await files.getStatus(`/${BUCKET}/${folder}/${at}`)).persistence !== "PERSISTED")
      await delay(50);
  return { files: speed, "files.serverCpu": (1000 * (cpuMs() - cpuBefore)) / count };
}
