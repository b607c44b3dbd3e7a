/**
 * Keeps removals and overwrites from what a refused rename has left at its old name. While a rename
 * waits, that name is shown as free, so a call that began before the refusal does not mean it.
 *
 * Standbys note refusals, too. A repeated call counts from its first try: Rockpool's clients tell
 * its age, and a leader knows the operation ids that it has asked to try again.
 * @module
 */
import { BoundedMap } from "../../../common/bounded_map.ts";
import { isRockpoolError, RockpoolError } from "../../../common/errors.ts";
import { isFileId } from "../../../common/ids.ts";
import type { Path } from "../../../common/path.ts";
import type { Clock } from "../../../world/ports.ts";
import { innerOf } from "../../commands/apply.ts";
import type { MasterState } from "../../commands/state_machine.ts";
import { atPresent, directoryMove } from "../../commands/take_back.ts";
import type { Call } from "../../model/api.ts";
import type { Command } from "../../model/command.ts";
import type { MoveAction, RefusedMove } from "../../model/inode.ts";
import { type NamespaceView, targetOf } from "../../model/inode_tree.ts";
import { isUfsWithin } from "../../model/mount_table.ts";
import type { Prepare } from "../proposer.ts";
import { INTENT_WAIT_MS, type UfsIntents } from "./ufs_intents.ts";

/** Refusals that are kept, and operations that are to be tried again. */
const KEPT_MAX = 20_000;

type Intents = Pick<UfsIntents, "isRefusing" | "pendingMoves" | "waitFor">;

/** The path at which a command removes or replaces what the under store has; null for none. */
function takenBy(command: Command): Path | null {
  switch (command.kind) {
    case "remove":
      return command.isAlluxioOnly ? null : command.path;
    case "removeUnchecked":
      return command.path;
    case "createFile":
    case "replaceFile":
      // Clients that overwrite may first try without, and go on at ALREADY_EXISTS.
      return command.path;
    case "rename":
    case "renameToPersist":
      return command.isOverwrite ? command.dstPath : null;
    case "finishFile":
      return command.place?.isOverwrite === true ? command.place.path : null;
    default:
      return null;
  }
}

/** Whether a rename takes something away from a place. */
function leaves(ufsPath: string, { fromUfsPath, toUfsPath }: MoveAction): boolean {
  if (isUfsWithin(ufsPath, toUfsPath)) return false;
  return isUfsWithin(ufsPath, fromUfsPath) || isUfsWithin(fromUfsPath, ufsPath);
}

function notMoved(path: Path, { fromUfsPath }: MoveAction): RockpoolError {
  return new RockpoolError(
    "FAILED_PRECONDITION",
    `Cannot remove or replace ${path}: the under store has just refused to move ${fromUfsPath} away`,
    "See `rockpool fsadmin report changes`, and look at the path before you repeat the command",
  );
}

export class RefusedRenames {
  readonly #view: NamespaceView;
  readonly #intents: Intents;
  readonly #clock: Clock;
  /** By their numbers, which count from 0. */
  readonly #refusals = new BoundedMap<number, RefusedMove>(KEPT_MAX);
  #count = 0;
  /** By operation id: the number of refusals before its first try. */
  readonly #firstTries = new BoundedMap<string, number>(KEPT_MAX);

  constructor(state: MasterState, intents: Intents, clock: Clock) {
    this.#view = state.view;
    this.#intents = intents;
    this.#clock = clock;
    state.onRefusedMove(({ action, timeMs }) => {
      // The times of entries run ahead of the clock when there are many.
      this.#refusals.set(this.#count++, { action, timeMs: Math.min(timeMs, clock.wallMs()) });
    });
  }

  /**
   * Adds a check to the preparation of a command. It throws FAILED_PRECONDITION when a rename from
   * the command's path was refused since the call began.
   */
  sparing(call: Call, command: Command, prepare: Prepare): Prepare {
    const path = takenBy(innerOf(command));
    if (path === null) return prepare;
    const { operationId: id, ageMs } = call;
    const key = id === null ? null : `${id.high} ${id.low} ${path}`;
    const before = (key === null ? null : this.#firstTries.get(key)) ?? this.#countBefore(ageMs);
    return async () => {
      if (key !== null) this.#firstTries.delete(key);
      try {
        const prepared = await prepare();
        await this.#whenAnswered(path, command.kind === "removeUnchecked");
        this.#requireNone(path, before);
        return prepared ?? undefined;
      } catch (error) {
        if (key !== null && isRockpoolError(error, "UNAVAILABLE"))
          this.#firstTries.set(key, before);
        throw error;
      }
    };
  }

  #countBefore(ageMs = 0): number {
    const begunMs = this.#clock.wallMs() - ageMs;
    let count = this.#count;
    while (ageMs > 0 && (this.#refusals.get(count - 1)?.timeMs ?? -Infinity) > begunMs) count--;
    return count;
  }

  /**
   * Waits for the renames from a path whose refusals are on their way to the journal.
   * @param takesAll waits for open ones, too: the command takes files that are not shown
   * @throws RockpoolError UNAVAILABLE after some seconds, so that a call which its user has
   * interrupted does not take what is written long after that
   */
  async #whenAnswered(path: Path, takesAll: boolean): Promise<void> {
    const endMs = this.#clock.monotonicMs() + INTENT_WAIT_MS;
    for (let id = this.#awaited(path, takesAll); id !== null; id = this.#awaited(path, takesAll)) {
      if (this.#clock.monotonicMs() > endMs)
        throw new RockpoolError("UNAVAILABLE", `Files are still being moved out of ${path}`);
      try {
        await this.#intents.waitFor(id, "journaled");
      } catch (error) {
        if (!isRockpoolError(error) || error.status === "UNAVAILABLE") throw error;
      }
    }
  }

  /** The last of these renames; null for none. */
  #awaited(path: Path, takesAll: boolean): number | null {
    if (!takesAll && !this.#intents.isRefusing) return null;
    const { ufsPath } = this.#view.mounts().resolve(path);
    const pending = this.#intents.pendingMoves(ufsPath);
    const moves = pending.filter(({ action }) => !isFileId(action.inodeId)).map(directoryMove);
    const last = pending.findLast(
      ({ id, action, isRefused }) =>
        (isRefused || takesAll) && leaves(ufsPath, atPresent(action, id, moves)),
    );
    return last?.id ?? null;
  }

  /** @param before the number of refusals that the caller could know */
  #requireNone(path: Path, before: number): void {
    const view = this.#view;
    if (before === this.#count || targetOf(view.walk(path)) === null) return;
    const { ufsPath } = view.mounts().resolve(path);
    for (let number = before; number < this.#count; number++) {
      const action = this.#refusals.get(number)?.action;
      if (action !== undefined && leaves(ufsPath, action)) throw notMoved(path, action);
    }
  }
}
