/**
 * Refuses changes that would exceed a quota, before they are proposed.
 *
 * The sums of what is used include applied entries only, so this class adds what it has let through
 * since. Only the leader checks; applying an entry does not.
 * @module
 */

import { quotaExceeded } from "../../../base/common/quota_error.ts";
import { formatSize } from "../../../base/common/units.ts";
import type { JournalSystem } from "../../../consensus/journal/api/journal_system.ts";
import type { ApplyResult } from "../../commands/apply.ts";
import type { MasterState } from "../../commands/state_machine.ts";
import type { Principal } from "../../model/api.ts";
import type { Command } from "../../model/command.ts";
import type { DedupeRow } from "../../model/inode.ts";
import type { Executor } from "../store_ops/reservation_queue.ts";
import { type Claim, claimsOf } from "./quota_claims.ts";

/** Share of a quota that a proposed change holds until it is done. */
type Held = {
  readonly bytes: number;
  readonly files: number;
  readonly intentIds: Promise<readonly number[]>;
};

/** Text for users when a claim exceeds its quota; null when there is room for it. */
function problemWith(claim: Claim, held: Iterable<Held>): string | null {
  const { quota, used, whose, hasMore } = claim;
  let bytes = Number(used.bytes);
  let files = used.files + used.directories;
  for (const one of held) {
    bytes += one.bytes;
    files += one.files;
  }
  const { bytesMax, filesMax } = quota;
  if (filesMax !== null && claim.files > 0 && files + claim.files > filesMax)
    return `${whose} may have ${filesMax} files and directories, and has ${files}${
      claim.files > 1 ? `; ${claim.files} do not fit` : ""
    }`;
  const isAdding = claim.bytes > 0 || hasMore;
  if (bytesMax === null || !isAdding || bytes + claim.bytes + (hasMore ? 1 : 0) <= bytesMax)
    return null;
  const limit = `${whose} may have ${formatSize(bytesMax)}, and has ${formatSize(bytes)}`;
  if (claim.bytes <= 0) return limit;
  return `${limit}; ${hasMore ? "more than " : ""}${formatSize(claim.bytes)} do not fit`;
}

export class QuotaChecks {
  readonly #state: MasterState;
  readonly #journal: Pick<JournalSystem<ApplyResult>, "readBarrier">;
  readonly #executor: () => Executor;
  /** By the keys of claims. */
  readonly #held = new Map<string, Set<Held>>();

  constructor(
    state: MasterState,
    journal: Pick<JournalSystem<ApplyResult>, "readBarrier">,
    executor: () => Executor,
  ) {
    this.#executor = executor;
    this.#state = state;
    this.#journal = journal;
  }

  /**
   * Journals a command, in the same turn if there is room for it.
   * @param isDone whether the command is the repetition of one that was applied
   * @throws RockpoolError see {@link quotaExceeded}; UNAVAILABLE when leadership was lost
   */
  run(
    principal: Principal,
    command: Command,
    isDone: () => boolean,
    journal: () => Promise<DedupeRow>,
  ): Promise<DedupeRow> {
    if (!this.#state.hasQuotas()) return journal();
    const claims = claimsOf(this.#state.view, principal, command);
    return this.#problem(claims) === null
      ? this.#hold(claims, journal)
      : this.#runWhenSure(principal, command, isDone, journal);
  }

  /** Changes under way may have been refused, or be counted twice for a moment. */
  async #runWhenSure(
    principal: Principal,
    command: Command,
    isDone: () => boolean,
    journal: () => Promise<DedupeRow>,
  ): Promise<DedupeRow> {
    for (;;) {
      await this.#journal.readBarrier();
      const claims = claimsOf(this.#state.view, principal, command);
      const problem = this.#problem(claims);
      if (problem === null || isDone()) return this.#hold(claims, journal);
      const others = claims.flatMap(({ key }) => [...(this.#held.get(key) ?? [])]);
      if (others.length === 0 || claims.some((claim) => problemWith(claim, []) !== null))
        throw quotaExceeded(problem);
      for (const { intentIds } of others)
        for (const id of await intentIds) await this.#executor().whenResolved(id);
    }
  }

  #problem(claims: readonly Claim[]): string | null {
    for (const claim of claims) {
      const problem = problemWith(claim, this.#held.get(claim.key) ?? []);
      if (problem !== null) return problem;
    }
    return null;
  }

  #hold(claims: readonly Claim[], journal: () => Promise<DedupeRow>): Promise<DedupeRow> {
    const result = journal();
    // A held command counts in the sums only once it is committed.
    const intentIds = result.then(
      (row) => (row.value.kind === "held" ? row.intentIds : []),
      () => [],
    );
    const done = intentIds.then((ids) => Promise.all(ids.map((id) => this.#executor().ended(id))));
    for (const { key, bytes, files } of claims) {
      if (bytes <= 0 && files <= 0) continue;
      const all = this.#held.get(key) ?? new Set();
      const held = { bytes: Math.max(0, bytes), files: Math.max(0, files), intentIds };
      this.#held.set(key, all.add(held));
      const release = () => {
        all.delete(held);
        if (all.size === 0 && this.#held.get(key) === all) this.#held.delete(key);
      };
      done.then(release, release);
    }
    return result;
  }
}
