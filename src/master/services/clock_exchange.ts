/**
 * Reads the clocks of the other masters for the cluster's clock. Standbys do so too, so that a new
 * leader knows at once whether its own is right.
 * @module
 */
import { ignoring } from "../../base/common/errors.ts";
import type { World } from "../../base/world/ports.ts";
import { Pauses } from "../../base/world/waiting.ts";
import { MasterRole } from "../../network/proto/gen/master_role.ts";
import {
  authorityOf,
  type Credentials,
  openChannel,
  type RpcChannel,
} from "../../network/rpc/channel.ts";
import type { ClusterClock, SkewedMaster } from "../health/cluster_clock.ts";
import type { MasterGroup } from "./ports.ts";

const COMPARE_EVERY_MS = 5000;
/** How often this host's clock is checked for a step, and the group for new members. */
const CHECK_EVERY_MS = 500;
const CALL = { deadlineMs: 2000, isAuthenticated: false };
/** Ends the connection to a master whose host has vanished. */
const KEEPALIVE = { timeMs: 10_000, timeoutMs: 5000 };

export type ClockEvent = SkewedMaster & { readonly kind: "clockSkewed"; readonly remedy: string };

type Parts = {
  readonly clock: ClusterClock;
  readonly self: string;
  /** Null while the members are unknown. */
  readonly group: () => MasterGroup | null;
  readonly auth: Credentials;
  readonly world: Pick<World, "clock" | "timers">;
  readonly onEvent: (event: ClockEvent) => void;
};

export class ClockExchange {
  readonly #parts: Parts;
  readonly #pauses: Pauses;
  readonly #channels = new Map<string, RpcChannel>();
  #reported: readonly string[] = [];
  #isClosed = false;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#pauses = new Pauses(parts.world.timers);
  }

  /** Resolves after `close`. */
  async run(): Promise<void> {
    const { clock, world } = this.#parts;
    for (let dueMs = 0; !this.#isClosed; await this.#pauses.wait(CHECK_EVERY_MS)) {
      const group = this.#parts.group();
      if (group === null) continue;
      const hasNewMembers = this.#connect(group.masters.filter(({ isSelf }) => !isSelf));
      if (!hasNewMembers && !clock.needsComparison && world.clock.monotonicMs() < dueMs) continue;
      await clock.compare([...this.#channels.keys()], (master) => this.#read(master, group));
      dueMs = world.clock.monotonicMs() + COMPARE_EVERY_MS;
      this.#report();
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#pauses.end();
    this.#connect([]);
  }

  /** @returns whether one of them is new */
  #connect(masters: MasterGroup["masters"]): boolean {
    const wanted = new Map(masters.map((master) => [authorityOf(master), master]));
    for (const [name, channel] of this.#channels) {
      if (wanted.delete(name)) continue;
      channel.close();
      this.#channels.delete(name);
    }
    const { auth } = this.#parts;
    for (const [name, { host, port }] of wanted)
      this.#channels.set(name, openChannel({ host, port, auth, keepalive: KEEPALIVE }));
    return wanted.size > 0;
  }

  async #read(master: string, { clusterId }: MasterGroup): Promise<number | null> {
    const asked = this.#channels.get(master)?.unary(MasterRole.methods.GetRole, {}, CALL);
    const role = await asked?.catch(ignoring());
    // A master that is starting does not know its cluster yet.
    const isForeign = Boolean(clusterId && role?.clusterId) && role?.clusterId !== clusterId;
    return isForeign ? null : (role?.timeMs ?? null);
  }

  #report(): void {
    const { clock, self, onEvent } = this.#parts;
    const skewed = clock.skewed(self);
    for (const one of skewed.filter(({ master }) => !this.#reported.includes(master)))
      onEvent({ kind: "clockSkewed", ...one, remedy: "Synchronize that host's clock with NTP" });
    this.#reported = skewed.map(({ master }) => master);
  }
}
