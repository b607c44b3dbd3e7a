/**
 * The keys by which a worker checks its users' read grants (world/read_grant.ts).
 *
 * A key is used for ANSWER_MS from when it was requested, and never longer, even without a leader.
 * @module
 */
import { BoundedMap } from "../../base/common/bounded_map.ts";
import { ignoring } from "../../base/common/errors.ts";
import type { World } from "../../base/world/ports.ts";
import { type GrantedBlock, type GrantKey, isGranted } from "../../base/world/read_grant.ts";
import { withTimeLimit } from "../../base/world/waiting.ts";
import { UserRights } from "../../network/proto/gen/rockpool_internal.ts";
import type { Caller } from "../../network/rpc/service.ts";
import type { LeaderCalls } from "../api/worker_api.ts";
import { ANSWER_MS, LEADER_WAIT_MS } from "./leader_answers.ts";

const USERS_MAX = 1000;

type Known = {
  readonly key: Promise<GrantKey | null>;
  readonly untilMs: number;
  refreshMs: number;
};

export class GrantKeys {
  readonly #calls: Pick<LeaderCalls, "unary">;
  readonly #world: Pick<World, "clock" | "timers">;
  readonly #known = new BoundedMap<string, Known>(USERS_MAX);

  constructor(calls: Pick<LeaderCalls, "unary">, world: Pick<World, "clock" | "timers">) {
    this.#calls = calls;
    this.#world = world;
  }

  /** Until when a grant is known to hold. Null: the leader has to be asked about the file. */
  async validUntilMs(
    caller: Caller,
    grant: Uint8Array,
    block: GrantedBlock,
  ): Promise<number | null> {
    const name = [caller.user, ...(caller.groups ?? [])].join("\0");
    const nowMs = this.#world.clock.monotonicMs();
    let known = this.#known.get(name);
    if (known === undefined || nowMs >= known.untilMs) {
      known = this.#ask(caller, nowMs);
      this.#known.set(name, known);
    }
    const key = await known.key;
    if (key !== null && isGranted(key, grant, block)) return known.untilMs;
    if (nowMs >= known.refreshMs) {
      // A new leader has new keys. No read waits for this, since there may be none.
      known.refreshMs = nowMs + LEADER_WAIT_MS;
      const next = this.#ask(caller, nowMs);
      void next.key.then((found) => found && this.#known.set(name, next));
    }
    return null;
  }

  #ask({ user, groups = [] }: Caller, nowMs: number): Known {
    const key = withTimeLimit(
      (signal) => this.#calls.unary(UserRights.methods.GetGrantKey, { user, groups }, { signal }),
      LEADER_WAIT_MS,
      this.#world,
    ).catch(ignoring());
    return { key, untilMs: nowMs + ANSWER_MS, refreshMs: nowMs + LEADER_WAIT_MS };
  }
}
