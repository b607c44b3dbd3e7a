/**
 * Applies changes of Alluxio's journal to its files and directories, in the way its masters do.
 * @module
 */
import type { AclAction, AclEntry, AclEntryType } from "../../../../base/common/acl.ts";
import {
  AclEntryType as EntryType,
  type AclEntry as JournalAclEntry,
} from "../../../../network/proto/gen/acl.ts";
import {
  type InodeDirectoryEntry,
  type InodeFileEntry,
  PSetAclAction,
  type SetAclEntry,
  type UpdateInodeDirectoryEntry,
  type UpdateInodeEntry,
  type UpdateInodeFileEntry,
} from "../../../../network/proto/gen/alluxio_journal.ts";
import { XAttrUpdateStrategy } from "../../../../network/proto/gen/journal_file.ts";
import { type AccessList, changeLists } from "../../../model/acl.ts";
import { accessControlListOf, accessListFrom, bitsOf } from "../access_list.ts";

/** A file or directory, as the entry that would create it. */
export type JournalInode =
  | { readonly kind: "file"; readonly entry: InodeFileEntry }
  | { readonly kind: "directory"; readonly entry: InodeDirectoryEntry };

/** The fields that files and directories share. */
type Shared = Pick<InodeFileEntry, keyof InodeFileEntry & keyof InodeDirectoryEntry>;

const ACL_ACTIONS: Readonly<Record<PSetAclAction, AclAction>> = {
  [PSetAclAction.REPLACE]: "REPLACE",
  [PSetAclAction.MODIFY]: "MODIFY",
  [PSetAclAction.REMOVE]: "REMOVE",
  [PSetAclAction.REMOVE_ALL]: "REMOVE_ALL",
  [PSetAclAction.REMOVE_DEFAULT]: "REMOVE_DEFAULT",
};
const ACL_TYPES: Readonly<Record<EntryType, AclEntryType>> = {
  [EntryType.OWNER]: "OWNING_USER",
  [EntryType.NAMED_USER]: "NAMED_USER",
  [EntryType.OWNING_GROUP]: "OWNING_GROUP",
  [EntryType.NAMED_GROUP]: "NAMED_GROUP",
  [EntryType.MASK]: "MASK",
  [EntryType.OTHER]: "OTHER",
};

export function withShared(inode: JournalInode, change: Partial<Shared>): JournalInode {
  return inode.kind === "file"
    ? { kind: "file", entry: { ...inode.entry, ...change } }
    : { kind: "directory", entry: { ...inode.entry, ...change } };
}

/** The lists of an inode. Entries of old versions have a mode instead. */
function accessOf({ acl, mode = 0 }: Shared): AccessList {
  return acl === undefined ? { mode: mode & 0o777, extended: null } : accessListFrom(acl);
}

function ownersOf({ acl, owner, group }: Shared) {
  return { owner: acl?.owningUser ?? owner ?? "", group: acl?.owningGroup ?? group ?? "" };
}

function defaultOf({ defaultAcl }: InodeDirectoryEntry): AccessList | null {
  return defaultAcl === undefined || defaultAcl.isEmpty === true
    ? null
    : accessListFrom(defaultAcl);
}

/** The access control list, in the form that is read from the journal. */
function listOf(owners: { owner: string; group: string }, list: AccessList, isDefault: boolean) {
  const {
    userActions = [],
    groupActions = [],
    ...rest
  } = accessControlListOf(owners, list, isDefault);
  const read = (actions: typeof userActions) =>
    actions.map(({ name, actions: allowed }) => ({
      name,
      actions: { actions: allowed?.actions ?? [] },
    }));
  const plain = (actions: typeof rest.otherActions) => ({ actions: actions?.actions ?? [] });
  return {
    ...rest,
    userActions: read(userActions),
    groupActions: read(groupActions),
    maskActions: rest.maskActions === undefined ? undefined : plain(rest.maskActions),
    otherActions: plain(rest.otherActions),
  };
}

function laterOf(before: number | undefined, time: number, isForced: boolean | undefined): number {
  return isForced === true ? time : Math.max(before ?? 0, time);
}

/** The time of a directory whose children have changed. */
export function touched(inode: JournalInode, timeMs: number): JournalInode {
  const { lastModificationTimeMs, lastAccessTimeMs } = inode.entry;
  return withShared(inode, {
    lastModificationTimeMs: laterOf(lastModificationTimeMs, timeMs, false),
    lastAccessTimeMs: laterOf(lastAccessTimeMs ?? lastModificationTimeMs, timeMs, false),
  });
}

function xattrOf(before: Shared["xAttr"], change: UpdateInodeEntry): Shared["xAttr"] {
  const { xAttr, xAttrUpdateStrategy = XAttrUpdateStrategy.TRUNCATE } = change;
  if (xAttr.size === 0) return before;
  switch (xAttrUpdateStrategy) {
    case XAttrUpdateStrategy.UNION_REPLACE:
      return new Map([...before, ...xAttr]);
    case XAttrUpdateStrategy.UNION_PRESERVE:
      return new Map([...xAttr, ...before]);
    case XAttrUpdateStrategy.DELETE_KEYS:
      return new Map([...before].filter(([name]) => !xAttr.has(name)));
    default:
      return xAttr;
  }
}

