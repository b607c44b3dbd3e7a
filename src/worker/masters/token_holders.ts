/**
 * Asks the leading master whose token somebody logs in with.
 * @module
 */
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import type { World } from "../../base/world/ports.ts";
import { TokenHolders } from "../../network/proto/gen/rockpool_internal.ts";
import type { LeaderCalls } from "../api/worker_api.ts";
import { LeaderAnswers } from "./leader_answers.ts";

export type TokenHolder = {
  readonly user: string;
  readonly canWrite: boolean;
  readonly hash: Uint8Array;
};

export class KnownHolders {
  readonly #calls: Pick<LeaderCalls, "unary">;
  readonly #answers: LeaderAnswers<TokenHolder>;

  constructor(calls: Pick<LeaderCalls, "unary">, world: Pick<World, "clock" | "timers">) {
    this.#calls = calls;
    this.#answers = new LeaderAnswers(world);
  }

  /**
   * @param hash SHA-256 of the token, or the bytes of its id
   * @returns null when nobody has it. @throws RockpoolError UNAVAILABLE
   */
  async find(hash: Uint8Array): Promise<TokenHolder | null> {
    try {
      return await this.#answers.get(Buffer.from(hash).toString("hex"), () => this.#ask(hash));
    } catch (error) {
      if (isRockpoolError(error, "NOT_FOUND")) return null;
      throw error;
    }
  }

  async #ask(hash: Uint8Array): Promise<TokenHolder> {
    const found = await this.#calls.unary(TokenHolders.methods.FindToken, { hash });
    const { user, canWrite = false, hash: whole = hash } = found;
    if (user !== undefined) return { user, canWrite, hash: Uint8Array.from(whole) };
    throw new RockpoolError("NOT_FOUND", "Nobody has this token");
  }
}
