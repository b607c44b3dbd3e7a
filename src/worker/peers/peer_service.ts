/**
 * WorkerPeers: the calls between workers, apart from reads.
 * @module
 */
import { ignoring, RockpoolError } from "../../base/common/errors.ts";
import { WorkerPeers } from "../../network/proto/gen/rockpool_internal.ts";
import { type ServiceTable, unary } from "../../network/rpc/service.ts";
import type { BlockAddress } from "../api/worker_api.ts";
import { coldBlockOf } from "../fetch/cold_block.ts";
import type { Fetcher } from "../fetch/fetcher.ts";
import { type LinkProbeDeps, linkProbeMethods } from "../health/link_probe.ts";
import type { BlockStore } from "../store/block_store.ts";
import { requiredBlockId } from "../streams/local_block.ts";
import { DistributionTrees } from "./distribution_trees.ts";
import type { Members } from "./members.ts";

type Deps = LinkProbeDeps & {
  readonly store: Pick<BlockStore, "has">;
  readonly fetcher: Fetcher;
  readonly members: Members;
  readonly isLeaving: () => boolean;
};

function required(peer: BlockAddress | undefined): BlockAddress {
  if (peer === undefined)
    throw new RockpoolError("INVALID_ARGUMENT", "The request names no worker");
  return peer;
}

export function workerPeersTable(deps: Deps): ServiceTable {
  const { store, fetcher, members, clock, isLeaving } = deps;
  const trees = new DistributionTrees();
  const { methods, name } = WorkerPeers;
  return {
    name,
    isAuthenticated: true,
    isForMembers: true,
    methods: [
      ...linkProbeMethods(deps),
      unary(methods.JoinTree, ({ blockId, worker }) =>
        trees.join(requiredBlockId(blockId), required(worker), clock.monotonicMs()),
      ),
      unary(methods.TakeOver, async ({ blockId, length, holder }) => {
        if (isLeaving()) throw new RockpoolError("UNAVAILABLE", "This worker is leaving, too");
        members.noteRebalancing();
        const block = coldBlockOf(requiredBlockId(blockId), { blockSize: length }, length);
        const offered = { ...block, holder: required(holder), isPeerOnly: true };
        const wasThere = store.has(block.id);
        await fetcher.load(offered, "handover").catch(ignoring("ALREADY_EXISTS"));
        return { wasThere };
      }),
    ],
  };
}
