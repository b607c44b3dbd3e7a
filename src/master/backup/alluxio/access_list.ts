/**
 * Converts access control lists from and to those of Alluxio's journal.
 * @module
 */
import type {
  AccessControlList,
  AccessControlListInit,
  AclAction,
  AclActions,
  AclActionsInit,
  NamedAclActions,
} from "../../../network/proto/gen/acl.ts";
import type { AccessList, ExtendedAcl } from "../../model/acl.ts";
import type { Inode } from "../../model/inode.ts";

/** Alluxio's READ, WRITE and EXECUTE. */
const ACTION_BITS = [4, 2, 1] as const;

export function bitsOf(actions: AclActions | undefined): number {
  return (actions?.actions ?? []).reduce<number>((bits, action) => bits | ACTION_BITS[action], 0);
}

/** Entries without a name are those of the owner and the owning group. */
function unnamed(entries: readonly NamedAclActions[]): number {
  return bitsOf(entries.find(({ name = "" }) => name === "")?.actions);
}

function named(entries: readonly NamedAclActions[]): ExtendedAcl["users"] {
  return entries
    .flatMap(({ name = "", actions }) => (name === "" ? [] : [{ name, bits: bitsOf(actions) }]))
    .sort((one, other) => (one.name < other.name ? -1 : 1));
}

export function accessListFrom(acl: AccessControlList): AccessList {
  const mode =
    (unnamed(acl.userActions) << 6) | (unnamed(acl.groupActions) << 3) | bitsOf(acl.otherActions);
  const users = named(acl.userActions);
  const groups = named(acl.groupActions);
  if (users.length + groups.length === 0) return { mode, extended: null };
  return { mode, extended: { users, groups, maskBits: bitsOf(acl.maskActions) } };
}

function actionsOf(bits: number): AclActionsInit {
  const actions: readonly (readonly [number, AclAction])[] = [
    [4, 0],
    [2, 1],
    [1, 2],
  ];
  return { actions: actions.flatMap(([bit, action]) => ((bits & bit) === 0 ? [] : [action])) };
}

export function accessControlListOf(
  { owner, group }: Pick<Inode, "owner" | "group">,
  { mode, extended }: AccessList,
  isDefault: boolean,
): AccessControlListInit {
  const named = (names: readonly { readonly name: string; readonly bits: number }[] = []) =>
    names.map(({ name, bits }) => ({ name, actions: actionsOf(bits) }));
  return {
    owningUser: owner,
    owningGroup: group,
    userActions: [{ name: "", actions: actionsOf(mode >> 6) }, ...named(extended?.users)],
    groupActions: [{ name: "", actions: actionsOf(mode >> 3) }, ...named(extended?.groups)],
    ...(extended !== null && { maskActions: actionsOf(extended.maskBits) }),
    otherActions: actionsOf(mode),
    isDefault,
    isEmpty: false,
  };
}
