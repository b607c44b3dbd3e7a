/**
 * The leader's side of a `StageFile` stream (worker/streams/persist_service.ts).
 * @module
 */

import { ignoring, isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { decodeReceipt, mustResend } from "../../base/common/staging.ts";
import { onAbort } from "../../base/world/waiting.ts";
import type {
  PersistFileRequestInit,
  PersistFileResponse,
  StageFileRequestInit,
  StageFileResponse,
} from "../../network/proto/gen/rockpool_internal.ts";
import type { BidiCall } from "../../network/rpc/channel.ts";
import {
  etagIn,
  type PersistResult,
  type PersistTask,
  type Put,
} from "../leader/durability/persist_task.ts";

type Call = BidiCall<StageFileRequestInit, StageFileResponse>;

function resultOf({
  length,
  ufsFingerprint = "",
  receipt = "",
}: PersistFileResponse): PersistResult {
  const result = { lengthBytes: length, ufsFingerprint };
  const staged = decodeReceipt(receipt)?.staged;
  return staged?.kind === "upload" || staged?.kind === "inline" ? { ...result, staged } : result;
}

export const blockRefsOf = (blocks: PersistTask["blocks"]) =>
  blocks.map(({ blockId, lengthBytes }) => ({ blockId, length: lengthBytes }));

export class StagingCall {
  readonly #call: Call;
  readonly #onEnd: () => void;
  #state: "idle" | "waiting" | "ended" = "idle";

  constructor(call: Call, signal: AbortSignal, onEnd: () => void) {
    this.#call = call;
    this.#onEnd = onEnd;
    signal.addEventListener("abort", () => this.#end());
  }

  /** Ends the stream, unless the result has a held object. */
  async stage(
    file: PersistFileRequestInit,
    obsolete?: AbortSignal,
    laterBlocks?: PersistTask["laterBlocks"],
  ): Promise<PersistResult> {
    const answer = this.#ask({ file });
    using _ = onAbort(obsolete, () => this.#tell({ isObsolete: true }));
    if (laterBlocks !== undefined) this.#sendAll(laterBlocks).catch(ignoring()); // it is obsolete then
    const { staged, isHeld } = await answer;
    if (!isHeld) this.#end();
    if (staged === undefined) throw new RockpoolError("INTERNAL", "The worker has staged nothing");
    if (!isHeld) return resultOf(staged);
    return {
      ...resultOf(staged),
      staged: { kind: "held", put: this.#put.bind(this), release: () => this.#end() },
    };
  }

  async #sendAll(laterBlocks: NonNullable<PersistTask["laterBlocks"]>): Promise<void> {
    for await (const blocks of laterBlocks) this.#tell({ later: { blocks: blockRefsOf(blocks) } });
    this.#tell({ later: { blocks: [], isLast: true } });
  }

  #tell(request: StageFileRequestInit): void {
    if (this.#state === "waiting") this.#call.send(request);
  }

  async #put(...[put, confirm]: Parameters<Put>): Promise<string> {
    for (;;) {
      await confirm?.();
      if (this.#state === "ended") throw mustResend(`The worker that held ${put.path} is gone`);
      const etag = etagIn(await this.#ask({ put }).catch(inDoubt));
      if (etag !== undefined) return etag;
    }
  }

  async #ask(request: StageFileRequestInit): Promise<StageFileResponse> {
    this.#state = "waiting";
    try {
      this.#call.send(request);
      const next = await this.#call.responses.next();
      if (next.done) throw new RockpoolError("UNAVAILABLE", "The worker has ended the call");
      if (this.#state === "waiting") this.#state = "idle";
      return next.value;
    } catch (error) {
      this.#end();
      throw error;
    }
  }

  #end(): void {
    if (this.#state === "ended") return;
    if (this.#state === "waiting") this.#call.cancel();
    else {
      this.#call.end();
      this.#call.responses.next().catch(ignoring());
    }
    this.#state = "ended";
    this.#onEnd();
  }
}

/** An error of the stream must not pass for the store's refusal. */
function inDoubt(cause: unknown): never {
  if (!isRockpoolError(cause)) throw cause;
  throw new RockpoolError("UNAVAILABLE", cause.message, cause.remedy, { cause });
}