/** Who owns an inode, and who may do what with it, after an update. */
function aclAfter(entry: Shared, change: UpdateInodeEntry): Pick<Shared, "acl"> {
  const { acl, owner, group, mode } = change;
  if ([acl, owner, group, mode].every((value) => value === undefined)) return {};
  const base = acl === undefined ? entry : { ...entry, acl };
  const owners = ownersOf(base);
  const access = accessOf(base);
  return {
    acl: listOf(
      { owner: owner || owners.owner, group: group || owners.group },
      mode === undefined ? access : { ...access, mode: mode & 0o777 },
      false,
    ),
  };
}

/** The copies that pins demand: at least one, and none without a pin. */
export function withCopiesOfPin(inode: JournalInode, isPinned: boolean): JournalInode {
  if (inode.kind === "directory") return inode;
  const { entry } = inode;
  if (!isPinned) return { kind: "file", entry: { ...entry, replicationMin: 0 } };
  const { replicationMin = 0, replicationMax = -1 } = entry;
  return {
    kind: "file",
    entry: {
      ...entry,
      pinned: true,
      replicationMin: replicationMin === 0 ? 1 : replicationMin,
      replicationMax: replicationMax === 0 ? -1 : replicationMax,
    },
  };
}

export function updated(inode: JournalInode, change: UpdateInodeEntry): JournalInode {
  const { entry } = inode;
  const { pinned, lastModificationTimeMs, lastAccessTimeMs, mediumType } = change;
  const given: Partial<Shared> = {
    ...aclAfter(entry, change),
    ...(change.creationTimeMs !== undefined && { creationTimeMs: change.creationTimeMs }),
    ...(lastModificationTimeMs !== undefined && {
      lastModificationTimeMs: laterOf(
        entry.lastModificationTimeMs,
        lastModificationTimeMs,
        change.overwriteModificationTime,
      ),
    }),
    ...(lastAccessTimeMs !== undefined && {
      lastAccessTimeMs: laterOf(
        entry.lastAccessTimeMs,
        lastAccessTimeMs,
        change.overwriteAccessTime,
      ),
    }),
    ...(change.persistenceState !== undefined && { persistenceState: change.persistenceState }),
    ...(change.ttl !== undefined && { ttl: change.ttl }),
    ...(change.ttlAction !== undefined && { ttlAction: change.ttlAction }),
    ...(mediumType.length > 0 && { mediumType }),
    // A pin replaces the media of the one before.
    ...(pinned !== undefined && { pinned, mediumType: pinned ? mediumType : [] }),
    xAttr: xattrOf(entry.xAttr, change),
  };
  const next = withShared(inode, given);
  const { ufsFingerprint } = change;
  const marked =
    next.kind === "file" && ufsFingerprint !== undefined
      ? { kind: next.kind, entry: { ...next.entry, ufsFingerprint } }
      : next;
  return pinned === undefined ? marked : withCopiesOfPin(marked, pinned);
}

export function updatedDirectory(
  entry: InodeDirectoryEntry,
  { defaultAcl, directChildrenLoaded, mountPoint }: UpdateInodeDirectoryEntry,
): InodeDirectoryEntry {
  return {
    ...entry,
    ...(defaultAcl !== undefined && { defaultAcl }),
    ...(directChildrenLoaded !== undefined && { directChildrenLoaded }),
    ...(mountPoint !== undefined && { mountPoint }),
  };
}

export function updatedFile(entry: InodeFileEntry, change: UpdateInodeFileEntry): InodeFileEntry {
  const { id: _id, setBlocks, path: _path, ...fields } = change;
  const given = Object.entries(fields).filter(([, value]) => value !== undefined);
  return {
    ...entry,
    ...Object.fromEntries(given),
    ...(setBlocks.length > 0 && { blocks: setBlocks }),
  };
}

function aclEntryFrom({ type = EntryType.OTHER, subject, actions, isDefault }: JournalAclEntry) {
  const known = ACL_TYPES[type];
  const isNamed = known === "NAMED_USER" || known === "NAMED_GROUP";
  return {
    type: known,
    subject: isNamed ? (subject ?? "") : "",
    bits: bitsOf({ actions }),
    isDefault: isDefault ?? false,
  } satisfies AclEntry;
}

export function withAcl(inode: JournalInode, change: SetAclEntry): JournalInode {
  const { action = PSetAclAction.REPLACE, entries } = change;
  const before = {
    access: accessOf(inode.entry),
    default: inode.kind === "directory" ? defaultOf(inode.entry) : null,
  };
  const after = changeLists(before, ACL_ACTIONS[action], entries.map(aclEntryFrom));
  const owners = ownersOf(inode.entry);
  const next = withShared(inode, { acl: listOf(owners, after.access, false) });
  if (next.kind === "file") return next;
  const defaultAcl = after.default === null ? undefined : listOf(owners, after.default, true);
  return { kind: "directory", entry: { ...next.entry, defaultAcl } };
}
