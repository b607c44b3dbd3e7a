/**
 * Lets administrators list changes that under stores have not made, and retry them or give them up.
 * @module
 */
import { isRockpoolError } from "../../../common/errors.ts";
import { isFileId } from "../../../common/ids.ts";
import { parentOf } from "../../../common/path.ts";
import { pathWithinStore, type UfsRegistry } from "../../../ufs/ufs_uri.ts";
import type { MasterState } from "../../commands/state_machine.ts";
import { inodeAt, isStillWanted, pathOfUfs } from "../../commands/take_back.ts";
import { type IntentRow, isMove, type MoveAction } from "../../model/inode.ts";
import { targetOf } from "../../model/inode_tree.ts";
import { isTemporary } from "../../model/mount_table.ts";
import { type Proposer, SYSTEM } from "../proposer.ts";
import { OF_OBJECTS } from "../sync/ufs_facts.ts";
import { describe } from "./intent_answers.ts";
import { findNewer } from "./store_removals.ts";
import { isVersionAt } from "./stored_version.ts";
import type { UfsIntents } from "./ufs_intents.ts";

export type StoreChange = {
  readonly id: number;
  readonly what: string;
  readonly reason: string;
  /** True: the store permanently refuses the change. False: it is retried. */
  readonly isRefused: boolean;
  /** For a refused change: the namespace has undone it, or changed further since. */
  readonly isTakenBack: boolean;
};

/** Limit for refused and for waiting changes each. */
const LISTED_MAX = 1000;

export class StoreChanges {
  readonly #state: MasterState;
  readonly #proposer: Proposer;
  readonly #intents: UfsIntents;
  readonly #ufs: UfsRegistry;

  constructor(parts: {
    readonly state: MasterState;
    readonly proposer: Proposer;
    readonly intents: UfsIntents;
    readonly ufs: UfsRegistry;
  }) {
    this.#state = parts.state;
    this.#proposer = parts.proposer;
    this.#intents = parts.intents;
    this.#ufs = parts.ufs;
  }

  /** Number of changes that are neither done nor refused. */
  get pendingCount(): number {
    return this.#intents.pendingCount;
  }

