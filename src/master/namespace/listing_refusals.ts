/**
 * Refusals of under stores during a recursive listing. They are thrown at its end, so that one
 * mount with a wrong key does not hide all the others.
 * @module
 */
import { isRockpoolError, type RockpoolError } from "../../base/common/errors.ts";
import type { InodeId } from "../../base/common/ids.ts";
import type { NamespaceView } from "../model/inode_tree.ts";
import type { Loading, Prepared } from "../model/listing.ts";

/** A mount that refuses so many directories is not asked for others. */
const REFUSALS_MAX = 16;

export class ListingRefusals {
  readonly #view: Pick<NamespaceView, "pathOf" | "mounts">;
  /** Number of refused directories by mount. */
  readonly #counts = new Map<number, number>();
  #first: RockpoolError | null = null;

  constructor(view: Pick<NamespaceView, "pathOf" | "mounts">) {
    this.#view = view;
  }

  #mountOf(directoryId: InodeId): number {
    const path = this.#view.pathOf(directoryId);
    return path === null ? -1 : this.#view.mounts().resolve(path).mount.mountId;
  }

  /** Prepares a directory, if its mount may be asked, and notes a refusal. */
  prepare(directoryId: InodeId, work: () => Prepared): Prepared {
    const isRefused =
      this.#first !== null && (this.#counts.get(this.#mountOf(directoryId)) ?? 0) >= REFUSALS_MAX;
    if (isRefused) return;
    const prepared = work();
    if (prepared !== undefined) return this.#noting(directoryId, prepared);
  }

  async #noting(directoryId: InodeId, step: Prepared): Promise<Loading | undefined> {
    try {
      const loading = await step;
      if (loading === undefined) return;
      return { before: loading.before, next: () => this.#noting(directoryId, loading.next()) };
    } catch (error) {
      if (!isRockpoolError(error, "PERMISSION_DENIED")) throw error;
      this.#first ??= error;
      const mount = this.#mountOf(directoryId);
      this.#counts.set(mount, (this.#counts.get(mount) ?? 0) + 1);
      return undefined;
    }
  }

  /** @throws RockpoolError the first refusal */
  end(): void {
    if (this.#first !== null) throw this.#first;
  }
}
