/**
 * Commands for a writer's call that finds no lease. They return the first result to a retry, or
 * fail with the reason why the lease is gone. They also complete a file that was open when the
 * cluster adopted leases. Pure.
 * @module
 */

import { RockpoolError } from "../../../base/common/errors.ts";
import type { Path } from "../../../base/common/path.ts";
import type { Call, CompleteFileOptions } from "../../model/api.ts";
import type { Command, CommandOf } from "../../model/command.ts";
import { LINE_MAX } from "../sync/ufs_facts.ts";

/** Limits a change to the file that the client writes, if it says which. */
export function byWriter(
  { writtenFileId }: Call,
  change: CommandOf<"newBlock" | "completeFile" | "remove">,
): Command {
  if (writtenFileId === undefined) return change;
  return { kind: "byWriter", fileId: writtenFileId, change };
}

/** @throws RockpoolError INVALID_ARGUMENT when the client does not say which file it writes */
export function unleasedCompletion(call: Call, path: Path, options: CompleteFileOptions): Command {
  const { ufsLengthBytes, persistWaitMs = 0, lastBlock = null, place = null } = options;
  const isAsyncPersist = options.isAsyncPersist && persistWaitMs >= 0;
  const completion = {
    path,
    ufsLengthBytes,
    isAsyncPersist,
    contentHash: options.contentHash.slice(0, LINE_MAX),
  };
  if (lastBlock === null && place === null)
    return byWriter(call, { kind: "completeFile", ...completion });
  const { writtenFileId: fileId } = call;
  if (fileId !== undefined) return { kind: "finishFile", fileId, completion, lastBlock, place };
  throw new RockpoolError(
    "INVALID_ARGUMENT",
    `The completion of ${path} does not say which file is written`,
    "Send the id of the file, too",
  );
}
