/**
 * Commands that create inodes and blocks: directories, files, their blocks. Pure; see
 * commands/context.ts for what a check and a change may do.
 * @module
 */

import { RockpoolError } from "../../base/common/errors.ts";
import {
  type BlockId,
  blockIdOf,
  containerIdOf,
  fileIdOf,
  fileIdOfBlock,
  type InodeId,
  sequenceOf,
} from "../../base/common/ids.ts";
import { FILE_BLOCKS_MAX } from "../../base/common/limits.ts";
import type { Path } from "../../base/common/path.ts";
import { notTheWrittenFile } from "../../base/common/written_file_error.ts";
import { inheritedList } from "../model/acl.ts";
import type { CommandOf } from "../model/command.ts";
import { heldBlock, holdsBlock } from "../model/edits/revisions.ts";
import {
  blockIdsOf,
  blockIndexIn,
  type Completion,
  completionInUfs,
  completionOfCommitted,
  LOST_SEQUENCES_MAX,
  writtenLengthOf,
} from "../model/file_blocks.ts";
import {
  type DirectoryInode,
  type FileInode,
  type Inode,
  versionsInStore,
} from "../model/inode.ts";
import type { NamespaceEditor } from "../model/inode_editor.ts";
import { lastOf, targetOf, type Walk } from "../model/inode_tree.ts";
import { leaseOf, openFileOf } from "../model/lease.ts";
import { checkTraversal, mayAccess, WRITE } from "../model/permissions.ts";
import { isMetadataOnly } from "../model/posix/attributes.ts";
import { isHardLinked, siblingsOf } from "../model/posix/hard_links.ts";
import { asksForCopies } from "../model/replication_index.ts";
import { reserves, SINCE } from "../model/rules.ts";
import { NO_VERSIONS } from "../model/store_version.ts";
import {
  type ChangeContext,
  type CheckContext,
  checkMayChangeEntries,
  checkName,
  checkParentOfMissing,
  ensureInUfs,
  invalid,
  NOTHING,
  type Outcome,
  ufsPathOf,
  walkToExisting,
} from "./context.ts";
import { groupBelow, withNewBits } from "./posix/attributes.ts";
import { detach } from "./remove.ts";
import { revisionPersisted } from "./revisions.ts";

/** Mode of missing parent directories, unless the entry gives one. */
const PARENT_MODE = 0o755;
/** The owner must be able to create entries in these directories. */
export const MAKER_BITS = 0o300;

export function checkCreateDirectory(
  context: CheckContext,
  command: CommandOf<"createDirectory">,
): Walk {
  const { path, allowExists, isRecursive } = command;
  const walk = context.view.walk(path);
  checkTraversal(context.principal, walk);
  const target = targetOf(walk);
  if (target !== null) {
    if (allowExists && target.kind === "directory") return walk;
    throw new RockpoolError(
      "ALREADY_EXISTS",
      `Not allowed to create directory because path already exists: ${path}`,
      "Choose another path",
    );
  }
  checkName(path);
  context.mounts.checkWritable(path);
  checkParentOfMissing(context, walk, "Directory", isRecursive);
  return walk;
}

/**
 * Mode and ACL of a new inode: from the default ACL of its directory, if there is one, limited by
 * the requested mode.
 */
export function listOf(parent: DirectoryInode, mode: number): Pick<Inode, "mode" | "acl"> {
  const asked = mode & 0o777;
  if (parent.defaultAcl === null) return { mode: asked, acl: null };
  const { mode: allowed, extended } = inheritedList(parent.defaultAcl, asked);
  return { mode: allowed, acl: extended };
}

