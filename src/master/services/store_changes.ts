/**
 * Service for what under stores do not have yet: changes, and files that only workers have.
 * @module
 */
import { UnderStoreAdmin } from "../../network/proto/gen/rockpool_internal.ts";
import type { ServiceTable } from "../../network/rpc/service.ts";
import { liveWorkerAt } from "./block.ts";
import { leaderUnary, type MasterServicePorts, requireSuperuser } from "./ports.ts";

export function underStoreAdminService(ports: MasterServicePorts): ServiceTable {
  const { methods, name } = UnderStoreAdmin;
  return {
    name,
    isAuthenticated: true,
    methods: [
      leaderUnary(ports, methods.GetOnlyCopies, async (request, context) => {
        await requireSuperuser(ports, context, "see which files only a worker has");
        const { workerHost: workerHostname, workerWebPort } = request;
        const { id } = liveWorkerAt(ports.blocks.workers(), { workerHostname, workerWebPort });
        const { waiting, unpersisted, unfinished } = await ports.onlyCopiesAt(id);
        return {
          waitingCount: waiting.count,
          unpersistedCount: unpersisted.count,
          unfinishedCount: unfinished.count,
          waitingExamples: [...waiting.examples],
          unpersistedExamples: [...unpersisted.examples],
          unfinishedExamples: [...unfinished.examples],
        };
      }),
      leaderUnary(ports, methods.Resume, async (_request, context) => {
        await requireSuperuser(ports, context, "resume the cluster");
        return { wasSuspended: await ports.resume() };
      }),
      leaderUnary(ports, methods.GetHealth, async (_request, context) => {
        await requireSuperuser(ports, context, "see the health report");
        return { json: JSON.stringify((await ports.health?.report()) ?? null) };
      }),
      leaderUnary(ports, methods.GetStoreChanges, async (_request, context) => {
        await requireSuperuser(ports, context, "see what under stores refused");
        return {
          changes: [...ports.storeChanges.list()],
          files: [...ports.unpersisted.list()],
          pendingCount: ports.storeChanges.pendingCount,
        };
      }),
      leaderUnary(ports, methods.SettleStoreChanges, async ({ ids, isRetried }, context) => {
        await requireSuperuser(ports, context, "settle what under stores refused");
        if (isRetried) ports.unpersisted.retry();
        return { leftIds: [...(await ports.storeChanges.settle(ids, isRetried))] };
      }),
    ],
  };
}
