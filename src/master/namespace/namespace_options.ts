/**
 * Settings of the namespace, which the master's daemon takes from the configuration.
 * @module
 */
import type { InitialNamespaceOptions } from "../leader/leader_duties.ts";

export type FileSystemMasterOptions = InitialNamespaceOptions & {
  /** Block size for files that are loaded from the under store. */
  readonly loadedBlockSizeBytes: number;
  /** Current value of `alluxio.user.file.metadata.sync.interval`. */
  readonly syncIntervalMs: () => number;
  /** `alluxio.security.authorization.permission.umask`, for missing parents. */
  readonly umask: () => number;
  /** Host name of this machine, as its worker reports it. */
  readonly localHost: string | null;
};

/**
 * Clients and mounts that outlive a format still have ids of the former cluster. They would read
 * its bytes for new files, and make workers cache them. With this many, ids begin below 2^52.
 */
export const FIRST_ID_CHOICES = 2 ** 28;

export const FILE_SYSTEM_MASTER_DEFAULTS = {
  isRootUfsReadOnly: null,
  isRootUfsShared: true,
  rootMode: 0o755,
  firstIdChoices: 0,
  loadedBlockSizeBytes: 64 * 1024 * 1024,
  syncIntervalMs: () => -1,
  umask: () => 0o022,
  localHost: null,
  awaitsRestore: false,
} as const;
