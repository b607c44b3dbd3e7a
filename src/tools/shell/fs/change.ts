/**
 * `fs` commands that change the namespace: mkdir, touch, mv, rm, chmod, pin, setTtl, persist, …
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import { parseDurationMs } from "../../../base/common/units.ts";
import { visible } from "../../../base/common/visible.ts";
import type { FileStatus, TtlAction } from "../../../client/file_status.ts";
import type { Attributes } from "../../../client/master_client.ts";
import { type ParsedArguments, UsageError } from "../core/arguments.ts";
import { type Command, type CommandTable, countOf, forEachOf, RECURSIVE } from "../core/command.ts";
import { EXIT_OK, say, sayNames } from "../core/console.ts";
import { toldWhenSlow } from "../core/late_items.ts";
import { expand, expandToRemove, statusOf, type Target } from "../core/paths.ts";
import { isSameCluster } from "../core/same_cluster.ts";
import type { Session } from "../core/session.ts";
import { type ModeChange, parseMode, permissionsAfter } from "./modes.ts";
import { Omissions } from "./omissions.ts";
import { persist } from "./persist.ts";

const ANY = Number.POSITIVE_INFINITY;
/** Time after which a message is printed that the under store may still be busy. */
const LATE_MS = 5000;

function changed({ console }: Session, path: string, work: Promise<void>): Promise<void> {
  return toldWhenSlow(work, LATE_MS, () =>
    console.err(
      `${visible(path)} is still being changed. A large directory takes a bucket many minutes. The change may go on after Ctrl-C\n`,
    ),
  );
}

/** Runs `act` for every path that the last argument refers to. */
async function eachPath(
  session: Session,
  argument: string | undefined,
  act: (target: Target) => Promise<void>,
): Promise<number> {
  await forEachOf(await expand(session, argument ?? ""), act);
  return EXIT_OK;
}

const mkdir: Command = {
  usage: "<path1> [path2] ... [pathn]",
  summary: "Creates the specified directories, including any parent directories that are required.",
  flags: [],
  argumentsMin: 1,
  argumentsMax: ANY,
  async run(session, given) {
    const { signal } = session.console;
    await forEachOf(given.positional, async (argument) => {
      const { files, path } = await session.open(argument);
      await changed(session, path, files.createDirectory(path, { isRecursive: true, signal }));
      await sayNames(session.console, `Successfully created directory ${path}`);
    });
    return EXIT_OK;
  },
};

const touch: Command = {
  usage: "<path>",
  summary: "Creates a 0 byte file.",
  makesFiles: true,
  flags: [],
  argumentsMin: 1,
  argumentsMax: 1,
  async run(session, given) {
    const { files, path } = await session.open(given.positional[0] ?? "");
    await files.writeFile(path, "", { signal: session.console.signal });
    await sayNames(session.console, `${path} has been created`);
    return EXIT_OK;
  },
};

const mv: Command = {
  usage: "<src> <dst>",
  summary: "Renames a file or directory.",
  flags: [],
  manual: {
    description: ["Paths in different clusters are refused: copy with fs cp -R, which takes both."],
  },
  argumentsMin: 2,
  argumentsMax: 2,
  async run(session, given) {
    const [from = "", to = ""] = given.positional;
    const source = await session.open(from);
    const target = await session.open(to);
    const { signal } = session.console;
    if (!(await isSameCluster(source.files, target.files, { signal })))
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `Cannot rename ${visible(from)} to ${visible(to)}: they are in different clusters`,
        "Copy it with fs cp -R, and remove the original when the copy is complete",
      );
    await changed(session, source.path, source.files.rename(source.path, target.path, { signal }));
    await sayNames(session.console, `Renamed ${source.path} to ${target.path}`);
    return EXIT_OK;
  },
};

const rm: Command = {
  usage: "[-R/-r/--recursive] [-U] [--alluxioOnly] [-m/--deleteMountPoint] <path>",
  summary: "Removes the specified file.",
  flags: [
    RECURSIVE,
    {
      names: ["U", "skip-ufs-check"],
      help: "skip the checks for unlisted files, pending writes and S3 metadata",
    },
    {
      names: ["alluxioOnly", "alluxio-only"],
      help: "leave the under store as it is. With -U also for a file that waits to replace one there",
    },
    {
      names: ["m", "deleteMountPoint", "delete-mount-point"],
      help: "unmount what is mounted there or below; those stores stay",
    },
    {
      names: ["s", "syncParentNextTime"],
      value: "true|false",
      help: "look at the parent's under store again next time",
    },
  ],
  argumentsMin: 1,
  argumentsMax: ANY,
  async run(session, given) {
    // Without its value, -s would take a path for it, or a mistyped option such as -alluxioonly.
    if (given.values("s").some((value) => value.startsWith("-") || value.includes("/")))
      throw new UsageError("Missing argument for option: s");
    const isAlluxioOnly = given.has("alluxioOnly");
    await forEachOf(await expandToRemove(session, given.positional), async (target) => {
      const status = await statusOf(target);
      if (status.isDirectory && !given.has("R"))
        throw new RockpoolError(
          "FAILED_PRECONDITION",
          `${visible(target.path)} is a directory, to remove it, please use "rm -R/-r/--recursive <path>"`,
        );
      const removal = target.files.delete(target.path, {
        isRecursive: given.has("R"),
        isAlluxioOnly,
        isUnchecked: given.has("U"),
        unmounts: given.has("m"),
        signal: session.console.signal,
      });
      await changed(session, target.path, removal);
      const where = isAlluxioOnly ? " only from Alluxio space" : "";
      await sayNames(session.console, `${target.path} has been removed${where}`);
    });
    return EXIT_OK;
  },
};

