/**
 * The feature level (rules.ts) that each journal command needs. Pure.
 *
 * A master exits at an entry that it cannot decode, so the leader proposes a command only once the
 * cluster has adopted its level. A new command needs a level that no released build knows: raise
 * `RULES`, and enter that number here. Delete the row when `MINIMUM_RULES` has reached it.
 * @module
 */
import type { Command } from "./command.ts";

const LEVELS: Readonly<Partial<Record<Command["kind"], number>>> = {
  suspend: 17,
  resume: 17,
  restrictModes: 17,
  setCacheShare: 17,
};

/** 0 for a command that every master beside this one can decode. */
export function minimumRules(command: Command): number {
  return LEVELS[command.kind] ?? 0;
}
