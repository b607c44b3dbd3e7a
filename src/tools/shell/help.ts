/**
 * `help`: lists of commands, and manual pages. Loaded only for help, or after an unknown command.
 * @module
 */
import { visible } from "../../base/common/visible.ts";
import {
  canonicalWords,
  type Found,
  find,
  type Groups,
  groupMeantBy,
  INNER_GROUPS,
  OLD_WORDS,
  pick,
  plain,
  suggestions,
} from "./command_groups.ts";
import { type Command, notSupported } from "./core/command.ts";
import { type Console, EXIT_FAILED, EXIT_OK, say } from "./core/console.ts";
import { helpText, manualPage } from "./core/manual.ts";
import { MANUALS } from "./core/manual_texts.ts";
import { didYouMean } from "./core/suggest.ts";
import { notHere } from "./unsupported_commands.ts";

/** First words that are not groups and have their own help. */
const ALONE: Readonly<Record<string, string>> = {
  local: "A whole cluster on this machine. See: rockpool local help",
  up: "The same as local run: a whole cluster on this machine, until Ctrl-C. See: rockpool local help",
  master: "Runs a master in the foreground, with the configuration of this host.",
  worker: "Runs a worker in the foreground, with the configuration of this host.",
  proxy: "Runs the S3 API in the foreground, with the configuration of this host.",
  completion:
    "Prints a script that completes commands, options and paths. See: rockpool completion",
};

export const USAGE = `Usage: rockpool COMMAND [-Dkey=value ...] [arguments]

  fs COMMAND         files and directories: ls, mkdir, cat, cp, copyFromLocal, copyToLocal, mv, rm, …
  info COMMAND       the cluster: report, nodes, cache, doctor, collect, version
  top                who uses the cache, and what they wait for
  fsadmin COMMAND    the administrator's commands of Alluxio 2.9
  conf COMMAND       properties and where they were set
  client COMMAND     Spark, Hadoop and other Java clients: setup, settings, relay
  journal COMMAND    the journal: quorum info|elect|remove|add, checkpoint, backup, read, verify, repair
  cache COMMAND      what the workers keep: free, format
  migrate COMMAND    from Alluxio: check, run
  init COMMAND       before the first start: format, copy-dir, validate
  process COMMAND    start and stop masters and workers, here and on other hosts
  local COMMAND      a whole cluster on this machine: run, start, stop, status
  exec COMMAND       tests that run against the cluster
  bench COMMAND      short measurements of the cluster, as JSON
  s3 COMMAND         access keys of the S3 API: key
  login, logout      where users must prove who they are
  token COMMAND      tokens for logins: add, list, remove
  mount, unmount     a directory of the cluster as a folder of this host
  fuse COMMAND       running mounts: stat, profile, restart
  master, worker     runs a daemon in the foreground
  proxy              runs the S3 API in the foreground
  completion SHELL   a script for bash or zsh that completes commands, options and paths
  help [COMMAND]     more about a command`;

async function groupUsage(groups: Groups, group: string): Promise<string> {
  const lines = [`Usage: rockpool ${group} COMMAND [-Dkey=value ...] [arguments]`];
  for (const [names, load] of groups[group] ?? []) {
    const table = await load();
    for (const name of [...names].sort())
      lines.push(`       [${`${name} ${pick(table, name).usage}`.trimEnd()}]`);
  }
  for (const [outer, inner] of INNER_GROUPS)
    if (outer === group) lines.push(`       [${inner} COMMAND]`);
  return lines.join("\n");
}

/** Other names of a command. */
function spellings(found: Found): string[] {
  const old = Object.entries(OLD_WORDS)
    // Old words that also stand for options have their own usage.
    .filter(([, { length }]) => length === 2)
    .filter(([, [group, name = ""]]) => group === found.group && plain(name) === plain(found.name))
    .map(([word]) => word);
  const outer = (group: string): string[] =>
    INNER_GROUPS.filter(([, inner]) => inner === group).flatMap(([name]) => [
      `${name} ${group}`,
      ...outer(name).map((above) => `${above} ${group}`),
    ]);
  return [...outer(found.group).map((group) => `${group} ${found.name}`), ...old];
}

