/**
 * Serves single calls on a standby or a worker. The leader checks the token and the permissions,
 * and names the version, so the answer is the leader's own. The bytes come from this worker or from
 * the others, and only as a last resort through the leader.
 * @module
 */
import { isRockpoolError, RockpoolError } from "../common/errors.ts";
import type { LeaderLink, LeaderReply } from "./leader_link.ts";
import { downloadBytes, type MemoryBudget, paced } from "./memory_budget.ts";
import { endedEarly, type OpenRead } from "./open_read.ts";
import type { EdgeChunk } from "./ports.ts";
import type { Caller, SingleCalls } from "./single_calls.ts";
import type { EdgeStatus, Place, ReadHead, ReadRequest } from "./words.ts";

/** Reads a range of the block with a signed URL. @throws RockpoolError when it cannot */
export type BlockSource = (
  url: URL,
  startBytes: number,
  lengthBytes: number,
  signal: AbortSignal,
) => AsyncIterable<EdgeChunk>;

export type ForwardingDeps = {
  readonly leader: Pick<LeaderLink, "ask">;
  readonly memory: MemoryBudget;
  readonly blocks: BlockSource;
};

export class ForwardedCalls implements SingleCalls {
  readonly #deps: ForwardingDeps;

  constructor(deps: ForwardingDeps) {
    this.#deps = deps;
  }

  async status(caller: Caller, path: string): Promise<EdgeStatus> {
    const reply = await this.#deps.leader.ask<EdgeStatus>(caller, { op: "status", path });
    reply.close();
    return reply.result;
  }

  async read(caller: Caller, request: ReadRequest): Promise<OpenRead> {
    const { leader, memory } = this.#deps;
    const first = await leader.ask<ReadHead>(caller, { directAbove: 0, ...request });
    const { places, ...head } = first.result;
    if (places !== undefined && request.directAbove !== undefined) {
      first.close();
      return { head: first.result, chunks: [], close: async () => {} };
    }
    try {
      const release = memory.forTransfer(downloadBytes(head.length));
      const chunks = this.#chunks(caller, request.path, first);
      const close = async () => {
        await chunks.return().finally(release);
        first.close();
      };
      return { head, chunks, close };
    } catch (error) {
      first.close();
      throw error;
    }
  }

  async *#chunks(caller: Caller, path: string, first: LeaderReply<ReadHead>) {
    const { status, version = "", offset, length } = first.result;
    const same = { op: "read", path, id: status.id, version } as const;
    const end = offset + length;
    let at = offset;
    for (let reply = first; ; ) {
      const { places } = reply.result;
      let isDirect = true;
      try {
        for await (const chunk of places ? this.#placed(places, caller.signal) : reply.chunks) {
          at += chunk.bytes.length;
          yield chunk;
        }
      } catch (error) {
        if (places === undefined || !isRockpoolError(error)) throw error;
        isDirect = false;
      } finally {
        reply.close();
      }
      if (at === end) return;
      if (places === undefined) throw endedEarly(path, at, end);
      const rest = { offset: at, length: end - at, ...(isDirect && { directAbove: 0 }) };
      reply = await this.#deps.leader.ask(caller, { ...same, ...rest });
    }
  }

  async *#placed(places: readonly Place[], signal: AbortSignal) {
    const { memory, blocks } = this.#deps;
    for (const { urls, start, length } of places) {
      const [url] = urls;
      if (url === undefined) throw new RockpoolError("UNAVAILABLE", "A block is on no worker");
      const read = (at: number, count: number) => blocks(new URL(url), at, count, signal);
      yield* paced({ memory, read }, start, length);
    }
  }
}
