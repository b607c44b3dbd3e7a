/**
 * Keeps the watches of all clients, and finds those that a change of the namespace concerns.
 *
 * Pure. A watch of a directory reports changes of the directory and its direct children; a
 * recursive one reports everything below. A watch of a file reports changes of the file. A change
 * of a directory above also concerns the watched path. To find the watches takes one look-up for
 * each part of the changed path, however many watches there are.
 * @module
 */
import type { EdgeChange } from "./ports.ts";
import type { EdgeEvent } from "./words.ts";

export type Watch = {
  readonly path: string;
  readonly isRecursive: boolean;
  readonly tell: (event: EdgeEvent) => void;
};

/** Whether a change concerns all watches above its path, and all below it. */
type Reach = { readonly isAbove: boolean; readonly isBelow: boolean };

function parentOf(path: string): string | null {
  if (path === "/") return null;
  const at = path.lastIndexOf("/");
  return at <= 0 ? "/" : path.slice(0, at);
}

/** @returns a function that takes the watch out again */
function enter(index: Map<string, Set<Watch>>, path: string, watch: Watch): () => void {
  const those = index.get(path) ?? new Set();
  index.set(path, those.add(watch));
  return () => {
    if (those.delete(watch) && those.size === 0) index.delete(path);
  };
}

export class Watches {
  readonly #byPath = new Map<string, Set<Watch>>();
  /** Each watch is here under every directory above its path. */
  readonly #below = new Map<string, Set<Watch>>();
  #count = 0;

  get count(): number {
    return this.#count;
  }

  /** @returns a function that ends the watch */
  add(watch: Watch): () => void {
    const leaves = [enter(this.#byPath, watch.path, watch)];
    for (let at = parentOf(watch.path); at !== null; at = parentOf(at))
      leaves.push(enter(this.#below, at, watch));
    this.#count++;
    return () => {
      if (leaves.length > 0) this.#count--;
      for (const leave of leaves.splice(0)) leave();
    };
  }

  publish(change: EdgeChange): void {
    if (this.#count === 0) return;
    if (change.kind === "missed") {
      this.#publishMissed(change.path);
      return;
    }
    const { mayMakeParents, reachesBelow = false, ...event } = change;
    const reach = {
      isAbove: mayMakeParents,
      isBelow: reachesBelow || event.kind === "deleted" || event.kind === "renamed",
    };
    const told = new Set<Watch>();
    for (const path of event.to === undefined ? [event.path] : [event.path, event.to])
      this.#tellOf(path, event, reach, told);
  }

  /** Tells the watches that unnamed changes below a directory may concern. */
  #publishMissed(directory: string): void {
    const tell = (watch: Watch) => watch.tell({ kind: "missed", path: watch.path });
    for (let at: string | null = directory; at !== null; at = parentOf(at))
      for (const watch of this.#byPath.get(at) ?? [])
        if (at === directory || watch.isRecursive) tell(watch);
    for (const watch of this.#below.get(directory) ?? []) tell(watch);
  }

  #tellOf(changed: string, event: EdgeEvent, reach: Reach, told: Set<Watch>): void {
    const tell = (watch: Watch) => {
      if (told.has(watch)) return;
      told.add(watch);
      watch.tell(event);
    };
    let distance = 0;
    for (let at: string | null = changed; at !== null; at = parentOf(at), distance++)
      for (const watch of this.#byPath.get(at) ?? [])
        if (distance <= 1 || watch.isRecursive || reach.isAbove) tell(watch);
    if (reach.isBelow) for (const watch of this.#below.get(changed) ?? []) tell(watch);
  }
}
