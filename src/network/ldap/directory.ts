/**
 * Passwords and groups of users in an LDAP directory.
 *
 * An account of the directory, or nobody, looks for the user's entry. The password is right when
 * the directory accepts it for that entry. Answers are used for half a minute. Without an answer
 * nobody gets in.
 * @module
 */

import { createHmac, randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import type { Client, Entry } from "ldapts";
import { BoundedMap } from "../../base/common/bounded_map.ts";
import { decodeValues } from "../../base/common/decode_text.ts";
import { isRockpoolError, messageOf, RockpoolError } from "../../base/common/errors.ts";
import { Semaphore } from "../../base/world/concurrency.ts";
import type { Clock } from "../../base/world/ports.ts";
import { valuesOf } from "./entry.ts";
import { groupNames, SID, USER_ATTRIBUTES } from "./groups.ts";
import { withServer } from "./server.ts";

export type DirectoryOptions = {
  /** See ServerAddress. The next server is asked when one does not answer. */
  readonly urls: readonly string[];
  readonly caPath: string | null;
  /** Account that searches for users and groups; null: the search is anonymous. */
  readonly account: { readonly dn: string; readonly passwordPath: string } | null;
  /** The entry above the users, the attribute with their names, and what else must hold. */
  readonly users: {
    readonly base: string;
    readonly attribute: string;
    readonly filter: string | null;
  };
  /** The entry above the groups; null: they are not looked for. */
  readonly groupBase: string | null;
  readonly clock: Pick<Clock, "monotonicMs">;
  /** A server cannot be asked. */
  readonly onProblem: (url: string, reason: string) => void;
};

/** As names of the operating system and of tokens. */
const USER_NAME = /^[A-Za-z0-9_][A-Za-z0-9_.@-]{0,255}$/;
const ANSWER_MS = 30_000;
/** Only bounds memory. */
const ANSWERS_MAX = 10_000;
/** While no server answers, logins fail at once for this long, without asking again. */
const SILENCE_MS = 1000;
const CONNECTIONS_MAX = 16;
/**
 * Results of a bind that refuse a user: no such entry, no password, a wrong one, an account that is
 * locked or has expired.
 */
const REFUSALS: readonly number[] = [19, 32, 48, 49, 50, 53];

/** Results have no text of their own. */
function reasonOf(error: unknown, code: number | null): string {
  if (code === null) return messageOf(error);
  return code === 49
    ? "it refuses the account that looks for users (result 49)"
    : `it refuses a request: ${messageOf(error)} (result ${code})`;
}

export class LdapDirectory {
  readonly #options: DirectoryOptions;
  /** By a keyed hash of user and password, so that no password stays in memory. */
  readonly #answers = new BoundedMap<
    string,
    { readonly answer: Promise<boolean>; readonly untilMs: number }
  >(ANSWERS_MAX);
  readonly #secret = randomBytes(32);
  readonly #turns = new Semaphore(CONNECTIONS_MAX);
  /** The server that answered last. */
  #first = 0;
  #silentSinceMs = Number.NEGATIVE_INFINITY;

  constructor(options: DirectoryOptions) {
    this.#options = options;
  }

  /** @throws RockpoolError UNAUTHENTICATED when no server answers */
  async isRight(user: string, password: string): Promise<boolean> {
    // A bind without a password is anonymous, and succeeds for every name.
    if (!USER_NAME.test(user) || password === "") return false;
    const key = createHmac("sha256", this.#secret).update(`${user}\0${password}`).digest("base64");
    const nowMs = this.#options.clock.monotonicMs();
    const known = this.#answers.get(key);
    const isKnown = known !== undefined && nowMs < known.untilMs;
    const answer = isKnown
      ? known.answer
      : this.#ask((client) => this.#bindAs(client, user, password));
    if (!isKnown) {
      this.#answers.setNewest(key, { answer, untilMs: nowMs + ANSWER_MS });
    }
    try {
      return await answer;
    } catch (error) {
      if (this.#answers.get(key)?.answer === answer) this.#answers.delete(key);
      throw new RockpoolError(
        "UNAUTHENTICATED",
        `Cannot check the password of user "${user}". ${messageOf(error)}`,
        "Log in with a token, or try again later. The log of the server has the reason",
        { cause: error },
      );
    }
  }

  /**
   * The groups of a user, with the primary one in front; empty for unknown users.
   * @throws RockpoolError UNAVAILABLE when no server answers
   */
  async groupsOf(user: string): Promise<readonly string[]> {
    const { groupBase } = this.#options;
    if (groupBase === null || !USER_NAME.test(user)) return [];
    return this.#ask(async (client) => {
      const entry = await this.#find(client, user);
      return entry === null ? [] : groupNames(client, groupBase, user, entry);
    });
  }

  async #bindAs(client: Client, user: string, password: string): Promise<boolean> {
    const entry = await this.#find(client, user);
    if (entry === null) return false;
    const { ResultCodeError } = await import("ldapts");
    try {
      await client.bind(entry.dn, password);
      return true;
    } catch (error) {
      if (error instanceof ResultCodeError && REFUSALS.includes(error.code)) return false;
      throw error;
    }
  }

  /** The entry of a user; null when there is none. */
  async #find(client: Client, user: string): Promise<Entry | null> {
    const { AndFilter, EqualityFilter, FilterParser } = await import("ldapts");
    const { account, users } = this.#options;
    if (account !== null) {
      const { dn, passwordPath } = account;
      await client.bind(dn, decodeValues(readFileSync(passwordPath), passwordPath).trimEnd());
    }
    const isUser = new EqualityFilter({ attribute: users.attribute, value: user });
    const others = users.filter === null ? [] : [FilterParser.parseString(users.filter)];
    const { searchEntries } = await client.search(users.base, {
      filter: new AndFilter({ filters: [isUser, ...others] }),
      attributes: [users.attribute, ...USER_ATTRIBUTES],
      explicitBufferAttributes: [SID],
      sizeLimit: 2,
    });
    const [entry = null, ...more] = searchEntries;
    if (more.length > 0)
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `Several entries of the LDAP directory have the name ${user}`,
        "Narrow the search by rockpool.security.ldap.user.base or .filter",
      );
    // The directory ignores case, and here `Ann` is not `ann`.
    return entry !== null && valuesOf(entry, users.attribute).includes(user) ? entry : null;
  }

  /** Asks one server after another. @throws RockpoolError UNAVAILABLE */
  #ask<T>(work: (client: Client) => Promise<T>): Promise<T> {
    const { urls, caPath, clock, onProblem } = this.#options;
    return this.#turns.run(async () => {
      const { ResultCodeError } = await import("ldapts");
      let hasAnswered = false;
      const isSilent = clock.monotonicMs() - this.#silentSinceMs < SILENCE_MS;
      for (let tried = 0; !isSilent && tried < urls.length; tried += 1) {
        const at = (this.#first + tried) % urls.length;
        const url = urls[at] ?? "";
        try {
          const answer = await withServer({ url, caPath }, work);
          this.#first = at;
          return answer;
        } catch (error) {
          if (isRockpoolError(error)) throw error;
          const code = error instanceof ResultCodeError ? error.code : null;
          hasAnswered ||= code !== null;
          onProblem(url, reasonOf(error, code));
        }
      }
      if (!isSilent && !hasAnswered) this.#silentSinceMs = clock.monotonicMs();
      throw new RockpoolError(
        "UNAVAILABLE",
        "The LDAP directory does not answer",
        "The log of the server has the reason",
      );
    });
  }
}
