/**
 * The edge routes of a worker: blocks by signed URL, and the calls and files that masters serve.
 * @module
 */
import { isRockpoolError } from "../../common/errors.ts";
import type { BlockId } from "../../common/ids.ts";
import { EdgeKeys } from "../../conf/edge_keys.ts";
import { type HostPort, parseHostPort } from "../../conf/key_spec.ts";
import { BLOCK_PATH } from "../../edge/block_url.ts";
import type { BlockSource } from "../../edge/forwarded_calls.ts";
import { edgeCounters } from "../../edge/ports.ts";
import type { Leader } from "../../web/api_types.ts";
import type { WebHandler } from "../../web/server.ts";
import type { WorkerProcess } from "../../worker/worker_process.ts";
import type { DaemonContext } from "../daemon.ts";
import { EdgeFront } from "../edge_front.ts";
import { blockBytes, edgeBlockHandler } from "./edge_blocks.ts";

type Blocks = Pick<WorkerProcess, "openBlock">;

/** Reads a block from this worker if it is here. The URL is the leader's own. */
function localFirst(worker: Blocks, remote: BlockSource): BlockSource {
  return async function* (url, start, lengthBytes, signal) {
    const id = BigInt(url.pathname.slice(BLOCK_PATH.length)) as BlockId;
    const end = start + lengthBytes;
    let at = start;
    try {
      for await (const chunk of blockBytes(worker, id, { start, end, hasSums: false })) {
        at += chunk.bytes.length;
        yield chunk;
      }
    } catch (error) {
      if (!isRockpoolError(error)) throw error;
      yield* remote(url, at, end - at, signal);
    }
  };
}

export function createWorkerEdge(
  context: DaemonContext,
  worker: Blocks,
  cluster: { readonly hosts: () => readonly string[]; leader(): Promise<Leader | null> },
): { readonly handle: WebHandler; close(): void } | null {
  if (!context.configuration.get(EdgeKeys.edgeEnabled)) return null;
  let known: Promise<HostPort | null> | null = null;
  const forget = () => {
    known = null;
  };
  const find = async () => {
    const leader = await cluster.leader();
    if (leader === null) forget();
    return leader && parseHostPort(leader.web);
  };
  const front: EdgeFront = new EdgeFront(context, {
    hosts: cluster.hosts,
    leader() {
      known ??= find();
      return known;
    },
    onDoubt: forget,
    blocks: (remote) => localFirst(worker, remote),
  });
  // A client that has chosen a worker stays with it.
  const target = { calls: front.forwarded, routing: { leader: null, masters: [] } };
  const routes = front.routes(edgeCounters(), () => target);
  const blocks = edgeBlockHandler(context, worker, front.shared.memory);
  return { handle: (request) => routes(request) ?? blocks(request), close: () => front.close() };
}
