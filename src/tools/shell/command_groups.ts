/**
 * Groups of commands: finds commands by name without loading other modules, lists them, and
 * suggests similar names.
 * @module
 */
import type { Command, CommandTable } from "./core/command.ts";
import { nearest } from "./core/suggest.ts";

export type Loader = () => Promise<CommandTable>;
/** Names of commands, and the function that loads their module. */
export type Sections = readonly (readonly [names: readonly string[], load: Loader])[];
export type Groups = Readonly<Record<string, Sections>>;

export type Found = {
  readonly group: string;
  readonly name: string;
  readonly command: Command;
};

/** Short names of commands: those of 2.9 that belong to a group in 3.x, and some others. */
export const OLD_WORDS: Readonly<Record<string, readonly string[]>> = {
  version: ["info", "version"],
  getConf: ["conf", "get"],
  logLevel: ["conf", "log"],
  validateConf: ["init", "validate", "--type", "conf"],
  validateEnv: ["init", "validate", "--type", "env"],
  collectInfo: ["info", "collect"],
  runTests: ["exec", "basicIOTest"],
  runTest: ["exec", "basicIOTest"],
  runUfsTests: ["exec", "ufsTest"],
  runUfsIOTest: ["exec", "ufsIOTest"],
  runJournalCrashTest: ["exec", "journalCrashTest"],
  runClass: ["exec", "class"],
  clearCache: ["init", "clear-os-cache"],
  format: ["init", "format"],
  formatJournal: ["journal", "format"],
  formatMasters: ["init", "format", "--skip-worker"],
  formatWorker: ["cache", "format"],
  formatWorkers: ["init", "format", "--skip-master"],
  copyDir: ["init", "copyDir"],
  "alluxio-start.sh": ["process", "start"],
  "alluxio-stop.sh": ["process", "stop"],
  "alluxio-monitor.sh": ["process", "monitor"],
  readJournal: ["journal", "read"],
  mount: ["fuse", "mount"],
  unmount: ["fuse", "unmount"],
  umount: ["fuse", "unmount"],
  top: ["info", "top"],
  login: ["token", "login"],
  logout: ["token", "logout"],
};

/**
 * Groups within groups: `fsadmin journal …` is `journal …`, and `journal quorum …` is `quorum …`.
 */
export const INNER_GROUPS: readonly (readonly [outer: string, inner: string])[] = [
  ["fsadmin", "journal"],
  ["journal", "quorum"],
  ["fsadmin", "metrics"],
];

export function regroup(words: readonly string[]): readonly string[] {
  let found = words;
  for (const [outer, inner] of INNER_GROUPS) {
    if (found[0] !== outer) continue;
    const at = found.findIndex((word, place) => place > 0 && !word.startsWith("-D"));
    if (found[at] === inner) found = [inner, ...found.slice(1, at), ...found.slice(at + 1)];
  }
  return found;
}

/** Replaces an old command by its current words, and resolves inner groups. */
export function canonicalWords(words: readonly string[]): readonly string[] {
  const [first = "", ...rest] = words;
  return regroup([...(OLD_WORDS[first] ?? [first]), ...rest]);
}

export function pick(table: CommandTable, name: string): Command {
  const command = table[name];
  if (command === undefined) throw new Error(`No command ${name}`);
  return command;
}

/**
 * Normalizes a name: `copy-from-local`, `copyfromlocal` and `copyFromLocal` are the same command.
 */
export function plain(name: string): string {
  return name.replaceAll("-", "").toLowerCase();
}

export async function find(groups: Groups, group: string, word: string): Promise<Found | null> {
  for (const [names, load] of groups[group] ?? []) {
    const name = names.find((one) => plain(one) === plain(word));
    if (name !== undefined) return { group, name, command: pick(await load(), name) };
  }
  return null;
}

/** Names in a group, including its inner groups. */
export function namesIn(groups: Groups, group: string): readonly string[] {
  const inner = INNER_GROUPS.flatMap(([outer, name]) => (outer === group ? [name] : []));
  return [...(groups[group] ?? []).flatMap(([names]) => names), ...inner];
}

/** Commands with a name similar to an unknown word of a group, as the user would type them. */
export function suggestions(groups: Groups, group: string, word: string): readonly string[] {
  const here = nearest(word, namesIn(groups, group)).map((name) => `${group} ${name}`);
  if (here.length > 0) return here;
  const elsewhere = Object.keys(groups)
    .filter((other) => namesIn(groups, other).some((name) => plain(name) === plain(word)))
    .map((other) => `${other} ${word}`);
  return elsewhere.slice(0, 3);
}

/** Commands similar to an unknown first word. */
export function groupMeantBy(
  groups: Groups,
  word: string,
  more: readonly string[],
): readonly string[] {
  const first = nearest(word, [...Object.keys(groups), ...Object.keys(OLD_WORDS), ...more]);
  return first.length > 0 ? first : suggestions(groups, "", word);
}
