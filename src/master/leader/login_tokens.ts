/**
 * Tokens by which users log in: who has one, and changes by the leader.
 *
 * Every master reads them from its own rows. So a removed token ends on all masters with the same
 * entry of the journal.
 * @module
 */

import { RockpoolError } from "../../base/common/errors.ts";
import type { KeyValueReader } from "../../base/kv/kv.ts";
import { clusterMs } from "../../base/world/cluster_time.ts";
import { loginTokenId } from "../../base/world/login_token.ts";
import type { Clock } from "../../base/world/ports.ts";
import type { Call, Principal } from "../model/api.ts";
import {
  type LoginToken,
  loginTokenStartingWith,
  loginTokens,
  type StoredToken,
} from "../model/login_token.ts";
import { type Proposer, SYSTEM } from "./proposer.ts";

export type NewToken = Omit<LoginToken, "createdMs"> & { readonly hash: Uint8Array };
export type ListedToken = LoginToken & { readonly id: string };

type Parts = {
  readonly rows: KeyValueReader;
  readonly proposer: Pick<Proposer, "change" | "propose">;
  readonly clock: Pick<Clock, "wallMs" | "cluster">;
};

export class LoginTokens {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** The token with this SHA-256, or id; null when there is none, or its time is over. */
  find(hash: Uint8Array): StoredToken | null {
    const token = loginTokenStartingWith(this.#parts.rows, hash);
    return token === null || this.#isOver(token) ? null : token;
  }

  /** @throws RockpoolError PERMISSION_DENIED for another user's token, RESOURCE_EXHAUSTED */
  async add(call: Call, token: NewToken): Promise<void> {
    const over = loginTokens(this.#parts.rows).filter((known) => this.#isOver(known));
    if (over.length > 0)
      await this.#parts.proposer.propose(SYSTEM, {
        kind: "removeTokens",
        hashes: over.map(({ hash }) => hash),
      });
    await this.#parts.proposer.change(call, { kind: "addToken", ...token }, () => {});
  }

  /** The tokens that the caller may see: their own, or all. */
  list({ user, isSuperuser }: Principal): readonly ListedToken[] {
    return loginTokens(this.#parts.rows)
      .filter((token) => (isSuperuser || token.user === user) && !this.#isOver(token))
      .map((token) => ({ ...token, id: loginTokenId(token.hash) }));
  }

  /**
   * Removes the tokens with these ids, and all of a user.
   * @returns how many there were
   * @throws RockpoolError PERMISSION_DENIED for the tokens of another user
   */
  async remove(call: Call, ids: readonly string[], user: string | null): Promise<number> {
    const { principal } = call;
    if (user !== null && user !== principal.user && !principal.isSuperuser)
      throw new RockpoolError(
        "PERMISSION_DENIED",
        `User ${principal.user} may not remove the tokens of ${user}`,
        "Only the user who runs the masters and members of the supergroup may",
      );
    const hashes = loginTokens(this.#parts.rows)
      .filter((token) => ids.includes(loginTokenId(token.hash)) || token.user === user)
      .filter((token) => principal.isSuperuser || token.user === principal.user)
      .map(({ hash }) => hash);
    if (hashes.length > 0)
      await this.#parts.proposer.change(call, { kind: "removeTokens", hashes }, () => {});
    return hashes.length;
  }

  #isOver({ endsMs }: LoginToken): boolean {
    return endsMs !== null && endsMs <= clusterMs(this.#parts.clock);
  }
}
