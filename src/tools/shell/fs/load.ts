/**
 * `fs load`: loads files into the workers' cache, and returns when they are loaded. Texts are those
 * of Alluxio 2.9.4.
 * @module
 */

import { isRockpoolError } from "../../../base/common/errors.ts";
import { parseSizeBytes } from "../../../base/common/units.ts";
import { visible } from "../../../base/common/visible.ts";
import type { FileStatus } from "../../../client/file_status.ts";
import type { FileSystem } from "../../../client/file_system.ts";
import type { BatchLoader, PlannedLoad } from "../../../client/read/load_batch.ts";
import type { LoadOutcome } from "../../../client/read/load_file.ts";
import { type ParsedArguments, UsageError } from "../core/arguments.ts";
import {
  type Command,
  type CommandTable,
  errorText,
  forEachOf,
  PartialFailure,
} from "../core/command.ts";
import { type Console, EXIT_OK, say, sayNames } from "../core/console.ts";
import { expand, statusOf, type Target } from "../core/paths.ts";
import { Progress } from "../core/progress.ts";
import type { Session } from "../core/session.ts";
import { Omissions } from "./omissions.ts";

/** Lines are printed in order of the names, however the loads overlap. */
const BATCH = { files: 64, atOnce: 3 };
/** Maximum number of failures that are listed. */
const FAILURES_SHOWN_MAX = 100;
/** Alluxio's -2. */
const EXIT_NO_JOB = 254;
/** Actions for a load job, with the options of each. */
const DEEDS = {
  submit: ["bandwidth", "verify", "partial-listing"],
  stop: [],
  progress: ["format", "verbose"],
};

type Step = { readonly directory: string } | { readonly batch: readonly PlannedLoad[] };

type Walk = {
  readonly files: FileSystem;
  readonly loader: BatchLoader;
  readonly signal: AbortSignal;
  readonly omissions: Omissions;
  readonly progress: Progress;
};

/**
 * The files among and below some entries, in batches; each directory comes after its content. Keeps
 * one directory for each level in memory.
 */
async function* stepsOf(
  entries: AsyncIterable<FileStatus> | Iterable<FileStatus>,
  walk: Walk,
): AsyncGenerator<Step> {
  const { files, loader, signal, omissions, progress } = walk;
  // A directory is listed completely first: loading is slow, and a listing does not survive a
  // change of leaders.
  const steps: Step[] = [];
  let batch: PlannedLoad[] = [];
  for await (const entry of entries) {
    if (entry.isDirectory || batch.length === BATCH.files) batch = [];
    if (entry.isDirectory) steps.push({ directory: entry.path });
    else {
      progress.expect(entry.lengthBytes);
      if (batch.push(await loader.plan(entry)) === 1) steps.push({ batch });
    }
  }
  for (const step of steps) {
    if ("directory" in step)
      yield* stepsOf(omissions.of(files.listStatus(step.directory, { signal })), walk);
    yield step;
  }
}

function lineOf(path: string, outcome: LoadOutcome, isLocal: boolean): string {
  if (outcome === "incomplete") return `Ignored load because: ${path} is in incomplete status`;
  return outcome === "cached" && !isLocal ? `${path} already in Alluxio fully` : `${path} loaded`;
}

/** Prints the lines of files and directories in order, and collects failures. */
class OrderedOutput {
  readonly #console: Console;
  readonly #failures: string[] = [];
  #failureCount = 0;
  #lastFailed = "";

  constructor(console: Console) {
    this.#console = console;
  }