async function change(
  session: Session,
  target: Target,
  attributes: Attributes,
  isRecursive: boolean,
): Promise<void> {
  const { signal } = session.console;
  await target.files.setAttribute(target.path, attributes, { isRecursive, signal });
}

/**
 * Changes modes relative to the old ones, one file after the other.
 * @returns the new mode of the target itself
 */
async function changeModes(
  { console: { signal } }: Session,
  { files, path }: Target,
  change: ModeChange,
  isRecursive: boolean,
): Promise<number> {
  const changeOne = async (status: FileStatus) => {
    const { mode, entries } = permissionsAfter(status, change);
    if (entries !== null)
      await files.setAcl(status.path, { action: "MODIFY", entries }, { signal });
    else if (mode !== status.mode) await files.setAttribute(status.path, { mode }, { signal });
    return mode;
  };
  const status = await statusOf({ files, path });
  const omissions = new Omissions();
  if (isRecursive && status.isDirectory)
    for await (const one of omissions.of(files.listStatus(path, { isRecursive, signal })))
      await changeOne(one).catch((error: unknown) => {
        // It may have been removed since it was listed.
        if (!isRockpoolError(error, "NOT_FOUND")) throw error;
      });
  const mode = await changeOne(status);
  omissions.requireNone();
  return mode;
}

const chmod: Command = {
  usage: "[-R/--recursive] <mode> <path>",
  summary: "Changes the permission of a file or directory specified by args.",
  flags: [RECURSIVE],
  argumentsMin: 2,
  argumentsMax: 2,
  async run(session, given) {
    const [text = "", argument] = given.positional;
    const wanted = parseMode(text);
    const isRecursive = given.has("R");
    return eachPath(session, argument, async (target) => {
      if (wanted.mode !== null) await change(session, target, { mode: wanted.mode }, isRecursive);
      const mode = wanted.mode ?? (await changeModes(session, target, wanted, isRecursive));
      const done = `Changed permission of ${target.path} to ${mode.toString(8)}`;
      await sayNames(session.console, done);
    });
  },
};

const chown: Command = {
  usage: "[-R/--recursive] <owner>[:<group>] <path>",
  summary: "Changes the owner of a file or directory specified by args.",
  flags: [RECURSIVE],
  argumentsMin: 2,
  argumentsMax: 2,
  async run(session, given) {
    const [text = "", argument] = given.positional;
    const match = /^([\w.@$-]+)(?::([\w.@$-]+))?$/.exec(text);
    if (match === null)
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `Invalid owner ${visible(text)}`,
        "Write owner or owner:group",
      );
    const [, owner = "", group] = match;
    return eachPath(session, argument, async (target) => {
      const attributes = group === undefined ? { owner } : { owner, group };
      await change(session, target, attributes, given.has("R"));
      const what = group === undefined ? "owner" : "owner:group";
      const who = group === undefined ? owner : `${owner}:${group}`;
      await sayNames(session.console, `Changed ${what} of ${target.path} to ${who}.`);
    });
  },
};

const chgrp: Command = {
  usage: "[-R/--recursive] <group> <path>",
  summary: "Changes the group of a file or directory specified by args.",
  flags: [RECURSIVE],
  argumentsMin: 2,
  argumentsMax: 2,
  async run(session, given) {
    const [group = "", argument] = given.positional;
    return eachPath(session, argument, async (target) => {
      await change(session, target, { group }, given.has("R"));
      await sayNames(session.console, `Changed group of ${target.path} to ${group}`);
    });
  },
};

function pinning(isPinned: boolean): Command {
  return {
    usage: isPinned ? "<path> media1 media2 media3 ..." : "<path>",
    summary: isPinned
      ? "Pins the given file or directory: its blocks are not evicted, and stay on the given media."
      : "Unpins the given file or folder: its blocks may be evicted.",
    flags: [],
    argumentsMin: 1,
    argumentsMax: isPinned ? ANY : 1,
    async run(session, given) {
      return eachPath(session, given.positional[0], async (target) => {
        const pinnedMedia = given.positional.slice(1);
        await change(session, target, { isPinned, pinnedMedia }, true);
        const verb = isPinned ? "pinned" : "unpinned";
        await sayNames(session.console, `File '${target.path}' was successfully ${verb}.`);
      });
    },
  };
}

