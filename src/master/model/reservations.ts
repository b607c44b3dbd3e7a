/**
 * The store paths that pending intents have reserved. Pure; derived from the intent rows.
 *
 * Invariant: from the entry that adds an intent to the one that resolves it, no command changes the
 * namespace at, above or below a path that it has reserved (commands/store_ops/footprint.ts).
 * @module
 */
import { type IntentRow, ufsPathsOf } from "./intent.ts";

function reservedBy({ action, refusal, held }: IntentRow): readonly string[] {
  if (refusal !== null) return [];
  if (held !== undefined) return held.ufsPaths;
  // No command depends on the outcome of these two.
  const isIndependent = action.kind === "makeDirectory" || action.kind === "setAttributes";
  return isIndependent ? [] : ufsPathsOf(action);
}

function ancestorsOf(ufsPath: string): string[] {
  const ancestors: string[] = [];
  for (let end = ufsPath.lastIndexOf("/"); end > 0; end = ufsPath.lastIndexOf("/", end - 1))
    ancestors.push(ufsPath.slice(0, end));
  return ancestors;
}

class IdsByPath {
  readonly #ids = new Map<string, Set<number>>();

  first(ufsPath: string): number | null {
    return this.#ids.get(ufsPath)?.values().next().value ?? null;
  }

  add(ufsPath: string, id: number): void {
    this.#ids.set(ufsPath, (this.#ids.get(ufsPath) ?? new Set<number>()).add(id));
  }

  delete(ufsPath: string, id: number): void {
    const ids = this.#ids.get(ufsPath);
    if (ids?.delete(id) === true && ids.size === 0) this.#ids.delete(ufsPath);
  }
}

export class Reservations {
  readonly #paths = new Map<number, readonly string[]>();
  readonly #at = new IdsByPath();
  readonly #below = new IdsByPath();

  get isEmpty(): boolean {
    return this.#paths.size === 0;
  }

  /** An intent that has reserved the path or one of its ancestors. */
  covering(ufsPath: string): number | null {
    if (this.isEmpty) return null;
    for (const ancestor of ancestorsOf(ufsPath)) {
      const id = this.#at.first(ancestor);
      if (id !== null) return id;
    }
    return this.#at.first(ufsPath);
  }

  /** An intent that has reserved the path, an ancestor or a descendant. */
  overlapping(ufsPath: string): number | null {
    return this.covering(ufsPath) ?? this.#below.first(ufsPath);
  }

  /** @param row null when the intent was removed */
  set(id: number, row: IntentRow | null): void {
    this.#index("delete", id);
    const ufsPaths = row === null ? [] : reservedBy(row);
    if (ufsPaths.length === 0) this.#paths.delete(id);
    else this.#paths.set(id, ufsPaths);
    this.#index("add", id);
  }

  #index(change: "add" | "delete", id: number): void {
    for (const ufsPath of this.#paths.get(id) ?? []) {
      this.#at[change](ufsPath, id);
      for (const ancestor of ancestorsOf(ufsPath)) this.#below[change](ancestor, id);
    }
  }
}
