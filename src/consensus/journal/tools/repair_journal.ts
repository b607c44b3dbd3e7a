/**
 * Gives up the unreadable entries of a journal for good. It is the last resort of an operator who
 * has neither peers nor a backup. The loss is noted in the folder, also for an undamaged log, which
 * may be an old copy.
 *
 * The damaged files stay in the folder under other names. The readable part of the log remains; a
 * promise to fetch the rest from peers is dropped. Term and vote stay, so that no vote is given
 * twice. If both copies of the log's mark are lost, the membership is taken from the newest
 * checkpoint, or else from the state at the next start. That of the founders may be outdated.
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import type { LogIndex } from "../../../base/common/ids.ts";
import type { Clock, Timers } from "../../../base/world/ports.ts";
import { deferred } from "../../../base/world/waiting.ts";
import { encodeMembership, NOBODY } from "../../raft/membership.ts";
import { indexOfName, readManifest } from "../checkpoints/checkpoint_file.ts";
import { type JournalFile, type JournalFileSystem, writeFully } from "../log/file_system.ts";
import type { Crc32c } from "../log/record.ts";
import { SEGMENT_BYTES } from "../log/segment_file.ts";
import { openWal } from "../log/wal.ts";
import type { WalFailure } from "../log/wal_failure.ts";
import type { WalEvent } from "../log/wal_options.ts";
import { type RecoveredWal, type RecoveryOptions, recoverWal } from "../log/wal_recovery.ts";
import { pathOfSegment } from "../log/wal_scan.ts";
import { noteRewind } from "../members/journal_folder.ts";
import { ownerOfFolder } from "./inspect_journal.ts";

const COPY_BYTES = 1024 * 1024;

export type RepairOptions = {
  readonly folder: string;
  readonly crc32c: Crc32c;
  readonly fileSystem: JournalFileSystem;
  readonly timers: Timers;
  readonly clock: Clock;
  /** The last readable entry, as the operator confirmed it. All later entries are given up. */
  readonly acceptLossAfter: LogIndex;
  /** Default: 64 MiB. */
  readonly segmentBytes?: number;
};

export type RepairResult = {
  /** The new last entry of the log. */
  readonly lastIndex: LogIndex;
  /** The files that keep the damaged bytes. */
  readonly keptFiles: readonly string[];
};

/**
 * @throws RockpoolError FAILED_PRECONDITION when the last readable entry is not the one that the
 * operator named; UNAVAILABLE when a running master has the folder open
 */
export async function repairJournal(options: RepairOptions): Promise<RepairResult> {
  const { fileSystem, folder } = options;
  const unlock = fileSystem.lockSync(`${folder}/lock`, {
    subject: `The journal folder ${folder}`,
    remedy: "Stop that process first",
    onTakenOver: () => {},
  });
  try {
    return await repairLocked(options);
  } finally {
    unlock();
  }
}

async function repairLocked(options: RepairOptions): Promise<RepairResult> {
  const { fileSystem, folder, acceptLossAfter } = options;
  const recovery = await recoveryOf(options);
  const accepting = { ...recovery, isLossAccepted: true };
  const recovered = recoverWal(accepting);
  const { lastIndex } = recovered.index;
  if (lastIndex !== acceptLossAfter)
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `The journal in ${folder} can be read through entry ${lastIndex}, not ${acceptLossAfter}`,
      `If all that comes after it may be lost, say so with \`--accept-loss-after ${lastIndex}\``,
    );
  noteRewind(fileSystem, folder, options.clock.wallMs());
  const keptFiles = await keepDamaged(fileSystem, folder, recovered);
  const { promise: failed, resolve: onFailure } = deferred<WalFailure>();
  const wal = await openWal({
    ...accepting,
    timers: options.timers,
    clock: options.clock,
    onEvent: (event: WalEvent) => {
      if (event.kind === "damagedSetAside") keptFiles.push(event.movedTo);
    },
    onFailure,
  });
  // This batch begins the next segment, which says where the log ended. So the damage is not found
  // again.
  const failure = await Promise.race([wal.writeState().then(() => null), failed]);
  await wal.close();
  if (failure !== null) throw failure.error;
  return { lastIndex, keptFiles };
}

/** The membership of the newest checkpoint; null when there is none. */
async function knownMembership(options: RepairOptions): Promise<Uint8Array | null> {
  const { fileSystem, folder, crc32c } = options;
  let newest: { readonly index: LogIndex; readonly membership: Uint8Array } | null = null;
  for (const name of fileSystem.listSync(folder)) {
    const index = indexOfName(name);
    if (index === null || index <= (newest?.index ?? 0)) continue;
    const path = `${folder}/${name}`;
    const file = fileSystem.openSync(path, "read");
    try {
      const { snapshot } = await readManifest(file, path, crc32c);
      newest = { index, membership: encodeMembership(snapshot.membership) };
    } catch (error) {
      if (!isRockpoolError(error, "DATA_LOSS")) throw error; // skip a damaged one
    } finally {
      file.close();
    }
  }
  return newest?.membership ?? null;
}

async function recoveryOf(options: RepairOptions): Promise<RecoveryOptions> {
  const { fileSystem, folder, crc32c } = options;
  const owner = ownerOfFolder(fileSystem, folder, crc32c);
  if (owner === null)
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `There is no log in ${folder} that could be repaired`,
      "Name the folder of a journal that was in use, as alluxio.master.journal.folder does",
    );
  return {
    fileSystem,
    folder,
    owner,
    crc32c,
    membership: NOBODY,
    // The state counts only when the master starts.
    covered: { index: 0, term: 0, membership: await knownMembership(options) },
    canRepair: false,
    segmentBytes: options.segmentBytes ?? SEGMENT_BYTES,
    cacheBytesMax: 0,
  };
}

/**
 * Copies a damaged segment whose first part stays in use. The recovery moves other damaged segments
 * aside.
 */
async function keepDamaged(
  fileSystem: JournalFileSystem,
  folder: string,
  { damage, aside, segments }: RecoveredWal,
): Promise<string[]> {
  if (damage === null || aside.includes(damage.sequence)) return [];
  if (!segments.some(({ sequence }) => sequence === damage.sequence)) return [];
  const path = pathOfSegment(folder, damage.sequence);
  let count = 1;
  while (fileSystem.existsSync(`${path}.damaged-${count}`)) count += 1;
  const copy = `${path}.damaged-${count}`;
  const from = fileSystem.openSync(path, "read");
  const to = await fileSystem.create(copy);
  try {
    await copyAll(from, to);
    await to.datasync();
  } finally {
    from.close();
    to.close();
  }
  await fileSystem.syncFolder(folder);
  return [copy];
}

async function copyAll(from: JournalFile, to: JournalFile): Promise<void> {
  const buffer = new Uint8Array(COPY_BYTES);
  for (let at = 0; ;) {
    const count = await from.read(buffer, at);
    if (count === 0) return;
    await writeFully(to, buffer.subarray(0, count), at);
    at += count;
  }
}
