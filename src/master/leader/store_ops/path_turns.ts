/**
 * Lets changes of one path take turns, from their last look at the namespace until they are
 * applied. A look does not show entries that are on their way through the journal. Pure.
 * @module
 */
import type { Path } from "../../../common/path.ts";

export class PathTurns {
  /** Resolves when the last turn that was asked for has ended. */
  readonly #last = new Map<Path, Promise<void>>();

  /** Waits for the earlier turns. @returns ends the turn; may be called again */
  async take(path: Path): Promise<() => void> {
    const earlier = this.#last.get(path);
    let resolve = () => {};
    const own = new Promise<void>((onEnded) => {
      resolve = onEnded;
    });
    this.#last.set(path, own);
    await earlier;
    return () => {
      if (this.#last.get(path) === own) this.#last.delete(path);
      resolve();
    };
  }
}
