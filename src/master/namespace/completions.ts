/**
 * Completes files, and moves those to their places that were written under another name.
 * @module
 */
import type { Path } from "../../common/path.ts";
import { blocksForgotten } from "../../common/written_file_error.ts";
import type { JournalSystem } from "../../journal/api/journal_system.ts";
import type { ApplyResult } from "../commands/apply.ts";
import type { PathTurns } from "../leader/store_ops/path_turns.ts";
import { lookAtReplaced } from "../leader/store_ops/replaced_files.ts";
import { LINE_MAX } from "../leader/sync/ufs_facts.ts";
import { freshnessFor } from "../leader/sync/ufs_loader.ts";
import { completionBy, lacksBytes } from "../leader/writes/writers.ts";
import type { WrittenFiles } from "../leader/writes/written_files.ts";
import type { Call, CompleteFileOptions } from "../model/api.ts";
import { targetOf } from "../model/inode_tree.ts";
import type { RenameParts } from "./renames.ts";

type Parts = RenameParts & {
  readonly journal: Pick<JournalSystem<ApplyResult>, "readBarrier">;
  readonly written: WrittenFiles;
  /** Shared with the removal of what a writer has stored. */
  readonly turns: PathTurns;
};

export class Completions {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  async complete(call: Call, path: Path, given: CompleteFileOptions): Promise<void> {
    const { state, journal, loader, unseen, proposer, written, turns, change } = this.#parts;
    const { persistWaitMs = 0, lastBlock, place, isFromStart, writtenBytes, ...options } = given;
    // Only this many characters are compared with the store's fingerprint.
    const contentHash = options.contentHash.slice(0, LINE_MAX);
    const { view } = state;
    const waits = options.isAsyncPersist && persistWaitMs > 0 && view.rules() >= 1;
    const isAsyncPersist = options.isAsyncPersist && persistWaitMs >= 0 && !waits;
    const isInUfs = options.ufsLengthBytes !== null;
    const completion = { path, ...options, isAsyncPersist, contentHash };
    const others = { lastBlock: lastBlock ?? null, place: place ?? null, isFromStart };
    const commandFor = (seen: string) =>
      completionBy(state, call, { ...completion, contentHash: seen }, others);
    let command = commandFor(contentHash);
    const check = () => proposer.check(call.principal, command);
    let endTurn = () => {};

    const prepare = async () => {
      const told = { ...completion, isLengthSure: isFromStart === true };
      if (isInUfs) command = commandFor(await written.prepare(call, command, told));
      else if (lacksBytes(view, call, given)) {
        await journal.readBarrier(); // another leader may have committed the rest
        if (lacksBytes(view, call, given)) throw blocksForgotten(path);
      }
      if (place !== undefined) {
        await loader.ensureLoadedForMove(place.path, freshnessFor(call), isInUfs);
        if (isInUfs && place.isOverwrite && place.path !== path)
          await unseen.uncover(place.path, check);
        if (isAsyncPersist) await lookAtReplaced(this.#parts, place.path);
      }
      if (isInUfs) {
        // Taken after `uncover`, which takes the turn of another path.
        endTurn = await turns.take(path);
        await written.requireKept(call, command, completion);
      }
      const file = waits ? targetOf(view.walk(path)) : null;
      if (file === null) return command;
      check();
      await this.#parts.waits.begin(file.id, persistWaitMs);
      return command;
    };
    try {
      await change(call, command, prepare);
      endTurn();
    } catch (error) {
      endTurn();
      await written.refused(call, completion, error);
    }
  }
}
