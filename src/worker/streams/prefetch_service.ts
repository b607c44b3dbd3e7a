/**
 * BlockPrefetch: fetches small files and footers in batches, as a hint or as a load.
 * @module
 */

import { ignoring, RockpoolError } from "../../base/common/errors.ts";
import { SMALL_FILE_BYTES } from "../../base/common/limits.ts";
import { orTimeout } from "../../base/world/waiting.ts";
import {
  BlockPrefetch,
  type PrefetchedBlock,
  Routing,
} from "../../network/proto/gen/rockpool_internal.ts";
import { type CallContext, type ServiceTable, unary } from "../../network/rpc/service.ts";
import type { LeaderPort } from "../api/worker_api.ts";
import { coldBlockOf } from "../fetch/cold_block.ts";
import { isInUfs } from "./cache_jobs.ts";
import { requiredBlockId } from "./local_block.ts";
import type { ReadDeps } from "./read_types.ts";

/** Bounds the ranges that one call queues. */
const LOADED_MAX = 256;
/** After this wait for all masters, the blocks are committed to the leader one by one. */
const REPORT_WAIT_MS = 1000;
const HINT = { routing: Routing.FORWARD, sourceId: undefined, position: 0, isOfAlluxio: false };

export type PrefetchDeps = Pick<ReadDeps, "access" | "fetcher" | "router"> & {
  readonly takesHints: boolean;
  /** Sends heartbeats now. @returns whether every master knows this worker's blocks */
  readonly report: () => Promise<boolean>;
  readonly leader: Pick<LeaderPort, "commitBlock">;
};

export function prefetchTable(deps: PrefetchDeps): ServiceTable {
  const prefetch = unary(BlockPrefetch.methods.Prefetch, async (request, context) => {
    const { blocks, isLoad, isLikely = false } = request;
    if (isLoad === true) return { loadedIds: await load(blocks, context, deps) };
    for (const named of deps.takesHints ? blocks : []) {
      const { startBytes = 0 } = named;
      const block = await allowed(named, context, deps);
      const routed = block && (await deps.router.route(block, HINT));
      // By now another worker may own it.
      if (routed !== null && routed.relay === undefined)
        deps.fetcher.prefetch(routed, startBytes, isLikely);
    }
    return {};
  });
  return { name: BlockPrefetch.name, isAuthenticated: true, methods: [prefetch] };
}

async function allowed(named: PrefetchedBlock, context: CallContext, { access }: PrefetchDeps) {
  const id = requiredBlockId(named.blockId);
  const ufs = await access.read(context, id, named.ufs);
  return isInUfs(ufs) ? coldBlockOf(id, ufs, 0) : null;
}

async function load(blocks: readonly PrefetchedBlock[], context: CallContext, deps: PrefetchDeps) {
  if (blocks.length > LOADED_MAX)
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `Cannot load ${blocks.length} blocks by one call`,
      `Name at most ${LOADED_MAX}`,
    );
  const loadOne = async (named: PrefetchedBlock) => {
    const block = await allowed(named, context, deps);
    if (block === null || block.lengthBytes > SMALL_FILE_BYTES) return null;
    await deps.fetcher.load(block);
    return block;
  };
  const outcomes = await Promise.all(blocks.map((named) => loadOne(named).catch(ignoring())));
  const loaded = outcomes.filter((block) => block !== null);
  let isReported = false;
  const report = async () => {
    isReported = await deps.report();
  };
  await orTimeout(report(), REPORT_WAIT_MS);
  if (!isReported)
    await Promise.all(
      loaded.map(({ id, lengthBytes }) => deps.leader.commitBlock(id, lengthBytes)),
    );
  return loaded.map(({ id }) => id);
}
