/**
 * Inspects and repairs the journal of a stopped master, for the command line.
 *
 * Combines the checks of segments and mark, checkpoints, and rows of the metadata store.
 * @module
 */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { RockpoolError } from "../../../base/common/errors.ts";
import type { Configuration } from "../../../base/conf/configuration.ts";
import { MasterKeys } from "../../../base/conf/master_keys.ts";
import { crc32c } from "../../../base/kernels/fallback.ts";
import { nodeWorld } from "../../../base/world/node_world.ts";
import {
  indexOfName,
  verifyCheckpoint,
} from "../../../consensus/journal/checkpoints/checkpoint_file.ts";
import { nodeFileSystem } from "../../../consensus/journal/log/file_system.ts";
import { type ReadingNote, readJournal } from "../../../consensus/journal/tools/inspect_journal.ts";
import { repairJournal } from "../../../consensus/journal/tools/repair_journal.ts";
import { verifyJournal } from "../../../consensus/journal/tools/verify_journal.ts";
import type { JournalToolParts, ReadEntry, VerifyOutcome } from "./commands.ts";
import { commandsOf, textOf } from "./entry_text.ts";
import { isSharedJournal, readShared, repairShared, verifyShared } from "./shared_journal_tools.ts";

function folderOf(configuration: Configuration, given: string | null): string {
  const folder = given ?? configuration.get(MasterKeys.journalFolder);
  if (statSync(folder, { throwIfNoEntry: false }) !== undefined) return folder;
  throw new RockpoolError(
    "NOT_FOUND",
    `The journal folder ${folder} does not exist`,
    `Set ${MasterKeys.journalFolder.key}, or name another one with --input-dir`,
  );
}

function noteText(note: ReadingNote): string {
  return note.kind === "trimmed"
    ? `The running master has removed entries ${note.firstIndex} to ${note.lastIndex} meanwhile: a checkpoint holds them. It goes on behind them`
    : `What comes after entry ${note.lastIndex} is damaged, in ${note.path}: \`bin/rockpool journal verify\` says what can be done`;
}

async function checkpointLines(folder: string): Promise<VerifyOutcome> {
  const lines: string[] = [];
  let isDamaged = false;
  for (const name of readdirSync(folder).sort()) {
    if (indexOfName(name) === null) continue;
    const path = join(folder, name);
    const file = nodeFileSystem().openSync(path, "read");
    try {
      const { imageBytes, snapshot } = await verifyCheckpoint(file, path, crc32c);
      lines.push(
        `Checkpoint ${path}: sound, ${imageBytes} B, everything through entry ${snapshot.index}`,
      );
    } catch (error) {
      if (!(error instanceof RockpoolError)) throw error;
      isDamaged = true;
      lines.push(`damaged: ${error.message}`, `    ${error.remedy}`.trimEnd());
    } finally {
      file.close();
    }
  }
  return { lines: lines.filter((line) => line.trim() !== ""), isDamaged };
}

async function verify(
  configuration: Configuration,
  given: string | null,
  isDeep: boolean,
): Promise<VerifyOutcome> {
  const folder = folderOf(configuration, given);
  const report = verifyJournal(folder, crc32c);
  const { segmentCount, batchCount, checkedBytes, firstIndex, lastIndex, promised } = report;
  const range =
    lastIndex < firstIndex ? "no entries" : `entries ${firstIndex} to ${lastIndex} can be read`;
  const lines = [
    `Journal ${folder}: ${segmentCount} segments, ${batchCount} batches, ${checkedBytes} B checked; ${range}`,
    ...report.problems.flatMap(({ severity, text, remedy }) => [
      `${severity}: ${text}`,
      `    ${remedy}`,
    ]),
    ...(promised === null
      ? []
      : [
          `Entries through ${promised.index} were acknowledged and are to be fetched from the other masters`,
        ]),
  ];
  const isDamaged = report.problems.some(({ severity }) => severity === "damaged");
  if (!isDeep) return { lines, isDamaged };
  const checkpoints = await checkpointLines(folder);
  return {
    lines: [...lines, ...checkpoints.lines],
    isDamaged: isDamaged || checkpoints.isDamaged,
  };
}

function* read(folder: string, from: number, onNote: (text: string) => void): Generator<ReadEntry> {
  const entries = readJournal(folder, crc32c, { from, onNote: (note) => onNote(noteText(note)) });
  for (const entry of entries)
    for (const each of commandsOf(entry))
      yield { index: each.index, term: each.term, kind: each.kind, text: textOf(each) };
}

export const journalTools: JournalToolParts = {
  verify: (configuration, given, isDeep) =>
    isSharedJournal(configuration, given)
      ? verifyShared(configuration, given, isDeep)
      : verify(configuration, given, isDeep),
  async read(configuration, given, from, onNote) {
    if (isSharedJournal(configuration, given))
      return { type: "UFS", entries: await readShared(configuration, given, from, onNote) };
    const folder = folderOf(configuration, given);
    return { type: "EMBEDDED", entries: read(folder, from ?? 1, onNote) };
  },
  async repair(configuration, given, acceptLossAfter) {
    if (isSharedJournal(configuration, given))
      return repairShared(configuration, given, acceptLossAfter);
    const repaired = await repairJournal({
      folder: folderOf(configuration, given),
      crc32c,
      fileSystem: nodeFileSystem(),
      timers: nodeWorld().timers,
      clock: nodeWorld().clock,
      acceptLossAfter,
    });
    return { kind: "repaired", ...repaired };
  },
};
