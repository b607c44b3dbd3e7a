/**
 * Alluxio's REST API and the API of the Python package alluxiofs, in the process `proxy`. Their
 * requests name no user, so all of them have the rights of one.
 * @module
 */
import { CommonKeys } from "../base/conf/common_keys.ts";
import { RestKeys } from "../base/conf/rest_keys.ts";
import { S3Keys } from "../base/conf/s3_keys.ts";
import { serverTls } from "../base/conf/security_keys.ts";
import { machineNames } from "../base/world/machine_names.ts";
import { isRestPath, PathsApi } from "../front_ends/rest/paths_api.ts";
import { PythonApi } from "../front_ends/rest/python_api.ts";
import { StorePaths } from "../front_ends/rest/store_paths.ts";
import { OpenStreams } from "../front_ends/rest/streams.ts";
import type { OtherPages } from "../front_ends/s3/gateway.ts";
import { hostOf, isForeign } from "../front_ends/web/guard.ts";
import { answer, plainText, startWebServer, type WebHandler } from "../front_ends/web/server.ts";
import type { DaemonContext } from "./daemon.ts";
import { LocalBlocks } from "./local_blocks.ts";
import type { OwnPort } from "./own_ports.ts";
import { clientOf } from "./s3_service.ts";

export type RestService = {
  /** Alluxio's REST API, for the port that it shares with S3. */
  readonly pages: OtherPages;
  readonly pythonPort: number;
  close(): Promise<void>;
};

/** The ports that the process needs for the Python package; none when it is not served. */
export function restPorts({ configuration }: DaemonContext): readonly OwnPort[] {
  if (configuration.get(RestKeys.restUser) === null) return [];
  const host = configuration.get(S3Keys.proxyBindHost);
  return [RestKeys.pythonPort, RestKeys.pythonRangePort].map((key) => ({
    use: "Python",
    key: key.key,
    host,
    port: configuration.get(key),
  }));
}

/** Refuses requests that a web page of another site has made its reader's browser send. */
function guarded(names: readonly string[], handle: WebHandler): WebHandler {
  return (request) => {
    const here = hostOf(request.headers.host, { allowedHosts: () => names });
    if ("refusal" in here) return plainText(here.status, here.refusal);
    if (isForeign(request, here.host)) return plainText(403, "Web pages may not ask here");
    return handle(request);
  };
}

/** Null: `rockpool.rest.user` is not set. @throws RockpoolError UNAVAILABLE when a port is taken */
export async function startRest(context: DaemonContext): Promise<RestService | null> {
  const { configuration, telemetry, world } = context;
  const user = configuration.get(RestKeys.restUser);
  if (user === null) return null;
  const client = clientOf(configuration, user, { via: "rest", localBlocks: new LocalBlocks() });
  const files = () => client.get();
  const nowMs = () => world.clock.wallMs();
  const streams = new OpenStreams(nowMs, world.random);
  const paths = new PathsApi(files, streams);
  const python = new PythonApi(files, new StorePaths(files, nowMs));
  const names = [...machineNames(), ...configuration.get(CommonKeys.webAllowedHosts)];
  const onError = (path: string, error: unknown) =>
    telemetry.logger.log("warn", "rest", "request failed", { path, error });
  const bindHost = configuration.get(S3Keys.proxyBindHost);
  const tls = serverTls(configuration);
  const serve = (port: number, handle: WebHandler) =>
    startWebServer({ bindHost, port, tls, onError, handle: guarded(names, handle) });
  const own = await serve(configuration.get(RestKeys.pythonPort), (request) =>
    python.handle(request),
  );
  const ranges = await serve(configuration.get(RestKeys.pythonRangePort), (request) =>
    python.handleRange(request),
  );
  const handle = guarded(names, (request) => paths.handle(request));
  return {
    pages: {
      isFor: ({ url = "" }) => isRestPath(url),
      answer: (incoming, response) => answer(incoming, response, { handle, onError }),
    },
    pythonPort: own.port,
    async close() {
      await Promise.all([own.close(), ranges.close()]);
      await streams.closeAll();
      await client.close();
    },
  };
}
