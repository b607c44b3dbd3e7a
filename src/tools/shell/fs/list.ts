/**
 * `fs` commands that only read: ls, stat, test, du, count, location, leader, …
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import { formatSize } from "../../../base/common/units.ts";
import { visibleInRow } from "../../../base/common/visible.ts";
import { UserKeys } from "../../../base/conf/user_keys.ts";
import type { FileStatus } from "../../../client/file_status.ts";
import type { LoadMetadata } from "../../../client/file_system.ts";
import type { ParsedArguments } from "../core/arguments.ts";
import { UsageError } from "../core/arguments.ts";
import { type Command, type CommandTable, forEachOf } from "../core/command.ts";
import { EXIT_OK, forReader, say, sayNames } from "../core/console.ts";
import {
  blockText,
  COUNT_HEADER,
  countLine,
  duHeader,
  duLine,
  lsLine,
  parseSort,
  parseTimestamp,
  type SizeUnit,
  sortListing,
  statFormat,
  statusText,
  type Usage,
  usageOf,
} from "../core/listing.ts";
import { FORMAT, formatOf, toYaml } from "../core/output.ts";
import { expand, expandAll, fileStatusOf, statusOf, type Target } from "../core/paths.ts";
import type { Session } from "../core/session.ts";
import { LateNames } from "./late_names.ts";
import { Omissions } from "./omissions.ts";
import { statusJson, wholeStatusJson } from "./status_json.ts";

/** Lines are written in chunks of about this size. */
const OUTPUT_BYTES = 64 * 1024;

class Lines {
  readonly #session: Session;
  #held: string[] = [];
  #size = 0;

  constructor(session: Session) {
    this.#session = session;
  }

