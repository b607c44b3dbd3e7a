/**
 * Runs a user's command to its end: journals it, and waits until the under store has done its part.
 *
 * Preconditions are the versions in the namespace, which may be older than the store's. A command
 * that fails for that reason is repeated once after a sync. So it acts on the version that the
 * store had when the call began, and its own conditions are checked against that version. It fails
 * instead if its caller may have decided on the former one (sync/shown_versions.ts).
 * @module
 */

import { isRockpoolError, RockpoolError } from "../../../base/common/errors.ts";
import type { InodeId } from "../../../base/common/ids.ts";
import { LIST_BATCH } from "../../../base/common/limits.ts";
import { mark } from "../../../base/common/marks.ts";
import { childOf, type Path } from "../../../base/common/path.ts";
import { clusterMs } from "../../../base/world/cluster_time.ts";
import { clockOffsetOf } from "../../../ufs/store_clock.ts";
import { firstResult } from "../../commands/first_results.ts";
import { ifUnchanged } from "../../commands/if_unchanged.ts";
import { checkTreeUnlocked } from "../../commands/object_locks.ts";
import { handoversBefore } from "../../commands/posix/handover.ts";
import { footprintOf } from "../../commands/store_ops/footprint.ts";
import type { Call } from "../../model/api.ts";
import type { Command } from "../../model/command.ts";
import type { DedupeRow } from "../../model/inode.ts";
import { type NamespaceView, targetOf } from "../../model/inode_tree.ts";
import type { Handover } from "../../model/posix/hard_links.ts";
import { isStoreFailure } from "../leader_error.ts";
import type { LeaderParts } from "../leader_parts.ts";
import { type Prepare, SYSTEM } from "../proposer.ts";
import { asStoreWait } from "../store_wait.ts";
import type { ShownVersions } from "../sync/shown_versions.ts";
import type { UfsLoader } from "../sync/ufs_loader.ts";
import { checkEviction, handOverAll, needingCopies } from "./handovers.ts";
import type { UfsIntents } from "./ufs_intents.ts";

/** Maximum number of changes that wait for one under store. */
const INTENTS_MAX = 20_000;
/** A busy appender must not hold up an overwrite for ever. */
const COPY_ROUNDS_MAX = 3;

type Parts = LeaderParts & {
  readonly intents: UfsIntents;
  readonly loader: Pick<UfsLoader, "ensureLoaded">;
  readonly shown: ShownVersions;
  /** Waits until the under store has all names of a file. */
  readonly persist: (call: Call, fileId: InodeId) => Promise<void>;
};

export class UserChanges {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** See `Proposer.change`. @throws RockpoolError also the store's refusal, or a timeout */
  async run(call: Call, wanted: Command, prepare: Prepare): Promise<DedupeRow> {
    const { state, proposer, intents, shown, world, pause } = this.#parts;
    const begunMs = world.clock.wallMs() - (call.ageMs ?? 0);
    let command = ifUnchanged(call, wanted);
    // A retried call skips this, since its own change may be among those that wait.
    const prepareAll = async () => {
      requireCapacity(intents, state.view, command);
      command = (await prepare()) ?? command;
      shown.require(call, command);
      await checkTreeUnlocked({ view: state.view, pause }, command, clusterMs(world.clock));
      const handovers = handoversBefore(state.view, command);
      if (handovers.length > 0) await this.#handOver(call, command, handovers);
      return command;
    };
    const result = await proposer.change(call, command, prepareAll);
    if (result.intentIds.length === 0) return result;
    try {
      return await this.#whenStored(call, command, result);
    } catch (error) {
      if (!isRockpoolError(error) || error.status === "UNAVAILABLE") throw error;
      const isStale = error.reason === "STALE_VERSION";
      if (result.value.kind !== "held") throw error;
      const mayRepeat = await asStoreWait(call, this.#sync(command, isStale, begunMs));
      shown.require(call, command);
      if (!mayRepeat) throw error;
      mark("change.repeatedAfterSync");
      return this.#whenStored(call, command, await proposer.change(call, command, () => {}));
    }
  }

  async #handOver(call: Call, command: Command, handovers: readonly Handover[]): Promise<void> {
    const { state, proposer, persist } = this.#parts;
    if (!proposer.isValid(call.principal, command)) return; // reported after a read barrier
    checkEviction(state.view, command, handovers);
    // Meanwhile an edit can make the copies differ again, and the command can lose its file.
    const current = () => handoversBefore(state.view, command);
    for (let round = 0; round < COPY_ROUNDS_MAX; round++)
      for (const { primary } of needingCopies(command, current())) await persist(call, primary.id);
    const own = { principal: SYSTEM, operationId: null };
    await handOverAll(state.view, current(), (handOver) => this.run(own, handOver, () => {}));
  }