export function addDirectory(
  context: ChangeContext,
  parentId: InodeId,
  name: string,
  mode: number,
  extra: Partial<DirectoryInode> = {},
): DirectoryInode {
  const { editor, principal, timeMs } = context;
  const parent = editor.directory(parentId);
  const directory: DirectoryInode = {
    kind: "directory",
    id: editor.takeContainerId() as InodeId,
    parentId,
    name,
    createdMs: timeMs,
    modifiedMs: timeMs,
    accessedMs: timeMs,
    owner: principal.user,
    group: groupBelow(parent, principal),
    ...listOf(parent, mode),
    defaultAcl: parent.defaultAcl,
    isPinned: parent.isPinned,
    media: parent.media,
    ttlMs: -1,
    ttlAction: "FREE",
    persistence: "NOT_PERSISTED",
    isInUfs: false,
    ufsFingerprint: "",
    replicationMin: 0,
    replicationMax: -1,
    xattr: {},
    childCount: 0,
    isListed: true,
    childVersion: 0,
    ...extra,
  };
  editor.link(parentId, withNewBits(context, parent, directory, mode), timeMs);
  editor.changes.newDirectories.push(directory.id);
  return editor.directory(directory.id);
}

/**
 * Creates the missing parent directories of a walk.
 * @returns the id of the direct parent
 */
export function addParents(context: ChangeContext, walk: Walk, mode: number): InodeId {
  let parentId = lastOf(walk).id;
  for (const name of walk.missing.slice(0, -1))
    parentId = addDirectory(context, parentId, name, mode | MAKER_BITS).id;
  return parentId;
}

export function createDirectory(
  context: ChangeContext,
  walk: Walk,
  command: CommandOf<"createDirectory">,
  parentMode = command.mode,
): Outcome {
  let id = lastOf(walk).id;
  const name = walk.missing[walk.missing.length - 1];
  if (name !== undefined) {
    const parentId = addParents(context, walk, parentMode);
    const { ttlMs, ttlAction, xattr } = command;
    id = addDirectory(context, parentId, name, command.mode, { ttlMs, ttlAction, xattr }).id;
  }
  const chain = context.editor.view.chainOf(id) ?? [];
  const wasHeld = name !== undefined && reserves(context.editor.view);
  const intentIds = command.isPersisted ? ensureInUfs(context, chain, !wasHeld) : [];
  return { value: { kind: "inode", id }, intentIds };
}

type FileCreation = CommandOf<"createFile" | "replaceFile">;

export function checkCreateFile(
  context: CheckContext,
  command: Pick<FileCreation, "path" | "blockSizeBytes" | "isOverwrite" | "isRecursive">,
): Walk {
  const { path, blockSizeBytes, isOverwrite, isRecursive } = command;
  const walk = context.view.walk(path);
  checkTraversal(context.principal, walk);
  if (blockSizeBytes <= 0)
    throw invalid(`Invalid block size ${blockSizeBytes} for file ${path}`, "Use a positive size");
  const target = targetOf(walk);
  if (target?.kind === "directory")
    throw new RockpoolError(
      "ALREADY_EXISTS",
      isOverwrite
        ? `${path} already exists. Directories cannot be overwritten with create`
        : `Not allowed to create file because path already exists: ${path}`,
      "Choose another path",
      { reason: "IS_DIRECTORY" },
    );
  if (target !== null && !isOverwrite)
    throw new RockpoolError(
      "ALREADY_EXISTS",
      `Not allowed to create file because path already exists: ${path}`,
      "Ask for the file to be overwritten, or choose another path",
    );
  checkName(path);
  context.mounts.checkWritable(path);
  if (target === null) checkParentOfMissing(context, walk, "File", isRecursive);
  else checkMayChangeEntries(context, walk);
  return walk;
}

export function createFile(
  context: ChangeContext,
  walk: Walk,
  command: FileCreation,
  parentMode = PARENT_MODE,
): Outcome {
  const replaced = targetOf(walk);
  const isKept = command.kind === "replaceFile";
  const intentIds =
    replaced === null ? [] : detach(context, replaced, isKept ? "keep" : "removeTree");
  const name = walk.names[walk.names.length - 1] ?? "";
  const parentId = replaced?.parentId ?? addParents(context, walk, parentMode);
  const replaces = isKept && replaced !== null ? versionsInStore(replaced) : NO_VERSIONS;
  const file = { ...newFileInode(context, parentId, name, command), replaces };
  linkFile(context, file);
  return { value: { kind: "inode", id: file.id }, intentIds };
}

export function newFileInode(
  context: ChangeContext,
  parentId: InodeId,
  name: string,
  command: Omit<FileCreation, "kind">,
  id = fileIdOf(context.editor.takeContainerId()),
): FileInode {
  const parent = context.editor.directory(parentId);
  return withNewBits(
    context,
    parent,
    fileInodeIn(context, parent, { id, name }, command),
    command.mode,
  );
}

