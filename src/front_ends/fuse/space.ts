/**
 * The figures of `df`: those of the mounted directory's under store, or of the quota that leaves
 * the least space, if that is less. The cache limits only files that are never persisted.
 *
 * They are cached for some seconds. A quota is read again when this mount has closed, synced or
 * removed a file; the stores, which may be slow to answer, are not asked for that.
 * @module
 */

import { ignoring, isRockpoolError } from "../../base/common/errors.ts";
import type { FileSystem } from "../../client/file_system.ts";
import type { Cluster } from "./cluster.ts";
import type { Identity } from "./host/identities.ts";
import type { Statistics } from "./kernel/answer.ts";

const STATISTICS_MS = 5000;
/** Shown for a store without a size, such as a bucket: 1 PiB. */
const UNLIMITED_BYTES = 2 ** 50;

export class Space {
  readonly #cluster: Cluster;
  readonly #path: string;
  #whole: { readonly value: Promise<Statistics>; readonly askedMs: number } | null = null;
  /** `#whole` within the quotas. */
  #statistics: Promise<Statistics> | null = null;
  /** True until an answer has shown otherwise. */
  #mayHaveQuota = true;

  constructor(cluster: Cluster, path: string) {
    this.#cluster = cluster;
    this.#path = path;
  }

  statistics(identity: Identity): Promise<Statistics> {
    const nowMs = performance.now();
    if (this.#whole === null || nowMs - this.#whole.askedMs > STATISTICS_MS) {
      const value = this.#cluster.as(identity, (files) => this.#measure(files));
      this.#whole = { value, askedMs: nowMs };
      this.#statistics = null;
    }
    this.#statistics ??= this.#whole.value
      .then((whole) => this.#cluster.as(identity, (files) => this.#withinQuotas(files, whole)))
      .catch((error: unknown) => {
        this.#whole = null;
        throw error;
      });
    return this.#statistics;
  }

  /** Call after a change of this mount that may have taken or freed space. */
  noteChange(): void {
    if (this.#mayHaveQuota) this.#statistics = null;
  }

  async #withinQuotas(files: FileSystem, whole: Statistics): Promise<Statistics> {
    const { quotas } = await files.quotas.at(this.#path).catch((error: unknown) => {
      // Some users may not see the directory.
      if (isRockpoolError(error)) return { quotas: [] };
      throw error;
    });
    const ofFolders = quotas.filter((one) => one.path !== undefined);
    this.#mayHaveQuota = ofFolders.length > 0;
    return ofFolders.reduce((least, { bytesMax, bytes }) => {
      const freeBytes = Math.max(0, (bytesMax ?? Infinity) - bytes);
      if (freeBytes >= least.freeBytes) return least;
      return { capacityBytes: bytes + freeBytes, freeBytes, unusedBytes: freeBytes };
    }, whole);
  }

  async #measure(files: FileSystem): Promise<Statistics> {
    const root = `${this.#path}/`;
    const [store] = (await mountTable(files))
      .filter(({ path }) => root.startsWith(path === "/" ? path : `${path}/`))
      .sort((a, b) => b.path.length - a.path.length);
    if (store !== undefined && store.ufsCapacityBytes > 0) {
      const { ufsCapacityBytes: capacityBytes, ufsUsedBytes, ufsFreeBytes } = store;
      const unusedBytes = Math.max(0, capacityBytes - Math.max(0, ufsUsedBytes));
      return {
        capacityBytes,
        unusedBytes,
        freeBytes: ufsFreeBytes < 0 ? unusedBytes : ufsFreeBytes,
      };
    }
    const isCacheOnly = (await files.writeTypeAt(this.#path)) === "MUST_CACHE";
    const capacityBytes = isCacheOnly
      ? (await files.workers()).reduce((sum, worker) => sum + worker.capacityBytes, 0)
      : UNLIMITED_BYTES;
    return { capacityBytes, freeBytes: capacityBytes, unusedBytes: capacityBytes };
  }
}

/** Empty for users who may not see it. */
async function mountTable(files: FileSystem) {
  return (await files.getMountTable().catch(ignoring("PERMISSION_DENIED"))) ?? [];
}
