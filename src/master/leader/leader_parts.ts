/**
 * The dependencies that the parts of a leader share. namespace/file_system_master.ts provides them.
 * @module
 */

import type { World } from "../../base/world/ports.ts";
import type { JournalSystem } from "../../consensus/journal/api/journal_system.ts";
import type { MountedUfs, UfsRegistry } from "../../ufs/ufs_uri.ts";
import type { ApplyResult } from "../commands/apply.ts";
import type { MasterState } from "../commands/state_machine.ts";
import type { BlockLocations } from "../model/api.ts";
import type { CircuitBreaker } from "./circuit_breaker.ts";
import type { NamespaceEvent } from "./master_event.ts";
import type { Proposer } from "./proposer.ts";

export type LeaderParts = {
  readonly journal: JournalSystem<ApplyResult>;
  readonly state: MasterState;
  readonly proposer: Proposer;
  readonly ufs: UfsRegistry;
  readonly openUfs: MountedUfs;
  readonly breakerOf: (ufsUri: string) => CircuitBreaker;
  readonly blocks: BlockLocations;
  readonly world: World;
  /** Called first in every operation; throws unless this master serves. */
  readonly begin: () => Promise<void>;
  /** False until the namespace is initialized or restored. */
  readonly isReady: () => boolean;
  /** Lets other work run during a long operation; throws when this master no longer leads. */
  readonly pause: () => Promise<void>;
  readonly onEvent: (event: NamespaceEvent) => void;
};
