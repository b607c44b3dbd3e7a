/**
 * The end of a follower whose committed entries the leader does not have. Leader completeness
 * (thesis 3.6.3) excludes that, unless a majority has lost committed entries: by `journal repair`,
 * or because disks came back from old images. A follower that went on would differ silently.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import type { MemberId } from "../../base/common/ids.ts";
import type { RaftLog } from "./log.ts";
import type { Entry, Position } from "./messages.ts";

/**
 * Compares what the leader has, a position and the entries behind it, with what is committed here.
 * @throws RockpoolError DATA_LOSS when they differ
 */
export function checkHistory(
  log: RaftLog,
  leader: MemberId,
  position: Position,
  entries: readonly Entry[] = [],
): void {
  if (position.index > log.commitIndex) return;
  const other = [position, ...entries].find((each) => log.isContradictedBy(each));
  if (other === undefined) return;
  const address = log.membershipAt.membership.addresses.get(leader) ?? "another master";
  throw new RockpoolError(
    "DATA_LOSS",
    `Entry ${other.index} of this master's journal was committed, and ${address}, which leads, has another one in its place: most masters have lost committed entries`,
    "Move the journal and metadata folders of this master away, and keep them: nobody else has the lost entries. Then run `bin/rockpool journal format` on it, and start it: it joins the others anew",
  );
}
