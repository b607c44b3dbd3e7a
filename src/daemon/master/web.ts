/**
 * Starts a master's web server, and connects its pages to the parts of the master.
 * @module
 */

import { CommonKeys } from "../../base/conf/common_keys.ts";
import { type Inconsistency, inconsistencies } from "../../base/conf/consistency.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";
import { memberTls } from "../../base/conf/security_keys.ts";
import type { Reading } from "../../base/telemetry/metrics.ts";
import { EDGE_PATH } from "../../front_ends/edge/frame.ts";
import { forwardingToLeader } from "../../front_ends/web/forward.ts";
import { masterHandler } from "../../front_ends/web/master_api.ts";
import {
  pathOf,
  refuseUpgrade,
  startWebServer,
  type WebHandler,
  type WebServer,
} from "../../front_ends/web/server.ts";
import { type DaemonContext, forwardingEncryption, machineName } from "../daemon.ts";
import { commonSource, LazyClient } from "../process_web.ts";
import { EventSync } from "../stores/event_sync.ts";
import { StoreEvents } from "../stores/store_events.ts";
import { holderIn } from "../token_users.ts";
import { behindLogin } from "../web_login.ts";
import { createMasterEdge } from "./edge_gateway.ts";
import type { MasterObservers } from "./observers.ts";
import type { MasterParts } from "./parts.ts";
import type { MasterStatusPage } from "./status.ts";
import { WebFiles } from "./web_files.ts";

/** Short, since the page soon asks again. */
const HEALTH_WAIT_MS = 200;

/**
 * Alluxio's report on inconsistent configurations, from the reports of all processes to this
 * master.
 */
function configCheckOf({ configuration, blocks }: MasterParts) {
  const { address, reports } = configuration;
  const found = inconsistencies(
    reports.nodes({ address, configs: configuration.entries() }, blocks),
  );
  const errors = found.filter(({ isError }) => isError);
  const warnings = found.filter(({ isError }) => !isError);
  return {
    configCheckStatus: errors.length > 0 ? "FAILED" : warnings.length > 0 ? "WARN" : "PASSED",
    configCheckErrors: byScope(errors),
    configCheckErrorNum: errors.length,
    configCheckWarns: byScope(warnings),
    configCheckWarnNum: warnings.length,
  };
}

function byScope(found: readonly Inconsistency[]) {
  const scopes = [...new Set(found.map(({ scope }) => scope))];
  const shape = ({ key, values }: Inconsistency) => ({
    name: key,
    values: Object.fromEntries(values.map(({ value, nodes }) => [value, nodes])),
  });
  return Object.fromEntries(
    scopes.map((scope) => [scope, found.filter((each) => each.scope === scope).map(shape)]),
  );
}

function viaLeader(context: DaemonContext, page: MasterStatusPage, handle: WebHandler) {
  if (!context.configuration.get(CommonKeys.webForwarding)) return handle;
  const target = () => {
    const { role, leader } = page.status();
    return role === "leader" ? null : (leader?.web ?? null);
  };
  return forwardingToLeader(handle, { target, tls: () => forwardingEncryption(context) });
}

export async function startMasterWeb(
  context: DaemonContext,
  parts: MasterParts,
  page: MasterStatusPage,
  watch: MasterObservers,
  serve: (reading: Reading) => void,
): Promise<WebServer> {
  const { configuration, telemetry } = context;
  const { namespace, admin } = parts;
  const client = new LazyClient(configuration, undefined, { via: "web" });
  const hosts = () => page.members().members.map(({ web }) => web.slice(0, web.lastIndexOf(":")));
  const names = [
    machineName(configuration),
    configuration.get(MasterKeys.hostname) ?? machineName(configuration),
  ];
  const common = commonSource(context, () => [...names, ...hosts()]);
  const edge = createMasterEdge(
    context,
    { ...parts, watch },
    page,
    common.guard.allowedHosts,
    serve,
  );
  const events = new StoreEvents(
    context,
    new EventSync({
      files: () => client.get(),
      mounts: () => (parts.isServing() ? watch.health.mounts() : null),
      cachedPartOf: namespace.cachedPartOf,
    }),
  );
  for (const reading of events.readings()) serve(reading);
  const pages = events.withWebhook(
    behindLogin(
      context,
      holderIn(parts.tokens),
      client,
      viaLeader(
        context,
        page,
        masterHandler({
          ...common,
          // Includes the masters that ZooKeeper lists.
          peers: () => [
            ...new Set([...common.peers(), ...page.status().members.map(({ web }) => web)]),
          ],
          status: () => page.status(),
          async health() {
            await watch.refreshHealth(HEALTH_WAIT_MS);
            return {
              ...watch.healthReport(page.status()),
              history: watch.health.activity.history,
            };
          },
          activity: (query, showsPaths) =>
            watch.health.activityReport(query, { user: null, maySee: () => showsPaths }),
          files: new WebFiles(
            {
              fileSystem: namespace.fileSystem,
              census: watch.census,
              quotas: parts.quotas,
              view: parts.state.view,
            },
            client,
          ),
          elect: (address) => admin.transferTo(address),
          configCheck: () => configCheckOf(parts),
        }),
      ),
    ),
  );
  const server = await startWebServer({
    bindHost: configuration.get(MasterKeys.webBindHost),
    port: configuration.get(MasterKeys.webPort),
    tls: memberTls(configuration),
    handle: (request) => edge?.routes(request) ?? pages(request),
    onError: (path, error) => telemetry.logger.log("error", "web", "page failed", { path, error }),
    onUpgrade: (request, socket, head) => {
      if (edge !== null && pathOf(request.url ?? "") === EDGE_PATH)
        edge.gateway.upgrade(request, socket, head);
      else refuseUpgrade(socket, "404 Not Found");
    },
  });
  await events.consumeQueues(() => parts.isServing());
  return {
    port: server.port,
    async close() {
      events.close();
      await edge?.close();
      await server.close();
      await client.close();
    },
  };
}
