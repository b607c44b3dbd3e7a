/**
 * Finds the groups of a user's entry: those that list it as a member, and its primary group, which
 * does not. In Active Directory, security groups also pass their members on to other such groups.
 * @module
 */
import type { Client, Entry, Filter } from "ldapts";
import { rawValuesOf, valuesOf } from "./entry.ts";

/** Binary attribute of Active Directory: the domain's id, then 4 bytes of the entry's own. */
export const SID = "objectSid";
const RID_BYTES = 4;
/** The attributes of a user that `groupNames` reads. */
export const USER_ATTRIBUTES = ["gidNumber", "primaryGroupID", SID];
/** Users have a `gidNumber`, too. */
const GROUP_CLASSES = ["posixGroup", "group"];
/** Bit of `groupType`. Groups without it are mailing lists. */
const SECURITY_ENABLED = 0x8000_0000;

const isSecurityGroup = (group: Entry) =>
  (Number(valuesOf(group, "groupType")[0]) & SECURITY_ENABLED) !== 0;

const sidOf = (entry: Entry) => Buffer.from(rawValuesOf(entry, SID)[0] ?? "");

/** Null: the user is not from Active Directory. */
function primaryGroupSid(user: Entry): Buffer | null {
  const [rid] = valuesOf(user, "primaryGroupID");
  const sid = sidOf(user);
  if (rid === undefined || sid.length < RID_BYTES) return null;
  sid.writeUInt32LE(Number(rid), sid.length - RID_BYTES);
  return sid;
}

/** Adds the security groups above the given ones, level by level. They may form cycles. */
async function withAncestors(
  direct: readonly Entry[],
  parentsOf: (groups: readonly Entry[]) => Promise<readonly Entry[]>,
): Promise<readonly Entry[]> {
  const found = new Map(direct.map((group) => [group.dn, group]));
  let level = direct.filter(isSecurityGroup);
  while (level.length > 0) {
    level = (await parentsOf(level)).filter((one) => isSecurityGroup(one) && !found.has(one.dn));
    for (const group of level) found.set(group.dn, group);
  }
  return [...found.values()];
}

const namesOf = (groups: readonly Entry[]) =>
  groups.flatMap((group) => valuesOf(group, "cn").slice(0, 1)).sort();

/** The user's groups below `base`, the primary one first. */
export async function groupNames(
  client: Client,
  base: string,
  userName: string,
  user: Entry,
): Promise<readonly string[]> {
  const { AndFilter, EqualityFilter, OrFilter } = await import("ldapts");
  const has = (attribute: string, value: string | Buffer) =>
    new EqualityFilter({ attribute, value });
  const withAny = async (filters: Filter[]) => {
    const { searchEntries } = await client.search(base, {
      filter: new OrFilter({ filters }),
      attributes: ["cn", "gidNumber", "groupType", SID],
      explicitBufferAttributes: [SID],
    });
    return searchEntries;
  };
  const [gid] = valuesOf(user, "gidNumber");
  const sid = primaryGroupSid(user);
  const isGroup = new OrFilter({ filters: GROUP_CLASSES.map((name) => has("objectClass", name)) });
  const direct = await withAny([
    has("member", user.dn),
    has("uniqueMember", user.dn),
    has("memberUid", userName),
    ...(gid === undefined ? [] : [new AndFilter({ filters: [isGroup, has("gidNumber", gid)] })]),
    ...(sid === null ? [] : [has(SID, sid)]),
  ]);
  const all = await withAncestors(direct, (groups) =>
    withAny(groups.map(({ dn }) => has("member", dn))),
  );
  const byGid = direct.filter((group) => valuesOf(group, "gidNumber").some((one) => one === gid));
  const bySid = direct.filter((group) => sid?.equals(sidOf(group)));
  return [...new Set([byGid, bySid, all].flatMap(namesOf))];
}
