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

/**
 * Gives the speed until the last acknowledgement, and until the store has all files. The CPU includes
 * persisting.
 */
export async function writeSmallFiles(
  { files, cpuMs }: Rockpool,
  write: WriteFile,
  count: number,
  concurrency: number,
  folderCount = 1,
): Promise<Figures> {
  const folders = Array.from({ length: folderCount }, () => randomUUID());
  for (const folder of folders) await files.createDirectory(`/${BUCKET}/${folder}`);
  const nameOf = (at: number) => `${folders[at % folderCount]}/${at}`;
  const [cpuBefore, begunMs] = [cpuMs(), performance.now()];
  const speed = () => (1000 * count) / (performance.now() - begunMs);
  await inParallel(count, concurrency, (at) => write(nameOf(at), CONTENT));
  const acknowledged = speed();
  for (let at = Math.max(0, count - concurrency); at < count; at++)
    while ((await files.getStatus(`/${BUCKET}/${nameOf(at)}`)).persistence !== "PERSISTED")
      await delay(50);
  const cpu = (1000 * (cpuMs() - cpuBefore)) / count;
  return { files: acknowledged, persisted: speed(), "files.serverCpu": cpu };
}
