/**
 * Each test of the last release that may fail names its upgrade step in the changelog.
 * @module
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

type Difference = { readonly file: string; readonly test: string; readonly upgradeStep: string };

/** A shorter phrase could occur by chance. */
const WORDS_MIN = 4;

const inOneLine = (text: string) => text.trim().replaceAll(/\s+/g, " ");

/** The items under "Before you upgrade" in the newest section. */
function upgradeSteps(changelog: string): readonly string[] {
  const [, newest = ""] = changelog.split(/^## /m);
  const steps = newest.split(/^### /m).find((part) => part.startsWith("Before you upgrade\n"));
  return (steps ?? "").split(/^- /m).slice(1).map(inOneLine);
}

function isNamedIn(changelog: string, phrase: string): boolean {
  const words = inOneLine(phrase);
  const matches = upgradeSteps(changelog).filter((step) => step.includes(words));
  return words.split(" ").length >= WORDS_MIN && matches.length === 1;
}

test("each listed difference quotes one upgrade step of the changelog's newest section", () => {
  const list = JSON.parse(readFileSync("test/released_differences.json", "utf8"));
  const differences: readonly Difference[] = list.differences;
  const changelog = readFileSync("CHANGELOG.md", "utf8");
  for (const one of differences) {
    assert.deepEqual(Object.keys(one), ["file", "test", "upgradeStep"]);
    assert.ok(
      isNamedIn(changelog, one.upgradeStep),
      `${one.file}: ${one.test}: quote at least ${WORDS_MIN} words of exactly one item under "Before you upgrade" in CHANGELOG.md`,
    );
  }
});

test("a phrase of an older release, of another heading or of two steps names no step", () => {
  const changelog = `# Changelog
## 2.0.0
### Before you upgrade
- Replace the option a
  by b. Then restart all workers.
- Convert the file. Then restart all workers.
### New
- Reads are twice as fast.
## 1.0.0
### Before you upgrade
- Remove the property c.
`;
  assert.ok(isNamedIn(changelog, "the option a by b"));
  for (const phrase of [
    "Remove the property c",
    "Reads are twice as fast",
    "Then restart all workers",
    "Convert",
  ])
    assert.ok(!isNamedIn(changelog, phrase), phrase);
});
