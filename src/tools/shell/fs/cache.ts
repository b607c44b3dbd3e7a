/**
 * `fs` commands about copies on workers and about the under store: free, freeWorker,
 * checkConsistency, loadMetadata. Texts are those of Alluxio 2.9.4.
 * @module
 */

import { availableParallelism } from "node:os";
import { isRockpoolError, messageOf, RockpoolError } from "../../../base/common/errors.ts";
import { visible } from "../../../base/common/visible.ts";
import { forEachLimited } from "../../../base/world/concurrency.ts";
import type { FileSystem, ListOptions } from "../../../client/file_system.ts";
import { AS_KNOWN } from "../../../client/options.ts";
import type { ParsedArguments } from "../core/arguments.ts";
import { UsageError } from "../core/arguments.ts";
import {
  type Command,
  type CommandTable,
  countOf,
  forEachOf,
  notSupported,
} from "../core/command.ts";
import { EXIT_FAILED, EXIT_OK, say, sayError, sayNames } from "../core/console.ts";
import { expand, expandAll, type Target } from "../core/paths.ts";
import type { Session } from "../core/session.ts";
import { LateNames } from "./late_names.ts";

const FORCED = { names: ["f", "force"], help: "pinned files too: they are unpinned" } as const;

async function freeAll(
  session: Session,
  given: ParsedArguments,
  paths: readonly string[],
): Promise<number> {
  const { signal } = session.console;
  await forEachOf(await expandAll(session, paths), async ({ files, path }) => {
    await files.free(path, { isForced: given.has("f"), signal });
    await sayNames(session.console, `${path} was successfully freed from Alluxio space.`);
  });
  return EXIT_OK;
}

const free: Command = {
  usage: "[-f] <path>",
  summary:
    "Frees the space occupied by a file or a directory in Alluxio. Specify -f to force freeing pinned files in the directory.",
  flags: [FORCED],
  argumentsMin: 1,
  argumentsMax: Number.POSITIVE_INFINITY,
  run: (session, given) => freeAll(session, given, given.positional),
};

async function freeOneWorker(session: Session, host: string): Promise<number> {
  const { console } = session;
  const files = await session.files();
  const found = (await files.workers({ signal: console.signal })).filter(({ address }) =>
    [address.host, `${address.host}:${address.rpcPort}`].includes(host),
  );
  if (found.length === 0) {
    sayError(console, `Worker ${host} is not found in Alluxio.`);
    return EXIT_FAILED;
  }
  for (const { address } of found) await files.admin.freeWorker(address);
  await say(console, "Target worker has been freed successfully.");
  return EXIT_OK;
}

const freeWorker: Command = {
  usage: "<worker host name>",
  summary: "Synchronously free all blocks and directories of specific worker in Alluxio.",
  flags: [],
  argumentsMin: 1,
  argumentsMax: 1,
  run: (session, given) => freeOneWorker(session, given.positional[0] ?? ""),
};

/** `cache free` of Alluxio 3.x. */
const cacheFree: Command = {
  usage: "--path <path> | --worker <worker host name> [-f]",
  summary: "Frees the cached copies of a path, or the whole cache of a worker.",
  flags: [
    { names: ["path"], value: "path", help: "the file or directory" },
    { names: ["worker"], value: "host", help: "the worker" },
    FORCED,
  ],
  argumentsMin: 0,
  argumentsMax: 0,
  async run(session, given) {
    const [path, worker] = [given.value("path"), given.value("worker")];
    if ((path === undefined) === (worker === undefined))
      throw new UsageError("Command free takes one of --path and --worker");
    if (path !== undefined) return freeAll(session, given, [path]);
    return freeOneWorker(session, worker ?? "");
  },
};

function threadsOf(given: ParsedArguments): number {
  const text = given.value("t");
  if (text === undefined) return 2 * availableParallelism();
  if (!/^[1-9]\d{0,4}$/.test(text))
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `The threads option must be a positive integer but was "${text}"`,
    );
  return countOf(text, "--threads");
}

/**
 * Has the masters compare a path with the under store, and take over what is there. They keep files
 * that only workers have, also those that are written at this moment.
 */
async function repairOne(files: FileSystem, path: string): Promise<void> {
  const status = await files.getStatus(path, AS_KNOWN);
  if (!status.isPersisted)
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `${visible(path)} is ${status.persistence}, and something else is in the under store`,
      "Nothing was changed: rename one of them",
    );
  try {
    await files.getStatus(path, { loadMetadata: "ALWAYS" });
    if (!(await files.checkConsistency(path)).includes(path)) return;
  } catch (error) {
    if (isRockpoolError(error, "NOT_FOUND")) return; // as in the under store
    throw error;
  }
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    `${visible(path)} does not exist in the under store, and has files that only workers have`,
    "These files stay: persist them, or remove them",
  );
}

