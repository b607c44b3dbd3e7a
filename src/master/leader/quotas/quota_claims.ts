/**
 * Computes what a command adds to the quotas of folders and users.
 * @module
 */

import { isRockpoolError } from "../../../base/common/errors.ts";
import type { Path } from "../../../base/common/path.ts";
import { checkCompleteFile } from "../../commands/create.ts";
import { checkFinishFile } from "../../commands/finish.ts";
import { checkPublishFile } from "../../commands/writes/publish.ts";
import type { Principal } from "../../model/api.ts";
import { type Command, type CommandOf, innerOf } from "../../model/command.ts";
import { planEdit } from "../../model/edits/next_layout.ts";
import { editsOf } from "../../model/edits/revisions.ts";
import { type Inode, NO_PARENT } from "../../model/inode.ts";
import { type NamespaceView, targetOf, type Walk } from "../../model/inode_tree.ts";
import { openFileOf } from "../../model/lease.ts";
import { folderQuota, type Quota, userQuota } from "../../model/quota.ts";
import { ownUsage, type Usage, usageBelow, usageOfUser } from "../../model/usage_index.ts";

export type Need = {
  /** Negative when the change frees more than it takes. */
  readonly bytes: number;
  /** Files and directories. */
  readonly files: number;
  /** Whether data follows whose length is not known yet. */
  readonly hasMore: boolean;
};

/** Bytes and files that a change needs of one quota. */
export type Claim = Need & {
  /** The same for all claims on this quota. */
  readonly key: string;
  readonly quota: Quota;
  readonly used: Usage;
  /** Whose quota it is, as text for users. */
  readonly whose: string;
};

const NOTHING: Need = { bytes: 0, files: 0, hasMore: false };

function bytesOf(inode: Inode): number {
  return Number(ownUsage(inode).bytes);
}

class Claims {
  readonly found: Claim[] = [];
  readonly #view: NamespaceView;

  constructor(view: NamespaceView) {
    this.#view = view;
  }

  folders(above: Iterable<Inode>, need: Need): this {
    const { rows } = this.#view;
    for (const { id, kind } of above) {
      const quota = kind === "directory" ? folderQuota(rows, id) : null;
      if (quota === null) continue;
      const whose = `Folder ${this.#view.pathOf(id)}`;
      this.found.push({ ...need, key: `${id}`, quota, used: usageBelow(rows, id), whose });
    }
    return this;
  }

  user(user: string, need: Need): this {
    const { rows } = this.#view;
    const quota = userQuota(rows, user);
    if (quota === null) return this;
    const used = usageOfUser(rows, user);
    this.found.push({ ...need, key: `user ${user}`, quota, used, whose: `User ${user}` });
    return this;
  }
}

/** The existing directories above a path. */
function above({ inodes, missing }: Walk): readonly Inode[] {
  return missing.length > 0 ? inodes : inodes.slice(0, -1);
}

function onCreation(view: NamespaceView, { user }: Principal, path: Path, isFile = true): Claims {
  const claims = new Claims(view);
  const walk = view.walk(path);
  const there = targetOf(walk);
  if (!isFile) {
    const need = { ...NOTHING, files: walk.missing.length };
    return there === null ? claims.folders(above(walk), need).user(user, need) : claims;
  }
  const need = { bytes: 0, files: walk.missing.length, hasMore: true };
  if (there === null) return claims.folders(above(walk), need).user(user, need);
  const freed = { ...need, bytes: -bytesOf(there) };
  const isOwn = there.owner === user;
  return claims.folders(above(walk), freed).user(user, isOwn ? freed : { ...need, files: 1 });
}

/** Each name of a file counts in full, since the store has a copy for each. */
function onNewName(view: NamespaceView, path: Path, owner: string, bytes: number): Claims {
  const need = { bytes, files: 1, hasMore: false };
  return new Claims(view).folders(above(view.walk(path)), need).user(owner, need);
}

/** @param growthBytes what is added to the length of a file at the same time */
function onMove(
  view: NamespaceView,
  { path, dstPath }: Pick<CommandOf<"rename">, "path" | "dstPath">,
  growthBytes = 0,
): Claims {
  const claims = new Claims(view);
  const from = view.walk(path);
  const source = targetOf(from);
  if (source === null) return claims;
  const to = view.walk(dstPath);
  const replaced = path === dstPath ? null : targetOf(to);
  const isShared = new Set(above(from).map(({ id }) => id));
  const below = source.kind === "directory" ? usageBelow(view.rows, source.id) : null;
  const freed = { bytes: replaced === null ? 0 : bytesOf(replaced), files: replaced ? 1 : 0 };
  const grown = { bytes: growthBytes - freed.bytes, files: -freed.files, hasMore: false };
  const moved = {
    bytes: grown.bytes + bytesOf(source) + Number(below?.bytes ?? 0n),
    files: grown.files + 1 + (below?.files ?? 0) + (below?.directories ?? 0),
    hasMore: false,
  };
  const common = above(to).filter(({ id }) => isShared.has(id));
  const entered = above(to).filter(({ id }) => !isShared.has(id));
  claims.folders(common, grown).folders(entered, moved);
  return claims.user(source.owner, { ...NOTHING, bytes: growthBytes });
}

