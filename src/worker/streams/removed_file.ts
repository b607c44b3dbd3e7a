/**
 * Keeps a file out of the under store that others have removed, moved or replaced while it was
 * written.
 *
 * Alluxio's client commits its stream without a look at the namespace, also in a task that was
 * killed. Nobody would know the file, and the removal of a directory above it would be refused.
 * Rockpool's clients look by themselves, but a worker that was suspended may commit a stream long
 * after its client has written the file through another one.
 * @module
 */
import { isRockpoolError } from "../../common/errors.ts";
import { TRUSTED_MS } from "../../common/limits.ts";
import { notTheWrittenFile } from "../../common/written_file_error.ts";
import { UserRights } from "../../proto/gen/rockpool_internal.ts";
import type { CallContext } from "../../rpc/service.ts";
import type { Clock } from "../../world/ports.ts";
import type { LeaderCalls } from "../api/worker_api.ts";

/** The file of a stream. Only Rockpool's clients name its id. */
type Written = { readonly ufsPath: string; readonly fileId: bigint | undefined };

/** @returns the id of the file that is being written, if it is known */
export type NamespaceCheck = () => Promise<bigint | undefined>;

/**
 * Asks the leader for the file at a path of the under store. Other errors are left to the file's
 * completion.
 * @returns its id; undefined when the leader does not tell it
 * @throws RockpoolError NOT_FOUND when the namespace has another one there, a complete one, or none
 */
async function requireInNamespace(
  calls: Pick<LeaderCalls, "unary">,
  { caller }: Pick<CallContext, "caller">,
  { ufsPath, fileId }: Written,
): Promise<bigint | undefined> {
  try {
    const found = await calls.unary(UserRights.methods.Check, {
      user: caller?.user ?? "",
      ufsPath,
      isWrite: true,
      isCommit: true,
      writtenFileId: fileId,
    });
    return found.fileId;
  } catch (error) {
    if (!isRockpoolError(error)) throw error;
    if (error.status === "NOT_FOUND") throw notTheWrittenFile(ufsPath);
    // Rockpool's clients leave a worker that is cut off, and may have removed the file since.
    const isCutOff = error.status === "UNAVAILABLE" || error.status === "DEADLINE_EXCEEDED";
    if (isCutOff && fileId !== undefined) throw error;
    return undefined;
  }
}

/**
 * A check to run right before the file gets its name. An answer is trusted for `TRUSTED_MS`.
 * @param isFresh whether the client looks for its file, and its connection has not stalled: a short
 * stream needs no call then, only a client that still waits for it
 */
export function namespaceCheck(
  deps: { readonly leaderCalls: Pick<LeaderCalls, "unary">; readonly clock: Clock },
  context: Pick<CallContext, "caller" | "requireAwaited">,
  file: Written,
  isFresh: boolean,
): NamespaceCheck {
  const { leaderCalls, clock } = deps;
  let { fileId } = file;
  let trustedUntilMs = isFresh ? clock.monotonicMs() + TRUSTED_MS : -Infinity;
  // The round trip runs while the bytes are written.
  const awaited = isFresh ? context.requireAwaited() : null;
  awaited?.catch(() => undefined); // the check reports it
  return async () => {
    await awaited;
    if (clock.monotonicMs() <= trustedUntilMs) return fileId;
    fileId = (await requireInNamespace(leaderCalls, context, file)) ?? fileId;
    trustedUntilMs = clock.monotonicMs() + TRUSTED_MS;
    return fileId;
  };
}
