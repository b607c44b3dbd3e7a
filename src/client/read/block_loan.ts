/**
 * Borrows the file of a block from the worker of this host, which evicts no block that it has lent.
 * @module
 */

import { ignoring, isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import type { WorkerNetAddress } from "../../base/common/file_facts.ts";
import { sleepUnlessAborted, within } from "../../base/world/waiting.ts";
import {
  BlockWorker,
  type OpenLocalBlockRequestInit,
} from "../../network/proto/gen/block_worker.ts";
import type { ClientContext } from "../context.ts";
import type { FileStatus } from "../file_status.ts";
import { isLocal } from "../workers/block_policy.ts";

const RENEW_PAUSE_MS = 1000;

export type Loan = Disposable & {
  readonly path: string;
  readonly isInMemory: boolean;
  /** Settles when the worker has ended the loan. */
  ended(): Promise<unknown>;
  /** Asks it to do so. */
  end(): void;
};

/** @param signal also ends the loan */
export async function borrow(
  { workerPort }: ClientContext,
  address: WorkerNetAddress,
  request: OpenLocalBlockRequestInit,
  signal: AbortSignal,
): Promise<Loan> {
  const call = await workerPort.bidi(address, BlockWorker.methods.OpenLocalBlock, signal);
  try {
    call.send(request);
    const { path, isInMemory = false } = (await call.responses.next()).value ?? {};
    if (path === undefined)
      throw new RockpoolError(
        "UNAVAILABLE",
        `The worker names no file of block ${request.blockId}`,
      );
    const ended = () => call.responses.next();
    return {
      path,
      isInMemory,
      ended,
      end: () => call.end(),
      [Symbol.dispose]: () => call.cancel(),
    };
  } catch (error) {
    call.cancel();
    throw error;
  }
}

type Borrow = (signal: AbortSignal, isOptional: boolean) => Promise<Loan>;

/** A file that is one whole block on this host. */
export class LocalFile {
  readonly tierAlias: string;
  readonly #borrow: Borrow;

  private constructor(tierAlias: string, borrow: Borrow) {
    this.tierAlias = tierAlias;
    this.#borrow = borrow;
  }

  static of(context: ClientContext, { blocks, isCompleted }: FileStatus): LocalFile | null {
    const [block] = isCompleted && blocks.length === 1 ? blocks : [];
    const location = block?.locations.find(({ address }) => isLocal(address, context.here));
    if (block === undefined || location === undefined) return null;
    return new LocalFile(location.tierAlias, (signal, isOptional) =>
      borrow(context, location.address, { blockId: block.id, isOptional }, signal),
    );
  }

  /**
   * Holds the block until the signal fires.
   * @param isOptional lets the worker refuse, if open files hold too much of its cache
   * @returns null if the worker does not lend it in time
   */
  async hold(signal: AbortSignal, timeoutMs: number, isOptional = false): Promise<Loan | null> {
    const first = this.#borrow(signal, isOptional);
    void this.#renew(first, signal);
    return within(first, timeoutMs, "Borrowing a block").catch(ignoring());
  }

  /** A worker that restarts forgets its loans. */
  async #renew(first: Promise<Loan>, signal: AbortSignal): Promise<void> {
    for (let loan = first; ; loan = this.#borrow(signal, false)) {
      try {
        await (await loan).ended();
      } catch (error) {
        if (isRockpoolError(error, "NOT_FOUND")) return;
      }
      await sleepUnlessAborted(RENEW_PAUSE_MS, signal);
      if (signal.aborted) return;
    }
  }
}