/** A new file, without special bits. */
export function fileInodeIn(
  { principal, timeMs }: Pick<ChangeContext, "principal" | "timeMs">,
  parent: DirectoryInode,
  { id, name }: Pick<Inode, "id" | "name">,
  command: Omit<FileCreation, "kind">,
): FileInode {
  const { mode, acl } = listOf(parent, command.mode);
  return {
    kind: "file",
    id,
    parentId: parent.id,
    name,
    createdMs: timeMs,
    modifiedMs: timeMs,
    accessedMs: timeMs,
    owner: principal.user,
    group: groupBelow(parent, principal),
    mode,
    acl,
    isPinned: parent.isPinned,
    media: parent.media,
    ttlMs: command.ttlMs,
    ttlAction: command.ttlAction,
    persistence: "NOT_PERSISTED",
    isInUfs: false,
    ufsFingerprint: "",
    replicationMin: command.replicationMin,
    replicationMax: command.replicationMax,
    xattr: command.xattr,
    isCompleted: false,
    lengthBytes: 0,
    blockSizeBytes: command.blockSizeBytes,
    blockCount: 0,
    lostSequences: [],
    formerId: null,
    replaces: NO_VERSIONS,
  };
}

export function linkFile({ editor, timeMs }: ChangeContext, file: FileInode): void {
  editor.link(file.parentId, file, timeMs);
  if (file.isPinned) editor.notePin(file);
  if (asksForCopies(file)) editor.noteCopies(file);
}

export function alreadyCompleted(file: Inode): RockpoolError {
  return new RockpoolError(
    "ALREADY_EXISTS",
    `File ${file.name} has already been completed.`,
    "Remove it first to write it again",
  );
}

/**
 * The unleased file at a path. Its owner may always write it, since its mode may be read-only
 * already.
 */
function checkBeingWritten(context: CheckContext, path: CommandOf<"newBlock">["path"]): FileInode {
  const walk = walkToExisting(context, path);
  const file = lastOf(walk);
  if (file.kind === "directory")
    throw invalid(`Path "${path}" must be a file.`, "Give the path of a file");
  if (file.owner !== context.principal.user && !mayAccess(context.principal, file, WRITE))
    throw new RockpoolError(
      "PERMISSION_DENIED",
      `Permission denied: user=${context.principal.user}, access=-w-, path=${path}`,
      `Only ${file.owner} may continue to write it`,
    );
  if (file.isCompleted) throw alreadyCompleted(file);
  if (leaseOf(context.view, file.id) !== null) throw notTheWrittenFile(path);
  return file;
}

/**
 * @throws RockpoolError NOT_FOUND when the path does not name the file that the client writes;
 * ALREADY_EXISTS when that file is complete
 */
export function checkIsWriting({ view }: CheckContext, fileId: InodeId, path: Path): void {
  const file = targetOf(view.walk(path));
  if (file === null || file.id !== fileId) throw notTheWrittenFile(path);
  if (file.kind === "file" && file.isCompleted) throw alreadyCompleted(file);
}

export function checkNewBlock(context: CheckContext, command: CommandOf<"newBlock">): FileInode {
  return checkMayGrow(context, checkBeingWritten(context, command.path), command);
}

export function checkMayGrow(
  context: CheckContext,
  file: FileInode,
  command: { readonly path: Path },
): FileInode {
  if (file.blockCount >= FILE_BLOCKS_MAX)
    throw invalid(`File ${command.path} has ${FILE_BLOCKS_MAX} blocks`, "Use larger blocks");
  // Workers may have other data under the next block ids of such a file.
  if (containerIdOf(file.id) < BigInt(context.view.ids().frozenBelow))
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      `File ${command.path} was being written when the backup was made that this cluster was restored from`,
      "Remove it, and write it again",
    );
  return file;
}

export function newBlock({ editor }: ChangeContext, file: FileInode): Outcome {
  editor.put({ ...file, blockCount: file.blockCount + 1 });
  const blockId = blockIdOf(containerIdOf(file.id), file.blockCount) as bigint as InodeId;
  return { value: { kind: "block", blockId }, intentIds: [] };
}

