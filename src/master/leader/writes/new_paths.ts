/**
 * Prepares the creation of a path: loads what its under store has on the way to it, and waits for
 * pending removals there, since a client or the masters will write to it.
 * @module
 */

import { type Path, parentOf } from "../../../base/common/path.ts";
import type { Call, CreateDirectoryOptions } from "../../model/api.ts";
import type { Command } from "../../model/command.ts";
import type { Inode } from "../../model/inode.ts";
import { lastOf, targetOf } from "../../model/inode_tree.ts";
import { checkTraversal } from "../../model/permissions.ts";
import type { CallParts } from "../call_parts.ts";
import { storeIfUsable } from "../mounts/mounted_stores.ts";
import { freshnessFor } from "../sync/ufs_loader.ts";

/** Whether the namespace knows all that the under store has in a directory. */
const isListed = (inode: Inode) => inode.kind === "directory" && inode.isListed;

/** Whether only a path's last name is unknown, and its bucket refuses a PUT if it is taken. */
async function isCheckedByPut({ state: { view }, ufs }: CallParts, path: Path): Promise<boolean> {
  const walk = view.walk(path);
  if (walk.missing.length !== 1 || lastOf(walk).persistence !== "PERSISTED") return false;
  const objects = storeIfUsable(ufs, view.mounts().resolve(path).ufsPath)?.capabilities.objects;
  return (await objects?.refusesTakenNames()) === true && view.walk(path).missing.length === 1;
}

/**
 * @param kind "object": a file that gets its name by one PUT, which its writer can repeat
 * @param look examines what is to be replaced
 */
export async function prepareToMake(
  parts: CallParts,
  call: Call,
  path: Path,
  kind: Inode["kind"] | "object",
  look?: () => Promise<void>,
): Promise<void> {
  const { loader, intents } = parts;
  const { view } = parts.state;
  for (let isKnown = false; !isKnown;) {
    const before = lastOf(view.walk(path));
    if (kind === "object" && (await isCheckedByPut(parts, path)))
      await loader.ensureLoadedForWrite(parentOf(path), freshnessFor(call), "directory");
    else
      await loader.ensureLoadedForWrite(
        path,
        freshnessFor(call),
        kind === "object" ? "file" : kind,
      );
    const loaded = lastOf(view.walk(path));
    await intents.whenClear([view.mounts().resolve(path).ufsPath]);
    await look?.();
    // Others may have moved a directory there meanwhile, or removed a path from the cluster
    // alone: then the store may have one of that name.
    const walk = view.walk(path);
    const now = lastOf(walk);
    const isSame =
      now.id === before.id && now.id === loaded.id && isListed(now) === isListed(before);
    isKnown = isSame || walk.missing.length === 0;
  }
}

export async function makeDirectoryAt(
  parts: CallParts,
  call: Call,
  path: Path,
  options: CreateDirectoryOptions,
): Promise<void> {
  const { journal, state, loader, begin, umask, change } = parts;
  const exists = () => {
    const target = targetOf(state.view.walk(path));
    const isAsAsked = target?.persistence === "PERSISTED" || !options.isPersisted;
    return target?.kind === "directory" && isAsAsked;
  };
  if (options.allowExists || !parts.isReady()) await begin();
  // Hadoop creates existing directories before almost every operation, which needs no entry.
  if (options.allowExists && exists()) {
    await loader.ensureLoaded(path, freshnessFor(call));
    await journal.readBarrier();
    checkTraversal(call.principal, state.view.walk(path));
    if (exists()) return;
  }
  const creation = { kind: "createDirectory", path, ...options } as const;
  // Missing parents get their own mode, since that of the path may let all users write.
  const command: Command = options.isRecursive
    ? { kind: "createWithParents", parentMode: 0o777 & ~umask(), creation }
    : creation;
  const { value } = await change(call, command, () =>
    prepareToMake(parts, call, path, "directory"),
  );
  if (value.kind === "inode") parts.barrier.writes.noteWork(call, value.id);
}
