/**
 * Follows the membership of the masters, by asking each known one whom it knows.
 *
 * The members are those that any master of the cluster names. Each is followed at one address: the
 * first at which it has answered as itself, since the configuration may use other names than the
 * masters do. An address that was learned must prove its cluster before it gets a link.
 * @module
 */
import { ignoring } from "../../base/common/errors.ts";
import { parseHostPort } from "../../base/conf/key_spec.ts";
import type { Timers } from "../../base/world/ports.ts";
import { Pauses } from "../../base/world/waiting.ts";
import { type GetRoleResponse, MasterRole } from "../../network/proto/gen/master_role.ts";
import { authorityOf, type RpcChannel } from "../../network/rpc/channel.ts";
import type { MasterAddress } from "./master_sync.ts";
import { RememberedMasters } from "./remembered_masters.ts";

const INTERVAL_MS = 2000;
const CALL = { deadlineMs: 2000, isAuthenticated: false };

type Channel = Pick<RpcChannel, "unary" | "close">;

type Candidate = {
  readonly address: MasterAddress;
  readonly channel: Channel;
  /** Its last answer, however old. */
  role: GetRoleResponse | null;
};

export type MembershipOptions = {
  readonly configured: readonly MasterAddress[];
  /** Keeps the members for the next start. */
  readonly file: string;
  readonly open: (address: MasterAddress) => Channel;
  readonly timers: Timers;
  /** Called with all members, each time that a master has named them. */
  readonly onMasters: (masters: readonly MasterAddress[]) => void;
};

const namesIn = (masters: GetRoleResponse["masters"]) =>
  masters.map(({ host = "", port = 0 }) => authorityOf({ host, port }));

export class Membership {
  readonly #options: MembershipOptions;
  readonly #configured: readonly string[];
  readonly #file: RememberedMasters;
  readonly #pauses: Pauses;
  /** By "host:port", the configured ones first. */
  readonly #candidates = new Map<string, Candidate>();
  #clusterId: string | undefined;
  #isClosed = false;
  readonly #loop: Promise<void>;

  constructor(options: MembershipOptions) {
    this.#options = options;
    this.#configured = options.configured.map(authorityOf);
    this.#file = new RememberedMasters(options.file, this.#configured);
    this.#pauses = new Pauses(options.timers);
    const remembered = this.#file.read();
    this.#clusterId = remembered?.clusterId;
    this.#askOnly([...this.#configured, ...(remembered?.masters ?? [])]);
    this.#loop = this.#run();
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.#pauses.end();
    this.#askOnly([]);
    return this.#loop;
  }

  async #run(): Promise<void> {
    while (!this.#isClosed) {
      const roles = await this.#askAll();
      if (this.#isClosed) return;
      const named = new Set(roles.flatMap(({ masters }) => namesIn(masters)));
      const hasNewCandidates = named.size > 0 && this.#follow([...named]);
      if (!hasNewCandidates) await this.#pauses.wait(INTERVAL_MS);
    }
  }

  /** @returns the answers of this cluster's masters */
  async #askAll(): Promise<readonly GetRoleResponse[]> {
    const answers = await Promise.all(
      [...this.#candidates].map(async ([name, candidate]) => {
        const asked = candidate.channel.unary(MasterRole.methods.GetRole, {}, CALL);
        const role = await asked.catch(ignoring());
        if (!role?.clusterId) return [];
        candidate.role = role;
        return [{ role, isConfigured: this.#configured.includes(name) }];
      }),
    ).then((all) => all.flat());
    const own = () => answers.filter(({ role }) => role.clusterId === this.#clusterId);
    // The configured masters may have been formatted.
    if (own().length === 0)
      this.#clusterId = answers.find((one) => one.isConfigured)?.role.clusterId ?? this.#clusterId;
    return own().map(({ role }) => role);
  }

  /** @returns whether there are addresses that were not asked yet */
  #follow(named: readonly string[]): boolean {
    const found = named.flatMap((name) => this.#addressOf(name) ?? []);
    const missing = named.filter((name) => this.#addressOf(name) === undefined);
    // A configured address that has never answered may be that of a missing member.
    const unproven = this.#configured.filter(
      (name) => missing.length > 0 && this.#candidates.get(name)?.role === null,
    );
    const members = [...new Set([...found, ...unproven])];
    const hasNew = missing.some((name) => !this.#candidates.has(name) && parseHostPort(name));
    this.#askOnly([...this.#configured, ...found, ...missing]);
    const masters = [...found, ...missing].sort();
    this.#file.write({ clusterId: this.#clusterId ?? "", masters });
    this.#options.onMasters(members.flatMap((name) => this.#candidates.get(name)?.address ?? []));
    return hasNew;
  }

  /** Where the master with this name has answered. */
  #addressOf(name: string): string | undefined {
    for (const [address, { role }] of this.#candidates) {
      if (role === null || role.clusterId !== this.#clusterId) continue;
      if (namesIn(role.masters.filter(({ isSelf }) => isSelf)).includes(name)) return address;
    }
    return undefined;
  }

  #askOnly(names: readonly string[]): void {
    for (const [name, { channel }] of this.#candidates) {
      if (names.includes(name)) continue;
      channel.close();
      this.#candidates.delete(name);
    }
    for (const name of names) {
      const address = this.#candidates.has(name) ? null : parseHostPort(name);
      if (address === null) continue;
      this.#candidates.set(name, { address, channel: this.#options.open(address), role: null });
    }
  }
}
