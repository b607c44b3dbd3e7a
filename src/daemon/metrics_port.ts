/**
 * The metrics of the daemons without a web UI: mounts, the gateway and the driver for Kubernetes.
 * @module
 */
import { messageOf } from "../base/common/errors.ts";
import { MountKeys } from "../base/conf/mount_keys.ts";
import { metricsReply } from "../front_ends/web/common_api.ts";
import { startWebServer, type WebReply, type WebServer } from "../front_ends/web/server.ts";
import type { DaemonContext } from "./daemon.ts";

type Metrics = Parameters<typeof metricsReply>[1];

const NOT_FOUND: WebReply = {
  status: 404,
  contentType: "text/plain",
  body: "This port serves /metrics/prometheus/ and /metrics/json/\n",
};

export async function metricsPage(path: string, metrics: Metrics): Promise<WebReply> {
  return (await metricsReply(path, metrics)) ?? NOT_FOUND;
}

/**
 * Opens the port of `alluxio.fuse.web.*`. The mounts of a host may share one site file, so a port
 * that is taken is only reported.
 * @returns null when there is none
 */
export async function serveMountMetrics(
  { configuration, telemetry }: DaemonContext,
  metrics: Metrics = telemetry.metrics,
): Promise<WebServer | null> {
  if (!configuration.get(MountKeys.webEnabled)) return null;
  const { logger } = telemetry;
  try {
    const server = await startWebServer({
      bindHost: configuration.get(MountKeys.webBindHost),
      port: configuration.get(MountKeys.webPort),
      handle: ({ path }) => metricsPage(path, metrics),
      onError: (path, error) => logger.log("warn", "web", "pageFailed", { path, error }),
    });
    logger.log("info", "web", "metricsServed", { port: server.port });
    return server;
  } catch (error) {
    const remedy = `Give each mount of a host its own ${MountKeys.webPort.key}, or 0 for any`;
    logger.log("warn", "web", "metricsNotServed", { reason: messageOf(error), remedy });
    return null;
  }
}
