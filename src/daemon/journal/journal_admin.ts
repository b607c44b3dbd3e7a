/**
 * Lets administrators inspect and change the journal of a master.
 *
 * Keeps the state that events report (damage, a full disk). The newest checkpoint is read from the
 * folder, so that one from before this process counts too.
 * @module
 */

import { readdir, stat, statfs } from "node:fs/promises";
import { join } from "node:path";
import { codeOf, messageOf, RockpoolError } from "../../base/common/errors.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";
import { percentile, type TimerReading } from "../../base/telemetry/timer.ts";
import type { Timer } from "../../base/world/ports.ts";
import type { JournalEvent } from "../../consensus/journal/api/journal_protocol.ts";
import type { JournalSystem } from "../../consensus/journal/api/journal_system.ts";
import { memberAt } from "../../master/services/journal.ts";
import type { JournalPort, QuorumMember } from "../../master/services/ports.ts";
import type { RaftReportInit } from "../../network/proto/gen/rockpool_internal.ts";
import { configurationDigest } from "../../tools/launch/configuration_digest.ts";
import { type DaemonContext, machineName } from "../daemon.ts";

const CHECKPOINT_FILE = /^checkpoint-(\d{16})$/;

type Checkpoint = { readonly index: number; readonly timeMs: number };
type StoreFailure = {
  readonly message: string;
  readonly remedy: string;
  readonly isDamage: boolean;
};
type DiskSpace = {
  readonly freeBytes: number;
  readonly usedBytes: number;
  readonly totalBytes: number;
};

/** The condition of the journal, collected from its events. */
export class JournalCondition {
  #promisedIndex: number | null = null;
  #isReadOnly = false;
  #repairCount = 0;
  #storeFailure: StoreFailure | null = null;
  #checkpoint: Checkpoint | null = null;
  readonly #wallMs: () => number;

  /** Called while most masters have lost their journals, so that none can be elected. */
  onQuorumLost: () => void = () => {};

  constructor(wallMs: () => number) {
    this.#wallMs = wallMs;
  }

  /** The last checkpoint that was made or installed since this process began. */
  get checkpoint(): Checkpoint | null {
    return this.#checkpoint;
  }

  get promisedIndex(): number | null {
    return this.#promisedIndex;
  }

  get isReadOnly(): boolean {
    return this.#isReadOnly;
  }

  /** Why this master cannot use a shared journal; null while it can. */
  get storeFailure(): StoreFailure | null {
    return this.#storeFailure;
  }

  /** Number of repairs since this process began. */
  get repairCount(): number {
    return this.#repairCount;
  }

  readonly onEvent = (event: JournalEvent): void => {
    switch (event.kind) {
      case "damageFound":
        if (event.verdict === "promised") this.#promisedIndex = event.lastIndex;
        break;
      case "repairing":
      case "repairStuck":
        this.#promisedIndex = event.promisedIndex;
        break;
      case "repaired":
        this.#promisedIndex = null;
        this.#repairCount++;
        break;
      case "checkpointMade":
      case "checkpointInstalled":
        this.#checkpoint = { index: event.index, timeMs: this.#wallMs() };
        break;
      case "storeTrouble":
      case "sharedJournalDamaged": {
        const { kind, message, remedy } = event;
        this.#storeFailure = { message, remedy, isDamage: kind === "sharedJournalDamaged" };
        break;
      }
      case "quorumLost":
        this.onQuorumLost();
        break;
      case "storeWorksAgain":
        this.#storeFailure = null;
        break;
      case "readOnly":
        this.#isReadOnly = true;
        break;
      case "writableAgain":
        this.#isReadOnly = false;
        break;
      default:
    }
  };
}

