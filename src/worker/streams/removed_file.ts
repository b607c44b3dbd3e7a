/**
 * Keeps a file out of the under store that others have removed or moved while it was written.
 *
 * Alluxio's client commits its stream without a look at the namespace, also in a task that was
 * killed. Nobody would know the file, and the removal of a directory above it would be refused.
 * @module
 */
import { isRockpoolError } from "../../common/errors.ts";
import { notTheWrittenFile } from "../../common/written_file_error.ts";
import { UserRights } from "../../proto/gen/rockpool_internal.ts";
import type { CallContext } from "../../rpc/service.ts";
import type { LeaderCalls } from "../api/worker_api.ts";

/**
 * Asks the leader for the file at a path of the under store. Other errors are left to the file's
 * completion.
 * @throws RockpoolError NOT_FOUND when the namespace has none
 */
export async function requireInNamespace(
  calls: Pick<LeaderCalls, "unary">,
  { caller }: Pick<CallContext, "caller">,
  ufsPath: string,
): Promise<void> {
  try {
    await calls.unary(UserRights.methods.Check, {
      user: caller?.user ?? "",
      ufsPath,
      isWrite: true,
    });
  } catch (error) {
    if (!isRockpoolError(error)) throw error;
    if (error.status === "NOT_FOUND") throw notTheWrittenFile(ufsPath);
  }
}