  async file(path: string, line: Promise<string>): Promise<void> {
    try {
      await sayNames(this.#console, await line);
    } catch (error) {
      this.#console.signal.throwIfAborted();
      this.#lastFailed = path;
      this.#failureCount++;
      if (this.#failures.length < FAILURES_SHOWN_MAX)
        this.#failures.push(`${visible(path)}: ${errorText(error)}`);
    }
  }

  /** Must be called directly after the content of the directory. */
  async directory(path: string): Promise<void> {
    // If anything in the directory failed, it includes the last failure, since its content was
    // reported last.
    const isWhole = !this.#lastFailed.startsWith(path === "/" ? path : `${path}/`);
    if (isWhole) await sayNames(this.#console, `${path} loaded`);
  }

  /** @throws PartialFailure when a file failed */
  end(): void {
    if (this.#failureCount === 0) return;
    const more = this.#failureCount - this.#failures.length;
    const rest = more > 0 ? [`and ${more} more`] : [];
    throw new PartialFailure([...this.#failures, ...rest].join("\n"));
  }
}

/**
 * Loads all files at and below a path, even if some fail.
 * @throws PartialFailure; RockpoolError FAILED_PRECONDITION when the cache has no room
 */
export async function loadTree(console: Console, target: Target, isLocal: boolean): Promise<void> {
  const { files, path } = target;
  const { signal } = console;
  const top = { ...(await statusOf(target)), path };
  await files.quotas.checkLoad(path, { signal });
  const progress = new Progress(console);
  const teller = new OrderedOutput({ ...console, out: (text) => progress.printAbove(text) });
  const omissions = new Omissions();
  const loader = files.batchLoader({ isLocal, signal });
  const begin = (batch: readonly PlannedLoad[]) => {
    const complete = loader.begin(batch);
    return batch.map((file) => {
      const line = complete(file).then((outcome) => {
        progress.add(file.lengthBytes);
        return lineOf(file.path, outcome, isLocal);
      });
      line.catch(() => {}); // reported in its turn
      return () => teller.file(file.path, line);
    });
  };
  const underWay: (() => Promise<void>)[] = [];
  try {
    for await (const step of stepsOf([top], { files, loader, signal, omissions, progress })) {
      if ("batch" in step) underWay.push(...begin(step.batch));
      else underWay.push(() => teller.directory(step.directory));
      while (underWay.length > (BATCH.atOnce - 1) * BATCH.files) await underWay.shift()?.();
    }
    for (const tell of underWay) await tell();
  } finally {
    progress.clear();
  }
  teller.end();
  omissions.requireNone();
}

async function submit({ console }: Session, { files, path }: Target, given: ParsedArguments) {
  const text = given.value("bandwidth");
  const bytesPerSecond = text === undefined ? null : parseSizeBytes(text);
  if (text !== undefined && !(bytesPerSecond !== null && bytesPerSecond > 0))
    throw new UsageError(`--bandwidth ${text} is no number of bytes per second, such as 10MB`);
  const isVerified = given.has("verify");
  const jobId = await files.loadJobs.submit(path, {
    ...{ isVerified, isPartialListing: given.has("partial-listing"), signal: console.signal },
    ...(bytesPerSecond === null ? {} : { bytesPerSecond }),
  });
  await sayNames(
    console,
    jobId === null
      ? `Load already running for path '${path}', updated the job with new bandwidth: ${bytesPerSecond ?? "unlimited"}, verify: ${isVerified}`
      : `Load '${path}' is successfully submitted. JobId: ${jobId}`,
  );
}

async function stop({ console }: Session, { files, path }: Target) {
  const isStopped = await files.loadJobs.stop(path, { signal: console.signal });
  const none = `Cannot find load job for path ${path}, it might have already been stopped or finished`;
  await sayNames(console, isStopped ? `Load '${path}' is successfully stopped.` : none);
}

async function jobProgress({ console }: Session, { files, path }: Target, given: ParsedArguments) {
  const format = given.value("format")?.toUpperCase() ?? "TEXT";
  if (format !== "TEXT" && format !== "JSON")
    throw new UsageError(`--format ${format} is neither TEXT nor JSON`);
  const options = { format, isVerbose: given.has("verbose"), signal: console.signal } as const;
  await sayNames(console, `Progress for loading path '${path}':`);
  try {
    await say(console, await files.loadJobs.progress(path, options));
    return EXIT_OK;
  } catch (error) {
    if (!isRockpoolError(error, "NOT_FOUND")) throw error;
    await sayNames(console, `Load for path '${path}' cannot be found.`);
    return EXIT_NO_JOB;
  }
}

/** @returns the action for a load job; null when the command is not about a job */
function deedOf(given: ParsedArguments): keyof typeof DEEDS | null {
  const deeds = (["submit", "stop", "progress"] as const).filter((name) => given.has(name));
  const [deed] = deeds;
  if (deeds.length > 1) throw new UsageError(`Only one of --${deeds.join(" and --")} can be done`);
  for (const [owner, flags] of Object.entries(DEEDS))
    for (const flag of flags)
      if (given.has(flag) && deed !== owner)
        throw new UsageError(`--${flag} belongs to --${owner}`);
  if (deed !== undefined && given.has("local"))
    throw new UsageError("--local is for loads that are waited for, not for jobs");
  return deed ?? null;
}

const load: Command = {
  usage:
    "[--local] <path> | <path> --submit [--bandwidth N] [--verify] [--partial-listing] | <path> --stop | <path> --progress [--format TEXT|JSON] [--verbose]",
  summary:
    "Loads a file or directory in Alluxio space, and returns when it is there; with --submit the masters do it in the background, and the command returns at once. Failed files do not stop the others.",
  flags: [
    { names: ["local"], help: "to the worker of this host, also what others have" },
    { names: ["submit"], help: "begin a load job, or give the one that runs these options" },
    { names: ["stop"], help: "stop the path's load job" },
    { names: ["progress"], help: "how far the path's load job is, or how it ended" },
    {
      names: ["bandwidth"],
      value: "N",
      help: "bytes a second that each worker may read, such as 10MB",
    },
    { names: ["verify"], help: "look once more for what is missing when all was loaded" },
    { names: ["partial-listing"], help: "leave out of reports how much there is" },
    { names: ["format"], value: "TEXT|JSON", help: "of the report" },
    { names: ["verbose"], help: "name files that failed, with the reason" },
  ],
  argumentsMin: 1,
  argumentsMax: 1,
  async run(session, given) {
    const deed = deedOf(given);
    const [path = ""] = given.positional;
    if (deed === null) {
      const targets = await expand(session, path);
      await forEachOf(targets, (target) => loadTree(session.console, target, given.has("local")));
      return EXIT_OK;
    }
    const [target, ...others] = await expand(session, path);
    if (target === undefined || others.length > 0)
      throw new UsageError(`A load job has one path, and ${visible(path)} matches several`);
    if (deed === "submit") await submit(session, target, given);
    else if (deed === "stop") await stop(session, target);
    else return jobProgress(session, target, given);
    return EXIT_OK;
  },
};

export const COMMANDS: CommandTable = { load };
