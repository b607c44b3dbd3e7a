/**
 * Shares the requests to one store fairly among users. Pure.
 *
 * A user who is alone may have all of them. Read-ahead is never queued, so a user who was refused
 * it below their share has that share kept free for a while.
 * @module
 */

/** Longer than the pause between two reads of a stream. */
const CLAIM_MS = 2000;

class UserLoad {
  runningCount = 0;
  runningBytes = 0;
  claimedUntilMs = -Infinity;
}

const IDLE: Readonly<UserLoad> = new UserLoad();

export class UserLoads {
  /** Users who have requests running, or a claim. */
  readonly #users = new Map<string, UserLoad>();

  of(user: string): Readonly<UserLoad> {
    return this.#users.get(user) ?? IDLE;
  }

  /** @param sign 1 when a request begins, -1 when it ends */
  count(user: string, sign: 1 | -1, bytes: number): void {
    const load = this.#users.getOrInsertComputed(user, () => new UserLoad());
    load.runningCount += sign;
    load.runningBytes += sign * bytes;
  }

  claim(user: string, nowMs: number): void {
    this.#users.getOrInsertComputed(user, () => new UserLoad()).claimedUntilMs = nowMs + CLAIM_MS;
  }

  /**
   * Divides slots among the active users and this one.
   * @returns whether it has less than its share beside others, and the free slots that those claim
   */
  standingOf(user: string, slotCount: number, nowMs: number) {
    const others: UserLoad[] = [];
    for (const [name, load] of this.#users)
      if (load.runningCount === 0 && load.claimedUntilMs <= nowMs) this.#users.delete(name);
      else if (name !== user) others.push(load);
    const shareCount = slotCount / (others.length + 1);
    const claimedCount = others
      .filter(({ claimedUntilMs }) => claimedUntilMs > nowMs)
      .reduce((sum, { runningCount }) => sum + Math.max(0, shareCount - runningCount), 0);
    const isBehind = others.length > 0 && this.of(user).runningCount < shareCount;
    return { isBehind, claimedCount };
  }
}
