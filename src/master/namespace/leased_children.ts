/**
 * Describes the children of a leased page. The files of a dataset differ in little but name, size
 * and version, so only the first of each kind gets a whole FileInfo.
 * @module
 */
import { blockIdOf, containerIdOf } from "../../base/common/ids.ts";
import type { GrantSigner } from "../leader/sessions/read_grants.ts";
import type { Call, FileInfo, LeasedChild } from "../model/api.ts";
import type { FileInode, Inode } from "../model/inode.ts";
import type { Listed } from "../model/listing.ts";
import { mayAccess, READ } from "../model/permissions.ts";
import type { NamespaceParts } from "./namespace_reader.ts";

type Parts = Pick<NamespaceParts, "state" | "blocks" | "infoOf" | "shown">;

/** Clients get the last of these with each file, and the others not at all. */
const PLAIN_EXTRAS = new Set(["storedMs", "ctimeUs", "setMs", "changedMs"]);

/** A complete file of one block, without optional attributes. */
function isPlain(inode: Inode): inode is FileInode {
  if (inode.kind !== "file" || !inode.isCompleted || inode.blockCount !== 1) return false;
  const { extras, acl, media, xattr, lostSequences } = inode;
  const listed = media.length + lostSequences.length + Object.keys(xattr).length;
  const isShown = (name: string) => !PLAIN_EXTRAS.has(name);
  return !Object.keys(extras ?? {}).some(isShown) && acl === null && listed === 0;
}

/** Equal for plain files whose FileInfos differ only in the fields of `SimilarFile`. */
function kindOf({ blocks }: Parts, file: FileInode): string {
  const { owner, group, mode, isPinned, ttlMs, ttlAction, persistence, isInUfs } = file;
  const holders = blocks
    .locationsOf(blockIdOf(containerIdOf(file.id), 0))
    .map(({ workerId, tierAlias, mediumType }) => `${workerId} ${tierAlias} ${mediumType}`);
  const storage = `${file.blockSizeBytes} ${file.replicationMin} ${file.replicationMax} ${holders}`;
  const state = `${isPinned} ${ttlMs} ${ttlAction} ${persistence} ${isInUfs}`;
  return `${owner}\0${group}\0${mode} ${state} ${storage}`;
}

/** False for links and special files, whose status may depend on other inodes or on the caller. */
function isSelfContained(inode: Inode, { id, isDirectory, isCompleted, posix }: FileInfo): boolean {
  const { type = "file", linkCount = 1 } = posix ?? {};
  return isDirectory || (isCompleted && type === "file" && linkCount === 1 && id === inode.id);
}

export function leasedChildren(
  parts: Parts,
  { principal }: Call,
  entries: readonly Listed[],
): LeasedChild[] {
  const configured = parts.state.view.pathConfigurations();
  const templates = new Map<string, number>();
  return entries.map(({ inode, path }, position) => {
    // A path with properties may have its own sync interval.
    const isConfigured = configured.size > 0 && configured.has(path);
    // The leader must hear of the first read of an unshown version.
    const mayCover =
      !isConfigured && mayAccess(principal, inode, READ) && !parts.shown.isUnshown(inode);
    if (mayCover && isPlain(inode)) {
      const kind = kindOf(parts, inode);
      const template = templates.get(kind);
      if (template !== undefined)
        return { similar: inode, changedMs: inode.extras?.changedMs, template };
      templates.set(kind, position);
    }
    const info = parts.infoOf(inode, path);
    return { info, isCovered: mayCover && isSelfContained(inode, info) };
  });
}

/** @param children the result of `leasedChildren` for these entries */
export function coveredOf(entries: readonly Listed[], children: readonly LeasedChild[]): Inode[] {
  return children.flatMap((child, at) =>
    "info" in child && !child.isCovered ? [] : (entries[at]?.inode ?? []),
  );
}

/** Read grants for the covered files that are one block in an under store. */
export function grantsOf(children: readonly LeasedChild[], sign: GrantSigner) {
  return children.map((child) => {
    const whole = "info" in child ? child : children[child.template];
    if (whole === undefined || !("info" in whole) || !whole.isCovered) return undefined;
    const { persistence, revision, blocks, mountId, ufsPath, name } = whole.info;
    if (persistence !== "PERSISTED" || revision !== 0 || blocks.length !== 1) return undefined;
    const file = "info" in child ? child.info : child.similar;
    return sign({
      blockId: blockIdOf(containerIdOf(file.id), 0),
      lengthBytes: file.lengthBytes,
      mountId,
      ufsPath: "info" in child ? ufsPath : ufsPath.slice(0, -name.length) + file.name,
      fingerprint: file.ufsFingerprint,
    });
  });
}
