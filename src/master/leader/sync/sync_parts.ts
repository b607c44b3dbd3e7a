/**
 * The parts of the leader that loading and syncing use.
 * @module
 */

import type { StagingDirectories } from "../durability/staging_directories.ts";
import type { LeaderParts } from "../leader_parts.ts";
import type { UfsIntents } from "../store_ops/ufs_intents.ts";
import type { PathSettings } from "./path_settings.ts";
import type { ShownVersions } from "./shown_versions.ts";

export type SyncParts = LeaderParts & {
  readonly intents: Pick<UfsIntents, "whenClear" | "pendingPaths" | "onConfirmed">;
  readonly staging: Pick<StagingDirectories, "isUnstored">;
  readonly settings: PathSettings;
  readonly shown: ShownVersions;
};
