/**
 * Common parts of the web servers of masters and workers, and a client of their own cluster for
 * their pages.
 * @module
 */

import { readlinkSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { masterRpcAddresses, masterWebAddresses } from "../base/conf/cluster.ts";
import { CommonKeys } from "../base/conf/common_keys.ts";
import type { Configuration } from "../base/conf/configuration.ts";
import { formatHostPort, type KeySpec } from "../base/conf/key_spec.ts";
import { connectionSecurity } from "../base/conf/security_keys.ts";
import { UserKeys } from "../base/conf/user_keys.ts";
import { machineNames } from "../base/world/machine_names.ts";
import { nodeWorld } from "../base/world/node_world.ts";
import type { FileSystem } from "../client/file_system.ts";
import type { ConnectOptions } from "../client/options.ts";
import { LogFiles } from "../front_ends/web/log_files.ts";
import type { CommonSource } from "../front_ends/web/sources.ts";
import { StaticFiles } from "../front_ends/web/static_files.ts";
import { loginFor, neededLogin } from "../tools/shell/core/credentials.ts";
import { type DaemonContext, processUser } from "./daemon.ts";
import { masterInquiry } from "./zookeeper_masters.ts";

/** Timeout for calls to masters and workers on behalf of a page. */
export const CALL_TIMEOUT_MS = 10_000;
/** An upload costs its client more to repeat than a call, so it waits longer for a worker. */
export const GATEWAY_WRITE_RETRY_MS = 60_000;

/**
 * A client of the process's own cluster, created on first use, since most processes never need it.
 */
export class LazyClient {
  readonly #configuration: Configuration;
  readonly #user: string;
  readonly #options: Omit<ConnectOptions, "masters">;
  #client: Promise<FileSystem> | null = null;

  /**
   * @param user the user to act as; by default the one that runs this process
   * @param options override those of the configuration
   */
  constructor(
    configuration: Configuration,
    user = processUser(configuration),
    options: Omit<ConnectOptions, "masters"> = {},
  ) {
    this.#configuration = configuration;
    this.#user = user;
    this.#options = options;
  }

  get(): Promise<FileSystem> {
    // After a failure, the next call tries again.
    this.#client ??= this.#connect().catch((error: unknown) => {
      this.#client = null;
      throw error;
    });
    return this.#client;
  }

  async close(): Promise<void> {
    await (await this.#client)?.close();
  }

  async #connect(): Promise<FileSystem> {
    const configuration = this.#configuration;
    const client = await import("../client/file_system.ts");
    // Properties that this host does not set have the masters' defaults.
    const own = <T>(spec: KeySpec<T>) =>
      configuration.setNames().includes(spec.key) ? configuration.get(spec) : undefined;
    const [blockSizeBytes, mayOverflow] = [own(UserKeys.blockSize), own(UserKeys.ufsTierEnabled)];
    const replicationDurable = own(UserKeys.replicationDurable);
    return client.FileSystem.connect({
      masters:
        masterInquiry(configuration, nodeWorld()) ??
        masterRpcAddresses(configuration).map(formatHostPort),
      ...loginFor(this.#user, neededLogin(configuration)),
      authentication: configuration.get(CommonKeys.authenticationType),
      ...connectionSecurity(configuration),
      callTimeoutMs: CALL_TIMEOUT_MS,
      ...this.#options,
      timeouts: { writeRetryMs: GATEWAY_WRITE_RETRY_MS, ...this.#options.timeouts },
      defaults: {
        ...(blockSizeBytes !== undefined && { blockSizeBytes }),
        ...(mayOverflow !== undefined && { mayOverflow }),
        ...(replicationDurable !== undefined && { replicationDurable }),
        ...this.#options.defaults,
      },
    });
  }
}

/**
 * The file that standard output is written to; null when it is not a file, or the system does not
 * tell.
 */
function ownLog(): string | null {
  try {
    return readlinkSync("/proc/self/fd/1");
  } catch {
    return null; // no such thing on this system
  }
}

/**
 * The parts of the web pages that are the same for all processes.
 * @param further names by which this process is reached, besides those of the machine and of the
 * masters
 */
export function commonSource(context: DaemonContext, names: () => readonly string[]): CommonSource {
  const { configuration, live, telemetry, levels, scriptFolder } = context;
  for (const part of ["web", "main"]) levels.register(part);
  const masters = masterWebAddresses(configuration);
  const fixedNames = [
    ...machineNames(),
    ...masters.map(({ host }) => host),
    ...configuration.get(CommonKeys.webAllowedHosts),
  ];
  return {
    settings: () => ({
      refreshMs: live.get(CommonKeys.webRefreshInterval),
      hasActions: live.get(CommonKeys.webActionsEnabled),
      hasFileInfo: live.get(CommonKeys.webFileInfoEnabled),
    }),
    isUiEnabled: configuration.get(CommonKeys.webUiEnabled),
    metrics: telemetry.metrics,
    configuration: () => live.current.entries(),
    levels,
    logs: new LogFiles(configuration.get(CommonKeys.logsDir), ownLog()),
    statics: new StaticFiles(fileURLToPath(new URL("web_ui", scriptFolder))),
    guard: {
      get isEnabled() {
        return live.get(CommonKeys.webActionsEnabled);
      },
      allowedHosts: () => [...fixedNames, ...names()],
    },
    peers: () => masters.map(formatHostPort),
    onAction: (action, peer, facts) =>
      telemetry.logger.log("info", "web", action, { peer, ...facts }),
    isDebug: configuration.get(CommonKeys.debug),
  };
}
