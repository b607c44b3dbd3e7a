/**
 * Inspects a shared journal on its store, for the command line. Changes no entry, so masters may
 * run meanwhile.
 *
 * It reports damage, and what an administrator can do about it.
 * @module
 */
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { RockpoolError } from "../../../base/common/errors.ts";
import type { Configuration } from "../../../base/conf/configuration.ts";
import { MasterKeys } from "../../../base/conf/master_keys.ts";
import { hasSharedJournal } from "../../../base/conf/shared_journal.ts";
import { crc32c } from "../../../base/kernels/fallback.ts";
import { ENTRY_KINDS } from "../../../consensus/journal/api/journal_protocol.ts";
import { hex64 } from "../../../consensus/journal/api/member_ids.ts";
import { nodeFileSystem } from "../../../consensus/journal/log/file_system.ts";
import { isFormatted } from "../../../consensus/journal/tools/journal_format.ts";
import type { Entry } from "../../../consensus/raft/messages.ts";
import {
  IDENTITY_NAME,
  noteRewind,
  readIdentity,
  type SharedIdentity,
} from "../../../consensus/ufs_journal/identity.ts";
import { cutBehind } from "../../../consensus/ufs_journal/log_cut.ts";
import { isFence, type LogObject } from "../../../consensus/ufs_journal/log_object.ts";
import { LogWalk } from "../../../consensus/ufs_journal/log_walk.ts";
import { verifyLog } from "../../../consensus/ufs_journal/verify_log.ts";
import { journalStoreOptions, openLogStore } from "../../../ufs/configured/log_stores.ts";
import type { LogStore } from "../../../ufs/log_store.ts";
import {
  OLD_TIMES_WARNING,
  type ReadEntry,
  type RepairOutcome,
  type VerifyOutcome,
} from "./commands.ts";
import { commandsOf, plainText, textOf } from "./entry_text.ts";

const KINDS = Object.fromEntries(Object.entries(ENTRY_KINDS).map(([name, kind]) => [kind, name]));
const NAMES_SHOWN = 10;

type Opened = { readonly store: LogStore; readonly identity: SharedIdentity };

/**
 * Whether a folder is a shared journal; without a folder, whether the configured journal is one.
 */
export function isSharedJournal(configuration: Configuration, given: string | null): boolean {
  if (given === null) return hasSharedJournal(configuration);
  if (/^[a-z][a-z0-9+.-]*:/i.test(given) || existsSync(join(given, IDENTITY_NAME))) return true;
  return hasSharedJournal(configuration) && !isFormatted(given);
}

/** @throws RockpoolError NOT_FOUND when there is no journal; errors of the store */
async function open(configuration: Configuration, given: string | null): Promise<Opened> {
  const place = given ?? configuration.get(MasterKeys.journalFolder);
  const store = openLogStore(place, journalStoreOptions(configuration));
  const identity = await readIdentity(store);
  if (identity !== null) return { store, identity };
  throw new RockpoolError(
    "NOT_FOUND",
    `There is no journal in ${store.uri}: ${IDENTITY_NAME} is missing`,
    `Set ${MasterKeys.journalFolder.key}, or name another place with --input-dir`,
  );
}

// — verify —

export async function verifyShared(
  configuration: Configuration,
  given: string | null,
  isDeep: boolean,
): Promise<VerifyOutcome> {
  const { store, identity } = await open(configuration, given);
  const folder = isDeep ? mkdtempSync(join(tmpdir(), "rockpool-verify-")) : null;
  const fileSystem = nodeFileSystem();
  try {
    const scratch = folder === null ? null : { fileSystem, path: join(folder, "checkpoint") };
    const report = await verifyLog({ store, identity, crc32c, scratch });
    const { objectCount, fenceCount, checkedBytes, firstIndex, lastIndex, epoch } = report;
    const range =
      lastIndex < firstIndex
        ? "no entries"
        : `entries ${firstIndex} to ${lastIndex} can be read, the last one of epoch ${epoch}`;
    const { newestCheckpoint, soundCheckpoints, asideCount, problems } = report;
    const aside =
      asideCount === 0 ? "" : `; ${asideCount} copies and late fences, which are no part of it`;
    const newest =
      newestCheckpoint === null
        ? "There is no checkpoint to begin from: masters read from the first entry on"
        : `Masters begin from the checkpoint of entry ${newestCheckpoint}`;
    return {
      lines: [
        `Journal ${store.uri}, group ${hex64(identity.groupId)}: ${objectCount} objects, ${fenceCount} of them fences, ${checkedBytes} B checked; ${range}${aside}`,
        newest,
        ...soundCheckpoints.map(
          ({ uri, imageBytes, index }) =>
            `Checkpoint ${uri}: sound, ${imageBytes} B, everything through entry ${index}`,
        ),
        ...problems.flatMap(({ severity, text, remedy }) => [
          `${severity}: ${text}`,
          `    ${remedy}`,
        ]),
      ],
      isDamaged: problems.some(({ severity }) => severity === "damaged"),
    };
  } finally {
    if (folder !== null) rmSync(folder, { recursive: true, force: true });
  }
}

// — read —

/**
 * The entries of the log, as far as they can be read.
 * @param from null: after the newest checkpoint
 */
