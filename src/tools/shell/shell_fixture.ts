/**
 * For tests of commands: runs them, and lists all, with functions that must not be called.
 * @module
 */
import assert from "node:assert/strict";
import { commandGroups, runCli, type ShellParts } from "./cli.ts";
import type { Found } from "./command_groups.ts";
import type { Console } from "./core/console.ts";

const never = () => Promise.reject(new Error("a wrong command line must not come this far"));
export const PARTS: ShellParts = {
  version: "1.2.3",
  runLocal: never,
  journalTools: async () => ({
    verify: never,
    read: never,
    repair: never,
  }),
  storeTests: async () => ({ checks: never, measure: never }),
  local: never,
  askZooKeeper: never,
  cliScript: "/nowhere/dist/cli.cjs",
  processes: {
    mainScript: "/nowhere/dist/main.js",
    formatMaster: never,
    lookAtJournal: never,
    formatWorker: never,
  },
};

/** Every command of every group, except those of `local`. */
export async function allCommands(): Promise<readonly Found[]> {
  const found: Found[] = [];
  for (const [group, sections] of Object.entries(commandGroups(PARTS)))
    for (const [names, load] of sections) {
      const table = await load();
      for (const name of names) {
        const command = table[name];
        assert.ok(command !== undefined, `${group} ${name} is in its table`);
        found.push({ group, name, command });
      }
    }
  return found;
}

/** Runs a command line. @returns the exit code, and what it wrote: errors, and all else */
export async function run(
  ...words: readonly string[]
): Promise<{ readonly exit: number; readonly said: string; readonly printed: string }> {
  let [said, printed] = ["", ""];
  const console: Console = {
    out: async (text) => {
      printed += text;
    },
    err: (text) => {
      said += text;
    },
    ...{ isTerminal: false, ask: null, env: {}, cwd: "/nowhere", home: "/nowhere" },
    signal: new AbortController().signal,
  };
  const exit = await runCli(words, console, PARTS);
  return { exit, said, printed };
}
