/**
 * The dependencies of the handlers of users' changes.
 * @module
 */

import type { Path } from "../../base/common/path.ts";
import type { Call, FileInfo } from "../model/api.ts";
import type { Command } from "../model/command.ts";
import type { DedupeRow, Inode } from "../model/inode.ts";
import type { JobCommits } from "./durability/job_commits.ts";
import type { PersistBarrier } from "./durability/persist_barrier.ts";
import type { StagingDirectories } from "./durability/staging_directories.ts";
import type { SuccessMarkers } from "./durability/success_markers.ts";
import type { WriteBack } from "./durability/write_back.ts";
import type { LeaderParts } from "./leader_parts.ts";
import type { Prepare } from "./proposer.ts";
import type { Reclaimer } from "./reclaimer.ts";
import type { UfsIntents } from "./store_ops/ufs_intents.ts";
import type { UnseenFiles } from "./store_ops/unseen_files.ts";
import type { ShownVersions } from "./sync/shown_versions.ts";
import type { UfsLoader } from "./sync/ufs_loader.ts";

export type CallParts = LeaderParts & {
  readonly intents: UfsIntents;
  readonly loader: UfsLoader;
  readonly shown: ShownVersions;
  readonly unseen: UnseenFiles;
  readonly barrier: PersistBarrier;
  readonly staging: StagingDirectories;
  readonly writeBack: WriteBack;
  readonly jobs: JobCommits;
  readonly markers: SuccessMarkers;
  readonly reclaimer: Reclaimer;
  readonly umask: () => number;
  readonly infoOf: (inode: Inode, path: Path) => FileInfo;
  /** Runs a command to its end: in the journal, the under store and the caches of clients. */
  readonly change: (call: Call, command: Command, prepare?: Prepare) => Promise<DedupeRow>;
};
