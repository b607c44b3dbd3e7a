/**
 * The parts of the leader that loading and syncing use.
 * @module
 */
import type { JournalSystem } from "../../../journal/api/journal_system.ts";
import type { UfsRegistry } from "../../../ufs/ufs_uri.ts";
import type { World } from "../../../world/ports.ts";
import type { MasterState } from "../../commands/state_machine.ts";
import type { NamespaceEvent } from "../master_event.ts";
import type { Proposer } from "../proposer.ts";
import type { UfsIntents } from "../store_ops/ufs_intents.ts";
import type { StorePatience } from "./store_patience.ts";

export type SyncParts = {
  readonly journal: Pick<JournalSystem<unknown>, "onLeadership">;
  readonly state: MasterState;
  readonly proposer: Proposer;
  readonly intents: Pick<UfsIntents, "whenClear" | "pendingPaths">;
  readonly ufs: UfsRegistry;
  readonly patience: StorePatience;
  readonly world: Pick<World, "clock" | "timers">;
  readonly blockSizeBytes: number;
  /** The interval for calls without one, on paths without a configured one. */
  readonly syncIntervalMs: () => number;
  readonly onEvent: (event: NamespaceEvent) => void;
};
