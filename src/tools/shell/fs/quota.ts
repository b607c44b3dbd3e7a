/**
 * `fs quota`: limits for the bytes, files and directories of folders and users, and shares of the
 * cache.
 * @module
 */

import { parsePath } from "../../../base/common/path.ts";
import { formatSize, parseSizeBytes } from "../../../base/common/units.ts";
import { visibleInRow } from "../../../base/common/visible.ts";
import type { KnownQuotas, QuotaTarget } from "../../../client/admin/quotas.ts";
import { type ParsedArguments, UsageError } from "../core/arguments.ts";
import type { Command, CommandTable } from "../core/command.ts";
import { EXIT_OK, say } from "../core/console.ts";
import { FORMAT, print } from "../core/output.ts";
import type { Session } from "../core/session.ts";
import { aligned } from "../core/table.ts";

type Facts = KnownQuotas["quotas"][number];

/** @returns null for "none"; undefined when the option is missing */
function limitOf(
  given: ParsedArguments,
  name: "bytes" | "files" | "cache",
  parse: (text: string) => number | null,
): number | null | undefined {
  const text = given.value(name);
  if (text === undefined || text === "none") return text === undefined ? undefined : null;
  const limit = parse(text);
  if (limit !== null && limit >= 0) return limit;
  throw new UsageError(
    `--${name} takes ${name === "files" ? "a whole number" : "a size such as 10GB"} or none, not ${text}`,
  );
}

function parseCount(text: string): number | null {
  return /^\d{1,15}$/.test(text) ? Number(text) : null;
}

async function targetOf(
  session: Session,
  given: ParsedArguments,
): Promise<{
  readonly files: Awaited<ReturnType<Session["files"]>>;
  readonly target: QuotaTarget;
  readonly name: string;
}> {
  const [action = "", argument] = given.positional;
  const user = given.value("user");
  if ((argument === undefined) === (user === undefined))
    throw new UsageError(`quota ${action} needs either a path or --user`);
  if (user !== undefined) return { files: await session.files(), target: { user }, name: user };
  const { files, path } = await session.open(argument ?? "");
  return { files, target: { path: parsePath(path) }, name: path };
}

async function set(session: Session, given: ParsedArguments): Promise<void> {
  const bytesMax = limitOf(given, "bytes", parseSizeBytes);
  const filesMax = limitOf(given, "files", parseCount);
  const cacheBytes = limitOf(given, "cache", parseSizeBytes);
  if (bytesMax === undefined && filesMax === undefined && cacheBytes === undefined)
    throw new UsageError("quota set needs --bytes, --files or --cache");
  const { files, target } = await targetOf(session, given);
  const limits = {
    ...(bytesMax === undefined ? {} : { bytesMax }),
    ...(filesMax === undefined ? {} : { filesMax }),
    ...(cacheBytes === undefined ? {} : { cacheBytes }),
  };
  await files.quotas.set(target, limits, { signal: session.console.signal });
  const { quotas, isCounted } = await files.quotas.all({ signal: session.console.signal });
  const own = quotas.filter((one) =>
    "path" in target ? one.path === target.path : one.user === target.user,
  );
  await say(session.console, textOf({ quotas: own, isCounted }).join("\n"));
}

async function clear(session: Session, given: ParsedArguments): Promise<void> {
  const { files, target, name } = await targetOf(session, given);
  const options = { signal: session.console.signal };
  await files.quotas.set(target, { bytesMax: null, filesMax: null, cacheBytes: null }, options);
  await say(session.console, `${visibleInRow(name)} has no quota`);
}

function textOf({ quotas, isCounted }: KnownQuotas): readonly string[] {
  if (quotas.length === 0) return ["No quota applies"];
  const hasShares = quotas.some(({ cacheBytes }) => cacheBytes !== undefined);
  const sizeOf = (bytes: number | undefined) => (bytes === undefined ? "-" : formatSize(bytes));
  const rows = quotas.map((one) => [
    formatSize(one.bytes),
    sizeOf(one.bytesMax),
    `${one.files + one.directories}`,
    one.filesMax === undefined ? "-" : `${one.filesMax}`,
    ...(hasShares ? [sizeOf(one.cachedBytes), sizeOf(one.cacheBytes)] : []),
    visibleInRow(one.path ?? `user ${one.user}`),
  ]);
  const heads = [
    "Bytes",
    "Limit",
    "Files",
    "Limit",
    ...(hasShares ? ["Cached", "Share"] : []),
    "Of",
  ];
  const lines = aligned([heads, ...rows], (column) => column === heads.length - 1);
  return isCounted
    ? lines
    : [...lines, "The masters still count what is there: these numbers will grow"];
}

