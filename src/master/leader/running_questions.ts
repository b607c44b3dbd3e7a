/**
 * The questions to under stores whose answers are not in the namespace yet. Such an answer may be
 * older than a call that comes now. If it is journaled during that call, it takes the name, and the
 * call's own answer is ignored.
 * @module
 */
import type { InodeId } from "../../common/ids.ts";

export type Question = {
  readonly directoryId: InodeId;
  /** Null: all children. */
  readonly name: string | null;
};

export class RunningQuestions {
  readonly #byDirectory = new Map<InodeId, Set<Question>>();

  /** @param work asks the store, and journals its answer */
  async during<R>(question: Question, work: () => Promise<R>): Promise<R> {
    const { directoryId } = question;
    const running = this.#byDirectory.get(directoryId) ?? new Set();
    this.#byDirectory.set(directoryId, running.add(question));
    try {
      return await work();
    } finally {
      running.delete(question);
      if (running.size === 0) this.#byDirectory.delete(directoryId);
    }
  }

  in(directoryId: InodeId): readonly Question[] {
    return [...(this.#byDirectory.get(directoryId) ?? [])];
  }

  has(question: Question): boolean {
    return this.#byDirectory.get(question.directoryId)?.has(question) ?? false;
  }
}
