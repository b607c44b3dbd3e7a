/**
 * Tells readers up to which name the first listing of a directory is in the namespace.
 *
 * A load never waits for its readers, and keeps no entries for them: they read the namespace.
 * @module
 */
import { RockpoolError } from "../../../base/common/errors.ts";
import { Latch } from "../../../base/world/waiting.ts";

/**
 * The beginning of a name that compares with all names alike by UTF-16, as strings do, and by
 * UTF-8, as the namespace does.
 */
export function limitOf(name: string): string {
  const at = name.search(/[\ud800-\uffff]/);
  return at === -1 ? name : name.slice(0, at);
}

/** One comparison of a directory's children with its store. */
export class ListingProgress {
  /** Rejects with the error of the comparison. */
  readonly ended: Promise<null>;
  /** The answer of the store is no older than this. */
  begunMs: number;
  #before = "";
  #isInOrder = true;
  #hasGap = false;
  #hasEnded = false;
  readonly #news = new Latch();

  constructor(begunMs: number, compare: (progress: ListingProgress) => Promise<void>) {
    const end = () => {
      this.#hasEnded = true;
      this.#news.open();
    };
    this.begunMs = begunMs;
    this.ended = compare(this).then(() => null);
    this.ended.then(end, end);
  }

  /** Whether readers may have entries of the directory. */
  get hasBegun(): boolean {
    return this.#before !== "";
  }

  /** Notes that a child was evicted meanwhile. */
  noteGap(): void {
    this.#hasGap = true;
  }

  /** Notes that all children before a limit are in the namespace. @param before of `limitOf` */
  reach(before: string): void {
    if (!this.#isInOrder || before <= this.#before) return;
    this.#before = before;
    this.#news.open();
  }

  /** Notes that the store has shown a child after it had promised that none was left there. */
  noteDisorder(): void {
    this.#isInOrder = false;
  }

  /**
   * Waits until more is in the namespace than a reader knows of; after a gap, until the end.
   * @param known the limit that the reader has; "" for none
   * @returns the new limit; null when the comparison is done
   * @throws the error of the comparison
   */
  async beyond(known: string): Promise<string | null> {
    for (;;) {
      if (this.#hasEnded) return this.ended;
      if (this.#isInOrder && !this.#hasGap && this.#before > known) return this.#before;
      this.#news.close();
      await this.#news.wait();
    }
  }

  /** @throws RockpoolError FAILED_PRECONDITION when a reader may have missed a child */
  requireOrder(known: string): void {
    if (this.#isInOrder || known === "") return;
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      "The under store gave the names of a directory out of order, so some are missing here",
      "List it again",
    );
  }
}
