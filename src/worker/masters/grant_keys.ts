/**
 * The keys by which a worker checks its users' read grants (world/read_grant.ts).
 *
 * A key is used for ANSWER_MS from when it was requested, and never longer, even without a leader.
 * @module
 */
import { BoundedMap } from "../../common/bounded_map.ts";
import { ignoring } from "../../common/errors.ts";
import { UserRights } from "../../proto/gen/rockpool_internal.ts";
import type { Caller } from "../../rpc/service.ts";
import type { World } from "../../world/ports.ts";
import { type GrantedBlock, type GrantKey, isGranted } from "../../world/read_grant.ts";
import { withTimeLimit } from "../../world/waiting.ts";
import type { LeaderCalls } from "../api/worker_api.ts";
import { ANSWER_MS, LEADER_WAIT_MS } from "./leader_answers.ts";

const USERS_MAX = 1000;

type Known = { readonly key: Promise<GrantKey | null>; readonly untilMs: number };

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
    const known = this.#keyOf(caller);
    const key = await known.key;
    return key !== null && isGranted(key, grant, block) ? known.untilMs : null;
  }

  #keyOf({ user, groups = [] }: Caller): Known {
    const nowMs = this.#world.clock.monotonicMs();
    const name = [user, ...groups].join("\0");
    const known = this.#known.get(name);
    if (known !== undefined && nowMs < known.untilMs) return known;
    const key = withTimeLimit(this.#world.timers, LEADER_WAIT_MS, (signal) =>
      this.#calls.unary(UserRights.methods.GetGrantKey, { user, groups }, { signal }),
    ).catch(ignoring());
    const asked = { key, untilMs: nowMs + ANSWER_MS };
    this.#known.set(name, asked);
    return asked;
  }
}
