/**
 * Interface between the entry point and the daemons.
 * @module
 */
import { userInfo } from "node:os";
import { EXIT, messageOf } from "../base/common/errors.ts";
import { InvariantError } from "../base/common/invariant.ts";
import { CommonKeys } from "../base/conf/common_keys.ts";
import type { Configuration } from "../base/conf/configuration.ts";
import type { LiveConfiguration } from "../base/conf/live.ts";
import { dialTls, SecurityKeys } from "../base/conf/security_keys.ts";
import type { LevelControl } from "../base/telemetry/logger.ts";
import type { Telemetry } from "../base/telemetry/telemetry.ts";
import { loopbackProblem, ownHost } from "../base/world/addresses.ts";
import type { World } from "../base/world/ports.ts";
import type { Credentials } from "../network/rpc/channel.ts";
import type { ImpersonationRule } from "../network/rpc/sasl.ts";
import type { Encryption } from "../network/tls/dial.ts";
import type { Upgrade } from "./upgrade.ts";

export type DaemonContext = {
  /** The configuration at the start. */
  readonly configuration: Configuration;
  /** The configuration with changes at run time, for properties that are read each time. */
  readonly live: LiveConfiguration;
  readonly telemetry: Telemetry;
  readonly levels: LevelControl;
  readonly world: World;
  readonly upgrade: Upgrade;
  /** Logs the message and ends the process. */
  readonly fatal: (
    exitCode: number,
    message: string,
    detail: Readonly<Record<string, unknown>>,
  ) => void;
  /** Folder of the bundles: dist/. */
  readonly scriptFolder: URL;
};

export interface Daemon {
  /**
   * Resolves when all ports are open, with information for the log.
   * @throws RockpoolError when the start fails
   */
  start(): Promise<Readonly<Record<string, unknown>>>;
  /**
   * Stops normally: transfers leadership, lets calls finish, closes all ports. May be called before
   * `start` has resolved.
   */
  stop(): Promise<void>;
  /**
   * Saves what a stop would put at risk, within a time limit of its own. Called before `stop`.
   * @param cut aborted when the user does not want to wait; the daemon aborts it at its deadline
   */
  drain?(cut: AbortController): Promise<void>;
  /** How long a stop may take before the process is ended; default: some seconds. */
  readonly stopTimeoutMs?: number;
}

/** A failed start whose exit code the failing part has chosen. */
export class StartFailure extends Error {
  override readonly name = "StartFailure";
  readonly exitCode: number;

  constructor(exitCode: number, cause: unknown) {
    super(messageOf(cause), { cause });
    this.exitCode = exitCode;
  }
}

/** The user that runs this process: the superuser of the cluster. */
export function processUser(configuration: Configuration): string {
  return configuration.get(CommonKeys.loginUsername) ?? userInfo().username;
}

/** How a master or worker logs in to the others of its cluster. */
export function processCredentials({
  configuration,
  upgrade,
}: Pick<DaemonContext, "configuration" | "upgrade">): Credentials {
  return {
    kind: "simple",
    user: processUser(configuration),
    tls: dialTls(configuration),
    securityDir: configuration.get(SecurityKeys.securityDir),
    isLoginOptional: configuration.get(CommonKeys.authenticationType) === "NOSASL",
    upgrade,
  };
}

/** How a master or worker encrypts the requests that it passes on to the leader's web port. */
export function forwardingEncryption({ configuration, upgrade }: DaemonContext): Encryption {
  const keyIn = configuration.get(SecurityKeys.securityDir);
  return dialTls(configuration) ?? (upgrade.isUpgrading() ? undefined : { keyIn });
}

/** The name or address of this machine for other hosts, when the configuration has none. */
export function machineName(configuration: Configuration): string {
  return ownHost(configuration.get(CommonKeys.ipAddressUsed));
}

/** Logs a warning when other hosts cannot reach this process by the name that it announces. */
export async function warnOfLoopback(
  { telemetry }: Pick<DaemonContext, "telemetry">,
  own: string,
  peers: readonly string[],
  key: string,
): Promise<void> {
  const problem = await loopbackProblem(own, peers);
  if (problem !== null)
    telemetry.logger.log("warn", "conf", problem, {
      remedy: `Set ${key} to a name or address that they see`,
    });
}

/**
 * Which users may impersonate others: `alluxio.master.security.impersonation.<user>.users` and
 * `.groups`.
 */
export function impersonationRules(
  configuration: Configuration,
): ReadonlyMap<string, ImpersonationRule> {
  const rules = new Map<string, { users: readonly string[]; groups: readonly string[] }>();
  for (const [name, text] of configuration.withPrefix("alluxio.master.security.impersonation.")) {
    const dot = name.lastIndexOf(".");
    const user = name.slice(0, dot);
    const what = name.slice(dot + 1);
    if (what !== "users" && what !== "groups") continue;
    const names = text
      .split(",")
      .map((part) => part.trim())
      .filter((part) => part !== "");
    rules.set(user, { users: [], groups: [], ...rules.get(user), [what]: names });
  }
  return rules;
}

/** Ends the process when a handler failed because of a bug. */
export function endOnBug(
  context: DaemonContext,
  event: { readonly kind: string; readonly error?: unknown },
): void {
  if (event.error instanceof InvariantError)
    context.fatal(EXIT.invariant, "a handler failed", { error: event.error });
}
