/**
 * Commands for files without a lease: those that were created while the cluster had rules 11 or
 * older, as during an upgrade. Their workers write to the final name in the under store. Pure.
 * @module
 */

import { RockpoolError } from "../../../base/common/errors.ts";
import type { Path } from "../../../base/common/path.ts";
import type { Call, CompleteFileOptions } from "../../model/api.ts";
import type { Command, CommandOf } from "../../model/command.ts";
import type { NamespaceView } from "../../model/inode_tree.ts";
import { SINCE } from "../../model/rules.ts";
import { LINE_MAX } from "../sync/ufs_facts.ts";

export function unleasedCreation(
  view: NamespaceView,
  { file, writeType, parentMode }: CommandOf<"openFile">,
): Command {
  const isKeeping =
    file.isOverwrite && writeType === "async" && view.rules() >= SINCE.storeVersions;
  const creation = { kind: isKeeping ? "replaceFile" : "createFile", ...file } as const;
  return view.rules() < SINCE.parentModes
    ? creation
    : { kind: "createWithParents", parentMode, creation };
}

/** Limits a change to the file that the client writes, if it says which. */
export function byWriter(
  view: NamespaceView,
  { writtenFileId }: Call,
  change: CommandOf<"newBlock" | "completeFile" | "remove">,
): Command {
  if (writtenFileId === undefined || view.rules() < SINCE.conditionalChanges) return change;
  return { kind: "byWriter", fileId: writtenFileId, change };
}

/** @throws RockpoolError INVALID_ARGUMENT when the client does not say which file it writes */
export function unleasedCompletion(
  view: NamespaceView,
  call: Call,
  path: Path,
  options: CompleteFileOptions,
): Command {
  const { ufsLengthBytes, persistWaitMs = 0, lastBlock = null, place = null } = options;
  const isAsyncPersist = options.isAsyncPersist && persistWaitMs >= 0;
  const completion = {
    path,
    ufsLengthBytes,
    isAsyncPersist,
    contentHash: options.contentHash.slice(0, LINE_MAX),
  };
  if (lastBlock === null && place === null)
    return byWriter(view, call, { kind: "completeFile", ...completion });
  const { writtenFileId: fileId } = call;
  if (fileId !== undefined) return { kind: "finishFile", fileId, completion, lastBlock, place };
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `The completion of ${path} does not say which file is written`,
    "Send the id of the file, too",
  );
}
