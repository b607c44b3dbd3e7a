/**
 * PersistFile: writes a file's blocks, in order, into one file of the under store.
 *
 * Every byte is compared with its checksum first. Blocks that are not on this worker are read from
 * other workers. The master, or a new leader, may repeat a request: it then shares the run that is
 * under way, or writes the same file again.
 * @module
 */
import { messageOf, RockpoolError } from "../../common/errors.ts";
import type { BlockId, InodeId } from "../../common/ids.ts";
import { SLOT_BYTES } from "../../common/limits.ts";
import type { SlotPool } from "../../kernels/slot_pool.ts";
import type { PersistFileRequest, PersistFileResponse } from "../../proto/gen/rockpool_internal.ts";
import { StoreError } from "../../ufs/store_error.ts";
import type { UfsWriter } from "../../ufs/under_file_system.ts";
import type { DataEvent, LeaderPort, PeerPort, WorkerCounters } from "../api/worker_api.ts";
import type { BlockStore } from "../store/block_store.ts";
import type { FileStates } from "../store/eviction/file_states.ts";
import type { Mounts } from "./mounts.ts";

/**
 * Files of a mount persisted at a time. Each holds a buffer of up to 1 MiB. The master's scheduler
 * asks for fewer.
 */
const RUNNING_MAX = 32;
const MODE_DEFAULT = 0o644;

export type PersistDeps = {
  readonly store: BlockStore;
  readonly slots: SlotPool;
  readonly mounts: Mounts;
  readonly files: FileStates;
  readonly leader: LeaderPort;
  readonly peers: PeerPort;
  readonly counters: WorkerCounters;
  readonly onEvent: (event: DataEvent) => void;
};

type BlockRef = { readonly blockId: BlockId; readonly lengthBytes: number };
type Sink = { readonly writer: UfsWriter; readonly buffer: Buffer };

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
          "RESOURCE_EXHAUSTED",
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
    const { fileId, mountId, tempUfsPath, blocks } = request;
    const { ufs, path } = await this.#deps.mounts.locate(mountId, tempUfsPath, "persist");
    const writer = await ufs.create(path, {
      owner: request.owner ?? "",
      group: request.group ?? "",
      mode: request.mode ?? MODE_DEFAULT,
      replaces: true, // an earlier attempt may have left a file under this temporary name
      makesParents: false,
    });
    let isCommitted = false;
    try {
      // Memory of a MiB for each small file would keep the garbage collection busy.
      const longestBytes = blocks.reduce((most, { length }) => Math.max(most, length), 0);
      const sink = { writer, buffer: Buffer.allocUnsafe(Math.min(longestBytes, SLOT_BYTES)) };
      let lengthBytes = 0;
      for (const { blockId, length } of blocks) {
        // Ids that the master gave out are block ids.
        await this.#copyBlock({ blockId: blockId as BlockId, lengthBytes: length }, sink);
        lengthBytes += length;
      }
      const status = await writer.commit();
      isCommitted = true;
      if (status.lengthBytes !== lengthBytes)
        throw new RockpoolError(
          "DATA_LOSS",
          `The under store has ${status.lengthBytes} of ${lengthBytes} bytes of ${tempUfsPath}`,
          "The file is persisted anew",
        );
      for (const { blockId } of blocks) this.#deps.store.notePersisted(blockId as BlockId); // ids of the master
      this.#deps.files.forget(fileId as InodeId); // an id of the master
      this.#deps.counters.bytesPersisted += lengthBytes;
      this.#deps.onEvent({ kind: "filePersisted", fileId, ufsPath: tempUfsPath, lengthBytes });
      return { length: lengthBytes, ufsFingerprint: status.fingerprint };
    } finally {
      if (!isCommitted) await writer.abort();
    }
  }

  async #copyBlock(block: BlockRef, sink: Sink): Promise<void> {
    const copied = await this.#copyLocal(block, sink);
    if (copied < block.lengthBytes) await this.#copyRemote(block, copied, sink);
  }

  /** @returns how many bytes were copied */
  async #copyLocal(block: BlockRef, { writer, buffer }: Sink): Promise<number> {
    let position = 0;
    const reader = await this.#openLocal(block);
    if (reader === null) return 0;
    try {
      while (position < block.lengthBytes) {
        try {
          if (reader.isFar) await reader.fetch(position);
        } catch (error) {
          this.#fallBack(block.blockId, error);
          return position;
        }
        // The slot is released before the write to the under store, which may be slow.
        const slot = this.#deps.slots.take() ?? (await this.#deps.slots.whenFree());
        let length: number;
        try {
          const verified = await reader.read(slot, position, block.lengthBytes - position);
          buffer.set(verified);
          length = verified.length;
        } catch (error) {
          this.#fallBack(block.blockId, error);
          return position;
        } finally {
          this.#deps.slots.release(slot);
        }
        if (length === 0) return position;
        await writer.write(buffer.subarray(0, length));
        this.#deps.store.notePersisting();
        position += length;
      }
      return position;
    } finally {
      await reader.close();
    }
  }

  async #openLocal({ blockId }: BlockRef) {
    try {
      return await this.#deps.store.openReader(blockId);
    } catch (error) {
      this.#fallBack(blockId, error);
      return null;
    }
  }

  /** Reports that the local copy failed. The caller then reads another worker's copy. */
  #fallBack(blockId: BlockId, error: unknown): void {
    if (!(error instanceof RockpoolError)) throw error;
    this.#deps.onEvent({ kind: "readFellBack", blockId, reason: error.message });
  }

  async #copyRemote(block: BlockRef, startBytes: number, { writer }: Sink): Promise<void> {
    const { blockId, lengthBytes } = block;
    let position = startBytes;
    const reasons: string[] = [];
    let ufsFailure: unknown = null;
    for (const place of await this.#deps.leader.placesOf(blockId)) {
      try {
        await this.#deps.peers.readBlock(
          place,
          { blockId, offsetBytes: position, lengthBytes },
          async (bytes) => {
            await writer.write(bytes).catch((error: unknown) => {
              ufsFailure = error;
              throw error;
            });
            this.#deps.store.notePersisting();
            position += bytes.length;
          },
        );
        return;
      } catch (error) {
        // After a failed write to the under store, it is unknown how much of it is in the file: no
        // other copy of the block could continue it.
        if (ufsFailure !== null) throw ufsFailure;
        if (!(error instanceof RockpoolError)) throw error;
        reasons.push(`${place.host}:${place.port}: ${messageOf(error)}`);
      }
    }
    throw new RockpoolError(
      "DATA_LOSS",
      `No worker has bytes ${position} to ${lengthBytes} of block ${blockId} (${reasons.join("; ") || "no other copy"})`,
      "Bring back the workers that had the file, or write it again",
    );
  }
}
