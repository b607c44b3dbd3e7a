/**
 * Optional fields of an inode, at the end of a row of version 5. Pure.
 *
 * ```
 * (u8 tag, value)* 00          only the fields that are set, in the order of FIELDS
 * ```
 * A tag is never reused. Entries set these fields only under rules that know them (rules.ts).
 * @module
 */
import { DecodeError } from "../../base/common/bytes.ts";
import { bool, type Codec, list, struct, uint, type ValueOf } from "../../base/common/codec.ts";
import { inodeId } from "./command.ts";
import { editState, layout } from "./edits/edit_state.ts";
import { attributeTimes, instant, special } from "./posix/codecs.ts";

const FIELDS = {
  /** The identity that all versions of a file share. Left out: the inode's own id. */
  nodeId: [1, inodeId],
  /** Equal to the inode's id if a sync has found this version, in place of a known one. */
  externalId: [5, inodeId],
  /** Until a rewrite is published: the identity of the file that its writer may write. */
  rewrites: [6, inodeId],
  /** See stored_times.ts. */
  storedMs: [7, uint],
  /** The type of a file that is not a regular one. */
  special: [12, special],
  /** The setuid, setgid and sticky bits. */
  specialBits: [13, uint],
  /** Left out: `accessedMs`. */
  atime: [14, instant],
  /** Left out: `modifiedMs`. */
  mtime: [15, instant],
  /** The last change of attributes or names. */
  changedMs: [16, uint],
  /** See posix/hard_links.ts for these two. */
  otherNames: [17, list(inodeId)],
  linkOf: [18, inodeId],
  /** Belongs to the blocks of this inode, so another version never inherits it. */
  edits: [8, editState],
  /** Earlier revisions of a primary, with the other names that are being persisted from each. */
  copied: [9, list(struct({ layout, nameIds: list(inodeId) }))],
  /** See commands/store_ops/emptied_directories.ts. */
  isInUse: [10, bool],
  /** See commands/posix/deferred_changes.ts. */
  setMs: [19, attributeTimes],
  /** The directory gets its sticky bit again when it is loaded anew. */
  isStickyInStore: [24, bool],
  /** See store_ctimes.ts. */
  ctimeUs: [25, uint],
} as const;

type Name = keyof typeof FIELDS;
export type InodeExtras = { readonly [N in Name]?: ValueOf<(typeof FIELDS)[N][1]> | undefined };

const END = 0;
const BY_TAG = new Map<number, { readonly name: Name; readonly codec: Codec<unknown> }>(
  Object.entries(FIELDS).map(([name, [tag, codec]]) => [
    tag,
    { name: name as Name, codec: codec as Codec<unknown> },
  ]),
);

export const inodeExtras: Codec<InodeExtras> = {
  write(w, extras) {
    for (const [tag, { name, codec }] of BY_TAG) {
      if (extras[name] === undefined) continue;
      w.u8(tag);
      codec.write(w, extras[name]);
    }
    w.u8(END);
  },
  read(r) {
    const extras: Record<string, unknown> = {};
    for (let tag = r.u8(); tag !== END; tag = r.u8()) {
      const field = BY_TAG.get(tag);
      if (field === undefined) throw new DecodeError(`Inode field ${tag}`);
      extras[field.name] = field.codec.read(r);
    }
    return extras;
  },
};
