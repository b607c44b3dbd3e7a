/**
 * Access control lists (ACLs) of inodes: their form, which access they grant, how entries change
 * them, and which list a new inode inherits.
 *
 * Pure. The mode of an inode holds the entries for owner, owning group and others. {@link
 * ExtendedAcl} holds the rest: named users, named groups, and the mask, which limits them and the
 * owning group. An inode without such entries has no extended ACL, and a list that loses its last
 * named entry loses its mask. Lists are sorted by name, so that equal lists have equal bytes.
 *
 * As in Alluxio, a user gets the sum of what his groups are granted. Elsewhere POSIX is followed: a
 * change of the mode sets the mask too, so that `chmod` also takes access from named users and
 * groups.
 */
import {
  ACL_ACTIONS,
  type AclAction,
  type AclEntry,
  type AclEntryType,
  aclEntryText,
  type DefaultAcl,
  GROUP_BITS,
} from "../../base/common/acl.ts";
import {
  bool,
  type Codec,
  list,
  nullable,
  oneOf,
  struct,
  text,
  uint,
  type ValueOf,
} from "../../base/common/codec.ts";
import { RockpoolError } from "../../base/common/errors.ts";
import { ACL_NAME_LENGTH_MAX, ACL_NAMES_MAX } from "../../base/common/limits.ts";
import type { Principal } from "./api.ts";

const named = list(struct({ name: text, bits: uint }));
/** Has at least one named user or group. */
const extendedAcl = struct({ users: named, groups: named, maskBits: uint });
export type ExtendedAcl = ValueOf<typeof extendedAcl>;
/** An access list or default list: the mode bits and the named entries. */
const accessList = struct({ mode: uint, extended: nullable(extendedAcl) });
export type AccessList = ValueOf<typeof accessList>;

export const extendedAclOrNone = nullable(extendedAcl);
export const accessListOrNone = nullable(accessList);
export const aclAction: Codec<AclAction> = oneOf(...ACL_ACTIONS);
export const aclEntry: Codec<AclEntry> = struct({
  type: oneOf("OWNING_USER", "NAMED_USER", "OWNING_GROUP", "NAMED_GROUP", "MASK", "OTHER"),
  subject: text,
  bits: uint,
  isDefault: bool,
});

const BASE_WORDS = { OWNING_USER: "user", OWNING_GROUP: "group", OTHER: "other" } as const;
type BaseType = keyof typeof BASE_WORDS;
/** By how many bits the entry's permissions are shifted in the mode. */
const BASE_SHIFTS: Readonly<Record<BaseType, number>> = {
  OWNING_USER: 6,
  OWNING_GROUP: 3,
  OTHER: 0,
};

function isBase(type: AclEntryType): type is BaseType {
  return type in BASE_WORDS;
}

/** The permission bits of a principal who is neither the superuser nor the owner. */
export function allowedBits(
  principal: Pick<Principal, "user" | "groups">,
  group: string,
  { mode, extended }: AccessList,
): number {
  const isOfGroup = principal.groups.includes(group);
  if (extended === null) return (isOfGroup ? mode >> 3 : mode) & 7;
  const user = extended.users.find(({ name }) => name === principal.user);
  if (user !== undefined) return user.bits & extended.maskBits;
  const groups = extended.groups.filter(({ name }) => principal.groups.includes(name));
  if (!isOfGroup && groups.length === 0) return mode & 7;
  const ofGroup = isOfGroup ? (mode >> 3) & 7 : 0;
  return groups.reduce((sum, { bits }) => sum | bits, ofGroup) & extended.maskBits;
}

/** The extended ACL after `chmod`: its mask becomes the group bits of the mode. */
export function withMode(acl: ExtendedAcl | null, mode: number): ExtendedAcl | null {
  return acl === null ? null : { ...acl, maskBits: (mode >> 3) & 7 };
}

/** The access list of an inode that is created with a mode in a directory with a default list. */
export function inheritedList({ mode: most, extended }: AccessList, mode: number): AccessList {
  if (extended === null) return { mode: most & mode, extended };
  // The requested group bits limit the mask instead of the owning group.
  const maskBits = extended.maskBits & (mode >> 3);
  return { mode: most & (mode | GROUP_BITS), extended: { ...extended, maskBits } };
}

const NO_ENTRIES: readonly AclEntry[] = [];

/** The entries for named users, named groups and the mask. */
export function extendedEntries(acl: ExtendedAcl | null, isDefault: boolean): readonly AclEntry[] {
  if (acl === null) return NO_ENTRIES;
  const of = (type: AclEntryType, names: ExtendedAcl["users"]) =>
    names.map(({ name, bits }): AclEntry => ({ type, subject: name, bits, isDefault }));
  return [
    ...of("NAMED_USER", acl.users),
    ...of("NAMED_GROUP", acl.groups),
    { type: "MASK", subject: "", bits: acl.maskBits, isDefault },
  ];
}

export function defaultAclOf(list: AccessList | null): DefaultAcl | null {
  if (list === null) return null;
  return { mode: list.mode, entries: extendedEntries(list.extended, true) };
}

function invalid(message: string, remedy: string): RockpoolError {
  return new RockpoolError("INVALID_ARGUMENT", message, remedy);
}

