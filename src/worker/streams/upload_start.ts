/**
 * Has the leader begin a multipart upload, so that it can abort that whenever this worker dies
 * (master/leader/writes/open_uploads.ts).
 * @module
 */
import { isRockpoolError } from "../../base/common/errors.ts";
import { Uploads } from "../../network/proto/gen/rockpool_internal.ts";
import { storeErrorOf } from "../../ufs/s3/s3_failures.ts";
import type { BeginUpload } from "../../ufs/under_file_system.ts";
import type { LeaderCalls } from "../api/worker_api.ts";

/** @param ufsPath any location in the file's store */
export function begunByLeader(
  calls: Pick<LeaderCalls, "unary">,
  fileId: bigint,
  ufsPath: string,
): BeginUpload {
  return async (order, signal) => {
    try {
      const request = { fileId, ufsPath, ...order };
      const { uploadId = "", failure } = await calls.unary(Uploads.methods.BeginUpload, request, {
        signal,
      });
      if (failure !== undefined) throw storeErrorOf(failure);
      return uploadId;
    } catch (error) {
      // A leader of the last release.
      if (isRockpoolError(error, "UNIMPLEMENTED") && !error.isOfStore) return null;
      throw error;
    }
  };
}
