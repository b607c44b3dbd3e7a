/**
 * How commands log in, by the configuration and by `rockpool login`.
 * @module
 */
import { accessSync, constants } from "node:fs";
import { userInfo } from "node:os";
import { join } from "node:path";
import { CommonKeys } from "../../../base/conf/common_keys.ts";
import type { Configuration } from "../../../base/conf/configuration.ts";
import { connectionSecurity, dialTls, SecurityKeys } from "../../../base/conf/security_keys.ts";
import type { Credentials } from "../../../network/rpc/channel.ts";
import type { WebAccess } from "../../../network/tls/ask_web.ts";
import { KEY_FILE } from "../../../network/tls/certificates.ts";
import { clusterKeyIn } from "../../../network/tls/cluster_key.ts";
import { type SavedLogin, savedLogin } from "./saved_login.ts";

/** Whether this account can read the cluster key, or with TLS the key of the host's certificate. */
export function isHostOfCluster(configuration: Configuration): boolean {
  const { tls, securityDir } = connectionSecurity(configuration);
  if (clusterKeyIn(securityDir) !== null) return true;
  try {
    if (tls !== undefined) accessSync(join(tls, KEY_FILE), constants.R_OK);
    return tls !== undefined;
  } catch {
    return false;
  }
}

/** The user of this client, and the token that proves it, if there is one. */
export function loginOf(configuration: Configuration): {
  readonly user: string;
  readonly token: string | undefined;
} {
  const named = configuration.get(CommonKeys.loginUsername);
  const user = named || userInfo().username;
  const token = configuration.get(SecurityKeys.loginToken) ?? undefined;
  if (token !== undefined) return { user, token };
  const saved = savedLogin(configuration);
  if (saved === null || (named && named !== saved.user)) return { user, token };
  // The key proves that user, too, and also encrypts calls with secrets.
  const hasKey = dialTls(configuration) === undefined && isHostOfCluster(configuration);
  return hasKey ? { user: saved.user, token } : saved;
}

/** The login by which a mount or proxy acts for its users; null: it gives their names. */
export function neededLogin(configuration: Configuration): SavedLogin | null {
  const { user, token } = loginOf(configuration);
  return token === undefined || isHostOfCluster(configuration) ? null : { user, token };
}

/** With a token, all connections are of its holder, who impersonates the other users. */
export function loginFor(user: string, login: SavedLogin | null) {
  if (login === null) return { user };
  return user === login.user ? login : { ...login, impersonate: user };
}

export function credentialsFor(configuration: Configuration): Credentials {
  return {
    kind: "simple",
    ...loginOf(configuration),
    ...connectionSecurity(configuration),
    isLoginOptional: configuration.get(CommonKeys.authenticationType) === "NOSASL",
  };
}

/** How commands get into web ports. A token is never sent unencrypted. */
export function webAccessFor(configuration: Configuration): WebAccess {
  const keyIn = configuration.get(SecurityKeys.securityDir);
  const tls = dialTls(configuration);
  if (tls === undefined) return { tls: clusterKeyIn(keyIn) === null ? undefined : { keyIn } };
  return { tls, token: loginOf(configuration).token };
}
