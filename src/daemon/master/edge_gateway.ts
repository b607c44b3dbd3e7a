/**
 * Connects the edge gateway to a master: the configuration decides who may connect, the journal
 * knows the leader, and applied commands trigger watches.
 * @module
 */
import { EdgeKeys } from "../../base/conf/edge_keys.ts";
import { parseHostPort } from "../../base/conf/key_spec.ts";
import { dialTls } from "../../base/conf/security_keys.ts";
import { UserKeys } from "../../base/conf/user_keys.ts";
import type { Reading } from "../../base/telemetry/metrics.ts";
import { blockUrlPath } from "../../front_ends/edge/block_url.ts";
import { EdgeGateway } from "../../front_ends/edge/gateway.ts";
import { edgeChanges } from "../../front_ends/edge/master/changes.ts";
import { EdgeFiles, VIA } from "../../front_ends/edge/master/files.ts";
import type { MemoryBudget } from "../../front_ends/edge/memory_budget.ts";
import { EDGE_LIMITS } from "../../front_ends/edge/ports.ts";
import { refuseUpgrade, type WebHandler } from "../../front_ends/web/server.ts";
import type { DaemonContext } from "../daemon.ts";
import { EDGE_CLIENT, EdgeFront } from "../edge_front.ts";
import { edgeSecret } from "../edge_secret.ts";
import { LazyClient } from "../process_web.ts";
import { holderIn, tokenRules } from "../token_users.ts";
import type { MasterObservers } from "./observers.ts";
import type { MasterParts } from "./parts.ts";
import type { MasterStatusPage } from "./status.ts";

/**
 * Lifetime of signed URLs. Clients use them at once; reading a large block may take longer, since
 * only the start is checked.
 */
const URL_LIFE_MS = 5 * 60_000;
/** An edge client must get the reason before it gives up. */
const FULL_CACHE_SEARCH_MS = 2000;

function urlSigner({ configuration, world }: DaemonContext) {
  const secret = edgeSecret(configuration);
  if (secret === null) return null;
  const scheme = dialTls(configuration) === undefined ? "http" : "https";
  return (web: string, blockId: bigint, tokenExpiresMs = Infinity) => {
    const expiresMs = Math.min(world.clock.wallMs() + URL_LIFE_MS, tokenExpiresMs);
    return `${scheme}://${web}${blockUrlPath(blockId, expiresMs, secret())}`;
  };
}

/** As on a mount, a file beyond the cache overflows to its store, unless this host forbids that. */
function writerOptions({ configuration }: DaemonContext, { spare }: MemoryBudget) {
  const isChosen = configuration.setNames().includes(UserKeys.ufsTierEnabled.key);
  return {
    via: VIA,
    timeouts: { ...EDGE_CLIENT.timeouts, fullCacheSearchMs: FULL_CACHE_SEARCH_MS },
    replayMemory: spare,
    defaults: isChosen ? {} : { mayOverflow: true },
  };
}

export type MasterEdge = {
  readonly gateway: EdgeGateway;
  readonly routes: WebHandler;
  close(): Promise<void>;
};

/**
 * @param hosts names by which clients reach this master
 * @param serve registers a metric
 */
export function createMasterEdge(
  context: DaemonContext,
  parts: MasterParts & { readonly watch: MasterObservers },
  page: MasterStatusPage,
  hosts: () => readonly string[],
  serve: (reading: Reading) => void,
): MasterEdge | null {
  const { configuration, world } = context;
  if (!configuration.get(EdgeKeys.edgeEnabled)) return null;
  const leadership = {
    serves: () => parts.isServing(),
    term: () => parts.journal.status().term,
    leader: () => page.members().leader?.web ?? null,
    // With ZooKeeper, a dead master stays a member only so that it is reported.
    masters: () =>
      page.members().members.flatMap(({ web, trouble }) => (trouble === "lost" ? [] : [web])),
  };
  const otherLeader = () => {
    const { members, leader } = page.members();
    const isOther = members.some(({ web, isSelf }) => web === leader?.web && !isSelf);
    return isOther ? parseHostPort(leader?.web ?? "") : null;
  };
  const front = new EdgeFront(context, {
    hosts,
    leader: () => parseHostPort(leadership.leader() ?? ""),
  });
  const files = new EdgeFiles({
    parts,
    client: () => front.client.get(),
    reader: front.reader,
    clientOf: (user) =>
      new LazyClient(configuration, user, writerOptions(context, front.shared.memory)),
    urlOf: urlSigner(context),
    watch: parts.watch.callWatch(),
  });
  const gateway = new EdgeGateway({
    ...{ files, leadership, ...front.shared },
    limits: {
      ...EDGE_LIMITS,
      connectionsMax: configuration.get(EdgeKeys.edgeConnectionsMax),
      writeBytesMax: configuration.get(EdgeKeys.edgeWriteMax) ?? EDGE_LIMITS.writeBytesMax,
    },
    clock: world.clock,
    timers: world.timers,
    tokenRules: tokenRules(configuration, holderIn(parts.tokens)),
    refuse: refuseUpgrade,
    tunnel(...upgrade) {
      const leader = otherLeader();
      if (leader !== null) front.link.tunnel(leader, ...upgrade);
      return leader !== null;
    },
  });
  const routes = front.routes(gateway.counters, () => {
    const masters = leadership.masters();
    return leadership.serves()
      ? { calls: gateway.calls, routing: { leader: null, masters } }
      : { calls: front.forwarded, routing: { leader: leadership.leader(), masters } };
  });
  parts.state.onCommands((commands) => {
    if (gateway.watches.count === 0) return;
    for (const command of commands)
      for (const change of edgeChanges(command, parts.state.view)) gateway.watches.publish(change);
  });
  parts.journal.onLeadership(({ kind }) => {
    if (kind === "lost") gateway.leadershipLost();
  });
  const { counters } = gateway;
  const reading = (
    name: string,
    help: string,
    kind: "gauge" | "counter",
    read: () => number,
  ): Reading => ({ name, help, kind, read });
  for (const each of [
    reading(
      "Master.EdgeConnections",
      "Edge clients connected",
      "gauge",
      () => gateway.connectionCount,
    ),
    reading(
      "Master.EdgeMemoryBytes",
      "Memory reserved for edge clients",
      "gauge",
      () => front.shared.memory.usedBytes,
    ),
    reading("Master.EdgeRequests", "Requests of edge clients", "counter", () => counters.requests),
    reading(
      "Master.EdgeBytesSent",
      "Bytes sent to edge clients",
      "counter",
      () => counters.bytesSent,
    ),
    reading(
      "Master.EdgeStoredChecksumBytes",
      "Bytes sent to edge clients with the checksums that workers keep",
      "counter",
      () => counters.bytesWithStoredChecksums,
    ),
  ])
    serve(each);
  return {
    gateway,
    routes,
    async close() {
      gateway.close();
      await Promise.all([front.close(), files.close()]);
    },
  };
}
