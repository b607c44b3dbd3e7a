/**
 * The questions to under stores whose answers are not in the namespace yet. Such an answer may be
 * older than a call that comes now. If it is journaled during that call, it takes the name, and the
 * call's own answer is ignored.
 * @module
 */
import type { InodeId } from "../../../common/ids.ts";

export type Question = {
  readonly directoryId: InodeId;
  /** Null: all children. */
  readonly name: string | null;
};

/** By the name that they ask about. */
type Questions = Map<Question["name"], Set<Question>>;

export class RunningQuestions {
  readonly #byDirectory = new Map<InodeId, Questions>();

  /** @param work asks the store, and journals its answer */
  async during<R>(question: Question, work: () => Promise<R>): Promise<R> {
    const { directoryId, name } = question;
    const byName: Questions = this.#byDirectory.get(directoryId) ?? new Map();
    const running = byName.get(name) ?? new Set();
    this.#byDirectory.set(directoryId, byName.set(name, running.add(question)));
    try {
      return await work();
    } finally {
      running.delete(question);
      if (running.size === 0) byName.delete(name);
      if (byName.size === 0) this.#byDirectory.delete(directoryId);
    }
  }

  /** The lookups of a name, and the listing of its directory. */
  about(directoryId: InodeId, name: string): readonly Question[] {
    const byName = this.#byDirectory.get(directoryId);
    return [...(byName?.get(name) ?? []), ...(byName?.get(null) ?? [])];
  }

  namesIn(directoryId: InodeId): readonly Question["name"][] {
    return [...(this.#byDirectory.get(directoryId)?.keys() ?? [])];
  }

  has(question: Question): boolean {
    return this.#byDirectory.get(question.directoryId)?.get(question.name)?.has(question) ?? false;
  }
}