export type FileCompletion = { readonly file: FileInode; readonly completion: Completion };

/**
 * @param finish set for `finishFile`, which only Rockpool's clients cause. Its `lastBlock` is
 * committed with the file, and ends it
 */
export function checkCompleteFile(
  context: CheckContext,
  command: CommandOf<"completeFile">,
  finish: Pick<CommandOf<"finishFile">, "lastBlock"> | null = null,
): FileCompletion {
  return completionOf(context, checkBeingWritten(context, command.path), command, finish);
}

/** Computes a file's length and blocks. */
export function completionOf(
  context: CheckContext,
  file: FileInode,
  { path, ufsLengthBytes }: Pick<CommandOf<"completeFile">, "path" | "ufsLengthBytes">,
  finish: Pick<CommandOf<"finishFile">, "lastBlock"> | null,
): FileCompletion {
  const lastBlock = finish?.lastBlock ?? null;
  const container = containerIdOf(file.id);
  const committed = (sequence: number) =>
    writtenLengthOf(context.view, blockIdOf(container, sequence), lastBlock);
  if (ufsLengthBytes !== null) {
    const lastSequence = lastBlock === null ? null : sequenceOf(lastBlock.blockId);
    const how = { rules: context.view.rules(), isFromStart: finish !== null, lastSequence };
    const completion = completionInUfs(file, ufsLengthBytes, committed, how);
    if (completion.blockCount > FILE_BLOCKS_MAX)
      throw invalid(
        `File ${path} would have ${completion.blockCount} blocks, more than ${FILE_BLOCKS_MAX}`,
        "Use larger blocks",
      );
    return { file, completion };
  }
  // Later blocks are there only when a dead writer has left a gap, and its file ends before that.
  const endsThere = lastBlock !== null && context.view.rules() >= SINCE.gapsInBlocks;
  const endSequence = endsThere ? sequenceOf(lastBlock.blockId) + 1 : file.blockCount;
  const completion = completionOfCommitted(file, committed, endSequence);
  if (completion === null)
    throw invalid(
      `File ${path} cannot be completed: a block before its last one is shorter than ${file.blockSizeBytes} bytes`,
      "Write the file again",
    );
  if (completion.lostSequences.length > LOST_SEQUENCES_MAX)
    throw invalid(
      `File ${path} cannot be completed: ${completion.lostSequences.length} of its blocks were never written`,
      "Write the file again",
    );
  return { file, completion };
}

export function completeFile(
  context: ChangeContext,
  { file, completion: { keepsId, ...blocks } }: FileCompletion,
  command: CommandOf<"completeFile">,
  isDeferred = false,
): Outcome {
  const { editor, timeMs } = context;
  const isInUfs = command.ufsLengthBytes !== null;
  const completed: FileInode = {
    ...file,
    ...blocks,
    isCompleted: true,
    modifiedMs: timeMs,
    isInUfs,
    persistence: isInUfs ? "PERSISTED" : "NOT_PERSISTED",
    ufsFingerprint: isInUfs ? command.contentHash : "",
    replaces: isInUfs ? NO_VERSIONS : file.replaces,
  };
  if (keepsId) {
    settleBlocks(editor, file, completed);
    editor.put(completed);
  } else {
    editor.reissue(file, completed);
  }
  if (isInUfs) ensureInUfs(context, editor.view.chainOf(file.parentId) ?? [], false);
  else if (command.isAsyncPersist) toBePersisted(context, completed, isDeferred);
  return NOTHING;
}

/**
 * Removes the rows of a completed file's blocks, since their lengths now follow from that of the
 * file. Blocks that are not part of the file are dropped.
 */
function settleBlocks(editor: NamespaceEditor, before: FileInode, completed: FileInode): void {
  for (const id of blockIdsOf(before)) {
    if (editor.view.blockRow(id) === null) continue;
    if (blockIndexIn(completed, id) === null) editor.dropBlock(id);
    else editor.removeBlockRow(id);
  }
}

