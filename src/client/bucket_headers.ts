/**
 * The headers and tags that files have in their buckets. The owner of a file's first block is
 * asked, since it has seen them when it fetched that block.
 * @module
 */
import { isRockpoolError, RockpoolError } from "../base/common/errors.ts";
import { blockIdOf, containerIdOf, type InodeId } from "../base/common/ids.ts";
import type { ObjectHeaders } from "../base/common/object_headers.ts";
import { byOwnership } from "../base/common/placement.ts";
import { type StoredFileInit, StoredHeaders } from "../network/proto/gen/rockpool_internal.ts";
import type { MethodShape } from "../network/rpc/service.ts";
import type { ClientContext } from "./context.ts";
import type { FileStatus } from "./file_status.ts";
import { ufsOptions } from "./read/block_read.ts";

const { GetHeaders, SetTags } = StoredHeaders.methods;
const CALL_MS = 60_000;
const WORKERS_MAX = 2;

type NamedFile = { readonly blockId: bigint; readonly file?: StoredFileInit | undefined };

/** Both calls throw RockpoolError UNIMPLEMENTED for other stores. */
export class BucketHeaders {
  readonly #context: ClientContext;

  constructor(context: ClientContext) {
    this.#context = context;
  }

  /**
   * @param how `isExact`: also `x-amz-tagging`; known ones serve only if the bucket is silent.
   * `isOptional`: if none are known then, there are none.
   */
  async get(
    status: FileStatus,
    how: { readonly isExact: boolean; readonly isOptional?: boolean },
  ): Promise<ObjectHeaders> {
    return (await this.#call(GetHeaders, { ...this.#fileOf(status), ...how })).headers;
  }

  /** Does nothing if the bucket is of a kind without tags, or has another version. */
  async setTags(status: FileStatus, tags: ReadonlyMap<string, string>): Promise<void> {
    await this.#call(SetTags, { ...this.#fileOf(status), tags });
  }

  #fileOf(status: FileStatus): NamedFile {
    const { id, ufsPath, mountId, lengthBytes, modifiedMs, isPersisted, ufsFingerprint } = status;
    const blockId = blockIdOf(containerIdOf(id as InodeId), 0); // an id of the masters
    const block = { id: blockId, blockLengthBytes: lengthBytes };
    const granted = status.grant && ufsOptions(status, block, "CACHE", this.#context.user);
    const fingerprint = isPersisted ? ufsFingerprint : "";
    return { blockId, file: { ufs: granted ?? { ufsPath, mountId }, fingerprint, modifiedMs } };
  }

  async #call<Q, S, QInit extends NamedFile, SInit>(
    method: MethodShape<Q, S, QInit, SInit>,
    request: QInit,
  ): Promise<S> {
    const { workers, liveness, workerPort } = this.#context;
    const live = liveness.responsive((await workers.owners(null)).filter(({ isLive }) => isLive));
    let failure = new RockpoolError("UNAVAILABLE", "No worker can ask the bucket", "Start one");
    for (const { address } of byOwnership(request.blockId, live).slice(0, WORKERS_MAX))
      try {
        return await liveness.unlessSilent(
          address,
          workerPort.unary(address, method, request, CALL_MS),
        );
      } catch (error) {
        if (!isRockpoolError(error, "UNAVAILABLE")) throw error;
        failure = error;
      }
    throw failure;
  }
}
