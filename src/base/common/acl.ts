/**
 * Entries of access control lists (POSIX.1e), and their text form, as in `setfacl` and `getfacl`.
 *
 * ```
 * [default:] user  : [name] : rwx       without a name: the owner
 * [default:] group : [name] : rwx       without a name: the owning group
 * [default:] mask  :        : rwx       the most that named users and all groups get
 * [default:] other :        : rwx
 * ```
 * Terms and the order of entries are those of Alluxio 2.9.4: first the three entries that a mode
 * stands for, then named users, named groups and the mask.
 * @module
 */
import { RockpoolError } from "./errors.ts";

export type AclEntryType =
  "OWNING_USER" | "NAMED_USER" | "OWNING_GROUP" | "NAMED_GROUP" | "MASK" | "OTHER";

export type AclEntry = {
  readonly type: AclEntryType;
  /** Name of the user or group in a named entry; "" in others. */
  readonly subject: string;
  /** 4 read, 2 write, 1 execute. */
  readonly bits: number;
  /**
   * True for an entry of the default list, which new files and directories inherit. It is not
   * checked itself.
   */
  readonly isDefault: boolean;
};

/**
 * A default list as clients see it: the entries that a mode can express, as a mode, and the others.
 */
export type DefaultAcl = { readonly mode: number; readonly entries: readonly AclEntry[] };

/**
 * REMOVE_ALL keeps the entries that a mode can express. REMOVE_DEFAULT removes the whole default
 * list. Neither takes entries.
 */
export const ACL_ACTIONS = ["REPLACE", "MODIFY", "REMOVE", "REMOVE_ALL", "REMOVE_DEFAULT"] as const;
export type AclAction = (typeof ACL_ACTIONS)[number];

export const GROUP_BITS = 0o070;

const DEFAULT = "default";
const FORM =
  "Write it like user:alice:r-x, group:staff:rwx, mask::r-x, other::--- or default:user:alice:r-x";
const WORDS: Readonly<Record<AclEntryType, string>> = {
  OWNING_USER: "user",
  NAMED_USER: "user",
  OWNING_GROUP: "group",
  NAMED_GROUP: "group",
  MASK: "mask",
  OTHER: "other",
};

/** The lowest three bits as text: "rw-". */
export function bitsText(bits: number): string {
  return `${bits & 4 ? "r" : "-"}${bits & 2 ? "w" : "-"}${bits & 1 ? "x" : "-"}`;
}

/** The permission bits of a mode as text: "rwxr-xr-x". */
export function modeText(mode: number): string {
  return bitsText(mode >> 6) + bitsText(mode >> 3) + bitsText(mode);
}

export function aclEntryText({ type, subject, bits, isDefault }: AclEntry): string {
  return `${isDefault ? `${DEFAULT}:` : ""}${WORDS[type]}:${subject}:${bitsText(bits)}`;
}

/** The three entries that a mode stands for. */
export function modeEntries(mode: number, isDefault: boolean): readonly AclEntry[] {
  return [
    { type: "OWNING_USER", subject: "", bits: (mode >> 6) & 7, isDefault },
    { type: "OWNING_GROUP", subject: "", bits: (mode >> 3) & 7, isDefault },
    { type: "OTHER", subject: "", bits: mode & 7, isDefault },
  ];
}

type AclFacts = {
  readonly mode: number;
  readonly acl: readonly AclEntry[];
  readonly defaultAcl: DefaultAcl | null;
};

/** True when there are entries beyond the mode. Listings then show a "+" after the mode. */
export function hasExtendedAcl({ acl, defaultAcl }: Omit<AclFacts, "mode">): boolean {
  return acl.length > 0 || defaultAcl !== null;
}

/** The mode with the mask in place of the group's bits, as POSIX shows it; null without a mask. */
export function modeWithMask({ mode, acl }: Omit<AclFacts, "defaultAcl">): number | null {
  const mask = acl.find(({ type }) => type === "MASK");
  return mask === undefined ? null : (mode & ~GROUP_BITS) | (mask.bits << 3);
}

/** All entries of an inode's lists, as `getfacl` prints them. */
export function allAclEntries(inode: AclFacts): readonly AclEntry[] {
  const { mode, acl, defaultAcl } = inode;
  const own = [...modeEntries(mode, false), ...acl];
  if (defaultAcl === null) return own;
  return [...own, ...modeEntries(defaultAcl.mode, true), ...defaultAcl.entries];
}

function invalid(entry: string, why: string): RockpoolError {
  return new RockpoolError("INVALID_ARGUMENT", `Invalid ACL entry "${entry}": ${why}`, FORM);
}

function typeOf(entry: string, word: string, subject: string): AclEntryType {
  if (word === "user") return subject === "" ? "OWNING_USER" : "NAMED_USER";
  if (word === "group") return subject === "" ? "OWNING_GROUP" : "NAMED_GROUP";
  if (word !== "mask" && word !== "other")
    throw invalid(entry, `"${word}" is not user, group, mask or other`);
  if (subject !== "") throw invalid(entry, `${word} takes no name`);
  return word === "mask" ? "MASK" : "OTHER";
}

function parseEntry(text: string, hasBits: boolean, isAlwaysDefault: boolean): AclEntry {
  const fields = text.split(":").map((field) => field.trim());
  const isDefault = fields[0] === DEFAULT;
  if (isDefault) fields.shift();
  const [word = "", subject = "", letters = "", ...more] = fields;
  if (more.length > 0) throw invalid(text, "it has too many parts");
  const type = typeOf(text, word, subject);
  if (hasBits && !/^[r-][w-][x-]$/.test(letters))
    throw invalid(text, "it must end with what is allowed, of the form rwx, r-x or ---");
  if (!hasBits && letters !== "")
    throw invalid(text, "what is to be removed is named without permissions");
  const bits = [...letters].reduce((sum, letter) => sum * 2 + (letter === "-" ? 0 : 1), 0);
  return { type, subject, bits, isDefault: isDefault || isAlwaysDefault };
}

/**
 * Parses a list of entries separated by commas.
 * @param options.hasBits false for entries to remove: "user:alice"
 * @param options.isDefault all entries are of the default list, even without the word "default"
 * @throws RockpoolError INVALID_ARGUMENT
 */
export function parseAclEntries(
  text: string,
  { hasBits, isDefault }: { readonly hasBits: boolean; readonly isDefault: boolean },
): readonly AclEntry[] {
  return text.split(",").map((entry) => parseEntry(entry, hasBits, isDefault));
}
