/**
 * Reports why there is no leader for a long time after members have lost their journals: which
 * members came back without one, which do not answer, how many are needed, and what to do. Without
 * this report it would look like a slow start.
 *
 * A master without its journal does not vote. If it was a founder, its peers refuse it; if it is a
 * joiner, it waits for a leader to add it. So when most members have lost their journals, all wait
 * for ever. Pure.
 * @module
 */
import type { MemberStatus, MembershipEvent } from "../api/journal_protocol.ts";

/** Elections, restarts and rolling updates take less time. */
const LEADERLESS_MS = 30_000;
const TOLD_INTERVAL_MS = 5 * 60_000;
/** A refused master calls again every few seconds. */
const SEEN_MS = 10_000;
/** Limits the memory that unknown masters can take. */
const SEEN_MAX = 64;

/** Begins a remedy where the others have journals with a history that this master does not know. */
export const IF_FOUNDED_ANEW =
  "If the masters were formatted or restored from a backup while this one was down, it has the old journal: move its journal and metadata folders away, run `bin/rockpool journal format` here, and start it. Otherwise: ";

type Voters = {
  readonly neededCount: number;
  readonly up: readonly string[];
  readonly wiped: readonly string[];
  readonly missing: readonly string[];
  /** Whether enough of the wiped ones for a cluster run with journals of their own. */
  readonly isFoundedAnew: boolean;
};

export class QuorumWatch {
  readonly #asked: readonly string[];
  readonly #onEvent: (event: MembershipEvent) => void;
  /** By member address: when another master last called from there. */
  readonly #seenMs = new Map<string, number>();
  /** Those of them whose journals have a history. */
  readonly #withHistory = new Set<string>();
  #leaderlessSinceMs: number | null = null;
  #toldMs = Number.NEGATIVE_INFINITY;

  /** @param asked addresses of the masters that a joiner asks to take it in */
  constructor(asked: readonly string[], onEvent: (event: MembershipEvent) => void) {
    this.#asked = asked;
    this.#onEvent = onEvent;
  }

  /** A master without the member's journal called from a member's address. */
  wipedSeen(address: string, nowMs: number, hasHistory = false): void {
    if (!this.#seenMs.has(address) && this.#seenMs.size >= SEEN_MAX) return;
    this.#seenMs.set(address, nowMs);
    if (hasHistory) this.#withHistory.add(address);
    else this.#withHistory.delete(address);
  }

  look(hasLeader: boolean, members: readonly MemberStatus[], nowMs: number): void {
    for (const [address, seenMs] of this.#seenMs)
      if (nowMs - seenMs > SEEN_MS) {
        this.#seenMs.delete(address);
        this.#withHistory.delete(address);
      }
    if (hasLeader) {
      this.#leaderlessSinceMs = null;
      this.#toldMs = Number.NEGATIVE_INFINITY;
      return;
    }
    this.#leaderlessSinceMs ??= nowMs;
    if (nowMs - this.#leaderlessSinceMs < LEADERLESS_MS) return;
    if (nowMs - this.#toldMs < TOLD_INTERVAL_MS) return;
    const event = members.length === 0 ? this.#notTakenIn() : this.#quorumLost(members);
    if (event === null) return;
    this.#toldMs = nowMs;
    this.#onEvent(event);
  }

  #notTakenIn(): MembershipEvent {
    const asked = this.#asked;
    return {
      kind: "notTakenIn",
      asked,
      message: `This master has a fresh journal and asks to join the cluster of ${asked.join(", ")}; for more than ${LEADERLESS_MS / 1000} s nobody there leads, who could take it in`,
      remedy: `Start those of them that are down. If they are up, \`quorumLost\` or \`repairStuck\` in their logs says what is missing. A cluster with most of its journals lost cannot take this master in, nor can one whose \`journal quorum info\` shows localhost`,
    };
  }

  #quorumLost(members: readonly MemberStatus[]): MembershipEvent | null {
    const voters = this.#sorted(members.filter(({ standing }) => standing === "voter"));
    const { neededCount, up, wiped, missing } = voters;
    if (wiped.length === 0 || up.length >= neededCount) return null;
    const count = up.length + wiped.length + missing.length;
    return {
      kind: "quorumLost",
      neededCount,
      up,
      wiped,
      missing,
      message: `Nobody can be elected: ${neededCount} of ${count} voters are needed, and ${up.length === 0 ? "none is" : `only ${up.join(", ")} is`} up with its journal. Back without theirs, so that they do not count: ${wiped.join(", ")}${missing.length === 0 ? "" : `. Not heard of: ${missing.join(", ")}`}`,
      remedy: remedyFor(voters),
    };
  }

  #sorted(voters: readonly MemberStatus[]): Voters {
    const up: string[] = [];
    const wiped: string[] = [];
    const missing: string[] = [];
    for (const { address, isSelf, isAvailable } of voters)
      (isSelf || isAvailable ? up : this.#seenMs.has(address) ? wiped : missing).push(address);
    const neededCount = Math.floor(voters.length / 2) + 1;
    const foundedAnew = wiped.filter((address) => this.#withHistory.has(address));
    const isFoundedAnew = foundedAnew.length >= neededCount;
    return { neededCount, up, wiped, missing, isFoundedAnew };
  }
}

function remedyFor({ neededCount, up, wiped, missing, isFoundedAnew }: Voters): string {
  const lacking = neededCount - up.length;
  if (missing.length >= lacking)
    return `Start ${lacking === missing.length ? "" : `${lacking} of `}${missing.join(", ")}: then there is a majority, and ${wiped.join(", ")} can join anew, freshly formatted`;
  const anew = isFoundedAnew ? IF_FOUNDED_ANEW : "";
  const first = missing.length === 0 ? anew : `${anew}Start ${missing.join(", ")}. `;
  return `${first}Put the journal folder of at least ${lacking - missing.length} of ${wiped.join(", ")} back, as it was when that master ran last, and start it. If they are lost for good, so is the majority: format all masters, and start the new cluster with the backup that this master logs as \`metadataSalvaged\` (\`bin/rockpool process start master --journal-backup-file FILE\`)`;
}
