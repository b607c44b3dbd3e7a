/**
 * Combines a master's configuration: properties at the start, changes at run time, defaults of
 * paths in the journaled state, and the reports of the other processes.
 * @module
 */

import { RockpoolError } from "../../base/common/errors.ts";
import type { Path } from "../../base/common/path.ts";
import { masterRpcAddresses } from "../../base/conf/cluster.ts";
import { CommonKeys } from "../../base/conf/common_keys.ts";
import { clusterDefaultsOf, isHandedToClients } from "../../base/conf/dynamic_keys.ts";
import { formatHostPort, type HostPort } from "../../base/conf/key_spec.ts";
import { isKnownName, keyOf, nearestName } from "../../base/conf/keys.ts";
import type { LiveConfiguration } from "../../base/conf/live.ts";
import { MasterKeys } from "../../base/conf/master_keys.ts";
import { reportOf } from "../../base/conf/report.ts";
import { UserKeys } from "../../base/conf/user_keys.ts";
import type { JournalSystem } from "../../consensus/journal/api/journal_system.ts";
import type { ApplyResult } from "../../master/commands/apply.ts";
import type { MasterState } from "../../master/commands/state_machine.ts";
import { Proposer } from "../../master/leader/proposer.ts";
import type { Principal } from "../../master/model/api.ts";
import { propertyAt } from "../../master/model/path_properties.ts";
import { ConfigReports } from "../../master/services/config_reports.ts";
import type { ConfigurationPort, PathProperty } from "../../master/services/configuration_port.ts";
import { StandbyReporter } from "../../master/services/standby_reporter.ts";
import { type DaemonContext, machineName, processCredentials } from "../daemon.ts";
import { masterInquiry } from "../zookeeper_masters.ts";

/** Properties of a path that the masters read themselves. */
const READ_BY_MASTERS = [UserKeys.negativeCache, UserKeys.relaysJavaReads];

/**
 * @throws RockpoolError INVALID_ARGUMENT when clients ignore the property, or the value is invalid
 */
function checkPathProperty({ name, value }: PathProperty): void {
  const refuse = (text: string, remedy: string) =>
    new RockpoolError("INVALID_ARGUMENT", text, remedy);
  if (!isKnownName(name)) {
    const nearest = nearestName(name);
    const hint = nearest === null ? "" : `: did you mean ${nearest}?`;
    throw refuse(`Unknown property ${name}${hint}`, "`conf get` lists all");
  }
  const key = keyOf(name)?.key ?? name;
  const isOfClients = isHandedToClients(key) && key.startsWith("alluxio.user.");
  if (!isOfClients && !READ_BY_MASTERS.some((own) => own.key === key))
    throw refuse(
      `${name} cannot be set for a path: only properties that begin with alluxio.user. can`,
      "Set it in the site file",
    );
  const type = keyOf(name)?.type;
  if (type !== undefined && type.parse(value.trim()) === null)
    throw refuse(`"${value}" is no value of ${name}: give ${type.expected}`, "");
}

export type MasterConfigurationParts = {
  readonly context: DaemonContext;
  readonly state: MasterState;
  readonly journal: JournalSystem<ApplyResult>;
  readonly isServing: () => boolean;
};

export class MasterConfiguration implements ConfigurationPort {
  readonly address: string;
  readonly reports: ConfigReports;
  readonly standby: StandbyReporter;
  readonly #live: LiveConfiguration;
  readonly #context: DaemonContext;
  readonly #state: MasterState;
  readonly #proposer: Proposer;

  constructor({ context, state, journal, isServing }: MasterConfigurationParts) {
    const { live, configuration, world } = context;
    const own: HostPort = {
      host: configuration.get(MasterKeys.hostname) ?? machineName(configuration),
      port: configuration.get(MasterKeys.rpcPort),
    };
    this.#context = context;
    this.#live = live;
    this.#state = state;
    this.address = formatHostPort(own);
    this.#proposer = new Proposer(journal, state, world.clock);
    this.reports = new ConfigReports(world.clock, () => live.get(MasterKeys.standbyTimeout));
    this.standby = new StandbyReporter({
      masters: masterRpcAddresses(configuration),
      inquire: masterInquiry(configuration, world),
      auth: processCredentials(context),
      address: own,
      configuration: this,
      startedMs: world.clock.wallMs(),
      version: configuration.get(CommonKeys.version),
      intervalMs: () => live.get(MasterKeys.standbyHeartbeatInterval),
      isServing,
      timers: world.timers,
    });
    live.onChange(() => this.standby.changed());
  }

  start(): void {
    this.standby.start();
  }

  close(): void {
    this.standby.close();
  }

  clusterDefaults(): ReadonlyMap<string, string> {
    return clusterDefaultsOf(this.#live.current);
  }

  entries() {
    return reportOf(this.#live.current);
  }

  pathDefaults(): ReadonlyMap<string, readonly PathProperty[]> {
    return this.#state.view.pathConfigurations();
  }

  relaysJavaReads(path: Path): boolean {
    const { key, type } = UserKeys.relaysJavaReads;
    const own = type.parse(propertyAt(this.pathDefaults(), path, key) ?? "");
    return own ?? this.#live.get(UserKeys.relaysJavaReads);
  }

  async setPathDefaults(
    who: Principal,
    path: Path,
    properties: readonly PathProperty[],
  ): Promise<void> {
    if (properties.length === 0)
      throw new RockpoolError(
        "INVALID_ARGUMENT",
        "No property is given",
        "Give --property key=value",
      );
    for (const property of properties) checkPathProperty(property);
    const byKey = properties.map(({ name, value }) => ({ name: keyOf(name)?.key ?? name, value }));
    await this.#proposer.propose(who, { kind: "setPathConfiguration", path, properties: byKey });
  }

  async removePathDefaults(who: Principal, path: Path, names: readonly string[]): Promise<void> {
    const known = this.pathDefaults().get(path);
    const keys = names.map((name) => keyOf(name)?.key ?? name);
    const missing = keys.filter((key) => known?.every(({ name }) => name !== key) ?? true);
    if (known === undefined || missing.length > 0)
      throw new RockpoolError(
        "NOT_FOUND",
        known === undefined
          ? `${path} has no properties of its own`
          : `${missing.join(", ")} is not set for ${path}`,
        "See `fsadmin pathConf list` and `fsadmin pathConf show`",
      );
    await this.#proposer.propose(who, { kind: "removePathConfiguration", path, names: keys });
  }

  update(properties: ReadonlyMap<string, string>, user: string) {
    const outcome = this.#live.update(properties);
    const { logger } = this.#context.telemetry;
    for (const [name, refusal] of outcome) {
      if (refusal === null) logger.log("info", "conf", "configurationUpdated", { name, user });
      else logger.log("warn", "conf", "configurationNotUpdated", { name, user, reason: refusal });
    }
    return outcome;
  }
}
