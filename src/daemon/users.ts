/**
 * Where a process looks for groups and passwords of users: the operating system, and an LDAP
 * directory if the configuration names one.
 * @module
 */
import { CommonKeys } from "../base/conf/common_keys.ts";
import { LdapKeys } from "../base/conf/ldap_keys.ts";
import { askSystem, OsGroupMapping } from "../master/namespace/groups.ts";
import { LdapDirectory } from "../network/ldap/directory.ts";
import { type DaemonContext, processUser } from "./daemon.ts";

type Context = Pick<DaemonContext, "configuration" | "telemetry" | "world">;

/** Null when the configuration has none. */
export function ldapDirectory({ configuration, telemetry, world }: Context): LdapDirectory | null {
  const urls = configuration.get(LdapKeys.url);
  if (urls === null) return null;
  const dn = configuration.get(LdapKeys.bindDn);
  return new LdapDirectory({
    urls,
    caPath: configuration.get(LdapKeys.caPath),
    account:
      dn === null ? null : { dn, passwordPath: configuration.get(LdapKeys.bindPasswordPath) ?? "" },
    users: {
      base: configuration.get(LdapKeys.userBase) ?? "",
      attribute: configuration.get(LdapKeys.userAttribute),
      filter: configuration.get(LdapKeys.userFilter),
    },
    groupBase: configuration.get(LdapKeys.groupBase),
    clock: world.clock,
    onProblem: (url, reason) =>
      telemetry.logger.log("warn", "ldap", "the LDAP directory cannot be asked", { url, reason }),
  });
}

/** Maps users to groups as the configuration says. */
export function groupMapping(context: Context): OsGroupMapping {
  const { configuration, world } = context;
  if (configuration.get(CommonKeys.groupMapping) === "IdentityUserGroupsMapping")
    return new OsGroupMapping(world.clock, async (user) => [user]);
  const directory = configuration.get(LdapKeys.groupBase) === null ? null : ldapDirectory(context);
  if (directory === null) return new OsGroupMapping(world.clock);
  return new OsGroupMapping(world.clock, async (user) => {
    // The cluster itself must not depend on the directory.
    if (user === processUser(configuration)) return askSystem(user);
    const [own, others] = await Promise.all([askSystem(user), directory.groupsOf(user)]);
    return own === null ? null : [...new Set([...own, ...others])];
  });
}