  async #whenStored(call: Call, command: Command, result: DedupeRow): Promise<DedupeRow> {
    const { state, intents, world } = this.#parts;
    const begunMs = world.clock.monotonicMs();
    try {
      const value = await intents.wait(result.intentIds, call.held ?? "progress");
      if (value !== null) return { value, intentIds: [] };
    } finally {
      if (call.times !== undefined) call.times.underStoreMs += world.clock.monotonicMs() - begunMs;
    }
    return firstResult(state.store, { ...call, command }) ?? result;
  }

  /**
   * Syncs the paths of a refused command, which a bucket may have carried out in part.
   * @returns whether to repeat it: files were rewritten before the call, and nothing else differs
   */
  async #sync(command: Command, isStale: boolean, begunMs: number): Promise<boolean> {
    const { state, loader } = this.#parts;
    const { view } = state;
    const { paths } = footprintOf(view, command);
    // All that is left of a deleted tree is in conflict.
    const isTree = isStale && command.kind === "remove";
    let hasNewVersion = false;
    let isSpared = false;
    for (const path of isTree ? [...leavesOf(view, command.path)] : paths) {
      const before = targetOf(view.walk(path));
      if (before?.kind === "directory" && !isStale) continue;
      try {
        await loader.ensureLoaded(path, { load: "always", syncIntervalMs: 0 });
      } catch (error) {
        if (!isStoreFailure(error)) throw error;
      }
      const after = targetOf(view.walk(path));
      const isNew = after?.id !== before?.id;
      hasNewVersion ||= isNew;
      isSpared ||= after?.kind !== before?.kind;
      if (isStale && isNew && after !== null)
        isSpared ||= await this.#isSince(begunMs, path, after.modifiedMs);
    }
    return isStale && hasNewVersion && !isSpared;
  }

  /** Whether a timestamp of a path's store lies between a time of this host and now. */
  async #isSince(begunMs: number, path: Path, storeMs: number): Promise<boolean> {
    const { state, ufs, world } = this.#parts;
    const offsetMs = await clockOffsetOf(ufs(state.view.mounts().resolve(path).ufsPath));
    // A time in the future says nothing about when a file was written.
    return storeMs > begunMs + offsetMs && storeMs <= world.clock.wallMs() + offsetMs;
  }
}

function* leavesOf(view: NamespaceView, path: Path): Generator<Path> {
  const inode = targetOf(view.walk(path));
  if (inode?.isInUfs !== true) return;
  if (inode.kind === "file" || inode.childCount === 0) yield path;
  else
    for (const { name } of view.children(inode.id, null, LIST_BATCH))
      yield* leavesOf(view, childOf(path, name));
}

/** @throws RockpoolError RESOURCE_EXHAUSTED when too many changes wait for the command's store */
export function requireCapacity(
  intents: Pick<UfsIntents, "pendingCount" | "pendingAt">,
  view: NamespaceView,
  command: Command,
): void {
  if (intents.pendingCount <= INTENTS_MAX) return;
  for (const path of footprintOf(view, command).paths) {
    const { mount } = view.mounts().resolve(path);
    if (intents.pendingAt(mount.mountId) <= INTENTS_MAX) continue;
    throw new RockpoolError(
      "RESOURCE_EXHAUSTED",
      `More than ${INTENTS_MAX} changes wait for the under store of ${mount.path}, ${mount.ufsUri}`,
      "Check that this under store works",
    );
  }
}
