/**
 * `fs` commands that move bytes: cat, head, tail, checksum, cp, copyFromLocal, copyToLocal.
 * @module
 */
import { createHash } from "node:crypto";
import { resolve } from "node:path";
import { isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import { parsePath } from "../../../base/common/path.ts";
import { parseSizeBytes } from "../../../base/common/units.ts";
import { visible } from "../../../base/common/visible.ts";
import { parseUri } from "../../../client/connection/authority.ts";
import type { ReadRange } from "../../../client/read/opened_file.ts";
import type { FlagSpec, ParsedArguments } from "../core/arguments.ts";
import { type Command, type CommandTable, countOf, forEachOf, RECURSIVE } from "../core/command.ts";
import { type Console, EXIT_OK, say } from "../core/console.ts";
import { descriptorBehind, descriptorOf, refuseUnopened } from "../core/descriptors.ts";
import { expandLocal, resolveLocal } from "../core/local_files.ts";
import { expand, fileStatusOf, hasWildcard, missing, type Target } from "../core/paths.ts";
import { Progress } from "../core/progress.ts";
import { isSameCluster } from "../core/same_cluster.ts";
import type { Session } from "../core/session.ts";
import { sourceMeant, targetMeant } from "./copy_escapes.ts";
import { refuseOverlap } from "./copy_overlap.ts";
import { type Place, STANDARD } from "./copy_places.ts";
import { TreeCopy } from "./copy_tree.ts";
import { StoreWaits } from "./store_waits.ts";

const THREADS = 8;
const THREADS_MAX = 256;
/** Default size of the output of head and tail. */
const PIECE_BYTES = 1024;

async function show(
  session: Session,
  target: Target,
  rangeIn: (fileBytes: number) => Pick<ReadRange, "startBytes" | "lengthBytes">,
): Promise<void> {
  const { console } = session;
  const waits = new StoreWaits(console);
  await waits.during(target, fileStatusOf(target));
  const { signal } = console;
  let hasPrinted = false;
  const print = async () => {
    const file = await target.files.openFile(target.path, { signal });
    const chunks = file.chunks({ ...rangeIn(file.lengthBytes), signal });
    for await (const bytes of waits.each(target, chunks)) {
      hasPrinted = true;
      await console.out(bytes);
    }
  };
  try {
    await print();
  } catch (error) {
    if (hasPrinted || !isRockpoolError(error, "OUT_OF_RANGE")) throw error;
    await print(); // changed in its under store, which the masters know by now
  }
}

const cat: Command = {
  usage: "<path>",
  summary: "Prints the file's contents to the console.",
  flags: [],
  argumentsMin: 1,
  argumentsMax: 1,
  async run(session, given) {
    const targets = await expand(session, given.positional[0] ?? "");
    await forEachOf(targets, (target) => show(session, target, () => ({})));
    return EXIT_OK;
  },
};

const PIECE: FlagSpec = {
  names: ["c", "bytes"],
  value: "bytes",
  help: `how many bytes (${PIECE_BYTES})`,
};

function piece(isTail: boolean): Command {
  return {
    usage: "[-c <bytes>] <path>",
    summary: `Prints the file's ${isTail ? "last" : "first"} n bytes (by default, 1KB) to the console.`,
    flags: [PIECE],
    argumentsMin: 1,
    argumentsMax: 1,
    async run(session, given) {
      const size = given.value("c") ?? String(PIECE_BYTES);
      const wanted = parseSizeBytes(size);
      if (wanted === null || wanted < 0)
        throw new RockpoolError(
          "INVALID_ARGUMENT",
          `Option -c is "${visible(size)}"`,
          "Give a size, such as 100 or 1KB",
        );
      const targets = await expand(session, given.positional[0] ?? "");
      const rangeIn = (fileBytes: number) => ({
        startBytes: isTail ? Math.max(0, fileBytes - wanted) : 0,
        lengthBytes: wanted,
      });
      await forEachOf(targets, (target) => show(session, target, rangeIn));
      return EXIT_OK;
    },
  };
}

const checksum: Command = {
  usage: "<Alluxio path>",
  summary: "Calculates the md5 checksum of a file in the Alluxio filesystem.",
  flags: [],
  argumentsMin: 1,
  argumentsMax: 1,
  async run(session, given) {
    const { signal } = session.console;
    const targets = await expand(session, given.positional[0] ?? "");
    const waits = new StoreWaits(session.console);
    await forEachOf(targets, async (target) => {
      await waits.during(target, fileStatusOf(target));
      const hash = createHash("md5");
      const file = await target.files.openFile(target.path, { signal });
      for await (const bytes of waits.each(target, file.chunks({ signal }))) hash.update(bytes);
      await say(session.console, `md5sum: ${hash.digest("hex")}`);
    });
    return EXIT_OK;
  },
};

const COPY_FLAGS: readonly FlagSpec[] = [
  { names: ["thread"], value: "num", help: `files at a time (${THREADS})` },
  {
    names: ["buffersize", "buffer-size"],
    value: "bytes",
    help: "read from the local disk in such pieces",
  },
  {
    names: ["overwrite"],
    help: "replace existing files of the cluster",
  },
];

function copyOf(session: Session, given: ParsedArguments, isRecursive: boolean): TreeCopy {
  const threads = countOf(given.value("thread") ?? String(THREADS), "--thread");
  if (threads < 1 || threads > THREADS_MAX)
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `--thread is ${threads}`,
      `Give 1 to ${THREADS_MAX}`,
    );
  const buffer = given.value("buffersize");
  const bufferBytes = buffer === undefined ? null : Math.max(1, countOf(buffer, "--buffersize"));
  const isPreserving = given.has("p");
  const isOverwriting = given.has("overwrite");
  const options = { isRecursive, isPreserving, isOverwriting, threads, bufferBytes };
  return new TreeCopy(session.console, new Progress(session.console), options);
}

