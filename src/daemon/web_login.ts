/**
 * Tokens of edge clients and of the web ports, with the configuration of a process.
 * @module
 */

import { statSync } from "node:fs";
import { hostname } from "node:os";
import { isRockpoolError } from "../base/common/errors.ts";
import { CommonKeys } from "../base/conf/common_keys.ts";
import type { Configuration } from "../base/conf/configuration.ts";
import { EdgeKeys } from "../base/conf/edge_keys.ts";
import { areLoginsRequired, SecurityKeys } from "../base/conf/security_keys.ts";
import { loginTokenHash } from "../base/world/login_token.ts";
import { poll } from "../base/world/waiting.ts";
import { WatchedFile } from "../base/world/watched_file.ts";
import {
  type Bearer,
  identify,
  isForEdgeOnly,
  isToken,
  parseTokens,
  type TokenRules,
  type TokenTable,
} from "../front_ends/edge/tokens.ts";
import {
  type LoginRules,
  type PasswordLogin,
  type WebUser,
  withLogin,
} from "../front_ends/web/login.ts";
import type { WebHandler } from "../front_ends/web/server.ts";
import type { LoginTokens } from "../master/leader/login_tokens.ts";
import type { PasswordCheck, SaslOptions } from "../network/rpc/sasl.ts";
import { type DaemonContext, processUser } from "./daemon.ts";
import { edgeSecret } from "./edge_secret.ts";
import type { LazyClient } from "./process_web.ts";
import { groupMapping, ldapDirectory } from "./users.ts";

/** How long a browser stays logged in by a password. */
const WEB_LOGIN_MS = 12 * 3_600_000;

/** The tokens in the file. Without a file there are none. */
function tokenTable(configuration: Configuration): () => TokenTable {
  const path = configuration.get(EdgeKeys.edgeTokensPath);
  const file = new WatchedFile<TokenTable>(path, (bytes) =>
    parseTokens(bytes.toString("utf8"), path),
  );
  const isMissing = () => statSync(path, { throwIfNoEntry: false }) === undefined;
  // A file that was named is meant to be there.
  const mayMiss = configuration.source(EdgeKeys.edgeTokensPath.key) === "DEFAULT";
  return () => (mayMiss && isMissing() ? new Map() : file.get());
}

/** Finds the user who has the token with this SHA-256. */
export type HolderOf = (hash: Uint8Array) => WebUser | null | Promise<WebUser | null>;

/** Tokens that the cluster knows, as this master has them. */
export function holderIn(tokens: Pick<LoginTokens, "find">) {
  return (hash: Uint8Array): Bearer | null => {
    const token = tokens.find(hash);
    if (token === null) return null;
    const { user, canWrite, endsMs } = token;
    return { user, canWrite, ...(endsMs === null ? {} : { expiresMs: endsMs }) };
  };
}

export function tokenRules(
  configuration: Configuration,
  holderOf?: (hash: Uint8Array) => Bearer | null,
): () => TokenRules {
  const tokens = tokenTable(configuration);
  const secret = edgeSecret(configuration);
  const anonymousUser = configuration.get(EdgeKeys.edgeAnonymousUser);
  const known = holderOf === undefined ? {} : { holderOf };
  return () => ({ tokens: tokens(), secret: secret?.() ?? null, anonymousUser, ...known });
}

/** Finds the user of a token; null when it is not known. */
function userFinder(
  { configuration, world }: DaemonContext,
  holderOf: HolderOf,
): (token: string) => WebUser | null | Promise<WebUser | null> {
  const rules = tokenRules(configuration);
  return (token) => {
    try {
      const bearer = identify(token, rules(), world.clock.wallMs());
      return isForEdgeOnly(bearer) ? null : bearer;
    } catch (error) {
      if (!isRockpoolError(error, "UNAUTHENTICATED")) throw error;
      const hash = loginTokenHash(token);
      return hash === null ? null : holderOf(hash);
    }
  };
}

/** How RPC logins prove their users; without a check where users are believed. */
export function passwordCheck(
  context: DaemonContext,
  holderOf: HolderOf,
): Pick<SaslOptions, "isRight" | "proofName"> {
  if (!areLoginsRequired(context.configuration)) return {};
  const userOf = userFinder(context, holderOf);
  const directory = ldapDirectory(context);
  const isRight: PasswordCheck = (user, secret) => {
    const check = (found: WebUser | null) => {
      // RPC has no logins that may only read.
      if (found !== null) return found.user === user && found.canWrite;
      // A token that has ended is no password to try.
      return directory !== null && !isToken(secret) && directory.isRight(user, secret);
    };
    const found = userOf(secret);
    return found instanceof Promise ? found.then(check) : check(found);
  };
  return { isRight, proofName: directory === null ? "token" : "token or password" };
}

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
      const token = await tokens.add(user, { label, lifeMs: WEB_LOGIN_MS });
      // A standby gets to know it a moment after the leader.
      await poll(async () => (await userOf(token)) !== null, { everyMs: 50, timeoutMs: 1000 });
      return token;
    },
  };
}

/**
 * The pages of a web port, behind a login if the configuration asks for it.
 * @param client makes tokens for those who log in by their passwords
 */
export function behindLogin(
  context: DaemonContext,
  holderOf: HolderOf,
  client: LazyClient,
  handle: WebHandler,
): WebHandler {
  const { configuration, live } = context;
  if (!configuration.get(SecurityKeys.webLoginEnabled)) return handle;
  const groups = groupMapping(context);
  const userOf = userFinder(context, holderOf);
  const passwords = passwordLogin(context, client, userOf);
  return withLogin(handle, {
    userOf,
    isLoopbackTrusted: !areLoginsRequired(configuration),
    ...(passwords === undefined ? {} : { passwords }),
    async isAdministrator(user) {
      if (user === processUser(configuration)) return true;
      const supergroup = live.get(CommonKeys.supergroup);
      return supergroup !== "" && (await groups.groupsOf(user)).includes(supergroup);
    },
  });
}
