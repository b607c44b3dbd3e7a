/**
 * One master as a client knows it: its channel, the calls that wait for it, and its last term.
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { SingleFlight } from "../../base/world/concurrency.ts";
import { type GetRoleResponse, MasterRole } from "../proto/gen/master_role.ts";
import { ServiceType, ServiceVersionClientService } from "../proto/gen/version.ts";
import type { RpcChannel } from "./channel.ts";
import { OverdueCalls } from "./overdue_calls.ts";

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
  readonly #refreshing = new SingleFlight<GetRoleResponse | null | undefined>();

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
   * @returns null from a master without this method; undefined without an answer
   */
  refresh(): Promise<GetRoleResponse | null | undefined> {
    return this.#refreshing.run(() => this.#askRole(undefined).catch(() => undefined));
  }

  /** @throws RockpoolError unless this master leads */
  async probe(signal: AbortSignal): Promise<void> {
    const role = await this.#askRole(signal);
    if (role === null)
      await this.channel.unary(
        ServiceVersionClientService.methods.getServiceVersion,
        { serviceType: ServiceType.META_MASTER_CLIENT_SERVICE },
        { ...PROBE, signal },
      );
    else if (role.isServing !== true)
      throw new RockpoolError("UNAVAILABLE", "This master is a standby and does not serve", "", {
        reason: "NO_LEADER",
      });
  }

  /** @returns null from masters without this method: Alluxio's, and earlier releases */
  async #askRole(signal: AbortSignal | undefined): Promise<GetRoleResponse | null> {
    const clusterId = this.#requiredClusterId;
    const role = await this.channel
      .unary(MasterRole.methods.GetRole, {}, { ...PROBE, signal })
      .catch((error: unknown) => {
        if (isRockpoolError(error, "UNIMPLEMENTED")) return null;
        throw error;
      });
    if (clusterId !== undefined && role?.clusterId !== clusterId)
      throw new RockpoolError(
        "UNAVAILABLE",
        `${this.channel.address} is not known to belong to this cluster`,
      );
    if (role === null) return null;
    this.#term = role.term ?? 0;
    this.#options.onRole(role);
    return role;
  }
}
