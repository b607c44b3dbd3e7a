/**
 * The objects that workers have staged for queued files, from their receipts until their intents
 * end. They are not journaled: a new leader has them staged again.
 * @module
 */

import { RockpoolError } from "../../../base/common/errors.ts";
import type { Publishable } from "../../../ufs/under_file_system.ts";
import type { LeaderParts } from "../leader_parts.ts";
import { storeIfUsable } from "../mounts/mounted_stores.ts";
import type { UfsIntents } from "../store_ops/ufs_intents.ts";

/** For each store. Bounds the small objects that older workers pass on to the leader. */
const HELD_MAX = 128;

type Parts = LeaderParts & { readonly intents: UfsIntents };
type Held = { readonly staged: Publishable; readonly mountId: number | undefined };

export class StagedPersists {
  readonly #parts: Parts;
  /** By temporary path. */
  readonly #held = new Map<string, Held>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  get(tempUfsPath: string | null): Publishable | null {
    return this.#held.get(tempUfsPath ?? "")?.staged ?? null;
  }

  /** Keeps an object until the intents have ended that `report` journals. */
  async hold<R extends { readonly intentIds: readonly number[] }>(
    tempUfsPath: string,
    staged: Publishable,
    report: () => Promise<R>,
  ): Promise<R> {
    const mount = this.#parts.state.view.mounts().holding(tempUfsPath);
    const held = { staged, mountId: mount?.mountId };
    let intentId: number | undefined;
    try {
      if (mount !== null && staged.kind !== "upload") await this.#admit(mount);
      this.#held.set(tempUfsPath, held);
      const result = await report();
      intentId = result.intentIds.at(-1);
      return result;
    } finally {
      void this.#release(tempUfsPath, held, intentId);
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
    const inline = [...this.#held.values()].filter(
      (one) => one.mountId === mountId && one.staged.kind === "inline",
    );
    if (inline.length < HELD_MAX) return;
    throw new RockpoolError(
      "UNAVAILABLE",
      `The under store ${ufsUri} has yet to take ${HELD_MAX} earlier files`,
      "Check the under store",
    );
  }

  /** Never rejects: an upload that cannot be aborted is left to the bucket's lifecycle rules. */
  async #release(tempUfsPath: string, held: Held, intentId: number | undefined): Promise<void> {
    const { intents, ufs } = this.#parts;
    const isPublished = intentId !== undefined && (await intents.succeeds(intentId));
    if (this.#held.get(tempUfsPath) === held) this.#held.delete(tempUfsPath);
    const { staged } = held;
    if (staged.kind === "held") staged.release();
    if (isPublished || staged.kind !== "upload") return;
    await Promise.allSettled([
      storeIfUsable(ufs, tempUfsPath)?.capabilities.objects?.discard(staged),
    ]);
  }
}
