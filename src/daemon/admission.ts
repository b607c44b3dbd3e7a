/**
 * The rules for logins on an RPC port, from the configuration of a master or worker.
 * @module
 */
import { RockpoolError } from "../base/common/errors.ts";
import { LOGIN_STALE_MS } from "../base/common/limits.ts";
import { CommonKeys } from "../base/conf/common_keys.ts";
import type { Configuration } from "../base/conf/configuration.ts";
import { MasterKeys } from "../base/conf/master_keys.ts";
import {
  areAccountsProved,
  areLoginsRequired,
  dialTls,
  SecurityKeys,
} from "../base/conf/security_keys.ts";
import { inNetworks } from "../base/world/addresses.ts";
import { isToken } from "../front_ends/edge/tokens.ts";
import { type AdmissionRules, CheckedAdmission } from "../network/rpc/admission.ts";
import type { SaslOptions } from "../network/rpc/sasl.ts";
import { clusterKeyIn, ensureClusterKey } from "../network/tls/cluster_key.ts";
import { SECRETS_FILE } from "../network/tls/sealed_options.ts";
import { type DaemonContext, impersonationRules, processUser } from "./daemon.ts";
import { type HolderOf, TokenUsers } from "./token_users.ts";
import { ldapDirectory } from "./users.ts";

/** Masters that generated their keys one by one could not talk to each other. */
function isOnlyMaster(configuration: Configuration): boolean {
  const lists = [MasterKeys.journalAddresses, MasterKeys.rpcAddresses];
  const hasOthers = lists.some((key) => (configuration.get(key)?.length ?? 0) > 1);
  return !hasOthers && !configuration.get(MasterKeys.zookeeperEnabled);
}

/**
 * The only master of a cluster generates the key. With TLS, certificates do instead.
 * @throws RockpoolError UNAVAILABLE when this host could not prove its membership
 */
export function requireClusterKey(configuration: Configuration, kind: "master" | "worker"): void {
  if (dialTls(configuration) !== undefined) return;
  const folder = configuration.get(SecurityKeys.securityDir);
  if (kind === "master" && isOnlyMaster(configuration)) ensureClusterKey(folder);
  if (clusterKeyIn(folder) !== null) return;
  throw new RockpoolError(
    "UNAVAILABLE",
    `This host has no cluster key: ${folder}/${SECRETS_FILE} is missing or empty, or this user cannot read it`,
    "Copy that file from a master, or run `rockpool security key` there",
  );
}

function passwordRules(
  context: DaemonContext,
  holderOf: HolderOf,
): Pick<AdmissionRules, "tokenNamed" | "checkPassword" | "passwordName"> {
  const tokens = new TokenUsers(context, holderOf);
  const directory = ldapDirectory(context);
  // RPC has no logins that may only read.
  const isOf = (user: string) => (found: { user: string; canWrite: boolean } | null) =>
    found?.user === user && found.canWrite;
  const validity = <T>(found: T | Promise<T>, isValid: (found: T) => boolean) =>
    found instanceof Promise ? found.then(isValid) : isValid(found);
  return {
    passwordName: directory === null ? "token" : "token or password",
    async tokenNamed(name, user) {
      const found = await tokens.named(name);
      if (found === null || !isOf(user)(found)) return null;
      const isStillValid = () => validity(tokens.named(name), isOf(user));
      return { password: found.password, proof: "user", isStillValid, isCheckedWhenIdle: true };
    },
    async checkPassword(user, secret) {
      const found = await tokens.of(secret);
      if (found !== null) {
        const isStillValid = () => validity(tokens.of(secret), isOf(user));
        return isOf(user)(found) ? { proof: "user", isStillValid, isCheckedWhenIdle: true } : null;
      }
      // A token that has ended is no password to try.
      if (directory === null || isToken(secret)) return null;
      const isStillValid = () => directory.isRight(user, secret);
      return (await isStillValid()) ? { proof: "user", isStillValid } : null;
    },
  };
}

export function loginOptions(
  context: DaemonContext,
  holderOf: HolderOf,
): Omit<SaslOptions, "groupsOf" | "nowMs"> {
  const { configuration, upgrade } = context;
  const trusted = inNetworks(configuration.get(SecurityKeys.trustedHosts));
  const hasLogins = configuration.get(CommonKeys.authenticationType) !== "NOSASL";
  return {
    admission: new CheckedAdmission({
      ...passwordRules(context, holderOf),
      key: () => clusterKeyIn(configuration.get(SecurityKeys.securityDir)),
      provesAccounts: areAccountsProved(configuration),
      isTrusted: areLoginsRequired(configuration) ? null : trusted,
      isUpgrading: () => upgrade.isUpgrading(),
    }),
    anonymousUser: hasLogins ? undefined : processUser(configuration),
    impersonation: impersonationRules(configuration),
    staleMs: LOGIN_STALE_MS,
    handshakeMs: configuration.get(CommonKeys.authenticationTimeout),
  };
}
