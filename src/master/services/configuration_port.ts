/**
 * Interface through which the services access a master's configuration.
 * @module
 */
import type { Path } from "../../base/common/path.ts";
import type { ConfigProperty } from "../../network/proto/gen/common.ts";
import type { Principal } from "../model/api.ts";
import type { ConfigReports } from "./config_reports.ts";

export type PathProperty = { readonly name: string; readonly value: string };

export interface ConfigurationPort {
  /** "host:rpcPort" of this master. */
  readonly address: string;
  readonly reports: ConfigReports;
  /**
   * Properties that clients use as defaults; the same on all masters with the same configuration.
   */
  clusterDefaults(): ReadonlyMap<string, string>;
  /** Every property of this master, with its source; secrets are masked. */
  entries(): readonly ConfigProperty[];
  /** Properties that clients use as defaults below a path. */
  pathDefaults(): ReadonlyMap<string, readonly PathProperty[]>;
  /** Whether Alluxio's client is led through its local worker for this file (local_relay.ts). */
  relaysJavaReads(path: Path): boolean;
  /**
   * @throws RockpoolError INVALID_ARGUMENT when a property cannot be set for a path, or its value
   * is invalid
   */
  setPathDefaults(who: Principal, path: Path, properties: readonly PathProperty[]): Promise<void>;
  /** Removes properties of a path; all of them when `names` is empty. */
  removePathDefaults(who: Principal, path: Path, names: readonly string[]): Promise<void>;
  /**
   * Changes properties of this master at run time.
   * @returns for each name the reason why it was not changed; null when it was
   */
  update(properties: ReadonlyMap<string, string>, user: string): ReadonlyMap<string, string | null>;
}
