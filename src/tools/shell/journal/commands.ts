/**
 * `journal read`, `journal verify` and `journal repair`: work on the journal of this host's master,
 * or on a shared one, without a running master.
 * @module
 */
import { closeSync, mkdirSync, openSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { setImmediate as turn } from "node:timers/promises";
import type { Configuration } from "../../../base/conf/configuration.ts";
import type { FlagSpec } from "../core/arguments.ts";
import { UsageError } from "../core/arguments.ts";
import { type CommandTable, countOf } from "../core/command.ts";
import { EXIT_FAILED, EXIT_OK, say } from "../core/console.ts";
import { writeWhole } from "../core/file_output.ts";
import type { Session } from "../core/session.ts";

export type VerifyOutcome = { readonly lines: readonly string[]; readonly isDamaged: boolean };

export type ReadEntry = {
  readonly index: number;
  readonly term: number;
  readonly kind: string;
  readonly text: string;
};

export type Reading = {
  readonly type: "EMBEDDED" | "UFS";
  readonly entries: Iterable<ReadEntry> | AsyncIterable<ReadEntry>;
};

export type RepairOutcome =
  /** The new end of the log, and the files with the damaged data. */
  | {
      readonly kind: "repaired";
      readonly lastIndex: number;
      readonly keptFiles: readonly string[];
    }
  /** No entry was removed; the lines tell an administrator what to do. */
  | { readonly kind: "advice"; readonly lines: readonly string[] };

/** Functions that the main program provides. A folder of null is the configured one. */
export type JournalToolParts = {
  readonly verify: (
    configuration: Configuration,
    folder: string | null,
    isDeep: boolean,
  ) => Promise<VerifyOutcome>;
  readonly read: (
    configuration: Configuration,
    folder: string | null,
    /** Null: the first useful entry. */
    from: number | null,
    onNote: (text: string) => void,
  ) => Promise<Reading>;
  readonly repair: (
    configuration: Configuration,
    folder: string | null,
    acceptLossAfter: number,
  ) => Promise<RepairOutcome>;
};

/** Said whenever entries are given up. */
export const OLD_TIMES_WARNING =
  "Later entries may have removed or extended TTLs, so old ones delete nothing until `bin/rockpool fsadmin resume`: see docs/runbook/recovery.md";

const INPUT: FlagSpec = {
  names: ["input-dir", "inputDir"],
  value: "place",
  help: "the journal's folder, or URI on its store (the configured one)",
};
const IS_URI = /^[a-z][a-z0-9+.-]*:\//i;
const LINE = "-".repeat(80);
const WRITE_CHARS = 1024 * 1024;
/** Interval of progress messages for a long journal. */
const TELL_EVERY_ENTRIES = 100_000;

function folderOf(session: Session, given: string | undefined): string | null {
  if (given === undefined) return null;
  return IS_URI.test(given) ? given : resolve(session.console.cwd, given);
}

type Dump = {
  readonly entries: Reading["entries"];
  readonly end: number;
  readonly file: string;
};

/** @returns the number of entries that were written */
async function dump(session: Session, { entries, end, file }: Dump): Promise<number> {
  const descriptor = openSync(file, "w");
  let count = 0;
  let text = "";
  try {
    for await (const entry of entries) {
      if (entry.index >= end) break;
      if (session.console.signal.aborted) {
        rmSync(file, { force: true });
        throw session.console.signal.reason;
      }
      text += `${LINE}\nsequence_number: ${entry.index}\nterm: ${entry.term}\nkind: ${entry.kind}\n${entry.text}\n`;
      count++;
      if (text.length > WRITE_CHARS) {
        writeWhole(descriptor, text);
        text = "";
        await turn(); // so that an interrupt is noticed before the end
      }
      if (count % TELL_EVERY_ENTRIES === 0) await say(session.console, `${count} entries`);
    }
    writeWhole(descriptor, text);
  } finally {
    closeSync(descriptor);
  }
  return count;
}

export function journalToolCommands(parts: JournalToolParts): CommandTable {
  return {
    read: {
      usage: "[-start <n>] [-end <n>] [-input-dir <place>] [-output-dir <folder>]",
      summary: "Writes the entries of the journal as text, as far as they can be read.",
      flags: [
        {
          names: ["start"],
          value: "n",
          help: "first entry (0; of a shared journal the newest checkpoint's)",
        },
        { names: ["end"], value: "n", help: "entry before which to stop (none)" },
        INPUT,
        {
          names: ["output-dir", "outputDir"],
          value: "folder",
          help: "where to write (./journal_dump-<ms since 1970>)",
        },
        { names: ["master"], value: "name", help: "accepted: there is one journal for all" },
      ],
      argumentsMin: 0,
      argumentsMax: 0,
      async run(session, given) {
        const startText = given.value("start");
        const start = startText === undefined ? null : countOf(startText, "-start");
        const endText = given.value("end");
        const end = endText === undefined ? Number.POSITIVE_INFINITY : countOf(endText, "-end");
        const output = given.value("output-dir") ?? `journal_dump-${Date.now()}`;
        const folder = resolve(session.console.cwd, output);
        const { configuration } = session.loadFor("master");
        const notes: string[] = [];
        const { type, entries } = await parts.read(
          configuration,
          folderOf(session, given.value("input-dir")),
          start === null ? null : Math.max(1, start),
          (text) => notes.push(text),
        );
        await say(session.console, `Dumping journal of type ${type} to ${folder}`);
        mkdirSync(folder, { recursive: true });
        const count = await dump(session, { entries, end, file: join(folder, "edits.txt") });
        for (const note of notes) await say(session.console, note);
        await say(session.console, `Wrote ${count} entries to ${join(folder, "edits.txt")}`);
        return EXIT_OK;
      },
    },
    verify: {
      usage: "[--deep] [-input-dir <place>]",
      summary:
        "Checks every byte of the journal (this host's, or the one that masters share) and says what is wrong: 0 when nothing is damaged, 255 when something is. Changes nothing.",
      flags: [{ names: ["deep"], help: "checkpoints too" }, INPUT],
      argumentsMin: 0,
      argumentsMax: 0,
      async run(session, given) {
        const { configuration } = session.loadFor("master");
        const folder = folderOf(session, given.value("input-dir"));
        const { lines, isDamaged } = await parts.verify(configuration, folder, given.has("deep"));
        for (const line of lines) await say(session.console, line);
        await say(session.console, isDamaged ? "The journal is damaged." : "The journal is sound.");
        return isDamaged ? EXIT_FAILED : EXIT_OK;
      },
    },
    repair: {
      usage: "--accept-loss-after <n> [-input-dir <place>]",
      summary:
        "Permanently deletes all entries after the given one, for a journal with damaged entries that no other master has. The damaged files are kept under another name. For a shared journal, it prints instructions.",
      flags: [
        { names: ["accept-loss-after"], value: "n", help: "the last entry that is kept" },
        INPUT,
      ],
      argumentsMin: 0,
      argumentsMax: 0,
      async run(session, given) {
        const text = given.value("accept-loss-after");
        if (text === undefined) throw new UsageError("Missing required option: accept-loss-after");
        const { configuration } = session.loadFor("master");
        const outcome = await parts.repair(
          configuration,
          folderOf(session, given.value("input-dir")),
          countOf(text, "--accept-loss-after"),
        );
        if (outcome.kind === "advice") {
          for (const line of outcome.lines) await say(session.console, line);
          return EXIT_FAILED;
        }
        for (const file of outcome.keptFiles)
          await say(session.console, `The damaged bytes are in ${file}`);
        await say(
          session.console,
          `The journal ends with entry ${outcome.lastIndex} now. Start the master.`,
        );
        await say(session.console, OLD_TIMES_WARNING);
        return EXIT_OK;
      },
    },
  };
}
