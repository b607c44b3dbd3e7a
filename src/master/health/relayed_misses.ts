/**
 * A relaying worker sees only a peer, even if that peer has fetched the bytes from the store. The
 * peer does not know the client. So each directory's fetches are divided among its relayed reads.
 * @module
 */
import {
  addUsage,
  READ_FOR_PEER,
  RELAYED_READ,
  type Usage,
} from "../../base/telemetry/activity_report.ts";
import type { UsageEntry } from "../../base/telemetry/usage_table.ts";
import { usageIn } from "./usage_history.ts";

/** The part of `amount` that falls to one of `total`; at most `part`. */
const shareOf = (amount: number, part: number, total: number) =>
  amount >= total ? part : (amount * part) / total;

export function withRelayedMisses(entries: readonly UsageEntry<string>[]): UsageEntry<string>[] {
  const [relayed, forPeers] = [new Map<string, Usage>(), new Map<string, Usage>()];
  for (const { operation, subject, usage } of entries)
    if (operation === RELAYED_READ) addUsage(usageIn(relayed, subject), usage);
    else if (operation === READ_FOR_PEER) addUsage(usageIn(forPeers, subject), usage);
  return entries.map((entry) => {
    if (entry.operation !== RELAYED_READ) return entry;
    const [all, fetched] = [usageIn(relayed, entry.subject), usageIn(forPeers, entry.subject)];
    const usage = { ...entry.usage };
    usage.storeBytes = Math.round(shareOf(fetched.storeBytes, usage.peerBytes, all.peerBytes));
    usage.storeMs = shareOf(fetched.storeMs, usage.networkMs, all.networkMs);
    usage.peerBytes -= usage.storeBytes;
    usage.networkMs -= usage.storeMs;
    return { ...entry, usage };
  });
}
