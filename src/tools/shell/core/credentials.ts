/**
 * How commands log in, by the configuration and by `rockpool login`.
 * @module
 */
import { accessSync, constants } from "node:fs";
import { userInfo } from "node:os";
import { join } from "node:path";
import { CommonKeys } from "../../../base/conf/common_keys.ts";
import type { Configuration } from "../../../base/conf/configuration.ts";
import { dialTls, SecurityKeys, webAccess } from "../../../base/conf/security_keys.ts";
import type { Credentials } from "../../../network/rpc/channel.ts";
import { KEY_FILE } from "../../../network/tls/certificates.ts";
import { type SavedLogin, savedLogin } from "./saved_login.ts";

/** Hosts of the cluster prove their users by the host's certificate. */
export function isHostOfCluster(tls: string): boolean {
  try {
    accessSync(join(tls, KEY_FILE), constants.R_OK);
    return true;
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
  // Nobody sends a token without TLS.
  if (token !== undefined || dialTls(configuration) === undefined) return { user, token };
  const saved = savedLogin(configuration);
  return saved === null || (named && named !== saved.user) ? { user, token } : saved;
}

export type NeededLogin = SavedLogin & {
  /** Whether the cluster is known to check users. A token may also be for the web ports only. */
  readonly isSure: boolean;
};

/** The login without which the cluster believes nobody on this host; null: it believes names. */
export function neededLogin(configuration: Configuration): NeededLogin | null {
  // Clients need not say that the cluster asks for tokens. Who says the contrary knows it.
  const { authenticationType } = CommonKeys;
  const isCustom = configuration.get(authenticationType) === "CUSTOM";
  if (!isCustom && configuration.isSet(authenticationType)) return null;
  const tls = dialTls(configuration);
  const { user, token } = loginOf(configuration);
  return token === undefined || (tls !== undefined && isHostOfCluster(tls))
    ? null
    : { user, token, isSure: isCustom || !configuration.isSet(SecurityKeys.loginToken) };
}

export function credentialsFor(configuration: Configuration): Credentials {
  const tls = dialTls(configuration);
  if (configuration.get(CommonKeys.authenticationType) === "NOSASL") return { kind: "none", tls };
  return { kind: "simple", ...loginOf(configuration), tls };
}

/** How commands get into web ports. */
export function webAccessFor(configuration: Configuration) {
  return { ...webAccess(configuration), token: loginOf(configuration).token };
}
