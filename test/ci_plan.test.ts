/**
 * CI leaves out no file of tests for good, and keeps its budget whatever the commit.
 * @module
 */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { basename, dirname } from "node:path";
import { test } from "node:test";

type Suite = {
  readonly name: string;
  readonly files?: readonly string[];
  readonly watches?: readonly string[];
};

const plan = await import("../scripts/ci/plan.mjs" as string);
const table = await import("../scripts/ci/suites.mjs" as string);
const { INTEGRATION, testsBelow } = await import("../scripts/test_files.mjs" as string);
const { SUITES, CORE, ROTATION }: Record<"SUITES" | "CORE" | "ROTATION", Suite[]> = table;

const COMMITS = Array.from({ length: 200 }, (_, number) => `commit ${number}`);
const prefixesOf = ({ files = [], watches = [] }: Suite) => [...files, ...watches];
const EVERYTHING = [...new Set(ROTATION.flatMap(({ watches = [] }) => watches))];
const shareOf = (commit: string, ...changes: string[][]): Suite[] =>
  plan.shareOf({ commit, changes });
const namesOf = (suites: readonly Suite[]) => suites.map(({ name }) => name);

test("each integration file is in exactly one suite, except those that need Kubernetes", () => {
  const expected = testsBelow("test").filter(
    (path: string) => INTEGRATION.test(path) && !path.startsWith("test/kubernetes/"),
  );
  assert.deepEqual(SUITES.flatMap(table.filesOf).sort(), expected);
});

test("suites have distinct names, and name only paths that exist", () => {
  assert.equal(new Set(namesOf(SUITES)).size, SUITES.length);
  const isMissing = (prefix: string) =>
    !readdirSync(dirname(prefix)).some((name) => name.startsWith(basename(prefix)));
  assert.deepEqual(SUITES.flatMap(prefixesOf).filter(isMissing), []);
});

test("every run begins with npm test, has the whole core, and is planned within the budget", () => {
  for (const commit of COMMITS)
    for (const changed of [[], EVERYTHING]) {
      const suites = [...CORE, ...shareOf(commit, changed)];
      const stages = plan.stagesOf(suites);
      assert.equal(stages[0][0].command, "npm test");
      assert.deepEqual(namesOf(stages.flat()).sort(), [...new Set(namesOf(suites))].sort());
      assert.ok(plan.expectedSeconds(stages) <= plan.BUDGET_SECONDS, commit);
    }
});

test("a commit always gets the same share", () => {
  assert.deepEqual(shareOf("commit", EVERYTHING), shareOf("commit", EVERYTHING));
});

test("a suite runs when the newest change that concerns any suite is to its files", () => {
  for (const suite of ROTATION)
    for (const path of table.filesOf(suite))
      assert.ok(
        namesOf(shareOf(path, ["README.md"], [path], EVERYTHING)).includes(suite.name),
        path,
      );
});

test("a change of the Hadoop classes runs their tests", () => {
  for (const commit of COMMITS)
    assert.ok(namesOf(shareOf(commit, ["hadoop/pom.xml"], EVERYTHING)).includes("hadoop-classes"));
});

test("suites get their turns while changes concern only others", () => {
  const changed = ["src/consensus/raft/core.ts", "src/network/proto/file.proto"];
  const names = COMMITS.flatMap((commit) => namesOf(shareOf(commit, changed)));
  for (const { name } of ROTATION) {
    const turns = names.filter((one) => one === name).length;
    assert.ok(turns >= COMMITS.length / 25, `${name}: ${turns} turns`);
  }
});
