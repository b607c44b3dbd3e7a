/**
 * The settings of metadata sync at a path: those of `fsadmin pathConf`, else the cluster's.
 * @module
 */
import type { Path } from "../../../base/common/path.ts";
import { parseDurationMs } from "../../../base/common/units.ts";
import { UserKeys } from "../../../base/conf/user_keys.ts";
import type { NamespaceView } from "../../model/inode_tree.ts";
import { propertyAt } from "../../model/path_properties.ts";

type Configured = ReturnType<NamespaceView["pathConfigurations"]>;

/** The current values for paths without a setting of their own. */
export type ClusterSettings = {
  readonly syncIntervalMs: () => number;
  readonly isSyncIntervalSet: () => boolean;
  readonly cachesAbsence: () => boolean;
  readonly loadedBlockSizeBytes: number;
};

/** What is set at or above a path; null for nothing. */
type Own = {
  readonly path: Path;
  readonly configured: Configured;
  readonly syncIntervalMs: number | null;
  readonly cachesAbsence: boolean | null;
};

export class PathSettings {
  readonly #view: NamespaceView;
  readonly #cluster: ClusterSettings;
  /** The steps of a call ask about the same path many times in a row. */
  #last: Own | null = null;

  constructor(view: NamespaceView, cluster: ClusterSettings) {
    this.#view = view;
    this.#cluster = cluster;
  }

  syncIntervalMs(path: Path): number {
    return this.#ownAt(path).syncIntervalMs ?? this.#cluster.syncIntervalMs();
  }

  isSyncIntervalSet(path: Path): boolean {
    return this.#ownAt(path).syncIntervalMs !== null || this.#cluster.isSyncIntervalSet();
  }

  cachesAbsence(path: Path): boolean {
    return this.#ownAt(path).cachesAbsence ?? this.#cluster.cachesAbsence();
  }

  /** For files from a store. A smaller size than the cluster's could not cover its largest ones. */
  loadedBlockSizeBytes(path: Path): number {
    const { key, type } = UserKeys.blockSize;
    const own = propertyAt(this.#view.pathConfigurations(), path, key);
    return Math.max(
      this.#cluster.loadedBlockSizeBytes,
      (own === null ? null : type.parse(own)) ?? 0,
    );
  }

  #ownAt(path: Path): Own {
    const configured = this.#view.pathConfigurations();
    if (this.#last?.configured === configured && this.#last.path === path) return this.#last;
    const { metadataSyncInterval, negativeCache } = UserKeys;
    const interval = propertyAt(configured, path, metadataSyncInterval.key);
    const isCached = propertyAt(configured, path, negativeCache.key);
    this.#last = {
      path,
      configured,
      syncIntervalMs: interval === null ? null : parseDurationMs(interval),
      cachesAbsence: isCached === null ? null : negativeCache.type.parse(isCached),
    };
    return this.#last;
  }
}
