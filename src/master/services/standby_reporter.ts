/**
 * Reports from a standby to the leader: its configuration to each new leader, then regular
 * heartbeats. Its questions to the leader take the same connection.
 *
 * The cluster works without them; a failed report is repeated with the next heartbeat.
 * @module
 */
import { isRockpoolError } from "../../base/common/errors.ts";
import type { Timer, Timers } from "../../base/world/ports.ts";
import { FileSystemMasterWorkerService } from "../../network/proto/gen/file_system_master.ts";
import { MetaCommand, MetaMasterMasterService } from "../../network/proto/gen/meta_master.ts";
import { MasterChannel, type MasterChannelOptions } from "../../network/rpc/master_channel.ts";
import { RULES } from "../model/rules.ts";
import { revisionOfRules } from "./config_reports.ts";
import type { ConfigurationPort } from "./configuration_port.ts";

/** Limit for the search for the leader in one heartbeat. */
const TIMEOUT_MS = 2000;
const CALL = { deadlineMs: TIMEOUT_MS };

export type StandbyReporterOptions = {
  readonly masters: MasterChannelOptions["addresses"];
  /** Finds the masters when their addresses are not configured. */
  readonly inquire?: MasterChannelOptions["inquire"];
  readonly auth: MasterChannelOptions["auth"];
  /** The address of this master. */
  readonly address: { readonly host: string; readonly port: number };
  readonly configuration: Pick<ConfigurationPort, "entries">;
  readonly startedMs: number;
  readonly version: string;
  readonly intervalMs: () => number;
  readonly isServing: () => boolean;
  readonly timers: Timers;
};

export class StandbyReporter {
  readonly #options: StandbyReporterOptions;
  #channel: MasterChannel | null = null;
  #timer: Timer | null = null;
  /** Address of the leader that has the last report; null: none. */
  #registeredWith: string | null = null;
  /** Whether the configuration has changed since it was read for the last report. */
  #hasChanged = false;
  #masterId: bigint | null = null;
  #isClosed = false;

  constructor(options: StandbyReporterOptions) {
    this.#options = options;
  }

  start(): void {
    this.#arm(0);
  }

  /** The configuration has changed and must be reported again. */
  changed(): void {
    this.#hasChanged = true;
  }

  /**
   * The mount point of the disk on which the leader has seen files of a mounted store.
   * @returns null when it has seen none, or this master is no standby
   * @throws RockpoolError UNAVAILABLE when no leader answers; NOT_FOUND when the mount is gone
   */
  async diskOf(mountId: bigint): Promise<string | null> {
    if (!this.#hasOtherLeader()) return null;
    const { GetUfsInfo } = FileSystemMasterWorkerService.methods;
    const { ufsInfo } = await this.#leader().unary(GetUfsInfo, { mountId }, CALL);
    return ufsInfo?.disk ?? null;
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#channel?.close();
  }

  #arm(delayMs: number): void {
    if (this.#isClosed) return;
    this.#timer = this.#options.timers.after(delayMs, () => {
      void this.#beat().then(() => this.#arm(this.#options.intervalMs()));
    });
  }

  #hasOtherLeader(): boolean {
    const { isServing, inquire, masters } = this.#options;
    return !this.#isClosed && !isServing() && (inquire !== undefined || masters.length > 1);
  }

  #leader(): MasterChannel {
    const { masters, inquire, auth } = this.#options;
    const retry = { baseMs: 50, maxMs: 500, budgetMs: TIMEOUT_MS };
    this.#channel ??= new MasterChannel({ addresses: masters, inquire, auth, retry });
    return this.#channel;
  }

  async #beat(): Promise<void> {
    if (!this.#hasOtherLeader()) return;
    try {
      await this.#report();
    } catch (error) {
      // There is no leader, or it is changing; the next one gets the whole configuration.
      this.#registeredWith = null;
      if (!isRockpoolError(error)) throw error;
    }
  }

  async #report(): Promise<void> {
    const { configuration, startedMs, version, address } = this.#options;
    const leader = this.#leader();
    const { methods } = MetaMasterMasterService;
    const isKnown =
      this.#registeredWith !== null && this.#registeredWith === leader.leaderAddress();
    if (isKnown && !this.#hasChanged && this.#masterId !== null) {
      const beat = { masterId: this.#masterId, options: {} };
      const { command } = await leader.unary(methods.MasterHeartbeat, beat, CALL);
      if (command !== MetaCommand.MetaCommand_Register) return;
    }
    const masterAddress = { host: address.host, rpcPort: address.port };
    const { masterId } = await leader.unary(methods.GetMasterId, { masterAddress }, CALL);
    this.#masterId = masterId ?? null;
    this.#hasChanged = false;
    const configs = [...configuration.entries()];
    const revision = revisionOfRules(RULES);
    const about = { configs, startTimeMs: startedMs, version, revision };
    await leader.unary(methods.RegisterMaster, { masterId, options: about }, CALL);
    this.#registeredWith = leader.leaderAddress();
  }
}
