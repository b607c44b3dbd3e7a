/**
 * Commands that limit what may be below a folder, and what a user may own. Pure.
 *
 * The limits bind only changes that the leader proposes later (leader/quota_checks.ts). So they may
 * be lower than what is there.
 * @module
 */
import type { CommandOf } from "../model/command.ts";
import type { Inode } from "../model/inode.ts";
import { lastOf } from "../model/inode_tree.ts";
import { checkSuperuser } from "../model/permissions.ts";
import {
  FOLDER_QUOTAS,
  folderQuota,
  QUOTA_USER_CHARS_MAX,
  type Quota,
  USER_QUOTAS,
  userKey,
  userQuota,
} from "../model/quota.ts";
import { idKey } from "../model/row_keys.ts";
import {
  type ChangeContext,
  type CheckContext,
  invalid,
  NOTHING,
  type Outcome,
  walkToExisting,
} from "./context.ts";

type QuotaChange = Pick<CommandOf<"setUserQuota">, "bytes" | "files">;
type FolderCommand = CommandOf<"setFolderQuota"> | CommandOf<"setCacheShare">;

function changed(before: Quota | null, { bytes, files }: QuotaChange): Quota {
  return {
    bytesMax: bytes === null ? (before?.bytesMax ?? null) : bytes.max,
    filesMax: files === null ? (before?.filesMax ?? null) : files.max,
  };
}

/** @throws RockpoolError PERMISSION_DENIED, NOT_FOUND, INVALID_ARGUMENT */
export function checkSetFolderQuota(context: CheckContext, { path }: FolderCommand): Inode {
  checkSuperuser(context.principal);
  const folder = lastOf(walkToExisting(context, path));
  if (folder.kind === "file") throw invalid(`${path} is a file`, "Give a quota to its folder");
  return folder;
}

export function setFolderQuota(
  { editor }: ChangeContext,
  { id }: Inode,
  command: FolderCommand,
): Outcome {
  const before = folderQuota(editor.transaction, id);
  const cacheBytes = command.kind === "setCacheShare" ? command.cacheBytes : before?.cacheBytes;
  const quota = {
    ...changed(before, command),
    ...(typeof cacheBytes === "number" && { cacheBytes }),
  };
  editor.putQuota(idKey(FOLDER_QUOTAS, id), quota);
  return NOTHING;
}

/** @throws RockpoolError PERMISSION_DENIED, INVALID_ARGUMENT */
export function checkSetUserQuota(
  { principal }: CheckContext,
  { user }: CommandOf<"setUserQuota">,
): void {
  checkSuperuser(principal);
  if (user === "" || user.length > QUOTA_USER_CHARS_MAX)
    throw invalid(
      `A user's name has 1 to ${QUOTA_USER_CHARS_MAX} characters, not ${user.length}`,
      "Give the name that `fs ls` shows as the owner of the user's files",
    );
}

export function setUserQuota(
  { editor }: ChangeContext,
  command: CommandOf<"setUserQuota">,
): Outcome {
  const { user } = command;
  editor.putQuota(
    userKey(USER_QUOTAS, user),
    changed(userQuota(editor.transaction, user), command),
  );
  return NOTHING;
}