/** Whether a path names this process's own input or output. */
function isStandard(path: string): boolean {
  return path === "-" || [0, 1].includes(descriptorOf(path) ?? -1);
}

/** @param meant chooses how the escapes of a URI are read; a plain path has none */
async function localPath(
  console: Console,
  argument: string,
  meant: typeof sourceMeant,
): Promise<string> {
  // An unset variable in a script leaves no path, which must not mean the root of the disk.
  if (/^(\s*file:(\/\/[^/]*)?)?$/i.test(argument))
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      "A local path is empty",
      'Write "." for the current folder, or a URI as file:///path',
    );
  if (/^\s*file:\/\/(?!localhost\/)[^/]/i.test(argument))
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `"${visible(argument)}" names a host`,
      "Write a local URI with three slashes, as file:///path",
    );
  const { scheme, path } = parseUri(argument);
  if (scheme !== "" && scheme !== "file")
    throw new RockpoolError("INVALID_ARGUMENT", `"${visible(argument)}" is not a local path`);
  return scheme === "file" ? meant(console, path) : path;
}

async function localTarget({ console }: Session, argument: string): Promise<Place> {
  const path = await localPath(console, argument, targetMeant);
  if (isStandard(path)) return STANDARD;
  const resolved = await resolveLocal(console.cwd, path);
  return (await descriptorBehind(resolved)) === 1 ? STANDARD : { kind: "local", path: resolved };
}

async function clusterTarget(session: Session, argument: string): Promise<Place> {
  const { files, path } = await session.open(argument);
  return { kind: "cluster", files, path: parsePath(path) };
}

/**
 * The target with the client of the source, if both are in one cluster. Then a copy into itself is
 * noticed, whatever addresses of masters the paths have.
 */
async function byOneClient(
  { console: { signal } }: Session,
  from: Place | undefined,
  to: Place,
): Promise<Place> {
  if (from?.kind !== "cluster" || to.kind !== "cluster") return to;
  const isSame = await isSameCluster(from.files, to.files, { signal });
  return isSame ? { ...to, files: from.files } : to;
}

/** The sources of a copy. */
type Sources = {
  readonly places: readonly Place[];
  /** Whether the target must be a folder, which is created if necessary. */
  readonly needFolder: boolean;
  /** Whether a wildcard has found them on the local disk. */
  readonly areMatches?: boolean;
};

