/**
 * package.json states the version, and everything else agrees with it.
 * @module
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

const { VERSION_COPIES } = await import("../scripts/version_copies.mjs" as string);

const read = (path: string) => readFileSync(path, "utf8");
const { version } = JSON.parse(read("package.json"));

test("the chart, the jars and the edge client have the package's version", () => {
  for (const { path, pattern } of VERSION_COPIES)
    assert.deepEqual(
      [...new Set(read(path).match(pattern))],
      [version],
      `${path} has another version than package.json: run \`npm run version\``,
    );
});

test("the changelog begins with the package's version", () => {
  assert.equal(/^## (\S+)/m.exec(read("CHANGELOG.md"))?.[1], version);
});