function ttlActionOf(text: string | undefined): TtlAction {
  const action = (text ?? "delete").toLowerCase();
  if (action === "free") return "FREE";
  if (action === "delete") return "DELETE";
  if (action === "delete_alluxio") return "DELETE_ALLUXIO";
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `TTL action should be delete, free OR delete_alluxio, not ${text}`,
  );
}

/** A TTL counts from a file's creation, so the default action would delete older ones at once. */
async function requireYounger(session: Session, target: Target, ttlMs: number): Promise<void> {
  const { files, path } = target;
  const { signal } = session.console;
  const check = (status: FileStatus) => {
    if (status.createdMs + ttlMs > Date.now()) return;
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `${visible(status.path)} is older than this TTL, and would be deleted from its under store at once`,
      "Give --action delete if you want that, or --action free to drop only the cached bytes",
    );
  };
  const top = await files.getStatus(path, { signal });
  check(top);
  if (!top.isDirectory) return;
  for await (const status of files.listStatus(path, { isRecursive: true, signal })) check(status);
}

const setTtl: Command = {
  usage: "[--action delete|free|delete_alluxio] <path> <time to live>",
  summary: "Sets a new TTL value for the file at path.",
  flags: [
    {
      names: ["action"],
      value: "delete|free|delete_alluxio",
      help: "action when the TTL ends (default: delete, unless that would be at once)",
    },
  ],
  argumentsMin: 2,
  argumentsMax: 2,
  async run(session, given) {
    const [argument = "", time = ""] = given.positional;
    const ttlMs = parseDurationMs(time);
    if (ttlMs === null || ttlMs < 0)
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        `TTL "${time}" is not a duration`,
        "Write it like 500ms, 10s, 5min or 1h",
      );
    const ttlAction = ttlActionOf(given.value("action"));
    if (given.values("action").some((text) => ttlActionOf(text) !== ttlAction))
      throw new UsageError("Give one --action");
    const targets = await expandToRemove(session, [argument]);
    if (!given.has("action"))
      for (const target of targets) await requireYounger(session, target, ttlMs);
    await forEachOf(targets, async (target) => {
      await change(session, target, { ttlMs, ttlAction }, true);
      await sayNames(
        session.console,
        `TTL of path '${target.path}' was successfully set to ${ttlMs} milliseconds, with expiry action set to ${ttlAction}`,
      );
    });
    return EXIT_OK;
  },
};

const unsetTtl: Command = {
  usage: "<path>",
  summary: "Unsets the TTL value for the given path.",
  flags: [],
  argumentsMin: 1,
  argumentsMax: 1,
  async run(session, given) {
    return eachPath(session, given.positional[0], async (target) => {
      await change(session, target, { ttlMs: -1 }, true);
      await sayNames(session.console, `TTL of file '${target.path}' was successfully removed.`);
    });
  },
};

function replicationOf(given: ParsedArguments): Attributes {
  const min = given.value("min");
  const max = given.value("max");
  if (min === undefined && max === undefined)
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      "At least one option of '--max' or '--min' must be specified",
    );
  const attributes = {
    ...(max === undefined ? {} : { replicationMax: max === "-1" ? -1 : countOf(max, "--max") }),
    ...(min === undefined ? {} : { replicationMin: countOf(min, "--min") }),
  };
  const { replicationMax: most = -1, replicationMin: least = 0 } = attributes;
  if (most >= 0 && least > most)
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      "Invalid values for '--max' and '--min' options",
      `--min is ${least}, which must not be more than --max, ${most}`,
    );
  return attributes;
}

const setReplication: Command = {
  usage: "[-R] [--max <num> | --min <num>] <path>",
  summary: "Sets the minimum/maximum number of replicas for the file or directory at given path.",
  flags: [
    RECURSIVE,
    { names: ["max"], value: "num", help: "most copies; -1 for any number" },
    { names: ["min"], value: "num", help: "fewest copies" },
  ],
  argumentsMin: 1,
  argumentsMax: 1,
  async run(session, given) {
    const attributes = replicationOf(given);
    return eachPath(session, given.positional[0], async (target) => {
      await change(session, target, attributes, given.has("R"));
      const { console } = session;
      await sayNames(console, `Changed the replication level of ${target.path}`);
      const { replicationMax, replicationMin } = attributes;
      if (replicationMax !== undefined)
        await say(console, `replicationMax was set to ${replicationMax}`);
      if (replicationMin !== undefined)
        await say(console, `replicationMin was set to ${replicationMin}`);
    });
  },
};

export const COMMANDS: CommandTable = {
  mkdir,
  touch,
  mv,
  rm,
  chmod,
  chown,
  chgrp,
  pin: pinning(true),
  unpin: pinning(false),
  setTtl,
  unsetTtl,
  setReplication,
  persist,
};
