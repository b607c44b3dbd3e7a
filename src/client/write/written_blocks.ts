/**
 * Remembers which workers took the blocks of a file, and makes sure that they still have them.
 *
 * A block is committed as soon as it is full, which may be hours before its file ends. The masters
 * complete a file whatever has become of its blocks, and it may then replace a whole one.
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import type { WorkerNetAddress } from "../../base/common/file_facts.ts";
import { orNull } from "../../base/common/or_null.ts";
import { sleep } from "../../base/world/waiting.ts";
import { HeldBlocks } from "../../network/proto/gen/rockpool_internal.ts";
import type { ClientContext } from "../context.ts";
import type { Signal } from "../ports.ts";
import { addressKey } from "../workers/block_policy.ts";

/** Time for one answer of a worker. */
const ANSWER_MS = 5000;
/** Blocks in one question. The worker opens each of them. */
const ASKED_MAX = 100;
/** Pause before a worker that did not answer is asked again. */
const AGAIN_MS = 200;

type Context = Pick<ClientContext, "master" | "workerPort" | "liveness" | "timeouts" | "onRetry">;
type Holder = { readonly address: WorkerNetAddress; blockIds: bigint[] };

export class WrittenBlocks {
  readonly #context: Context;
  readonly #holders = new Map<string, Holder>();

  constructor(context: Context) {
    this.#context = context;
  }

  add(blockId: bigint, address: WorkerNetAddress): void {
    const key = addressKey(address);
    const holder = this.#holders.get(key) ?? { address, blockIds: [] };
    this.#holders.set(key, holder);
    holder.blockIds.push(blockId);
  }

  remove(blockIds: ReadonlySet<bigint>): void {
    for (const holder of this.#holders.values())
      holder.blockIds = holder.blockIds.filter((id) => !blockIds.has(id));
  }

  /**
   * Asks each worker, and waits for those that may be restarting. Blocks of a file that others
   * have removed are not missed: the caller's next call for that file fails.
   * @throws RockpoolError DATA_LOSS when a block is gone; UNAVAILABLE when its worker stays away
   */
  async require(path: string, signal: Signal): Promise<void> {
    const untilMs = performance.now() + this.#context.timeouts.writeRetryMs;
    const holders = [...this.#holders.values()];
    const find = (holder: Holder) => this.#find(holder, path, untilMs, signal);
    // While one worker is waited for, another may lose its blocks.
    for (let hasWaited = true; hasWaited;)
      hasWaited = (await Promise.all(holders.map(find))).includes(true);
  }

  /** @returns whether it had to wait */
  async #find(holder: Holder, path: string, untilMs: number, signal: Signal): Promise<boolean> {
    const { master, onRetry } = this.#context;
    let hasWaited = false;
    let wanted: readonly bigint[] = holder.blockIds;
    for (let [blockId] = wanted; blockId !== undefined; [blockId] = wanted) {
      let failure: RockpoolError | null = null;
      const ask = async (address: WorkerNetAddress) => {
        try {
          const missing = await this.#missingAt(address, wanted.slice(0, ASKED_MAX));
          wanted = [...missing, ...wanted.slice(ASKED_MAX)];
        } catch (error) {
          if (!isRockpoolError(error)) throw error;
          failure = error;
        }
      };
      await ask(holder.address);
      if (!wanted.includes(blockId)) continue;
      // The worker may be back under another address, or the block may have moved.
      const info = await orNull(master.blockInfo(blockId, signal));
      if (info === null) return false;
      for (const { address } of info.locations)
        if (wanted.includes(blockId) && addressKey(address) !== addressKey(holder.address))
          await ask(address);
      if (!wanted.includes(blockId)) continue;
      if (failure === null || performance.now() >= untilMs)
        throw notWhole(path, holder.address, failure);
      onRetry?.(failure, Date.now() + untilMs - performance.now());
      await sleep(AGAIN_MS, { signal });
      hasWaited = true;
    }
    return hasWaited;
  }

  async #missingAt(address: WorkerNetAddress, blockIds: readonly bigint[]) {
    const { FindMissing } = HeldBlocks.methods;
    const { workerPort, liveness } = this.#context;
    const answer = workerPort.unary(address, FindMissing, { blockIds }, ANSWER_MS);
    return (await liveness.unlessSilent(address, answer)).blockIds;
  }
}

function notWhole(path: string, worker: WorkerNetAddress, cause: RockpoolError | null) {
  const fate = cause === null ? "has lost them" : "does not answer";
  return new RockpoolError(
    cause === null ? "DATA_LOSS" : "UNAVAILABLE",
    `${path} is not written: worker ${addressKey(worker)} took parts of it, and ${fate}`,
    "Write the file again",
    { cause },
  );
}
