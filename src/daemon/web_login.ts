/**
 * Logins on the web port, with the configuration of a process.
 * @module
 */

import { hostname } from "node:os";
import { CommonKeys } from "../base/conf/common_keys.ts";
import { areAccountsProved, SecurityKeys } from "../base/conf/security_keys.ts";
import { poll } from "../base/world/waiting.ts";
import { isToken } from "../front_ends/edge/tokens.ts";
import { type LoginRules, type PasswordLogin, withLogin } from "../front_ends/web/login.ts";
import type { WebHandler } from "../front_ends/web/server.ts";
import { OwnerLogins, SESSION_MS } from "../network/tls/owner_login.ts";
import { type DaemonContext, processUser } from "./daemon.ts";
import type { LazyClient } from "./process_web.ts";
import { type HolderOf, TokenUsers } from "./token_users.ts";
import { groupMapping, ldapDirectory } from "./users.ts";

/** Lets administrators into the web port by their passwords; undefined without a directory. */
function passwordLogin(
  context: DaemonContext,
  client: LazyClient,
  userOf: LoginRules["userOf"],
): PasswordLogin | undefined {
  const directory = ldapDirectory(context);
  if (directory === null) return undefined;
  return {
    isRight: async (user, password) => !isToken(password) && directory.isRight(user, password),
    async tokenFor(user) {
      const { tokens } = await client.get();
      const label = `web login on ${hostname()}`.slice(0, 100);
      const token = await tokens.add(user, { label, lifeMs: SESSION_MS });
      // A standby gets to know it a moment after the leader.
      await poll(async () => (await userOf(token)) !== null, { everyMs: 50, timeoutMs: 1000 });
      return token;
    },
  };
}

/**
 * The pages of a web port, behind a login.
 * @param client makes tokens for those who log in by their passwords
 */
export function behindLogin(
  context: DaemonContext,
  holderOf: HolderOf,
  client: LazyClient,
  handle: WebHandler,
): WebHandler {
  const { configuration, live, world } = context;
  const groups = groupMapping(context);
  const tokens = new TokenUsers(context, holderOf);
  const folder = configuration.get(SecurityKeys.securityDir);
  const owners = new OwnerLogins(folder, () => world.clock.wallMs());
  const owner = { user: processUser(configuration), canWrite: true };
  const userOf = (token: string) => (owners.isSession(token) ? owner : tokens.of(token));
  const passwords = passwordLogin(context, client, userOf);
  return withLogin(handle, {
    userOf,
    sessionFor: (link) => owners.sessionFor(link),
    provesAccounts: areAccountsProved(configuration),
    ...(passwords === undefined ? {} : { passwords }),
    async isAdministrator(user) {
      if (user === processUser(configuration)) return true;
      const supergroup = live.get(CommonKeys.supergroup);
      return supergroup !== "" && (await groups.groupsOf(user)).includes(supergroup);
    },
  });
}
