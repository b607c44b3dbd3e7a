/** Chooses the suites of a run. The same commit always gets the same ones. */
import { createHash } from "node:crypto";
import { CORE, owns, ROTATION } from "./suites.mjs";

/** Suites that run side by side. More than there are cores, since they often wait for timeouts. */
export const LANES = 3;
export const BUDGET_SECONDS = 45 * 60;
/** What `.ci/run` takes to install programs on a new machine. */
const SETUP_SECONDS = 90;
/** Lanes do not end at the same moment. */
const SLACK_SECONDS = 60;

const laneSecondsOf = (suites) =>
  suites.reduce((sum, { seconds, isAlone }) => sum + seconds * (isAlone ? LANES : 1), 0);

/** The time that the core leaves to the rotation, in all lanes together. */
const SHARE_SECONDS =
  LANES * (BUDGET_SECONDS - SETUP_SECONDS - SLACK_SECONDS) - laneSecondsOf(CORE);

function sortedBy(suites, rankOf) {
  const ranks = new Map(suites.map((suite) => [suite, rankOf(suite)]));
  return suites.toSorted((one, other) => ranks.get(one) - ranks.get(other));
}

function shuffled(suites, commit) {
  const lotOf = ({ name }) => createHash("sha256").update(`${commit} ${name}`).digest();
  return sortedBy(suites, (suite) => lotOf(suite).readUInt32BE());
}

/** The suites that a change concerns, that of the newest change first. */
function concerned(suites, changes) {
  const ageOf = (suite) => {
    const isWatched = (path) =>
      owns(suite, path) || suite.watches.some((prefix) => path.startsWith(prefix));
    return changes.findIndex((paths) => paths.some(isWatched));
  };
  return sortedBy(
    suites.filter((suite) => ageOf(suite) >= 0),
    ageOf,
  );
}

function fitting(suites, seconds) {
  const taken = [];
  for (const suite of suites) if (laneSecondsOf([...taken, suite]) <= seconds) taken.push(suite);
  return taken;
}

/**
 * Half of the time goes to the suites whose folders changed last, and the rest is drawn by lot. A
 * clean clone cannot tell which commits are untested, but they are always the newest.
 * @param history.changes the paths that each commit changed, newest first
 */
export function shareOf({ commit, changes }) {
  const candidates = shuffled(ROTATION, commit);
  const changed = fitting(concerned(candidates, changes), SHARE_SECONDS / 2);
  const others = candidates.filter((suite) => !changed.includes(suite));
  const drawn = fitting(others, SHARE_SECONDS - laneSecondsOf(changed));
  return [
    ...changed.map((suite) => ({ ...suite, reason: "changed" })),
    ...drawn.map((suite) => ({ ...suite, reason: "drawn" })),
  ];
}

/** Stages run one after another. Long suites begin first, so that the lanes end together. */
export function stagesOf(suites) {
  const alone = suites.filter(({ isAlone }) => isAlone);
  const together = suites.filter(({ isAlone }) => !isAlone);
  return [...alone.map((suite) => [suite]), sortedBy(together, ({ seconds }) => -seconds)];
}

function stageSeconds(suites) {
  const ends = Array(LANES).fill(0);
  for (const { seconds } of suites) ends[ends.indexOf(Math.min(...ends))] += seconds;
  return Math.max(...ends);
}

export const expectedSeconds = (stages) =>
  stages.reduce((sum, stage) => sum + stageSeconds(stage), SETUP_SECONDS);