/** The newest checkpoint in the folder; null for none. */
async function newestCheckpoint(folder: string): Promise<Checkpoint | null> {
  const indices = (await readdir(folder))
    .flatMap((name) => CHECKPOINT_FILE.exec(name)?.[1] ?? [])
    .sort();
  for (let newest = indices.pop(); newest !== undefined; newest = indices.pop())
    try {
      const { mtimeMs } = await stat(join(folder, `checkpoint-${newest}`));
      return { index: Number(newest), timeMs: Math.round(mtimeMs) };
    } catch (error) {
      // The checkpoint was found damaged, or replaced by a newer one, since the folder was read.
      if (codeOf(error) !== "ENOENT") throw error;
    }
  return null;
}

async function diskSpaceOf(folder: string): Promise<DiskSpace> {
  const { bavail, bfree, blocks, bsize } = await statfs(folder);
  return {
    freeBytes: bavail * bsize,
    usedBytes: (blocks - bfree) * bsize,
    totalBytes: blocks * bsize,
  };
}

function p99Us({ samplesMs }: TimerReading): number | undefined {
  if (samplesMs.length === 0) return undefined;
  const sorted = [...samplesMs].sort((a, b) => a - b);
  return Math.round(percentile(sorted, 0.99) * 1000);
}

export type MasterJournalOptions = {
  readonly context: DaemonContext;
  /** host:port of this master's journal. */
  readonly address: string;
  readonly journal: JournalSystem<unknown>;
  /**
   * Whether the journal is on a store that the masters share. Then it uses no disk of this machine,
   * and has no members to add.
   */
  readonly isShared: boolean;
  readonly condition: JournalCondition;
  /** Progress of a restore; null when there is none. */
  readonly restoreProgress: () => string | null;
};

export class MasterJournal implements JournalPort {
  readonly #options: MasterJournalOptions;
  readonly #folder: string;
  readonly #configurationDigest: string;
  #checkpoint: Checkpoint | null = null;
  #space: DiskSpace = { freeBytes: 0, usedBytes: 0, totalBytes: 0 };
  #looks: Timer | null = null;
  #isClosed = false;

  constructor(options: MasterJournalOptions) {
    this.#options = options;
    this.#configurationDigest = configurationDigest(options.context.configuration);
    this.#folder = options.context.configuration.get(MasterKeys.journalFolder);
  }

  get checkpointSeen(): Checkpoint | null {
    return this.#options.condition.checkpoint ?? this.#checkpoint;
  }

  /** The space on the disk at the last check. */
  get diskSpace(): DiskSpace {
    return this.#space;
  }

  /** A shared store tells no capacity, so it counts as empty until it refuses writes. */
  get freePercent(): number {
    const { freeBytes, totalBytes } = this.#space;
    if (totalBytes > 0) return (100 * freeBytes) / totalBytes;
    return this.#options.condition.isReadOnly ? 0 : 100;
  }