function checkEntry({ type, subject, bits }: AclEntry): void {
  if (bits > 7) throw invalid(`An ACL entry allows ${bits}`, "Use read, write and execute");
  if (type !== "NAMED_USER" && type !== "NAMED_GROUP") return;
  // Other names could not be parsed from the entry's text form.
  const isName = subject !== "" && subject.trim() === subject && !/[:,\p{Cc}]/u.test(subject);
  if (!isName)
    throw invalid(
      `An ACL entry names ${JSON.stringify(subject)}`,
      "Name a user or group, without colons, commas and space around it",
    );
  if (subject.length > ACL_NAME_LENGTH_MAX)
    throw invalid(
      `An ACL entry has a name of ${subject.length} characters`,
      `Names may have up to ${ACL_NAME_LENGTH_MAX} characters`,
    );
}

function checkComplete(entries: readonly AclEntry[]): void {
  // When access entries are given too, missing entries of the default list are copied from them.
  const own = entries.some(({ isDefault }) => !isDefault)
    ? entries.filter(({ isDefault }) => !isDefault)
    : entries;
  const missing = Object.entries(BASE_WORDS).filter(([type]) => !own.some((e) => e.type === type));
  if (missing.length === 0) return;
  throw invalid(
    `A new ACL must have the entries for user, group and other. Missing: ${missing.map(([, word]) => word).join(", ")}`,
    "Add them, like user::rwx,group::r-x,other::---, or change single entries with -m",
  );
}

/**
 * Checks a change as far as that is possible without the inode.
 * @throws RockpoolError INVALID_ARGUMENT
 */
export function checkAclChange(action: AclAction, entries: readonly AclEntry[]): void {
  const takesEntries = action !== "REMOVE_ALL" && action !== "REMOVE_DEFAULT";
  if (!takesEntries) return;
  for (const entry of entries) checkEntry(entry);
  if (action === "REPLACE") checkComplete(entries);
  const base =
    action === "REMOVE" && entries.find(({ type, isDefault }) => !isDefault && isBase(type));
  if (base)
    throw invalid(
      `The ACL entry for ${BASE_WORDS[base.type as BaseType]} cannot be removed`,
      "Change what it allows, with -m",
    );
}

type Names = Map<string, number>;
const namesOf = (names: ExtendedAcl["users"] = []): Names =>
  new Map(names.map(({ name, bits }) => [name, bits]));
const sorted = (names: Names): ExtendedAcl["users"] =>
  [...names].map(([name, bits]) => ({ name, bits })).sort((a, b) => (a.name < b.name ? -1 : 1));

/**
 * The union of all permissions that the mask limits: owning group, named users and named groups.
 */
function unionOf(mode: number, ...names: readonly Names[]): number {
  const bits = names.flatMap((one) => [...one.values()]);
  return bits.reduce((sum, one) => sum | one, (mode >> 3) & 7);
}

/** @param fallbackMode the bits that a removed entry for owner, group or other falls back to */
function changeList(
  before: AccessList,
  action: "REPLACE" | "MODIFY" | "REMOVE",
  entries: readonly AclEntry[],
  fallbackMode: number,
): AccessList {
  const isNew = action === "REPLACE";
  const isRemoval = action === "REMOVE";
  let { mode } = before;
  const users = namesOf(isNew ? [] : before.extended?.users);
  const groups = namesOf(isNew ? [] : before.extended?.groups);
  let maskBits = isNew ? null : (before.extended?.maskBits ?? null);
  // Without a mask entry, the mask is computed from the entries that it limits.
  const mask = entries.findLast(({ type }) => type === "MASK");
  for (const { type, subject, bits } of entries) {
    if (isBase(type)) {
      const shift = BASE_SHIFTS[type];
      const now = isRemoval ? (fallbackMode >> shift) & 7 : bits;
      mode = (mode & ~(7 << shift)) | (now << shift);
    } else if (type !== "MASK") {
      const names = type === "NAMED_USER" ? users : groups;
      if (isRemoval) names.delete(subject);
      else names.set(subject, bits);
    }
    if (type !== "OWNING_USER" && type !== "OTHER") maskBits = null;
  }
  const count = users.size + groups.size;
  if (count === 0) return { mode, extended: null };
  if (count > ACL_NAMES_MAX)
    throw invalid(
      `An ACL cannot have ${count} named users and groups`,
      `Use a group: ${ACL_NAMES_MAX} are the most`,
    );
  if (mask !== undefined && isRemoval)
    throw invalid(
      `The ACL entry ${aclEntryText(mask)} cannot be removed while there are named users or groups`,
      "Remove those too, or change the mask with -m",
    );
  const extended = {
    users: sorted(users),
    groups: sorted(groups),
    maskBits: mask?.bits ?? maskBits ?? unionOf(mode, users, groups),
  };
  return { mode, extended };
}

export type InodeLists = { readonly access: AccessList; readonly default: AccessList | null };

/**
 * Changes the lists of an inode.
 * @throws RockpoolError INVALID_ARGUMENT when the resulting list would be invalid; checkAclChange()
 * makes the other checks
 */
export function changeLists(
  before: InodeLists,
  action: AclAction,
  entries: readonly AclEntry[],
): InodeLists {
  if (action === "REMOVE_DEFAULT") return { ...before, default: null };
  if (action === "REMOVE_ALL")
    return { ...before, access: { mode: before.access.mode, extended: null } };
  const own = entries.filter(({ isDefault }) => !isDefault);
  const inherited = entries.filter(({ isDefault }) => isDefault);
  const access =
    own.length === 0 ? before.access : changeList(before.access, action, own, before.access.mode);
  if (inherited.length === 0 || (action === "REMOVE" && before.default === null))
    return { ...before, access };
  const from = before.default ?? { mode: access.mode, extended: null };
  const start = action === "REPLACE" ? { mode: access.mode, extended: null } : from;
  return { access, default: changeList(start, action, inherited, access.mode) };
}
