/**
 * Tells readers up to which name the first listing of a directory is in the namespace.
 *
 * A load never waits for its readers, and keeps no entries for them: they read the namespace.
 * @module
 */
import { RockpoolError } from "../../../common/errors.ts";
import type { Loading, Prepared } from "../../model/listing.ts";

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
  #before = "";
  #isInOrder = true;
  #hasGap = false;
  #end: "done" | { readonly error: unknown } | null = null;
  #waiting: (() => void)[] = [];

  /** Whether readers may have entries of the directory. */
  get hasBegun(): boolean {
    return this.#before !== "";
  }

  /** Whether a child that the store may still have has left the namespace meanwhile. */
  get hasGap(): boolean {
    return this.#hasGap;
  }

  noteGap(): void {
    this.#hasGap = true;
  }

  /** Notes that all children before a limit are in the namespace. @param before of `limitOf` */
  reach(before: string): void {
    if (!this.#isInOrder || before <= this.#before) return;
    this.#before = before;
    this.#wake();
  }

  /** Notes that the store has shown a child after it had promised that none was left there. */
  noteDisorder(): void {
    this.#isInOrder = false;
  }

  /** Ends when the work does. */
  async during(work: Promise<void>): Promise<void> {
    try {
      await work;
      this.#end = "done";
    } catch (error) {
      this.#end = { error };
      throw error;
    } finally {
      this.#wake();
    }
  }

  #wake(): void {
    for (const wake of this.#waiting.splice(0)) wake();
  }

  /**
   * Waits until more is in the namespace than a reader knows of; after a gap, until the end.
   * @param known the limit that the reader has; "" for none
   * @returns the new limit; null when the comparison is done
   * @throws the error of the comparison
   */
  async beyond(known: string): Promise<string | null> {
    for (;;) {
      if (this.#end === "done") return null;
      if (this.#end !== null) throw this.#end.error;
      if (this.#isInOrder && !this.#hasGap && this.#before > known) return this.#before;
      await new Promise<void>((wake) => this.#waiting.push(wake));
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

/** The loads of one directory. */
export type Loads = {
  /** Whether all children are in the namespace. */
  readonly isDone: () => boolean;
  readonly running: () => ListingProgress | undefined;
  readonly start: () => ListingProgress;
};

/**
 * Follows the load of a directory. One that began before the call may have an older answer or an
 * older error. So unless it leaves the directory complete, another one follows.
 * @returns nothing when all children are in the namespace
 */
export function followLoads({ isDone, running, start }: Loads): Prepared {
  if (isDone()) return;
  const follow = async (
    load: ListingProgress,
    isEarlier: boolean,
    known: string,
  ): Promise<Loading | undefined> => {
    const before = await load.beyond(known).catch((error: unknown) => {
      if (isEarlier) return null; // reported to the earlier call
      load.requireOrder(known);
      throw error;
    });
    if (before !== null) return { before, next: () => follow(load, isEarlier, before) };
    load.requireOrder(known);
    return isEarlier && !isDone() ? follow(running() ?? start(), false, known) : undefined;
  };
  const earlier = running();
  return follow(earlier ?? start(), earlier !== undefined, "");
}

/** The same load, but its readers go on only after some more work. */
export async function afterEachStep(
  prepared: Prepared,
  work: () => Promise<void>,
): Promise<Loading | undefined> {
  const loading = (await prepared) ?? null;
  await work();
  if (loading === null) return undefined;
  return { before: loading.before, next: () => afterEachStep(loading.next(), work) };
}
