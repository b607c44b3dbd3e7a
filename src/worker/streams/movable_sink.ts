/**
 * The block of a client that can go on with another worker, or without this copy. It fails as soon
 * as its disk hangs, also while that disk's calls go on waiting for a client that cannot.
 * @module
 */
import type { BlockId } from "../../base/common/ids.ts";
import type { DirectoryHealth } from "../store/directory_health.ts";
import { unlessOfDisk } from "../store/disk.ts";
import type { Sink } from "./write_ufs_file.ts";

export async function movableSink(
  opening: Promise<Sink>,
  blockId: BlockId,
  health: Pick<DirectoryHealth, "unlessHung">,
): Promise<Sink> {
  /** The call that the client no longer waits for. */
  let abandoned: Promise<unknown> | null = null;
  const guard = <T>(call: Promise<T>) =>
    health.unlessHung(blockId, call, () => {
      abandoned = call;
    });
  const abortLater = () =>
    void Promise.allSettled([abandoned])
      .then(async () => (await opening).abort())
      .catch(unlessOfDisk);
  const sink = await guard(opening).catch((error: unknown) => {
    if (abandoned !== null) abortLater();
    throw error;
  });
  return {
    append(payload) {
      const kept = payload.slice(); // the call may outlast the loan
      return guard(sink.append(kept).finally(() => kept.release()));
    },
    flush: () => guard(sink.flush()),
    commit: (isWithFile) => guard(sink.commit(isWithFile)),
    async abort() {
      if (abandoned !== null) return abortLater();
      await guard(sink.abort()).catch((error: unknown) => {
        if (abandoned === null) throw error;
      });
    },
  };
}