  /** Checks the disk regularly, and logs a warning when there is little space. */
  watch(): void {
    if (this.#options.isShared) return;
    const { live, world, telemetry } = this.#options.context;
    const look = async (): Promise<void> => {
      if (await this.#look()) {
        const { freeBytes } = this.#space;
        const threshold = live.get(MasterKeys.journalSpaceThreshold);
        const freePercent = Math.floor(this.freePercent);
        if (freePercent < threshold)
          telemetry.logger.log("warn", "journal", "journalSpaceLow", {
            folder: this.#folder,
            freeBytes,
            freePercent,
            threshold,
          });
      }
      if (this.#isClosed) return;
      const everyMs = live.get(MasterKeys.journalSpaceInterval);
      this.#looks = world.timers.after(everyMs, () => void look()); // fails only because of a bug
    };
    void look(); // as above
  }

  close(): void {
    this.#isClosed = true;
    this.#looks?.cancel();
  }

  /**
   * @returns false when the disk did not answer; the old values then stay, and the log has the
   * reason
   */
  async #look(): Promise<boolean> {
    if (this.#options.isShared) return true;
    const folder = this.#folder;
    try {
      [this.#space, this.#checkpoint] = await Promise.all([
        diskSpaceOf(folder),
        newestCheckpoint(folder),
      ]);
      return true;
    } catch (error) {
      const { logger } = this.#options.context.telemetry;
      logger.log("warn", "journal", "journalSpaceUnknown", { folder, error: messageOf(error) });
      return false;
    }
  }

  members(): readonly QuorumMember[] {
    return this.#options.journal.status().members.map((member) => ({
      address: member.address,
      isSelf: member.isSelf,
      isLeader: member.isLeader,
      isVoter: member.standing === "voter",
      isAvailable: member.isAvailable,
      trouble: member.trouble,
    }));
  }

  async report(): Promise<RaftReportInit> {
    const { journal, condition, restoreProgress } = this.#options;
    await this.#look();
    const status = journal.status();
    const checkpoint = this.checkpointSeen;
    return {
      address: this.#options.address,
      role: status.role,
      isServing: status.isServing,
      term: status.term,
      lastIndex: status.lastIndex,
      commitIndex: status.commitIndex,
      appliedIndex: status.appliedIndex,
      members: status.members.map((member) => ({
        address: member.address,
        isVoter: member.standing === "voter",
        isLeader: member.isLeader,
        isAvailable: member.isAvailable,
        matchIndex: member.matchIndex ?? undefined,
        trouble: member.trouble,
      })),
      checkpointIndex: checkpoint?.index,
      checkpointTimeMs: checkpoint?.timeMs,
      promisedIndex: condition.promisedIndex ?? undefined,
      diskFreeBytes: this.#space.freeBytes,
      diskTotalBytes: this.#space.totalBytes,
      isReadOnly: condition.isReadOnly,
      repairCount: condition.repairCount,
      restoreProgress: restoreProgress() ?? undefined,
      syncP99Us: p99Us(status.flushes),
      lagP99Us: p99Us(status.lags),
      configurationDigest: this.#configurationDigest,
      isShared: this.#options.isShared,
    };
  }

  async transferTo(address: string): Promise<void> {
    const { journal } = this.#options;
    const { members } = journal.status();
    const { address: known } = memberAt(this.members(), address);
    this.#requireNext(known);
    const heir = members.find((member) => member.address === known);
    if (heir !== undefined) await journal.transferLeadership(heir.id);
  }

  async addMember(address: string, timeoutMs: number): Promise<void> {
    this.#requireMembers();
    return this.#options.journal.addMember(address, timeoutMs);
  }

  /**
   * A leader that should be removed first transfers leadership. The new leader then serves within
   * milliseconds and removes it; otherwise the others would have to wait for an election.
   */
  async removeMember(address: string): Promise<void> {
    const { journal, isShared } = this.#options;
    if (isShared) return journal.removeMember(address);
    const { members } = journal.status();
    const [heir] = members
      .filter(({ standing, isSelf, isAvailable }) => standing === "voter" && !isSelf && isAvailable)
      .sort((a, b) => (b.matchIndex ?? 0) - (a.matchIndex ?? 0));
    const isSelf = members.some((member) => member.isSelf && member.address === address);
    if (!isSelf || heir === undefined) return journal.removeMember(address);
    await journal.transferLeadership(heir.id);
    throw new RockpoolError(
      "UNAVAILABLE",
      `${address} handed leadership to ${heir.address}, which can remove it`,
      "Send the request again: clients do so by themselves",
    );
  }

  /** Checks that a master is the next leader: the current one that has waited longest. */
  #requireNext(address: string): void {
    if (!this.#options.isShared) return;
    const next = this.members().find(({ isSelf, trouble }) => !isSelf && trouble === undefined);
    if (next === undefined || next.address === address) return;
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `${address} is not the next in ZooKeeper's line: ${next.address} is`,
      `Elect ${next.address}, or restart the masters before ${address}: they then stand behind it`,
    );
  }

  #requireMembers(): void {
    if (!this.#options.isShared) return;
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      "Masters that share a journal have no quorum: whoever runs with the same ZooKeeper takes part",
      "Start or stop the master itself",
    );
  }

  async checkpoint(): Promise<string> {
    await this.#options.journal.checkpoint();
    const { configuration } = this.#options.context;
    return configuration.get(MasterKeys.hostname) ?? machineName(configuration);
  }
}