/**
 * A completion, which tells the length. Bytes that the client has written to the under store itself
 * are there already.
 */
function onCompletion(
  view: NamespaceView,
  principal: Principal,
  command: CommandOf<"completeFile" | "finishFile">,
): Claims {
  const isFinish = command.kind === "finishFile";
  const { path, ufsLengthBytes } = isFinish ? command.completion : command;
  if (ufsLengthBytes !== null) return new Claims(view);
  const context = { view, mounts: view.mounts(), principal };
  try {
    const { file, completion } = isFinish
      ? checkFinishFile(context, command).done
      : checkCompleteFile(context, command);
    const dstPath = isFinish && command.place !== null ? command.place.path : path;
    return onMove(view, { path, dstPath }, completion.lengthBytes - bytesOf(file));
  } catch (error) {
    if (!isRockpoolError(error)) throw error;
    return new Claims(view); // it is refused when it is applied
  }
}

/** Checked at the begin to spare the workers, and again at the commit. */
function onEdit(view: NamespaceView, command: CommandOf<"beginEdit" | "commitEdit">): Claims {
  const claims = new Claims(view);
  const chain = view.chainOf(command.fileId) ?? [];
  const file = chain.at(-1);
  if (file?.kind !== "file") return claims;
  const edit = command.kind === "beginEdit" ? planEdit(file, command) : editsOf(file).pending;
  const need = { ...NOTHING, bytes: (edit?.layout ?? file).lengthBytes - file.lengthBytes };
  return claims.folders(chain, need).user(file.owner, need);
}

/** An unnamed file counts for its owner, but for no folder yet. It frees the file at its path. */
function onGrowth(view: NamespaceView, file: Inode, path: Path, need: Need): Claims {
  const walk = view.walk(path);
  const claims = new Claims(view);
  if (file.parentId !== NO_PARENT) return claims.folders(above(walk), need).user(file.owner, need);
  const old = targetOf(walk);
  const bytes = need.bytes - (old === null ? 0 : bytesOf(old));
  return claims
    .folders(above(walk), { ...need, bytes: bytes + bytesOf(file), files: old === null ? 1 : 0 })
    .user(file.owner, old?.owner === file.owner ? { ...need, bytes } : need);
}

function onPublication(
  view: NamespaceView,
  principal: Principal,
  command: CommandOf<"publishFile">,
): Claims {
  try {
    const { file, completion, to } = checkPublishFile(
      { view, mounts: view.mounts(), principal },
      command,
    );
    const bytes = completion.lengthBytes - bytesOf(file);
    const path = view.pathOf(file.id);
    if (path === null) return onGrowth(view, file, to.path, { ...NOTHING, bytes });
    const isStored = command.staged === null && command.ufsLengthBytes !== null;
    return isStored ? new Claims(view) : onMove(view, { path, dstPath: to.path }, bytes);
  } catch (error) {
    if (!isRockpoolError(error)) throw error;
    return new Claims(view); // it is refused when it is applied
  }
}

/** Claims of a command; empty also for commands that are never refused. */
export function claimsOf(
  view: NamespaceView,
  principal: Principal,
  wrapped: Command,
): readonly Claim[] {
  const command = innerOf(wrapped);
  switch (command.kind) {
    case "createDirectory":
      return onCreation(view, principal, command.path, false).found;
    case "makeSpecial":
      return onNewName(view, command.path, principal.user, 0).found;
    case "link": {
      const file = targetOf(view.walk(command.path));
      return file === null ? [] : onNewName(view, command.dstPath, file.owner, bytesOf(file)).found;
    }
    case "openFile":
      return onCreation(view, principal, command.file.path).found;
    case "addBlock": {
      const open = openFileOf(view, command.fileId);
      if (open === null) return [];
      const bytes = open.file.blockCount === 0 ? 0 : open.file.blockSizeBytes;
      return onGrowth(view, open.file, open.path, { bytes, files: 0, hasMore: true }).found;
    }
    case "publishFile":
      return onPublication(view, principal, command).found;
    case "newBlock": {
      const file = targetOf(view.walk(command.path));
      if (file?.kind !== "file") return []; // it is being created, which was checked
      const bytes = file.blockCount === 0 ? 0 : file.blockSizeBytes;
      const need = { bytes, files: 0, hasMore: true };
      return onGrowth(view, file, command.path, need).found;
    }
    case "beginEdit":
    case "commitEdit":
      return onEdit(view, command).found;
    case "rename":
    case "renameToPersist":
      return onMove(view, command).found;
    case "completeFile":
    case "finishFile":
      return onCompletion(view, principal, command).found;
    default:
      return [];
  }
}

/** The length up to which quotas have room for a new file; undefined when none limits bytes. */
export function quotaLeftFor(view: NamespaceView, file: Inode, path: Path): number | undefined {
  const limits = onGrowth(view, file, path, NOTHING).found.flatMap(
    ({ quota: { bytesMax }, used, bytes }) =>
      bytesMax === null ? [] : [Math.max(0, bytesMax - Number(used.bytes) - bytes)],
  );
  return limits.length === 0 ? undefined : Math.min(...limits);
}
