/**
 * Determines the groups of a user, and whether the user is a superuser.
 *
 * Runs `id -Gn` on the master, without a shell, and only for valid account names. Answers are
 * cached for a minute. After that they are refreshed in the background, and calls get the old
 * answer meanwhile, since starting two processes takes time. If the system cannot answer (no memory
 * for a process, or a timeout), the old answer stays valid.
 * @module
 */

import { execFile } from "node:child_process";
import { userInfo } from "node:os";
import { BoundedMap } from "../../base/common/bounded_map.ts";
import { RockpoolError } from "../../base/common/errors.ts";
import { SingleFlight } from "../../base/world/concurrency.ts";
import type { Clock } from "../../base/world/ports.ts";
import type { Principal } from "../model/api.ts";

export interface GroupMapping {
  /** The primary group comes first. Empty for a user that the system does not know. */
  groupsOf(user: string): Promise<readonly string[]>;
}

const CACHE_MS = 60_000;
/** Calls wait for a refresh of answers older than this, since the user may have left a group. */
const STALE_MS = 10 * 60_000;
const CACHE_ENTRIES_MAX = 10_000;
const TIMEOUT_MS = 5000;
/**
 * Names that useradd allows, plus dots and a domain; never a leading dash, which `id` would take
 * for an option.
 */
const USER_NAME = /^[A-Za-z0-9_][A-Za-z0-9_.@\\-]{0,255}\$?$/;

type Output = { readonly text: string } | "unknownUser" | "noAnswer";

function run(file: string, args: readonly string[]): Promise<Output> {
  return new Promise((resolve) => {
    execFile(file, [...args], { timeout: TIMEOUT_MS, encoding: "utf8" }, (error, text) => {
      if (error === null) return resolve({ text });
      // Most users of a cluster have no account on its masters. Without an `id` command, all users
      // are unknown.
      const isUnknown = typeof error.code === "number" || error.code === "ENOENT";
      return resolve(isUnknown ? "unknownUser" : "noAnswer");
    });
  });
}

/** Null when the system did not answer. */
export async function askSystem(user: string): Promise<readonly string[] | null> {
  const [primary, all] = await Promise.all([
    run("id", ["-gn", "--", user]),
    run("id", ["-Gn", "--", user]),
  ]);
  if (primary === "noAnswer" || all === "noAnswer") return null;
  if (primary === "unknownUser" || all === "unknownUser") return [];
  const first = primary.text.trim();
  const others = all.text
    .trim()
    .split(/\s+/)
    .filter((group) => group !== first && group !== "");
  return [first, ...others];
}

type Known = {
  readonly groups: readonly string[];
  readonly askedMs: number;
};

export class OsGroupMapping implements GroupMapping {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #ask: (user: string) => Promise<readonly string[] | null>;
  readonly #known = new BoundedMap<string, Known>(CACHE_ENTRIES_MAX);
  readonly #asking = new SingleFlight<readonly string[], string>();

  constructor(clock: Pick<Clock, "monotonicMs">, ask = askSystem) {
    this.#clock = clock;
    this.#ask = ask;
  }

  /**
   * @throws RockpoolError UNAVAILABLE when the system does not answer and there is no old answer
   */
  async groupsOf(user: string): Promise<readonly string[]> {
    if (!USER_NAME.test(user)) return [];
    const known = this.#known.get(user);
    const ageMs = known === undefined ? Infinity : this.#clock.monotonicMs() - known.askedMs;
    if (known !== undefined && ageMs < CACHE_MS) return known.groups;
    const asking = this.#asking.run(() => this.#answer(user), user);
    if (known === undefined) return asking;
    if (ageMs > STALE_MS) return asking.catch(() => known.groups);
    asking.catch(() => {}); // the old answer stays valid; the next call retries
    return known.groups;
  }

  /** The last known groups, without asking the system; empty when there was no answer yet. */
  knownGroupsOf(user: string): readonly string[] {
    return this.#known.get(user)?.groups ?? [];
  }

  async #answer(user: string): Promise<readonly string[]> {
    const askedMs = this.#clock.monotonicMs();
    const groups = await this.#ask(user);
    if (groups === null)
      throw new RockpoolError(
        "UNAVAILABLE",
        `The system of this master does not say which groups user ${user} is in`,
        "It is overloaded, or cannot start another process",
      );
    this.#known.setNewest(user, { groups, askedMs });
    return groups;
  }
}

export type PrincipalOptions = {
  /**
   * `alluxio.security.authorization.permission.enabled`: when false, all users may do everything.
   */
  readonly arePermissionsChecked: boolean;
  /** `alluxio.security.authorization.permission.supergroup`. */
  readonly superGroup: string;
  /** The user that runs the master. */
  readonly superUser: string;
};

export const PRINCIPAL_DEFAULTS: PrincipalOptions = {
  arePermissionsChecked: true,
  superGroup: "supergroup",
  superUser: userInfo().username,
};

/** Turns the name of an authenticated user into a principal. */
export class Principals {
  readonly #groups: GroupMapping;
  readonly #options: Partial<PrincipalOptions>;

  constructor(groups: GroupMapping, options: Partial<PrincipalOptions> = {}) {
    this.#groups = groups;
    this.#options = options;
  }

  /** @param claimed groups of the user's process. They come first, and never make a superuser */
  async principalOf(user: string, claimed: readonly string[] = []): Promise<Principal> {
    // Read for each call, since the supergroup may change while the master runs.
    const {
      arePermissionsChecked = PRINCIPAL_DEFAULTS.arePermissionsChecked,
      superGroup = PRINCIPAL_DEFAULTS.superGroup,
      superUser = PRINCIPAL_DEFAULTS.superUser,
    } = this.#options;
    const groups = await this.#groups.groupsOf(user);
    const isSuperuser =
      !arePermissionsChecked ||
      user === superUser ||
      (superGroup !== "" && groups.includes(superGroup));
    const all = claimed.length === 0 ? groups : [...new Set([...claimed, ...groups])];
    return { user, groups: all, isSuperuser };
  }
}
