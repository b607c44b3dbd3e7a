/**
 * The edge routes of a worker: blocks by signed URL, and the calls and files that masters serve.
 * @module
 */
import { EdgeKeys } from "../../base/conf/edge_keys.ts";
import { type HostPort, parseHostPort } from "../../base/conf/key_spec.ts";
import { blockRoute } from "../../front_ends/edge/block_route.ts";
import type { LocalBlocks } from "../../front_ends/edge/cluster_reader.ts";
import { edgeCounters } from "../../front_ends/edge/ports.ts";
import type { Leader } from "../../front_ends/web/api_types.ts";
import type { WebHandler } from "../../front_ends/web/server.ts";
import type { DaemonContext } from "../daemon.ts";
import { EdgeFront } from "../edge_front.ts";
import { edgeSecret } from "../edge_secret.ts";

/** Keeps the leader's address until it is doubted. Callers share one search. */
function cachedLeader(search: () => Promise<Leader | null>) {
  let known: HostPort | null = null;
  let searching: Promise<HostPort | null> | null = null;
  const find = async () => {
    known = parseHostPort((await search())?.web ?? "");
    searching = null;
    return known;
  };
  return {
    leader() {
      if (known === null) searching ??= find();
      return known ?? searching;
    },
    onDoubt() {
      known = null;
    },
  };
}

export function createWorkerEdge(
  context: DaemonContext,
  local: LocalBlocks,
  cluster: { readonly hosts: () => readonly string[]; leader(): Promise<Leader | null> },
): { readonly handle: WebHandler; close(): Promise<void> } | null {
  const { configuration, world } = context;
  if (!configuration.get(EdgeKeys.edgeEnabled)) return null;
  const { hosts, leader } = cluster;
  const front = new EdgeFront(context, { hosts, local, ...cachedLeader(leader) });
  // A client that has chosen a worker stays with it.
  const target = { calls: front.forwarded, routing: { leader: null, masters: [] } };
  const routes = front.routes(edgeCounters(), () => target);
  const secret = edgeSecret(configuration);
  const blocks =
    secret &&
    blockRoute({
      ...{ local, secret, reader: front.reader, memory: front.shared.memory, clock: world.clock },
      origins: configuration.get(EdgeKeys.edgeAllowedOrigins),
    });
  return {
    handle: (request) => routes(request) ?? blocks?.(request) ?? null,
    close: () => front.close(),
  };
}
