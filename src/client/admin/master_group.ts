/**
 * Answers the questions of commands about the masters, from a master's report, for both kinds of
 * journal. Pure.
 * @module
 */
import type { RaftMember, RaftReport } from "../../network/proto/gen/rockpool_internal.ts";

/** Whether the member counts for the quorum now, and could take over. */
export function isReady({ isVoter, isAvailable, trouble }: RaftMember): boolean {
  return isVoter && isAvailable && trouble === undefined;
}

/** Number of voters without which nobody is served. */
export function neededCount(report: RaftReport, voterCount: number): number {
  return report.isShared === true ? 1 : Math.floor(voterCount / 2) + 1;
}

/** The ready member with the newest log; with a shared journal, the next in line. */
export function heirOf(leader: RaftReport): string | null {
  const [heir] = leader.members
    .filter((member) => isReady(member) && member.address !== leader.address)
    .sort((a, b) => (b.matchIndex ?? 0) - (a.matchIndex ?? 0));
  return heir?.address ?? null;
}

export type RemainingVoters = {
  readonly isQuorum: boolean;
  readonly needed: number;
  readonly up: number;
  readonly down: readonly string[];
};

/** The voters that remain when the member at `address` stops, and whether they are enough. */
export function remainingVoters(leader: RaftReport, address: string): RemainingVoters {
  const voters = leader.members.filter(({ isVoter }) => isVoter);
  const others = voters.filter((member) => member.address !== address);
  const down = others.filter((member) => !isReady(member)).map((member) => member.address);
  const needed = neededCount(leader, voters.length);
  const up = others.length - down.length;
  const isVoter = others.length < voters.length;
  // A sole voter has no others to consider, and a member that does not vote is not needed for a
  // quorum.
  return { isQuorum: !isVoter || voters.length === 1 || up >= needed, needed, up, down };
}