export async function readShared(
  configuration: Configuration,
  given: string | null,
  from: number | null,
  onNote: (text: string) => void,
): Promise<AsyncIterable<ReadEntry>> {
  const opened = await open(configuration, given);
  return entriesFrom(opened, from ?? (await behindCheckpoint(opened, onNote)), onNote);
}

async function* entriesFrom(
  { store, identity }: Opened,
  begin: number,
  onNote: (text: string) => void,
): AsyncGenerator<ReadEntry> {
  const walk = new LogWalk({ store, identity, crc32c, from: begin });
  for await (const step of walk.steps()) {
    if (step.kind === "object") {
      for (const entry of entriesOf(step.object, step.name)) if (entry.index >= begin) yield entry;
    } else if (step.kind === "trimmed") {
      if (step.lastIndex >= begin)
        onNote(
          `Entries ${Math.max(begin, step.firstIndex)} to ${step.lastIndex} are removed: a checkpoint holds them. It goes on behind them`,
        );
    } else if (step.kind === "problem" && step.problem.severity === "damaged") {
      onNote(`${step.problem.text}: \`bin/rockpool journal verify\` says what can be done`);
      return;
    }
  }
}

async function behindCheckpoint(
  { store, identity: { groupId } }: Opened,
  onNote: (text: string) => void,
): Promise<number> {
  const names = await store.list(`${hex64(groupId)}/checkpoint`);
  const newest = Number.parseInt(names.findLast((name) => /^[0-9a-f]{16}$/.test(name)) ?? "0", 16);
  if (newest > 0)
    onNote(
      `It begins behind the newest checkpoint, of entry ${newest}: \`-start 1\` reads what is left of the entries before`,
    );
  return newest + 1;
}

function* entriesOf(object: LogObject, name: string): Generator<ReadEntry> {
  const { firstIndex, epoch: term, entries, writer, madeMs } = object;
  for (const [at, { kind, payload }] of entries.entries()) {
    const index = firstIndex + at;
    if (at === 0) {
      const by = Buffer.from(writer).toString("hex");
      const made = { object: name, entries: entries.length, by, made: new Date(madeMs) };
      yield { index, term, kind: isFence(object) ? "fence" : "object", text: plainText(made) };
      continue;
    }
    const word = KINDS[kind];
    // Stores return Buffers, whose toString() gives another text.
    const plain = new Uint8Array(payload.buffer, payload.byteOffset, payload.length);
    const entry: Entry = { index, term, kind: word as Entry["kind"], payload: plain }; // decoded: of these kinds
    for (const each of commandsOf(entry))
      yield { index, term, kind: each.kind, text: textOf(each) };
  }
}

// — repair —

/**
 * Notes a loss that an administrator accepts. A damaged journal is then cut by hand, by the
 * returned instructions, since there is only one copy.
 */
export async function repairShared(
  configuration: Configuration,
  given: string | null,
  acceptLossAfter: number,
): Promise<RepairOutcome> {
  const { store, identity } = await open(configuration, given);
  const cut = await cutBehind({ store, identity, crc32c });
  const isAccepted = acceptLossAfter === cut.readableTo && cut.kind !== "impossible";
  if (isAccepted) await noteRewind(store, identity, Date.now());
  if (isAccepted && cut.damage === null)
    return { kind: "repaired", lastIndex: cut.readableTo, keptFiles: [] };
  return { kind: "advice", lines: adviceOn(cut, store.uri, acceptLossAfter) };
}

function adviceOn(
  cut: Awaited<ReturnType<typeof cutBehind>>,
  uri: string,
  acceptLossAfter: number,
): readonly string[] {
  const lone = `The journal ${uri} lies once, for all masters: no other master can mend it, and this command removes nothing there.`;
  if (cut.damage === null)
    return [
      lone,
      `Nothing is wrong with it: it ends with entry ${cut.readableTo}. If it is an old copy, say so with \`--accept-loss-after ${cut.readableTo}\`.`,
    ];
  const lines = [
    lone,
    cut.damage,
    `It can be read through entry ${cut.readableTo}. Nothing is lost when the object is brought back from a copy, or from an older version in the store: \`bin/rockpool journal verify --deep\` names all that is damaged.`,
    "Else format the journal anew, and start from the newest backup: `bin/rockpool init format`, `bin/rockpool process start master --journal-backup-file FILE`.",
  ];
  if (cut.kind === "impossible")
    return [...lines, `What comes after the damage cannot be cut off by hand: ${cut.why}.`];
  if (acceptLossAfter !== cut.readableTo)
    return [
      ...lines,
      `If all that comes after entry ${cut.readableTo} may be lost, \`--accept-loss-after ${cut.readableTo}\` says what to move away.`,
    ];
  const more = cut.names.length - NAMES_SHOWN;
  return [
    ...lines,
    `Or give up, for good, all that comes after entry ${cut.keptTo}:`,
    "  1. Stop all masters; make sure that none of them runs.",
    `  2. Move these ${cut.names.length} objects of ${uri} to a safe place:`,
    ...cut.names.slice(0, NAMES_SHOWN).map((name) => `       ${name}`),
    ...(more > 0
      ? [`       and ${more} more: every object of these folders with a later name`]
      : []),
    "  3. Start the masters.",
    OLD_TIMES_WARNING,
  ];
}
