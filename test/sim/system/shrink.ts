/**
 * Shrinks a failing scenario by removing rounds, tasks and faults while it still fails.
 * @module
 */
import type { Scenario } from "./scenario.ts";

/** Removes ever shorter runs of items. */
async function minimal<T>(items: readonly T[], fails: (items: readonly T[]) => Promise<boolean>) {
  let kept = items;
  for (let length = Math.max(1, items.length - 1); length >= 1; length >>= 1)
    for (let at = 0; at + length <= kept.length;) {
      const fewer = kept.toSpliced(at, length);
      if (await fails(fewer)) kept = fewer;
      else at += length;
    }
  return kept;
}

export async function shrink(
  scenario: Scenario,
  fails: (scenario: Scenario) => Promise<boolean>,
): Promise<Scenario> {
  let smallest = scenario;
  const adopt = async (change: Partial<Scenario>) => {
    const candidate = { ...smallest, ...change };
    if (await fails(candidate)) smallest = candidate;
    return smallest === candidate;
  };
  await adopt({ setup: { ...scenario.setup, masters: 1, workers: 1 } });
  await minimal(smallest.rounds, (rounds) => adopt({ rounds }));
  for (const [at, round] of smallest.rounds.entries()) {
    const adoptRound = (change: Partial<typeof round>) =>
      adopt({ rounds: smallest.rounds.with(at, { ...round, ...change }) });
    const faults = await minimal(round.faults, (fewer) => adoptRound({ faults: fewer }));
    await minimal(round.tasks, (tasks) => adoptRound({ faults, tasks }));
  }
  return smallest;
}
