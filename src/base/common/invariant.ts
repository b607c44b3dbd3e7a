/**
 * Invariants: conditions that always hold if this program is correct. A broken one is a bug in
 * Rockpool, never a mistake of the caller. So nothing may catch it and go on: the process's entry
 * point logs it and exits with `EXIT.invariant`.
 * @module
 */

/** Thrown only by {@link invariant} and {@link unreachable}. */
export class InvariantError extends Error {
  override readonly name = "InvariantError";
}

/** Stops the process when `condition` is false. `message` states the condition, not the failure. */
export function invariant(condition: boolean, message: string): asserts condition {
  if (!condition) throw new InvariantError(`Invariant broken: ${message}`);
}

/** Ends a `switch` over a union. The code does not compile until every member has a case. */
export function unreachable(value: never): never {
  const kind = (value as { kind?: unknown } | undefined)?.kind ?? value;
  throw new InvariantError(`Invariant broken: no case for ${String(kind)}`);
}
