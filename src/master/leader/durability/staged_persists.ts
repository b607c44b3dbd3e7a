/**
 * The objects that workers have staged for queued files, from their receipts until their intents
 * end. They are not journaled: a new leader has them staged again.
 * @module
 */

import type { InodeId } from "../../../base/common/ids.ts";
import type { Publishable } from "../../../ufs/under_file_system.ts";
import type { LeaderParts } from "../leader_parts.ts";
import type { UfsIntents } from "../store_ops/ufs_intents.ts";
import type { OpenUploads } from "../writes/open_uploads.ts";

export type StagedParts = LeaderParts & {
  readonly intents: UfsIntents;
  readonly openUploads: Pick<OpenUploads, "take" | "discard">;
};

export class StagedPersists {
  readonly #parts: StagedParts;
  /** By temporary path. */
  readonly #held = new Map<string, Publishable>();

  constructor(parts: StagedParts) {
    this.#parts = parts;
  }

  get(tempUfsPath: string | null): Publishable | null {
    return this.#held.get(tempUfsPath ?? "") ?? null;
  }

  /** Keeps an object until the intents have ended that `report` journals. */
  async hold<R extends { readonly intentIds: readonly number[] }>(
    fileId: InodeId,
    tempUfsPath: string,
    staged: Publishable,
    report: () => Promise<R>,
  ): Promise<R> {
    const mount = this.#parts.state.view.mounts().holding(tempUfsPath);
    let intentId: number | undefined;
    if (staged.kind === "upload") this.#parts.openUploads.take(fileId, staged);
    try {
      if (mount !== null && staged.kind !== "upload") await this.#admit(mount);
      this.#held.set(tempUfsPath, staged);
      const result = await report();
      intentId = result.intentIds.at(-1);
      return result;
    } finally {
      void this.#release(tempUfsPath, staged, intentId);
    }
  }

  /**
   * A small object is staged without a request. Publishing reserves its path, so during an outage
   * it rather stays in the queue, where it can be renamed and deleted.
   */
  async #admit({ mountId, ufsUri }: { readonly mountId: number; readonly ufsUri: string }) {
    const breaker = this.#parts.breakerOf(ufsUri);
    if (this.#parts.intents.isTroubled(mountId) || breaker.isOpen())
      await breaker.requireResponse();
  }

  async #release(
    tempUfsPath: string,
    staged: Publishable,
    intentId: number | undefined,
  ): Promise<void> {
    const { intents, openUploads } = this.#parts;
    const isPublished = intentId !== undefined && (await intents.succeeds(intentId));
    if (this.#held.get(tempUfsPath) === staged) this.#held.delete(tempUfsPath);
    if (staged.kind === "held") staged.release();
    if (!isPublished && staged.kind === "upload") await openUploads.discard(tempUfsPath, staged);
  }
}
