/**
 * The parts of the leader that loading and syncing use.
 * @module
 */

import type { StagingDirectories } from "../durability/staging_directories.ts";
import type { LeaderParts } from "../leader_parts.ts";
import type { UfsIntents } from "../store_ops/ufs_intents.ts";

export type SyncParts = LeaderParts & {
  readonly intents: Pick<UfsIntents, "whenClear" | "pendingPaths" | "onConfirmed">;
  readonly staging: Pick<StagingDirectories, "isUnstored">;
  readonly blockSizeBytes: number;
  /** The interval for calls without one, on paths without a configured one. */
  readonly syncIntervalMs: () => number;
};
