/**
 * Replaces src/base/common/marks.ts.
 * @module
 */

/** The marks of the present seed. */
export const reached = new Set<string>();

export function mark(name: string): void {
  reached.add(name);
}