/** The manual page of a command. */
export function pageOf(found: Found): string {
  const name = `${found.group} ${found.name}`;
  const manual = { ...MANUALS[name], ...found.command.manual };
  return manualPage({ name, spec: found.command, manual, alsoCalled: spellings(found) });
}

/** Reports an unknown command in one line; without a command, lists the available ones. */
async function unknown(
  console: Console,
  word: string,
  meant: readonly string[],
  { usage, helpWords }: { readonly usage: () => Promise<string>; readonly helpWords: string },
): Promise<number> {
  const hint = didYouMean(meant.map((one) => `rockpool ${one}`)) || `Say: rockpool ${helpWords}`;
  const text = word === "" ? await usage() : `${visible(word)} is an unknown command. ${hint}`;
  console.err(`${text}\n`);
  return EXIT_FAILED;
}

/**
 * Handles a command line whose first word is no group.
 * @throws RockpoolError for commands of Alluxio that this version does not have
 */
export async function unknownGroup(
  console: Console,
  groups: Groups,
  word: string,
): Promise<number> {
  const missing = notHere("", word);
  if (missing !== null) throw notSupported(missing);
  const meant = groupMeantBy(groups, word, Object.keys(ALONE));
  return unknown(console, word, meant, { usage: async () => USAGE, helpWords: "help" });
}

/**
 * Handles an unknown command of a group.
 * @throws RockpoolError as above
 */
export async function unknownCommand(
  console: Console,
  groups: Groups,
  [group, word]: readonly [string, string],
): Promise<number> {
  const missing = notHere(group, word);
  if (missing !== null) throw notSupported(missing);
  return unknown(console, word, suggestions(groups, group, word), {
    usage: () => groupUsage(groups, group),
    helpWords: `help ${group}`,
  });
}

/** `help …`: `help`, `help fs`, `help fs ls`, and also `help ls`. */
export async function help(
  console: Console,
  groups: Groups,
  words: readonly string[],
): Promise<number> {
  const [group = "", word] = canonicalWords(words);
  const print = async (text: string) => {
    await say(console, text);
    return EXIT_OK;
  };
  if (group === "") return print(USAGE);
  const alone = ALONE[group];
  if (alone !== undefined) return print(alone);
  if (groups[group] === undefined) {
    for (const other of Object.keys(groups)) {
      const found = await find(groups, other, group);
      if (found !== null) return print(pageOf(found));
    }
    return unknownGroup(console, groups, group);
  }
  if (word === undefined) return print(await groupUsage(groups, group));
  const found = await find(groups, group, word);
  if (found === null) return unknownCommand(console, groups, [group, word]);
  return print(pageOf(found));
}

/** `fs help ls`: the short text that Alluxio prints. */
export async function groupHelp(
  console: Console,
  groups: Groups,
  [group = "", ...words]: readonly string[],
): Promise<number> {
  const [word] = words;
  if (word === undefined) return help(console, groups, [group]);
  const [inner = "", name] = canonicalWords([group, ...words]);
  if (inner !== group) return help(console, groups, name === undefined ? [inner] : [inner, name]);
  const found = await find(groups, group, word);
  if (found === null) return unknownCommand(console, groups, [group, word]);
  await say(console, helpText(found.name, found.command));
  return EXIT_OK;
}

/** The text of a usage error: the problem, and the correct usage. */
export function usageText(
  found: Pick<Found, "name"> & { readonly command: Command },
  why: string,
): string {
  const usage = `${found.name} ${found.command.usage}`.trimEnd();
  return `${why}\nUsage: ${usage}\n${found.command.summary}`;
}