/** The paths that are not below another one in the list. */
export function topmost(paths: readonly string[]): string[] {
  // With the slash as first character, the paths below a directory follow it directly.
  const sorted = paths.map((path) => path.replaceAll("/", "\0")).sort();
  const found: string[] = [];
  for (const path of sorted) {
    const last = found.at(-1);
    if (last === undefined || !path.startsWith(last === "\0" ? last : `${last}\0`))
      found.push(path);
  }
  return found.map((path) => path.replaceAll("\0", "/"));
}

async function repairAll(
  session: Session,
  files: FileSystem,
  paths: readonly string[],
  threads: number,
): Promise<void> {
  const { console } = session;
  const failures: string[] = [];
  await forEachLimited(topmost(paths), threads, async (path) => {
    try {
      await sayNames(console, `repairing path: ${path}`);
      await repairOne(files, path);
      await sayNames(console, `${path} repaired`);
    } catch (error) {
      failures.push(`${visible(path)}: ${messageOf(error)}`);
    }
  });
  await say(console, "");
  if (failures.length > 0)
    throw new RockpoolError(
      "ABORTED",
      `Failed to successfully repair all paths\n${failures.join("\n")}`,
    );
}

const checkConsistency: Command = {
  usage: "[-r] [-t|--threads <threads>] <Alluxio path>",
  summary:
    "Checks the consistency of a persisted file or directory in Alluxio. Any files or directories which only exist in Alluxio or do not match the metadata of files in the under storage will be returned. Specify -r to repair the inconsistent files.",
  flags: [
    { names: ["r", "repair"], help: "repair inconsistent files" },
    { names: ["t", "threads"], value: "threads", help: "how many are repaired at a time" },
  ],
  argumentsMin: 1,
  argumentsMax: 1,
  async run(session, given) {
    const { console } = session;
    const threads = threadsOf(given);
    await forEachOf(await expand(session, given.positional[0] ?? ""), async ({ files, path }) => {
      const found = await files.checkConsistency(path, { signal: console.signal });
      if (found.length === 0)
        return sayNames(console, `${path} is consistent with the under storage system.`);
      if (!given.has("r")) {
        await say(console, "The following files are inconsistent:");
        for (const one of found) await sayNames(console, one);
        return;
      }
      await sayNames(
        console,
        `${path} has: ${found.length} inconsistent files. Repairing with ${threads} threads.`,
      );
      await repairAll(session, files, found, threads);
    });
    return EXIT_OK;
  },
};

async function loadOne(
  session: Session,
  { files, path }: Target,
  options: ListOptions,
  late: LateNames,
) {
  const listing = files.listStatus(path, {
    ...options,
    signal: session.console.signal,
  });
  // Listing the directory loads its metadata.
  for await (const _ of late.list(path, listing));
}

const loadMetadata: Command = {
  usage: "[-R] [-F] <path>",
  summary: "Loads metadata for the given Alluxio path from the under file system.",
  flags: [
    { names: ["R", "recursive"], help: "load metadata subdirectories recursively" },
    { names: ["F", "force"], help: "compare what is known with the under store, too" },
    { names: ["v2"], help: "not supported" },
    { names: ["a", "async"], help: "not supported" },
    { names: ["o", "operation", "option"], value: "operation", help: "not supported" },
    { names: ["d"], value: "type", help: "not supported" },
    { names: ["p", "polling"], value: "ms", help: "not supported" },
    { names: ["id"], value: "id", help: "not supported" },
  ],
  argumentsMin: 1,
  argumentsMax: 1,
  async run(session, given) {
    for (const flag of ["v2", "a", "o", "d", "p", "id"])
      if (given.has(flag)) throw notSupported(`loadMetadata -${flag}`);
    const startedMs = performance.now();
    const loadMetadata = given.has("F") ? "ALWAYS" : "ONCE";
    const [argument = ""] = given.positional;
    const late = new LateNames(session);
    const targets = await late.look(argument, expand(session, argument, loadMetadata));
    const options = { isRecursive: given.has("R"), loadMetadata } as const;
    await forEachOf(targets, (target) => loadOne(session, target, options, late));
    const tookMs = Math.round(performance.now() - startedMs);
    await say(session.console, `Time elapsed ${tookMs}`);
    return EXIT_OK;
  },
};

export const COMMANDS: CommandTable = { free, freeWorker, checkConsistency, loadMetadata };
export const CACHE_COMMANDS: CommandTable = { free: cacheFree };
