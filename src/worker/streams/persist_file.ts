/**
 * PersistFile: stages a file's blocks, in order, for the leader to publish (common/staging.ts).
 *
 * Every byte is compared with its checksum first. Blocks that are not on this worker are read from
 * other workers, or from the file's stored revision. The master, or a new leader, may repeat a
 * request: it then shares the run that is under way, or writes the same file again.
 * @module
 */

import { BoundedMap } from "../../common/bounded_map.ts";
import { RockpoolError } from "../../common/errors.ts";
import type { BlockId, InodeId } from "../../common/ids.ts";
import { encodeReceipt, type Staged, type StagedUpload } from "../../common/staging.ts";
import type { PersistFileRequest, PersistFileResponse } from "../../proto/gen/rockpool_internal.ts";
import { expectedEtagOf } from "../../ufs/s3/s3_staging.ts";
import { StoreError } from "../../ufs/store_error.ts";
import type { UfsStagingWriter } from "../../ufs/under_file_system.ts";
import type { FileStates } from "../store/eviction/file_states.ts";
import { BlockCopier, type CopierDeps } from "./block_copier.ts";
import type { Mounts } from "./mounts.ts";

/**
 * Files of a mount persisted at a time. Each holds a buffer of up to 1 MiB. The master's scheduler
 * asks for fewer.
 */
const RUNNING_MAX = 32;
const MODE_DEFAULT = 0o644;

export type PersistDeps = CopierDeps & {
  readonly mounts: Mounts;
  readonly files: FileStates;
};

/**
 * The master looks for another place for a file whose place the store refuses. An error that says
 * nothing about the file, such as an expired token, must not look like that.
 */
function withoutBlame(error: unknown): never {
  if (!(error instanceof StoreError) || !error.isPassing) throw error;
  throw new RockpoolError("ABORTED", error.message, error.remedy, { cause: error });
}

export class Persister {
  readonly #deps: PersistDeps;
  /** Running requests by mount and target path. Two writers of one file would damage it. */
  readonly #running = new Map<string, Promise<PersistFileResponse>>();
  /** Number of running requests by mount, since a store may hang. */
  readonly #counts = new Map<bigint, number>();
  /** The latest uploads, by their keys. A leader that asks again has lost the earlier receipt. */
  readonly #uploads = new BoundedMap<string, StagedUpload>(RUNNING_MAX);

  constructor(deps: PersistDeps) {
    this.#deps = deps;
  }

  /**
   * @throws RockpoolError DATA_LOSS when no worker has an undamaged copy of a block; ABORTED when
   * the under store takes no file at all for now; its other errors
   */
  persist(request: PersistFileRequest): Promise<PersistFileResponse> {
    const { mountId } = request;
    const key = `${mountId} ${request.tempUfsPath}`;
    const known = this.#running.get(key);
    if (known !== undefined) return known;
    const count = this.#counts.get(mountId) ?? 0;
    if (count >= RUNNING_MAX)
      return Promise.reject(
        new RockpoolError(
          "UNAVAILABLE",
          `Cannot persist file ${request.fileId}: ${RUNNING_MAX} files are being persisted`,
          "Ask again later, or ask another worker",
        ),
      );
    const { counters } = this.#deps;
    counters.persistsActive++;
    this.#counts.set(mountId, count + 1);
    const run = this.#persist(request)
      .catch(withoutBlame)
      .finally(() => {
        counters.persistsActive--;
        this.#running.delete(key);
        this.#release(mountId);
      });
    this.#running.set(key, run);
    return run;
  }

  #release(mountId: bigint): void {
    const left = (this.#counts.get(mountId) ?? 0) - 1;
    if (left > 0) this.#counts.set(mountId, left);
    else this.#counts.delete(mountId);
  }

  async #persist(request: PersistFileRequest): Promise<PersistFileResponse> {
    const { fileId, tempUfsPath, blocks, content } = request;
    const length = content?.length ?? lengthOf(blocks);
    const writer = await this.#open(request, length);
    const staged = await this.#write(writer, request).catch(async (error: unknown) => {
      await writer.abort();
      throw error;
    });
    for (const { blockId } of blocks) this.#deps.store.notePersisted(blockId as BlockId); // ids of the master
    this.#deps.files.forget(fileId as InodeId); // an id of the master
    this.#deps.counters.bytesPersisted += length;
    this.#deps.onEvent({
      kind: "filePersisted",
      fileId,
      ufsPath: tempUfsPath,
      lengthBytes: length,
    });
    if (staged.kind === "file") return { length, ufsFingerprint: staged.fingerprint };
    if (staged.kind === "upload") this.#uploads.set(request.object?.key ?? "", staged);
    // A leader of an older build that takes over recognizes the object only by its fingerprint.
    const receipt = encodeReceipt({ fileId, lengthBytes: length, staged });
    return { length, ufsFingerprint: expectedEtagOf(staged), receipt };
  }

  async #open(request: PersistFileRequest, lengthBytes: number): Promise<UfsStagingWriter> {
    const { mountId, tempUfsPath, object, owner = "", group = "", mode = MODE_DEFAULT } = request;
    const { ufs, path } = await this.#deps.mounts.locate(mountId, tempUfsPath, "persist");
    const { objects } = ufs.capabilities;
    if (object !== undefined && objects !== undefined) {
      const { key, ufsPath } = object;
      const abandoned = this.#uploads.get(key);
      this.#uploads.delete(key);
      if (abandoned !== undefined) await Promise.allSettled([objects.discard(abandoned)]);
      return objects.stage(path, { key, target: () => this.#targetOf(mountId, ufsPath) });
    }
    // An earlier attempt may have left a file under this temporary name.
    const writer = await ufs.create(path, {
      owner,
      group,
      mode,
      replaces: true,
      makesParents: false,
    });
    const finish = async (): Promise<Staged> => {
      const { fingerprint, lengthBytes: storedBytes } = await writer.commit();
      if (storedBytes === lengthBytes) return { kind: "file", fingerprint };
      throw new RockpoolError(
        "DATA_LOSS",
        `The under store has ${storedBytes} of ${lengthBytes} bytes of ${tempUfsPath}`,
        "The file is persisted anew",
      );
    };
    return { write: (bytes) => writer.write(bytes), finish, abort: () => writer.abort() };
  }

  async #targetOf(mountId: bigint, ufsPath: string): Promise<string> {
    return (await this.#deps.mounts.locate(mountId, ufsPath, "persist")).path;
  }

  async #write(
    writer: UfsStagingWriter,
    { blocks, content, object }: PersistFileRequest,
  ): Promise<Staged> {
    if (content !== undefined) await writer.write(content);
    const version = object?.prefix;
    const stored = blocks.slice(0, version?.blockCount ?? 0);
    const isReused = version && (await writer.reuse?.({ version, lengthBytes: lengthOf(stored) }));
    for (const { blockId, length } of blocks.slice(isReused ? stored.length : 0)) {
      // Ids that the master gave out are block ids.
      for await (const piece of new BlockCopier(this.#deps, blockId as BlockId, length).pieces()) {
        await writer.write(piece);
        this.#deps.store.notePersisting();
      }
    }
    return writer.finish();
  }
}

function lengthOf(blocks: PersistFileRequest["blocks"]): number {
  return blocks.reduce((sum, { length }) => sum + length, 0);
}