async function localSources({ console }: Session, argument: string): Promise<Sources> {
  const path = await localPath(console, argument, sourceMeant);
  if (isStandard(path)) return { places: [STANDARD], needFolder: false };
  refuseUnopened(path, "<");
  const found = await expandLocal(console.cwd, path);
  if (found.length === 0) throw missing(`file://${resolve(console.cwd, path)}`);
  const places = found.map((one): Place => ({ kind: "local", path: one }));
  // A file whose name has a star is named outright.
  const areMatches = hasWildcard(path) && !found.includes(await resolveLocal(console.cwd, path));
  return { places, needFolder: places.length > 1, areMatches };
}

/** As in Alluxio, a wildcard means that the target is a folder, whatever the number of matches. */
async function clusterSources(session: Session, argument: string): Promise<Sources> {
  const targets = await expand(session, argument);
  return {
    places: targets.map(({ files, path }) => ({ kind: "cluster", files, path })),
    needFolder: hasWildcard(parseUri(argument).path),
  };
}

/** @param argument the target as it was given; `/` or `/.` at its end means a folder */
async function copyAll(
  copy: TreeCopy,
  sources: Sources,
  to: Place,
  argument: string,
): Promise<number> {
  if (/\/\.?$/.test(argument) && to.kind !== "standard")
    await copy.takeAsFolder(to, sources.places[0]);
  if (sources.needFolder && to.kind !== "standard") await copy.makeFolderFor(to);
  await forEachOf(sources.places, (from) => copy.copy(from, to, sources.areMatches));
  return EXIT_OK;
}

const cp: Command = {
  usage:
    "[-R/-r/--recursive] [-p] [--thread <num>] [--buffersize <bytes>] [--overwrite] <src> <dst>",
  summary:
    "Copies a file or a directory in the Alluxio filesystem or between local filesystem and Alluxio filesystem.",
  makesFiles: true,
  flags: [
    RECURSIVE,
    ...COPY_FLAGS,
    {
      names: ["p", "preserve"],
      help: "keep owner, group, mode and access control lists; of local files, the mode",
    },
  ],
  argumentsMin: 2,
  argumentsMax: 2,
  async run(session, given) {
    const [from = "", to = ""] = given.positional;
    const isLocal = (argument: string) => parseUri(argument).scheme === "file";
    if (isLocal(from) && isLocal(to))
      throw new RockpoolError("INVALID_ARGUMENT", "Both paths are local", "Use the system's cp");
    const target = await (isLocal(to) ? localTarget : clusterTarget)(session, to);
    const copy = copyOf(session, given, given.has("R"));
    const sources = await (isLocal(from) ? localSources : clusterSources)(session, from);
    const into = await byOneClient(session, sources.places[0], target);
    if (given.has("overwrite")) await refuseOverlap(sources.places, into, session.console.signal);
    return copyAll(copy, sources, into, to);
  },
};

const copyFromLocal: Command = {
  usage: "[--thread <num>] [--buffersize <bytes>] [--overwrite] <src>|- <remoteDst>",
  summary:
    "Copies a file or a directory from local filesystem to Alluxio filesystem in parallel at file level.",
  makesFiles: true,
  flags: COPY_FLAGS,
  argumentsMin: 2,
  argumentsMax: 2,
  async run(session, given) {
    const [from = "", to = ""] = given.positional;
    const copy = copyOf(session, given, true);
    const sources = await localSources(session, from);
    return copyAll(copy, sources, await clusterTarget(session, to), to);
  },
};

const copyToLocal: Command = {
  usage: "[--buffersize <bytes>]  <src> <localDst>|-",
  summary: "Copies a file or a directory from the Alluxio filesystem to the local filesystem.",
  makesFiles: true,
  flags: COPY_FLAGS,
  argumentsMin: 2,
  argumentsMax: 2,
  async run(session, given) {
    const [from = "", to = ""] = given.positional;
    const copy = copyOf(session, given, true);
    const target = await localTarget(session, to);
    return copyAll(copy, await clusterSources(session, from), target, to);
  },
};

export const COMMANDS: CommandTable = {
  cat,
  head: piece(false),
  tail: piece(true),
  checksum,
  cp,
  copyFromLocal,
  copyToLocal,
};
