/**
 * Computes majorities. Pure functions of a list of voters, so that they work for current and
 * proposed memberships. Learners are never included.
 * @module
 */
import type { MemberId } from "../../base/common/ids.ts";

export function quorumSize(voterCount: number): number {
  return Math.floor(voterCount / 2) + 1;
}

/**
 * The highest value that a majority of the voters has reached: for match indexes, the index that
 * may be committed (thesis 3.6); for ticks, the time since when a majority was heard. 0 without
 * voters.
 */
export function majorityValue(
  voters: readonly MemberId[],
  reached: (voter: MemberId) => number,
): number {
  const values = voters.map(reached);
  const needed = quorumSize(values.length);
  // Voters are few, so counting is quicker than sorting.
  let highest: number | null = null;
  for (const value of values) {
    let count = 0;
    for (const other of values) if (other >= value) count += 1;
    if (count >= needed && (highest === null || value > highest)) highest = value;
  }
  return highest ?? 0;
}

export type VoteResult = "won" | "lost" | "pending";

/** Counts only the votes of voters; a voter that is not in `votes` has not answered yet. */
export function voteResult(
  voters: readonly MemberId[],
  votes: ReadonlyMap<MemberId, boolean>,
): VoteResult {
  let granted = 0;
  let refused = 0;
  for (const voter of voters) {
    const vote = votes.get(voter);
    if (vote === true) granted += 1;
    else if (vote === false) refused += 1;
  }
  const needed = quorumSize(voters.length);
  if (granted >= needed) return "won";
  return voters.length - refused < needed ? "lost" : "pending";
}
