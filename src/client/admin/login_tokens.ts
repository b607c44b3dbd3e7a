/**
 * Tokens by which users and programs log in.
 * @module
 */

import { loginTokenHash, newLoginToken } from "../../base/world/login_token.ts";
import {
  LoginTokens as Service,
  type TokenFacts,
} from "../../network/proto/gen/rockpool_internal.ts";
import type { CallOptions } from "../options.ts";
import type { MasterPort } from "../ports.ts";

const { methods } = Service;

export type NewTokenOptions = CallOptions & {
  /** The token only allows reading: on web ports and for edge clients. */
  readonly isReadOnly?: boolean;
  /** The use of the token, for the list. */
  readonly label?: string;
  /** Default: valid until it is removed. */
  readonly lifeMs?: number;
};

export class LoginTokens {
  readonly #masters: MasterPort;

  constructor(masters: MasterPort) {
    this.#masters = masters;
  }

  /**
   * Makes a token, by which its holder acts as a user. All masters accept it.
   * @returns the token, which nobody can see again
   * @throws RockpoolError PERMISSION_DENIED for others than the user and administrators;
   * FAILED_PRECONDITION where users are believed by their names
   */
  async add(user: string, options: NewTokenOptions = {}): Promise<string> {
    const { isReadOnly = false, label, lifeMs, signal } = options;
    const token = newLoginToken();
    const hash = loginTokenHash(token) ?? new Uint8Array(0);
    const request = { user, hash, canWrite: !isReadOnly, label, lifeMs };
    await this.#masters.unary(methods.AddToken, request, signal ?? null);
    return token;
  }

  /** The caller's tokens; for administrators, those of all users. */
  async list(options: CallOptions = {}): Promise<readonly TokenFacts[]> {
    return (await this.#masters.unary(methods.ListTokens, {}, options.signal ?? null)).tokens;
  }

  /** Ends all tokens of a user. @returns how many there were */
  async removeOf(user: string, options: CallOptions = {}): Promise<number> {
    return this.#remove({ ids: [], user }, options);
  }

  /** Ends the token with this id, which `list` shows. @returns whether there was one */
  async remove(id: string, options: CallOptions = {}): Promise<boolean> {
    return (await this.#remove({ ids: [id] }, options)) > 0;
  }

  async #remove(
    request: { readonly ids: readonly string[]; readonly user?: string },
    { signal }: CallOptions,
  ): Promise<number> {
    return (await this.#masters.unary(methods.RemoveTokens, request, signal ?? null)).count;
  }
}