/** Stores a file that is now persisted. If it has lost sequence numbers, it gets a new id. */
export function putInUfs(context: ChangeContext, file: FileInode): void {
  const { editor } = context;
  // Clients compute a block's offset in the under store from its sequence number, so none may be
  // missing.
  if (file.lostSequences.length > 0) editor.reissue(editor.file(file.id), file);
  else if (file.extras?.edits !== undefined) revisionPersisted(context, file);
  else editor.put(file);
}

/** A path for a worker to persist a file to; null when the file was removed. */
export function newTemporary({ editor, timeMs }: ChangeContext, fileId: InodeId): string | null {
  const path = editor.view.pathOf(fileId);
  if (path === null) return null;
  const { mount } = editor.mounts().resolve(path);
  // Files of two clusters may have the same id, and so have two clusters that were restored from
  // one backup.
  const cluster = editor.state.clusterId.replace(/[^\w-]/g, "");
  const name =
    editor.view.rules() >= SINCE.uniqueTemporaries ? `${cluster}.${timeMs}.${fileId}` : `${fileId}`;
  return editor.mounts().temporaryFor(mount, name);
}

/**
 * Queues a complete file to be persisted by a worker. The leader itself creates empty files in the
 * under store at once, unless they are deferred.
 */
export function toBePersisted(context: ChangeContext, file: FileInode, isDeferred = false): void {
  if (isMetadataOnly(file)) return;
  enqueue(context, file, isDeferred);
  for (const name of siblingsOf(context.editor.view, file))
    if (name.persistence === "NOT_PERSISTED") enqueue(context, name);
}

function enqueue(context: ChangeContext, file: FileInode, isDeferred = false): void {
  const { editor } = context;
  const tempUfsPath = newTemporary(context, file.id);
  if (tempUfsPath === null) return;
  // Another name of the file may be reserved, and so must wait for its intent.
  const isEmpty = file.lengthBytes === 0 && !isHardLinked(file) && !isDeferred;
  editor.put({ ...file, persistence: "TO_BE_PERSISTED", isInUfs: isEmpty });
  editor.putPersist(file.id, { tempUfsPath, state: isEmpty ? "committing" : "waiting" });
  if (isEmpty) bringToUfs(context, file, null);
}

/**
 * Adds the intents that rename a file's temporary path to its final name in the under store.
 * @param tempUfsPath null to create an empty file
 */
export function bringToUfs(
  context: ChangeContext,
  { id: fileId, lengthBytes, owner, group, mode }: FileInode,
  tempUfsPath: string | null,
): number[] {
  const { editor, timeMs } = context;
  const intentIds = ensureInUfs(context, editor.view.chainOf(fileId) ?? [], true);
  const ufsPath = ufsPathOf(editor, fileId);
  const file = { fileId, tempUfsPath, ufsPath, lengthBytes, owner, group, mode };
  return [...intentIds, editor.addIntent({ kind: "commitFile", ...file }, timeMs)];
}

/** @returns the length that the block already has; null when it is not known yet */
export function checkCommitBlock(
  { view }: Pick<CheckContext, "view">,
  { blockId, lengthBytes }: { readonly blockId: BlockId; readonly lengthBytes: number },
): number | null {
  const file = view.inode(fileIdOfBlock(blockId));
  const isGone =
    file === null ||
    file.kind !== "file" ||
    (view.chainOf(file.id) ?? openFileOf(view, file.id)) === null;
  if (isGone || !holdsBlock(file, blockId))
    throw new RockpoolError(
      "NOT_FOUND",
      `Block ${blockId} belongs to no file`,
      "Drop it: its file was removed, or was completed without it",
    );
  const known = heldBlock(file, blockId)?.lengthBytes ?? view.blockRow(blockId);
  if (known !== null && known !== lengthBytes)
    throw invalid(
      `Block ${blockId} has ${known} bytes, not ${lengthBytes}`,
      "Drop this copy: it is not what was committed",
    );
  if (lengthBytes > file.blockSizeBytes)
    throw invalid(
      `Block ${blockId} of ${lengthBytes} bytes exceeds the block size ${file.blockSizeBytes}`,
    );
  return known;
}

export function commitBlock(
  { editor }: ChangeContext,
  known: number | null,
  { blockId, lengthBytes }: CommandOf<"commitBlock">,
): Outcome {
  if (known === null) editor.putBlockRow(blockId, lengthBytes);
  return NOTHING;
}
