/**
 * Has the bytes of an open file staged for its store: by a worker that holds its blocks or has got
 * its stream, or by the leader if there are none.
 * @module
 */
import { isRockpoolError } from "../../../base/common/errors.ts";
import type { WorkerNetAddress } from "../../../base/common/file_facts.ts";
import type { WorkerId } from "../../../base/common/ids.ts";
import { invariant } from "../../../base/common/invariant.ts";
import { mustResend, parseStagingPath } from "../../../base/common/staging.ts";
import { Semaphores } from "../../../base/world/concurrency.ts";
import type { Timer } from "../../../base/world/ports.ts";
import { deferred } from "../../../base/world/waiting.ts";
import { PART_BYTES } from "../../../ufs/s3/s3_upload.ts";
import { stageFile } from "../../../ufs/stage_file.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import type { BlockMaster } from "../../model/api.ts";
import { heldBytesOf, NO_HOLDER } from "../durability/holders.ts";
import {
  mayBeAway,
  type PersistResult,
  type PersistTask,
  type Put,
  type WorkerControl,
} from "../durability/persist_task.ts";
import { type StoreHealth, StoreReach } from "../durability/store_reach.ts";
import type { LeaderParts } from "../leader_parts.ts";
import type { BlockUpload } from "./block_upload.ts";

/** Uploads of one worker to one store. All but the small ones take a part's buffer there. */
const SMALL = { bytesMax: 1024 * 1024, countMax: 64 };
const LARGE_MAX = 16;
/** Held objects keep their slots during an outage, and the writers behind them must learn of it. */
const HELD_SLOT_WAIT_MS = 10_000;
/** Uploads of files that are still being written. They can be idle for long. */
const EARLY_MAX = 8;

/**
 * After DATA_LOSS, another worker or the writer may still have the bytes. A worker reports a lost
 * block as OUT_OF_RANGE if its file is not journaled, as under a lazy lease.
 */
const PASSING = ["ABORTED", "CANCELLED", "DATA_LOSS", "OUT_OF_RANGE"] as const;

export type Workers = Pick<BlockMaster, "workers"> & {
  readonly control: WorkerControl;
  readonly health: StoreHealth;
};

type Parts = LeaderParts & { readonly workers: Workers };
type Holder = { readonly workerId: WorkerId; readonly address: WorkerNetAddress };

/** Whether another attempt, or another worker, may stage the bytes. */
export function isPassing(error: unknown): boolean {
  return mayBeAway(error) || PASSING.some((status) => isRockpoolError(error, status));
}

