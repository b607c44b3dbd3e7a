/**
 * Entries that the wildcards of a command left out. They fail it after it has done its work.
 * @module
 */
import { errorText, PartialFailure } from "./command.ts";
import type { Session } from "./session.ts";

const gaps = new WeakMap<Session, Set<string>>();

export function noteWildcardGap(session: Session, error: Error): void {
  gaps.set(session, (gaps.get(session) ?? new Set<string>()).add(errorText(error)));
}

/** @throws PartialFailure that names them */
export function requireNoWildcardGaps(session: Session): void {
  const texts = gaps.get(session);
  if (texts !== undefined) throw new PartialFailure([...texts].join("\n"));
}
