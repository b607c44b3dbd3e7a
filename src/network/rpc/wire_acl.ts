/**
 * Converts access control lists to and from the wire format. A FileInfo has a mode, and separate
 * entries for what the mode cannot express.
 * @module
 */
import {
  ACL_ACTIONS,
  type AclAction,
  type AclEntry,
  type AclEntryType,
  type DefaultAcl,
} from "../../base/common/acl.ts";
import { RockpoolError } from "../../base/common/errors.ts";
import {
  type PAcl,
  PAclAction,
  type PAclEntry,
  type PAclEntryInit,
  PAclEntryType,
  type PAclInit,
  SetAclAction,
} from "../proto/gen/file_system_master.ts";

const TYPES: readonly (readonly [AclEntryType, PAclEntryType])[] = [
  ["OWNING_USER", PAclEntryType.Owner],
  ["NAMED_USER", PAclEntryType.NamedUser],
  ["OWNING_GROUP", PAclEntryType.OwningGroup],
  ["NAMED_GROUP", PAclEntryType.NamedGroup],
  ["MASK", PAclEntryType.Mask],
  ["OTHER", PAclEntryType.Other],
];
const TO_WIRE = new Map(TYPES);
const FROM_WIRE = new Map(TYPES.map(([type, wire]) => [wire, type]));
const BITS = [
  [4, PAclAction.Read],
  [2, PAclAction.Write],
  [1, PAclAction.Execute],
] as const;

export function aclEntryToWire({ type, subject, bits, isDefault }: AclEntry): PAclEntryInit {
  const actions = BITS.flatMap(([bit, action]) => ((bits & bit) === 0 ? [] : [action]));
  return { type: TO_WIRE.get(type), subject, actions, isDefault };
}

/** @throws RockpoolError INVALID_ARGUMENT for an entry without a valid type */
export function aclEntryFromWire({ type, subject, actions, isDefault }: PAclEntry): AclEntry {
  const known = type === undefined ? undefined : FROM_WIRE.get(type);
  if (known === undefined)
    throw new RockpoolError("INVALID_ARGUMENT", `An ACL entry has the type ${type}`);
  const isNamed = known === "NAMED_USER" || known === "NAMED_GROUP";
  const bits = BITS.reduce((sum, [bit, action]) => (actions.includes(action) ? sum | bit : sum), 0);
  // Clients may send the owner's name, but an entry cannot choose the owner.
  return {
    type: known,
    subject: isNamed ? (subject ?? "") : "",
    bits,
    isDefault: isDefault ?? false,
  };
}

/** @throws RockpoolError INVALID_ARGUMENT for an unknown action */
export function aclActionFromWire(action: SetAclAction | undefined): AclAction {
  const known = ACL_ACTIONS.find((name) => SetAclAction[name] === action);
  if (known !== undefined) return known;
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    "The request does not say how the ACL is to change",
    `Ask for one of ${ACL_ACTIONS.join(", ")}`,
  );
}

type Owned = { readonly owner: string; readonly group: string };

export function aclToWire(
  { owner, group }: Owned,
  mode: number,
  entries: readonly AclEntry[],
): PAclInit {
  return {
    owner,
    owningGroup: group,
    mode,
    isDefault: false,
    entries: entries.map(aclEntryToWire),
  };
}

/**
 * Undefined when there is no default list, because Alluxio's clients would treat it as an empty
 * one.
 */
export function defaultAclToWire(inode: Owned, acl: DefaultAcl | null): PAclInit | undefined {
  if (acl === null) return undefined;
  // On the wire the list is marked as a default one, not its entries.
  const entries = acl.entries.map((entry) => ({ ...entry, isDefault: false }));
  return { ...aclToWire(inode, acl.mode, entries), isDefault: true, isDefaultEmpty: false };
}

/** The entries beyond the mode. */
export function aclFromWire(acl: PAcl | undefined): readonly AclEntry[] {
  return (acl?.entries ?? []).map(aclEntryFromWire);
}

export function defaultAclFromWire(acl: PAcl | undefined): DefaultAcl | null {
  if (acl === undefined || acl.isDefaultEmpty === true) return null;
  const entries = aclFromWire(acl).map((entry) => ({ ...entry, isDefault: true }));
  return { mode: acl.mode ?? 0, entries };
}
