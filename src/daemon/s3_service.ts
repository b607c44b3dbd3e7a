/**
 * The S3 API with the configuration of a process: on the port of a worker, or of the process
 * `proxy`.
 * @module
 */

import { statSync } from "node:fs";
import { RockpoolError } from "../base/common/errors.ts";
import type { Configuration } from "../base/conf/configuration.ts";
import { requireSafe } from "../base/conf/property_support.ts";
import { S3Keys } from "../base/conf/s3_keys.ts";
import { arePermissionsChecked, serverTls } from "../base/conf/security_keys.ts";
import { UserKeys } from "../base/conf/user_keys.ts";
import { WatchedFile } from "../base/world/watched_file.ts";
import type { ConnectOptions } from "../client/options.ts";
import { UserClients } from "../client/user_clients.ts";
import { isOpenToOthers, type KeyTable, parseKeys } from "../front_ends/s3/auth/keys.ts";
import type { OtherPages, S3GatewayEvent } from "../front_ends/s3/gateway.ts";
import { type DaemonContext, processUser } from "./daemon.ts";
import { LocalBlocks } from "./local_blocks.ts";
import type { OwnPort } from "./own_ports.ts";
import { GATEWAY_WRITE_RETRY_MS, LazyClient } from "./process_web.ts";

/** Time limit for a call to the masters. Clients repeat what fails, and give up after a minute. */
const CALL_TIMEOUT_MS = 20_000;

export type S3Service = { readonly port: number; close(): Promise<void> };

/** The keys in the file. Without a file there are none. */
function keysOf(configuration: Configuration): () => KeyTable {
  const path = configuration.get(S3Keys.s3KeysPath);
  const file = new WatchedFile<KeyTable>(path, (bytes) => {
    if (isOpenToOthers(statSync(path), process.getgid?.()))
      throw new RockpoolError(
        "FAILED_PRECONDITION",
        `Other users of this host may read the secrets in ${path}`,
        `Run: chmod 600 ${path}`,
      );
    return parseKeys(bytes.toString("utf8"), path);
  });
  return () => (statSync(path, { throwIfNoEntry: false }) === undefined ? new Map() : file.get());
}

/** The client that acts for a user of the S3 or the REST API. */
export function clientOf(
  configuration: Configuration,
  user: string,
  options: Pick<ConnectOptions, "via" | "localBlocks" | "hostName">,
): LazyClient {
  // A longer interval may come from a site file for all hosts, and would beat a path's shorter one.
  const isAlwaysCompared = configuration.get(UserKeys.metadataSyncInterval) === 0;
  return new LazyClient(configuration, user, {
    ...options,
    defaults: {
      ...(isAlwaysCompared && { syncIntervalMs: 0 }),
      ...(!configuration.get(UserKeys.passiveCacheEnabled) && { cachesPassively: false }),
    },
    callTimeoutMs: CALL_TIMEOUT_MS,
    timeouts: { writeRetryMs: GATEWAY_WRITE_RETRY_MS },
    comparesWithStore: false, // the gateway compares when it looks at an object
    writeType: configuration.get(S3Keys.s3WriteType),
  });
}

/**
 * Serves S3 on a port.
 * @param place the address, and this host's name as workers know it
 * @throws RockpoolError UNAVAILABLE when the port is taken; INVALID_ARGUMENT for a refused
 * property; errors of the key file
 */
export async function startS3(
  { configuration, telemetry, world }: DaemonContext,
  place: {
    readonly bindHost: string;
    readonly port: number;
    readonly hostName?: string;
    readonly pages?: OtherPages | undefined;
  },
): Promise<S3Service> {
  requireSafe(configuration, "s3");
  // Imported on demand: most workers do not serve S3.
  const { S3Gateway } = await import("../front_ends/s3/gateway.ts");
  const { hashOnThread } = await import("../front_ends/s3/checksums/thread_hashes.ts");
  const keys = keysOf(configuration);
  const anonymousUser = configuration.get(S3Keys.s3AnonymousUser);
  if (keys().size === 0 && anonymousUser === null)
    telemetry.logger.log("warn", "s3", "nobody can use the S3 API: there are no access keys", {
      file: configuration.get(S3Keys.s3KeysPath),
      remedy: "Make one with: bin/alluxio s3 key add USER",
    });
  const region = configuration.get(S3Keys.s3Region);
  const { hostName } = place;
  const options = {
    via: "s3",
    localBlocks: new LocalBlocks(),
    ...(hostName === undefined ? {} : { hostName }),
  } as const;
  const gateway = new S3Gateway({
    ...place,
    tls: serverTls(configuration),
    domains: configuration.get(S3Keys.s3Domains),
    anonymousUser,
    servesMountedBuckets: configuration.get(S3Keys.s3MountedBuckets),
    serviceUser: processUser(configuration),
    checksPermissions: arePermissionsChecked(configuration),
    rules: () => ({ region, keyOf: (id) => keys().get(id) ?? null }),
    clients: new UserClients((user) => clientOf(configuration, user, options).get()),
    hashLarge: hashOnThread,
    nowMs: () => world.clock.wallMs(),
    onEvent: telemetry.listen<S3GatewayEvent>("s3", {
      s3Request: "debug",
      s3HeaderIgnored: "warn",
      s3Failed: "warn",
    }),
  });
  const port = await gateway.listen();
  return { port, close: () => gateway.close() };
}

const workerPort = (configuration: Configuration): OwnPort | null => {
  const port = configuration.get(S3Keys.s3Port);
  const host = configuration.get(S3Keys.s3BindHost);
  return port === null ? null : { use: "S3", key: S3Keys.s3Port.key, host, port };
};

/** The port of the S3 API that a worker must have; none when it does not serve S3. */
export function workerS3Ports(configuration: Configuration): readonly OwnPort[] {
  const port = workerPort(configuration);
  return port === null ? [] : [port];
}

/** Null: this worker does not serve S3. */
export async function startWorkerS3(
  context: DaemonContext,
  hostName: string,
): Promise<S3Service | null> {
  const own = workerPort(context.configuration);
  if (own === null) return null;
  return startS3(context, { bindHost: own.host, port: own.port, hostName });
}