  /** The changes that have failed, oldest first. */
  list(): readonly StoreChange[] {
    const waiting = this.#intents.waiting(LISTED_MAX).map(({ id, action, failure }) => ({
      ...{ id, what: describe(action), reason: failure, isRefused: false, isTakenBack: false },
    }));
    return [...this.#refused(), ...waiting].sort((left, right) => left.id - right.id);
  }

  #refused(): readonly StoreChange[] {
    const { view } = this.#state;
    const found: StoreChange[] = [];
    for (let after = 0; found.length < LISTED_MAX; ) {
      const rows = view.intents(after, LISTED_MAX);
      for (const { id, row } of rows) {
        if (row.refusal === null || found.length === LISTED_MAX) continue;
        const isTakenBack = !isStillWanted(view, view.mounts(), row) || this.#isOutdated(row);
        const what = describe(row.action);
        found.push({ id, what, reason: row.refusal, isRefused: true, isTakenBack });
      }
      const last = rows[rows.length - 1];
      if (last === undefined) break;
      after = last.id;
    }
    return found;
  }

  /**
   * @param isRetried retries the changes; otherwise they are given up, and undone in the namespace
   * if possible
   * @returns ids of changes that could be neither retried nor given up, since they are done or
   * undone, or would remove or move files that came later; only users can repeat them
   * @throws RockpoolError the current error of the store
   */
  async settle(ids: readonly number[], isRetried: boolean): Promise<readonly number[]> {
    const { view } = this.#state;
    const left: number[] = [];
    const refused: number[] = [];
    let failure: unknown = null;
    for (const id of new Set(ids)) {
      const row = view.intent(id);
      if (row?.refusal == null) {
        if (isRetried ? !this.#intents.hurry(id) : !(await this.#giveUp(id))) left.push(id);
        else if (!isRetried) refused.push(id);
        continue;
      }
      try {
        if (isRetried && (this.#isOutdated(row) || (await this.#takesNewer(row)))) left.push(id);
        else refused.push(id);
      } catch (error) {
        if (!isRockpoolError(error)) throw error;
        failure ??= error; // the others are settled first
      }
    }
    if (refused.length > 0) await this.#settleRefused(refused, isRetried);
    if (failure !== null) throw failure;
    return [...left, ...refused.filter((id) => view.intent(id) !== null)];
  }

  async #settleRefused(refused: readonly number[], isRetried: boolean): Promise<void> {
    const { intentIds } = await this.#proposer.propose(SYSTEM, {
      ...{ kind: "settleRefusals", ids: refused, isRetried },
    });
    await this.#intents.wait(intentIds);
  }

  /**
   * Whether the mount of a change has become read-only, or a directory above a removal has changed.
   * Its path may then name other files, which only seem to be removed since they are not loaded.
   */
  #isOutdated({ action, madeMs }: IntentRow): boolean {
    const { view } = this.#state;
    const ufsPath = isMove(action) ? action.toUfsPath : action.ufsPath;
    if (view.mounts().holding(ufsPath)?.isReadOnly === true) return true;
    if (!action.kind.startsWith("remove") || isTemporary(ufsPath)) return false;
    const path = pathOfUfs(view.mounts(), ufsPath);
    if (path === null) return false;
    // Later entries may share the removal's time. The removal itself has dated only its parent.
    const parentId = targetOf(view.walk(parentOf(path)))?.id;
    return view
      .walk(path)
      .inodes.some(({ id, modifiedMs }) =>
        id === parentId ? modifiedMs > madeMs : modifiedMs >= madeMs,
      );
  }

  /**
   * Whether its user has repeated a rename since, and others have taken the old name. Refusals from
   * before rules 10 do not tell that they were taken back.
   */
  async #isRepeated({ inodeId, fromUfsPath, toUfsPath }: MoveAction): Promise<boolean> {
    const store = this.#ufs(toUfsPath);
    const [from, to] = [pathWithinStore(fromUfsPath), pathWithinStore(toUfsPath)];
    const [source, target] = [await store.status(from), await store.status(to)];
    if (source === null || target === null) return false;
    const inode = this.#state.view.inode(inodeId);
    // In a bucket, the refused rename itself may have made the new directory.
    if (inode?.kind !== "file") return !OF_OBJECTS.test(store.type);
    return (
      !(await isVersionAt(store, from, inode, source)) && isVersionAt(store, to, inode, target)
    );
  }

  /** Whether a rename, or a removal of a whole directory, would take what came after it. */
  async #takesNewer(row: IntentRow): Promise<boolean> {
    const { action, madeMs } = row;
    const { view } = this.#state;
    if (!isStillWanted(view, view.mounts(), row)) return false;
    const hasNewer = async (ufsPath: string, arrivedMs: number | null) =>
      (await findNewer(this.#ufs(ufsPath), pathWithinStore(ufsPath), madeMs, arrivedMs)) !== null;
    if (!isMove(action))
      return action.kind === "remove" && action.isRecursive && hasNewer(action.ufsPath, madeMs);
    // The store's entry at the old name may belong to another inode by now.
    if (inodeAt(view, view.mounts(), action.fromUfsPath)?.isInUfs === true) return true;
    if (await this.#isRepeated(action)) return true;
    return !isFileId(action.inodeId) && hasNewer(action.fromUfsPath, null);
  }

  /** @returns false when the change is not pending, or succeeded after all */
  async #giveUp(id: number): Promise<boolean> {
    if (!this.#intents.giveUp(id)) return false;
    try {
      await this.#intents.wait([id]);
      return false;
    } catch (error) {
      if (isRockpoolError(error, "UNAVAILABLE")) throw error;
      return true;
    }
  }
}
