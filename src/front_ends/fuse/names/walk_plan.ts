/**
 * Predicts the directories that a program such as `find` lists next: depth first, in the order of
 * their names, and no deeper than it has gone so far.
 *
 * Each directory that it enters as predicted earns the listing of one more ahead of it. Pure.
 * @module
 */
import type { Path } from "../../../base/common/path.ts";

/** The leader, too, takes fewer listings for no walk. */
const STEPS_MIN = 4;
/** Hides a round trip to a store. */
const AHEAD_MAX = 64;
/** The steps that make up for a listing ahead that was of no use. */
const WASTE_STEPS = 4;
const UPCOMING_MAX = 50_000;

export type Step = {
  readonly path: Path;
  readonly depth: number;
  /** Set by the caller of `due`. Settles when the listing has arrived or failed. */
  ahead?: Promise<unknown>;
};

export class WalkPlan {
  #current: Step;
  /** The next one is last. */
  readonly #upcoming: Step[] = [];
  /** How many of those are outside the current directory. */
  #outsideCount = 0;
  /** The name after which the current directory's next page begins. */
  #after: string | null = "";
  #depthMax = 0;
  #credit = 2 - STEPS_MIN;

  constructor(top: Path) {
    this.#current = { path: top, depth: 0 };
  }

  get path(): Path {
    return this.#current.path;
  }

  stepAt(path: Path): Step | undefined {
    return this.#upcoming.findLast((step) => step.path === path);
  }

  /** Moves to an upcoming step, past those before it. */
  enter(step: Step): void {
    this.#outsideCount = this.#upcoming.lastIndexOf(step);
    for (const skipped of this.#upcoming.splice(this.#outsideCount).slice(1))
      if (skipped.ahead !== undefined) this.noteWaste();
    this.#current = step;
    this.#after = "";
    this.#depthMax = Math.max(this.#depthMax, step.depth);
    this.#credit = Math.min(AHEAD_MAX, this.#credit + 1);
  }

  noteWaste(): void {
    this.#credit = Math.max(-AHEAD_MAX, this.#credit - WASTE_STEPS);
  }

  /** Notes the subdirectories on a page of the current directory. */
  notePage(
    { startAfter, nextAfter }: { readonly startAfter: string; readonly nextAfter: string | null },
    directories: readonly Path[],
  ): void {
    if (startAfter !== this.#after || this.#upcoming.length >= UPCOMING_MAX) return;
    this.#after = nextAfter;
    const depth = this.#current.depth + 1;
    const steps = directories.map((path) => ({ path, depth }));
    this.#upcoming.splice(this.#outsideCount, 0, ...steps.reverse());
  }

  /** The directories to list now, next first. They come in batches, which share their commits. */
  due(): Step[] {
    if (this.#credit <= 0) return [];
    const next = this.#upcoming.slice(-this.#credit).reverse();
    const due = next.filter(({ ahead, depth }) => ahead === undefined && depth <= this.#depthMax);
    const [first] = due;
    return first !== undefined && next.indexOf(first) <= this.#credit / 2 ? due : [];
  }
}
