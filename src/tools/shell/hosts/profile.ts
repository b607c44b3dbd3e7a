/**
 * `fuse profile`: the requests of a running mount, and where their time goes.
 * @module
 */
import { type FileHandle, open } from "node:fs/promises";
import { join, resolve } from "node:path";
import { codeOf, RockpoolError } from "../../../base/common/errors.ts";
import { visible } from "../../../base/common/visible.ts";
import { MountKeys } from "../../../base/conf/mount_keys.ts";
import { sleep } from "../../../base/world/waiting.ts";
import {
  PROFILE_NAME,
  type ProfileGap,
  type ProfileRecord,
} from "../../../front_ends/fuse/profile/records.ts";
import type { Command } from "../core/command.ts";
import { type Console, EXIT_OK, say } from "../core/console.ts";
import { drawFrame, durationOption, formatBytes, formatMs } from "../core/live_view.ts";
import { ProfileSummary, processNameOf } from "./profile_summary.ts";

const POLL_MS = 50;
const INTERVAL_MS = 2000;
const READ_BYTES = 1024 * 1024;
const NOT_A_MOUNT = "Name the top folder of a mount: see rockpool fuse stat";
const REMEDIES: Readonly<Record<string, string>> = {
  ENOENT: NOT_A_MOUNT,
  ENOTDIR: NOT_A_MOUNT,
  EBUSY: "End one of its other profiles",
  ENOTCONN: "Its process has ended: mount again",
};

type Batch = readonly (ProfileRecord | ProfileGap)[];

/** Yields at each poll, also without records. */
async function* batchesOf(file: FileHandle, durationMs: number, signal: AbortSignal) {
  const endMs = performance.now() + durationMs;
  const [buffer, decoder] = [Buffer.alloc(READ_BYTES), new TextDecoder()];
  for (let rest = ""; ;) {
    const { bytesRead } = await file.read(buffer, 0, READ_BYTES, null);
    const lines = (rest + decoder.decode(buffer.subarray(0, bytesRead), { stream: true })).split(
      "\n",
    );
    rest = lines.pop() ?? "";
    yield lines.map((line) => JSON.parse(line)) as Batch; // as the mount wrote them
    if (performance.now() >= endMs) return;
    await sleep(bytesRead < READ_BYTES ? POLL_MS : 0, { signal });
  }
}

function lineOf(record: Batch[number]): string {
  if ("droppedCount" in record) return `${record.droppedCount} records were dropped`;
  const { atMs, operation, path, bytes, error, tookMs } = record;
  const waits = (["leader", "workers", "store"] as const)
    .filter((wait) => record[`${wait}Ms`] > 0)
    .map((wait) => `${wait}=${formatMs(record[`${wait}Ms`])}`);
  const result = error ?? (bytes === 0 ? "OK" : formatBytes(bytes));
  const words = [processNameOf(record), operation, path, result, formatMs(tookMs), ...waits];
  return visible(`${new Date(atMs).toISOString()} ${words.join(" ")}`);
}

async function printEach(console: Console, batches: AsyncIterable<Batch>, isJson: boolean) {
  const format = isJson ? (record: unknown) => JSON.stringify(record) : lineOf;
  for await (const batch of batches)
    if (batch.length > 0) await say(console, batch.map(format).join("\n"));
}

async function printSums(
  console: Console,
  batches: AsyncIterable<Batch>,
  isJson: boolean,
  intervalMs: number,
) {
  let summary = new ProfileSummary();
  for await (const batch of batches) {
    for (const record of batch) summary.add(record);
    if (summary.durationMs < intervalMs) continue;
    await (isJson ? say(console, JSON.stringify(summary)) : drawFrame(console, summary.lines()));
    summary = new ProfileSummary();
  }
  await say(console, isJson ? JSON.stringify(summary) : summary.lines().join("\n"));
}

export const profile: Command = {
  usage: "[--each] [--json] [--duration <time>] [--interval <time>] [<folder>]",
  summary: "Shows the operations of a running mount, and their time on leader, workers and store.",
  flags: [
    { names: ["each"], help: "print every operation instead of sums" },
    { names: ["json"], help: "print lines of JSON" },
    { names: ["duration"], value: "time", help: "end after this time, with one summary" },
    { names: ["interval"], value: "time", help: "the period of a summary; the default is 2s" },
  ],
  manual: {
    description: [
      "Root and the user who runs the mount see all operations, and other users their own. What the kernel answers from its caches does not reach the mount.",
    ],
    examples: [
      ["fuse profile --duration 10s /mnt/data", "sums by operation and by process"],
      ["fuse profile --each /mnt/data", "until Ctrl-C"],
    ],
    seeAlso: ["info top", "fuse stat"],
  },
  argumentsMin: 0,
  argumentsMax: 1,
  async run(session, given) {
    const { console } = session;
    const durationMs = durationOption(given, "duration");
    const intervalMs = durationOption(given, "interval") ?? (durationMs ? Infinity : INTERVAL_MS);
    const folder = resolve(
      console.cwd,
      given.positional[0] ?? session.configuration.get(MountKeys.mountPoint),
    );
    let file: FileHandle | undefined;
    try {
      file = await open(join(folder, PROFILE_NAME));
      const batches = batchesOf(file, durationMs ?? Infinity, console.signal);
      if (given.has("each")) await printEach(console, batches, given.has("json"));
      else await printSums(console, batches, given.has("json"), intervalMs);
      return EXIT_OK;
    } catch (cause) {
      const remedy = REMEDIES[codeOf(cause)];
      if (remedy === undefined) throw cause;
      throw new RockpoolError("FAILED_PRECONDITION", `Cannot profile ${folder}`, remedy, { cause });
    } finally {
      await file?.close().catch(() => undefined); // fails once the mount has ended
    }
  },
};
