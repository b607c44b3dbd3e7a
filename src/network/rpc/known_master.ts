/**
 * One master as a client knows it: its channel, the calls that wait for it, and its last term.
 * @module
 */

import { RockpoolError } from "../../base/common/errors.ts";
import { SingleFlight } from "../../base/world/concurrency.ts";
import { type GetRoleResponse, MasterRole } from "../proto/gen/master_role.ts";
import type { RpcChannel } from "./channel.ts";
import { OverdueCalls } from "./overdue_calls.ts";
import { requireSupportedMaster } from "./peer_version.ts";

/** An overdue call only causes a small question to each standby, so this can be short. */
const OVERDUE_MS = 100;
const PROBE = { deadlineMs: 2000, isAuthenticated: false };

export type KnownMasterOptions = {
  readonly channel: RpcChannel;
  /**
   * For a master that another one has named: the cluster to which it must belong. Behind a tunnel,
   * the same address may lead to another cluster.
   */
  readonly clusterId: string | undefined;
  readonly onRole: (role: GetRoleResponse) => void;
  readonly onOverdue: () => void;
};

export class KnownMaster {
  readonly channel: RpcChannel;
  readonly calls: OverdueCalls;
  readonly #options: KnownMasterOptions;
  #requiredClusterId: string | undefined;
  #term = 0;
  readonly #refreshing = new SingleFlight<GetRoleResponse | undefined>();

  constructor(options: KnownMasterOptions) {
    this.channel = options.channel;
    this.calls = new OverdueCalls(OVERDUE_MS, options.onOverdue);
    this.#options = options;
    this.#requiredClusterId = options.clusterId;
  }

  /** The client's own configuration has named it, too, so it need not prove its cluster. */
  trust(): void {
    this.#requiredClusterId = undefined;
  }

  /** The term that it has told last; 0 before that. */
  get term(): number {
    return this.#term;
  }

  /**
   * Asks for its role, with one question at a time.
   * @returns undefined without an answer
   */
  refresh(): Promise<GetRoleResponse | undefined> {
    return this.#refreshing.run(() => this.#askRole(undefined).catch(() => undefined));
  }

  /** @throws RockpoolError unless this master leads */
  async probe(signal: AbortSignal): Promise<void> {
    const role = await this.#askRole(signal);
    if (role.isServing !== true)
      throw new RockpoolError("UNAVAILABLE", "This master is a standby and does not serve", "", {
        reason: "NO_LEADER",
      });
  }

  async #askRole(signal: AbortSignal | undefined): Promise<GetRoleResponse> {
    const clusterId = this.#requiredClusterId;
    const role = await this.channel
      .unary(MasterRole.methods.GetRole, {}, { ...PROBE, signal })
      .catch((error: unknown) => {
        requireSupportedMaster(this.channel.address, error);
        throw error;
      });
    if (clusterId !== undefined && role.clusterId !== clusterId)
      throw new RockpoolError(
        "UNAVAILABLE",
        `${this.channel.address} is not known to belong to this cluster`,
      );
    this.#term = role.term ?? 0;
    this.#options.onRole(role);
    return role;
  }
}
