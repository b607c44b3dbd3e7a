/**
 * Serves single calls on a standby or a worker. The leader checks the token and the permissions,
 * and names the version, so the answer is the leader's own. A long range then comes from the
 * workers, and outlasts both its token and that leader.
 * @module
 */

import { isRockpoolError } from "../../base/common/errors.ts";
import type { FileStatus } from "../../client/file_status.ts";
import type { ClusterReader } from "./cluster_reader.ts";
import type { LeaderLink, LeaderReply } from "./leader_link.ts";
import type { MemoryBudget } from "./memory_budget.ts";
import { headOnly, type OpenRead, startDownload } from "./open_read.ts";
import { paced } from "./pacing.ts";
import type { EdgeChunks } from "./ports.ts";
import { type Caller, downloaderOf, type SingleCalls } from "./single_calls.ts";
import { versionOf } from "./status.ts";
import type { EdgeStatus, ReadHead, ReadRequest } from "./words.ts";

/** Up to here, relaying costs the leader less than another look-up of the file. */
const RELAYED_BYTES_MAX = 64 * 1024;

export type ForwardingDeps = {
  readonly leader: Pick<LeaderLink, "ask">;
  readonly memory: MemoryBudget;
  readonly reader: ClusterReader;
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
    const reply = await leader.ask<ReadHead>(caller, { ...request, dataUpTo: RELAYED_BYTES_MAX });
    const head = reply.result;
    const isWanted = head.length > 0 && head.length <= (request.dataUpTo ?? Infinity);
    const hasData = head.places === undefined && isWanted;
    const isRelayed = hasData && head.length <= RELAYED_BYTES_MAX;
    if (!isRelayed) reply.close();
    if (!hasData) return headOnly(head);
    const chunks = isRelayed ? relayed(reply) : this.#fromWorkers(caller, head);
    return startDownload(head, chunks, downloaderOf(caller, memory)).catch((error: unknown) => {
      reply.close();
      throw error;
    });
  }

  /** The leader relays the bytes that this process cannot get, or says why nobody can. */
  async *#fromWorkers(caller: Caller, head: ReadHead): EdgeChunks {
    const { leader, memory, reader } = this.#deps;
    const { status, version, offset, length } = head;
    const { signal } = caller;
    let at = offset;
    try {
      const isNamed = (file: FileStatus) => versionOf(file) === version;
      const file = await reader.find(BigInt(status.id), isNamed, signal);
      const read = (from: number, count: number) => reader.read(file, from, count, signal);
      for await (const chunk of paced({ memory, read }, offset, length)) {
        at += chunk.bytes.length;
        yield chunk;
      }
    } catch (error) {
      if (!isRockpoolError(error) || signal.aborted) throw error;
      const same = { op: "read", path: status.path, id: status.id, version } as const;
      const rest = { offset: at, length: offset + length - at };
      yield* relayed(await leader.ask(caller, { ...same, ...rest }));
    }
  }
}

async function* relayed(reply: LeaderReply<unknown>): EdgeChunks {
  try {
    yield* reply.chunks;
  } finally {
    reply.close();
  }
}