  /** Adds a line that contains names. */
  add(line: string): Promise<void> {
    return this.addText(forReader(this.#session.console, line));
  }

  /** Adds text without names. */
  async addText(text: string): Promise<void> {
    this.#held.push(text, "\n");
    this.#size += text.length + 1;
    if (this.#size >= OUTPUT_BYTES) await this.flush();
  }

  async flush(): Promise<void> {
    const text = this.#held.join("");
    this.#held = [];
    this.#size = 0;
    if (text !== "") await this.#session.console.out(text);
  }
}

/** Prints files one by one: as lines of text, or as one list in JSON or YAML. */
class Listing {
  readonly #lines: Lines;
  readonly #format: ReturnType<typeof formatOf>;
  readonly #isTerminal: boolean;
  /** The previous item, since JSON has commas only between items. */
  #last: string | null = null;

  constructor(session: Session, given: ParsedArguments) {
    this.#lines = new Lines(session);
    this.#format = formatOf(given);
    this.#isTerminal = session.console.isTerminal;
  }

  async add(status: FileStatus, options: Parameters<typeof lsLine>[1]): Promise<void> {
    if (this.#format === "text") {
      const path = this.#isTerminal ? visibleInRow(status.path) : status.path;
      return this.#lines.add(lsLine({ ...status, path }, options));
    }
    const item = statusJson(status);
    if (this.#format === "yaml") await this.#lines.addText(await toYaml([item]));
    else await this.#lines.addText(this.#last === null ? "[" : `${this.#last},`);
    this.#last = JSON.stringify(item);
  }

  async end(): Promise<void> {
    if (this.#format !== "text" && this.#last === null) await this.#lines.addText("[]");
    else if (this.#format === "json") await this.#lines.addText(`${this.#last}\n]`);
    await this.#lines.flush();
  }
}

function loadTypeOf({ configuration }: Session, given: ParsedArguments): LoadMetadata {
  return given.has("f") ? "ALWAYS" : configuration.get(UserKeys.metadataLoadType);
}

async function listOne(
  session: Session,
  target: Target,
  given: ParsedArguments,
  printed: Listing,
  late: LateNames,
): Promise<void> {
  const timestampText = given.value("timestamp") ?? "lastModificationTime";
  const timestamp = parseTimestamp(timestampText);
  if (timestamp === null)
    throw new RockpoolError("INVALID_ARGUMENT", `Unrecognized timestamp option: ${timestampText}`);
  const sortText = given.value("sort");
  const sort = parseSort(sortText ?? "path");
  if (sort === null)
    throw new RockpoolError("INVALID_ARGUMENT", `Unrecognized sort option: ${sortText}`);
  const options = { isHumanReadable: given.has("h"), timestamp };
  const isShown = (status: FileStatus) => !given.has("p") || status.isPinned;
  const loadMetadata = loadTypeOf(session, given);
  const status = await late.look(target.path, statusOf(target, loadMetadata));
  if (given.has("d") || !status.isDirectory) return printed.add(status, options);
  const found = target.files.listStatus(target.path, {
    isRecursive: given.has("R"),
    loadMetadata,
    signal: session.console.signal,
  });
  const listing = late.list(target.path, found);
  // Without sorting, a listing is printed while it arrives; otherwise it must be kept in memory.
  if (sortText === undefined && !given.has("r") && !given.has("R")) {
    for await (const child of listing) if (isShown(child)) await printed.add(child, options);
  } else {
    const children: FileStatus[] = [];
    const omissions = new Omissions();
    for await (const child of omissions.of(listing)) if (isShown(child)) children.push(child);
    for (const child of sortListing(children, sort, given.has("r")))
      await printed.add(child, options);
    omissions.requireNone();
  }
}

const ls: Command = {
  usage:
    "[-d|-f|-p|-R/--recursive|-h|--sort=option|--timestamp=option|-r|-m/--omit-mount-info] <path> ...",
  summary: "Displays information for all files and directories directly under the specified paths.",
  flags: [
    { names: ["d", "list-dir-as-file"], help: "the directory itself, not what is in it" },
    { names: ["f", "load-metadata"], help: "ask the under store again first" },
    { names: ["h", "human-readable"], help: "sizes such as 64.00MB" },
    { names: ["p", "pinned-files"], help: "only pinned files" },
    { names: ["R", "recursive"], help: "everything below too" },
    { names: ["r", "reverse"], help: "the other way round" },
    { names: ["m", "omit-mount-info"], help: "do not ask for the sizes of mounts" },
    {
      names: ["sort"],
      value: "size|creationTime|inMemoryPercentage|lastModificationTime|lastAccessTime|name|path",
      help: "the order",
    },
    {
      names: ["timestamp"],
      value: "createdTime|lastModificationTime|lastAccessTime",
      help: "the time that is shown",
    },
    FORMAT,
  ],
  argumentsMin: 1,
  argumentsMax: Number.POSITIVE_INFINITY,
  async run(session, given) {
    const late = new LateNames(session);
    const expanded = expandAll(session, given.positional, loadTypeOf(session, given));
    const targets = await late.look(given.positional.join(" "), expanded);
    const printed = new Listing(session, given);
    try {
      await forEachOf(targets, (target) => listOne(session, target, given, printed, late));
    } finally {
      await printed.end();
    }
    return EXIT_OK;
  },
};

async function showStatus(session: Session, status: FileStatus, format: string | undefined) {
  const { console } = session;
  if (format === "json") return say(console, JSON.stringify(wholeStatusJson(status), null, 2));
  if (format !== undefined) return sayNames(console, statFormat(format, status));
  await sayNames(console, `${status.path} is a ${status.isDirectory ? "directory" : "file"} path.`);
  await sayNames(console, statusText(status));
  if (status.isDirectory) return;
  if (!status.isCompleted)
    await say(console, "This file is incomplete: it is being written, or its client was killed.");
  if (status.blocks.length === 0) return say(console, "This file does not contain any blocks.");
  await say(console, "Containing the following blocks: ");
  for (const block of status.blocks) await sayNames(console, blockText(block));
}

const stat: Command = {
  usage: "[-f <format>] <path> or stat [-f <format>] --file-id <file-id>",
  summary: "Displays info for the specified path both file and directory.",
  flags: [
    {
      names: ["f", "format"],
      value: "format",
      help: "%N name %z size %u %g owner group %i id %y %Y time %b blocks; json: all, for programs",
    },
    { names: ["file-id"], help: "the argument is a file's id" },
  ],
  argumentsMin: 1,
  argumentsMax: 1,
  async run(session, given) {
    const [argument = ""] = given.positional;
    const format = given.value("f");
    if (given.has("file-id")) {
      const files = await session.files();
      if (!/^\d+$/.test(argument))
        throw new RockpoolError("INVALID_ARGUMENT", `${argument} is not a file id`);
      const path = await files.pathOf(BigInt(argument));
      await showStatus(session, await statusOf({ files, path }), format);
      return EXIT_OK;
    }
    const targets = await expand(session, argument);
    await forEachOf(targets, async (target) => showStatus(session, await statusOf(target), format));
    return EXIT_OK;
  },
};

/** Exit codes of `test`: true, false, path does not exist. */
const TEST_TRUE = 0;
const TEST_FALSE = 1;
const TEST_MISSING = 3;

/** The length of a directory counts only the entries that were loaded from the under store. */
async function hasEntries(
  { console: { signal } }: Session,
  { files, path }: Target,
  status: FileStatus,
): Promise<boolean> {
  if (!status.isDirectory) return false;
  if (status.lengthBytes > 0) return true;
  for await (const _ of files.listStatus(path, { signal, isStrict: false })) return true;
  return false;
}

/** The masters look whether an empty file has grown in its store only when it is opened. */
async function isEmptyFile(
  { console: { signal } }: Session,
  { files, path }: Target,
  status: FileStatus,
): Promise<boolean> {
  if (status.isDirectory || status.lengthBytes > 0) return false;
  if (!status.isCompleted || !status.isPersisted) return true;
  try {
    return (await files.openFile(path, { signal })).lengthBytes === 0;
  } catch (error) {
    // The test needs no right to read.
    if (isRockpoolError(error, "PERMISSION_DENIED")) return true;
    throw error;
  }
}

const test: Command = {
  usage: "[-d|-f|-e|-s|-z] <path>",
  summary: "Tests a property of a path, returning 0 if the property is true, or 1 otherwise.",
  flags: [
    { names: ["d", "dir"], help: "it is a directory" },
    { names: ["f", "file"], help: "it is a file" },
    { names: ["e", "exists"], help: "it exists" },
    { names: ["s", "not-empty"], help: "it is a directory with entries" },
    { names: ["z", "zero"], help: "it is a file of length 0" },
  ],
  argumentsMin: 1,
  argumentsMax: 1,
  async run(session, given) {
    if (!["d", "f", "e", "s", "z"].some((flag) => given.has(flag)))
      throw new UsageError("Command test takes one of -d, -f, -e, -s and -z");
    let status: FileStatus;
    try {
      const [target] = await expand(session, given.positional[0] ?? "");
      if (target === undefined) return TEST_MISSING;
      status = await target.files.getStatus(target.path);
      if (given.has("s") && (await hasEntries(session, target, status))) return TEST_TRUE;
      if (given.has("z") && (await isEmptyFile(session, target, status))) return TEST_TRUE;
    } catch (error) {
      if (!isRockpoolError(error, "NOT_FOUND")) throw error;
      return TEST_MISSING;
    }
    const isTrue =
      given.has("e") ||
      (given.has("d") && status.isDirectory) ||
      (given.has("f") && !status.isDirectory);
    return isTrue ? TEST_TRUE : TEST_FALSE;
  },
};

function unitOf(given: ParsedArguments): SizeUnit {
  return given.has("h") ? "readable" : given.has("g") ? "gigabytes" : "bytes";
}

/** All files at and below a path. */
async function* filesBelow(
  session: Session,
  target: Target,
  omissions: Omissions,
): AsyncGenerator<FileStatus> {
  const { signal } = session.console;
  await statusOf(target);
  const below = target.files.listStatus(target.path, { isRecursive: true, signal });
  for await (const status of omissions.of(below)) if (!status.isDirectory) yield status;
}

const du: Command = {
  usage: "[-h|-s|-g|-m] <path>",
  summary: "Displays the total size of the specified file or directory.",
  flags: [
    { names: ["g"], help: "sizes in GB" },
    { names: ["h", "human-readable"], help: "sizes such as 64.00MB" },
    { names: ["m", "memory"], help: "what is in memory too" },
    { names: ["s", "summarize"], help: "one line for all" },
  ],
  argumentsMin: 1,
  argumentsMax: 1,
  async run(session, given) {
    const unit = unitOf(given);
    const withMemory = given.has("m");
    const targets = await expand(session, given.positional[0] ?? "");
    const lines = new Lines(session);
    const omissions = new Omissions();
    await lines.add(duHeader(withMemory));
    await forEachOf(targets, async (target) => {
      let total: Usage = { path: target.path, sizeBytes: 0, inAlluxioBytes: 0, inMemoryBytes: 0 };
      for await (const status of filesBelow(session, target, omissions)) {
        const usage = usageOf(status);
        if (!given.has("s")) await lines.add(duLine(usage, unit, withMemory));
        total = {
          path: target.path,
          sizeBytes: total.sizeBytes + usage.sizeBytes,
          inAlluxioBytes: total.inAlluxioBytes + usage.inAlluxioBytes,
          inMemoryBytes: total.inMemoryBytes + usage.inMemoryBytes,
        };
      }
      if (given.has("s")) await lines.add(duLine(total, unit, withMemory));
    });
    await lines.flush();
    omissions.requireNone();
    return EXIT_OK;
  },
};

const count: Command = {
  usage: "[-h] <path>",
  summary: "Displays the number of files and directories matching the specified prefix.",
  flags: [{ names: ["h", "human-readable"], help: "sizes such as 64.00MB" }],
  argumentsMin: 1,
  argumentsMax: 1,
  async run(session, given) {
    const { signal } = session.console;
    const omissions = new Omissions();
    let files = 0;
    let folders = 0;
    let sizeBytes = 0;
    for (const target of await expand(session, given.positional[0] ?? "")) {
      const status = await statusOf(target);
      if (!status.isDirectory) {
        files += 1;
        sizeBytes += status.lengthBytes;
        continue;
      }
      const below = target.files.listStatus(target.path, { isRecursive: true, signal });
      for await (const child of omissions.of(below)) {
        if (child.isDirectory) folders += 1;
        else {
          files += 1;
          sizeBytes += child.lengthBytes;
        }
      }
    }
    await say(session.console, COUNT_HEADER);
    const size = given.has("h") ? formatSize(sizeBytes) : String(sizeBytes);
    await say(session.console, countLine({ files, folders, size }));
    omissions.requireNone();
    return EXIT_OK;
  },
};

const location: Command = {
  usage: "<path>",
  summary: "Displays the list of hosts storing the specified file.",
  flags: [],
  argumentsMin: 1,
  argumentsMax: 1,
  async run(session, given) {
    const targets = await expand(session, given.positional[0] ?? "");
    await forEachOf(targets, async (target) => {
      const status = await fileStatusOf(target);
      await sayNames(session.console, `${status.path} with file id ${status.id} is on nodes: `);
      const hosts = status.blocks.flatMap((block) =>
        block.locations.map((one) => one.address.host),
      );
      for (const host of new Set(hosts)) await say(session.console, host);
    });
    return EXIT_OK;
  },
};

/** Java's format for an unresolved "host:port". */
function unresolved(address: string): string {
  return address.replace(/:(\d+)$/, "/<unresolved>:$1");
}

/**
 * The address of the leader that answers.
 * @throws RockpoolError UNAVAILABLE when none does
 */
async function leaderAddress(session: Session): Promise<string> {
  const files = await session.files();
  await files.exists("/", { signal: session.console.signal });
  return files.leaderAddress() ?? "";
}

export const masterInfo: Command = {
  usage: "",
  summary:
    "Prints information regarding master fault tolerance such as leader address and list of master addresses.",
  flags: [],
  argumentsMin: 0,
  argumentsMax: 0,
  async run(session) {
    const leader = await leaderAddress(session);
    await say(session.console, `Current leader master: ${unresolved(leader)}`);
    const all = (await session.masters()).map(unresolved).join(", ");
    await say(session.console, `All masters: [${all}]`);
    return EXIT_OK;
  },
};

const leader: Command = {
  usage: "",
  summary: "Prints the current leader master host name.",
  flags: [],
  argumentsMin: 0,
  argumentsMax: 0,
  async run(session) {
    const address = await leaderAddress(session);
    const { console } = session;
    await say(console, "This command will be deprecated as of v3.0, please use masterInfo command");
    await say(console, address.replace(/:\d+$/, ""));
    return EXIT_OK;
  },
};

/** Sums an amount over the live workers. */
function capacity(label: string, amount: "capacityBytes" | "usedBytes"): Command {
  return {
    usage: "",
    summary: `Gets the ${amount === "usedBytes" ? "number of bytes used" : "capacity"} of the Alluxio file system.`,
    flags: [],
    argumentsMin: 0,
    argumentsMax: 0,
    async run(session) {
      const workers = await (await session.files()).workers();
      const total = workers.reduce((sum, worker) => sum + worker[amount], 0);
      await say(session.console, `${label}: ${total}`);
      return EXIT_OK;
    },
  };
}

export const COMMANDS: CommandTable = {
  ls,
  stat,
  test,
  du,
  count,
  location,
  masterInfo,
  leader,
  getCapacityBytes: capacity("Capacity Bytes", "capacityBytes"),
  getUsedBytes: capacity("Used Bytes", "usedBytes"),
};