export class Uploaders {
  readonly #parts: Parts;
  readonly #reach: StoreReach;
  readonly #slots = {
    small: new Semaphores<string>(SMALL.countMax),
    medium: new Semaphores<string>(LARGE_MAX),
    large: new Semaphores<string>(LARGE_MAX),
    early: new Semaphores<string>(EARLY_MAX),
  };

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#reach = new StoreReach(parts.workers.health, parts.world.timers);
  }

  /** @param task has the blocks of the upload so far */
  async stage(upload: BlockUpload, task: PersistTask): Promise<PersistResult> {
    const staged = upload.streamed?.staged;
    if (staged?.kind === "inline")
      return { lengthBytes: upload.lengthBytes, ufsFingerprint: "", staged };
    const isHeld = staged?.kind === "held";
    if (!isHeld && task.blocks.length === 0) return this.#stageEmpty(task);
    const holders = isHeld ? this.#streamHolders(staged.workerId) : this.#holdersOf(task);
    let failure: unknown = NO_HOLDER;
    for (const holder of holders)
      try {
        return await this.#inSlot(upload, task, holder);
      } catch (error) {
        if (!isPassing(error) || !upload.isWhole || upload.obsolete.signal.aborted) throw error;
        failure = error;
      }
    throw failure;
  }

  #streamHolders(workerId: bigint): Holder[] {
    const found = this.#parts.workers.workers().filter(({ id }) => id === workerId);
    return found.map(({ id, address }) => ({ workerId: id, address }));
  }

  /** Those with most of the file come first. */
  #holdersOf(task: PersistTask): Holder[] {
    const { workers, blocks } = this.#parts;
    const live = new Map<WorkerId, WorkerNetAddress>();
    for (const { id, address, isLive } of workers.workers()) if (isLive) live.set(id, address);
    const held = heldBytesOf(task, blocks, live);
    const ranked = held === null ? [] : [...this.#reach.candidates(task, held, live)];
    return ranked
      .sort(([, left], [, right]) => right - left)
      .map(([workerId]) => ({ workerId, address: live.get(workerId) as WorkerNetAddress })); // candidates are live
  }

  /** A held object keeps its slot until the upload ends. */
  #inSlot(upload: BlockUpload, task: PersistTask, holder: Holder): Promise<PersistResult> {
    const kind = kindOf(upload);
    const slots = this.#slots[kind];
    const { promise, resolve, reject } = deferred<PersistResult>();
    let expiry: Timer | undefined;
    const work = async () => {
      expiry?.cancel();
      const result = await this.#stageAt(upload, task, holder);
      resolve(result);
      if (result.staged?.kind !== "held") return;
      await upload.ended;
      result.staged.release();
    };
    const key = `${holder.workerId} ${task.mountId}`;
    // A completion must not wait behind files that are still open.
    if (kind === "early" && slots.isFull(key)) return Promise.reject(NO_SLOT);
    if (kind !== "large" && slots.isFull(key))
      expiry = this.#parts.world.timers.after(HELD_SLOT_WAIT_MS, () => {
        reject(NO_SLOT);
        upload.end();
      });
    slots.run(key, work, upload.obsolete.signal).catch(reject);
    return promise;
  }

  async #stageAt(upload: BlockUpload, first: PersistTask, { workerId, address }: Holder) {
    const task: PersistTask = {
      ...first,
      // A worker of the last release takes no later blocks. It must not begin with some of them.
      blocks: upload.isWhole ? upload.blocks : [],
      laterBlocks: upload.isWhole ? undefined : upload.laterBlocks(),
      ...(upload.streamed !== null && { isStreamed: true }),
    };
    const abort = new AbortController();
    upload.abort.signal.addEventListener("abort", () => abort.abort(upload.abort.signal.reason));
    const watched = <T>(work: Promise<T>) => this.#reach.watch({ workerId, task, abort }, work);
    const { control } = this.#parts.workers;
    const result = await watched(
      control.persistFile(address, task, abort.signal, upload.obsolete.signal),
    );
    const { staged } = result;
    if (staged?.kind !== "held") return result;
    const put: Put = (...order) => watched(staged.put(...order));
    return { ...result, staged: { ...staged, put } };
  }

  async #stageEmpty({ tempUfsPath, owner, group, mode }: PersistTask): Promise<PersistResult> {
    const { state, ufs } = this.#parts;
    const store = ufs(tempUfsPath);
    const empty = { lengthBytes: 0, ufsFingerprint: "" };
    if (store.capabilities.objects !== undefined)
      return { ...empty, staged: { kind: "inline", bytes: new Uint8Array() } };
    const [name, mount] = [parseStagingPath(tempUfsPath), state.view.mounts().holding(tempUfsPath)];
    invariant(name !== null && mount !== null, "a lease stages its bytes in a mounted store");
    const [path, root] = [pathWithinStore(tempUfsPath), pathWithinStore(mount.ufsUri)];
    const writer = await stageFile({ ufs: store, path, root }, name, { owner, group, mode });
    const staged = await writer.finish();
    invariant(staged.kind === "file", "a store without objects stages files");
    return { ...empty, ufsFingerprint: staged.fingerprint };
  }
}

const NO_SLOT = mustResend("The store has yet to take the worker's earlier files");

function kindOf({ isWhole, lengthBytes }: BlockUpload) {
  if (!isWhole) return "early";
  return lengthBytes <= SMALL.bytesMax ? "small" : lengthBytes <= PART_BYTES ? "medium" : "large";
}