function jsonOf({ quotas, isCounted }: KnownQuotas) {
  const one = ({
    path,
    user,
    bytesMax,
    filesMax,
    bytes,
    files,
    directories,
    cacheBytes,
    cachedBytes,
  }: Facts) => ({
    ...(path === undefined ? {} : { path }),
    ...(user === undefined ? {} : { user }),
    ...(bytesMax === undefined ? {} : { bytesMax }),
    ...(filesMax === undefined ? {} : { filesMax }),
    ...(cacheBytes === undefined ? {} : { cacheBytes, cachedBytes: cachedBytes ?? 0 }),
    ...{ bytes, files, directories, isCounted },
  });
  return quotas.map(one);
}

async function show(session: Session, given: ParsedArguments): Promise<void> {
  const [, argument] = given.positional;
  const options = { signal: session.console.signal };
  const user = given.value("user");
  if (argument !== undefined && user !== undefined)
    throw new UsageError("quota show takes a path or --user, not both");
  let known: KnownQuotas;
  if (argument === undefined) known = await (await session.files()).quotas.all(options);
  else {
    const { files, path } = await session.open(argument);
    await files.getStatus(path, options);
    known = await files.quotas.at(path, options);
  }
  const quotas = known.quotas.filter((one) => user === undefined || one.user === user);
  const shown = { ...known, quotas };
  await print(
    session,
    given,
    () => textOf(shown),
    () => jsonOf(shown),
  );
}

const quota: Command = {
  usage:
    "set <path>|--user NAME [--bytes 10GB|none] [--files N|none] [--cache 2TB|none] | show [<path>|--user NAME] | clear <path>|--user NAME",
  summary:
    "Limits the bytes, and the files and directories, below a folder or of a user, and gives a folder a share of the cache.",
  flags: [
    { names: ["user"], value: "NAME", help: "the quota of this user, not of a folder" },
    { names: ["bytes"], value: "SIZE", help: "the limit for the lengths of all files (set)" },
    { names: ["files"], value: "N", help: "the limit for files and directories together (set)" },
    { names: ["cache"], value: "SIZE", help: "the folder's share of all workers' caches (set)" },
    FORMAT,
  ],
  manual: {
    description: [
      "Administrators set quotas; all users see those that bind them. Each folder above a file may have one, and its owner. A limit may be lower than what is there: then nothing can be added.",
      "Files count with their length, once for all copies.",
      "Others cannot displace the cached files of a folder up to its share. Beyond it, the folder borrows free space, and is evicted first. Its pins and loads must fit into the share.",
    ],
    examples: [
      ["fs quota set /data --bytes 10TB --files 5000000", "limits what may be below a folder"],
      ["fs quota set /team-a --cache 2TB", "keeps that much of the folder cached"],
      ["fs quota set --user ann --bytes 500GB", "limits what a user may own"],
      ["fs quota set /data --files none", "removes one of the limits"],
      ["fs quota show /data/x", "shows the quotas that bind changes there, and what is used"],
      ["fs quota show --format json", "prints all quotas for programs"],
      ["fs quota clear /data", "removes the limits and the share"],
    ],
    seeAlso: ["fs count", "fs du"],
  },
  argumentsMin: 1,
  argumentsMax: 2,
  async run(session, given) {
    const [action] = given.positional;
    if (action === "set") await set(session, given);
    else if (action === "show") await show(session, given);
    else if (action === "clear") await clear(session, given);
    else throw new UsageError(`quota takes set, show or clear, not "${action}"`);
    return EXIT_OK;
  },
};

export const COMMANDS: CommandTable = { quota };
