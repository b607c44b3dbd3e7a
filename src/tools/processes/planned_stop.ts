/**
 * Prepares the stop of a master: transfers leadership to another one, and refuses a stop that would
 * leave no quorum. Masters with a shared journal have no quorum to keep.
 *
 * A master that does not answer is stopped without preparation, since no client depends on it. So
 * is a master of a cluster without a leader, which has no quorum to lose.
 * @module
 */

import { messageOf, RockpoolError } from "../../base/common/errors.ts";
import { poll } from "../../base/world/waiting.ts";
import type { JournalAdminClient } from "../../client/admin/journal_admin.ts";
import { heirOf, remainingVoters } from "../../client/admin/master_group.ts";
import type { RaftReport } from "../../network/proto/gen/rockpool_internal.ts";

export type PlannedStop = {
  /** A client for all masters. */
  readonly admin: Pick<JournalAdminClient, "look" | "transferTo">;
  /** A client for the master that is to stop. */
  readonly own: Pick<JournalAdminClient, "look">;
  readonly isForced: boolean;
  readonly say: (line: string) => Promise<void> | void;
};

/** Time to wait for a leader, since an election may be in progress. */
const LEADER_WAIT = { timeoutMs: 3000, everyMs: 100 };

function requireQuorum(leader: RaftReport, address: string): void {
  const { isQuorum, needed, up, down } = remainingVoters(leader, address);
  if (isQuorum) return;
  const voters = leader.members.filter(({ isVoter }) => isVoter).length;
  const who =
    down.length === 0 ? "" : `: ${down.join(", ")} ${down.length === 1 ? "is" : "are"} down`;
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    `Without ${address} only ${up} of ${voters} voters would be up and ${needed} are needed${who}`,
    "Start those first, or add --force: nothing is lost then, but nobody is served until a majority is up again",
  );
}

/**
 * Must be called before a master gets SIGTERM.
 * @throws RockpoolError FAILED_PRECONDITION when the others would have no quorum, unless `isForced`
 */
export async function prepareStop(stop: PlannedStop): Promise<void> {
  const [self] = (await stop.own.look()).answers;
  if (self === undefined || self.report === null) return;
  const leader = await poll(async () => (await stop.admin.look()).leader, LEADER_WAIT);
  if (leader === null) return;
  const { address } = self.report;
  if (!stop.isForced && leader.isShared !== true) requireQuorum(leader, address);
  if (leader.address !== address) return;
  const heir = heirOf(leader);
  if (heir === null) return;
  try {
    const tookMs = await stop.admin.transferTo(heir);
    await stop.say(`Transferred leadership to ${heir} in ${Math.round(tookMs)} ms`);
  } catch (error) {
    // The master itself tries again while it stops.
    await stop.say(`Could not transfer leadership to ${heir}: ${messageOf(error)}`);
  }
}
