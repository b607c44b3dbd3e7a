/**
 * The record of a long run of the system simulator: its bundle, the commit that was bundled, and a
 * line of JSON for each finished seed. A resumed run uses that bundle, not the sources.
 */
import { execFileSync } from "node:child_process";
import {
  appendFileSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  writeFileSync,
} from "node:fs";
import { resolve } from "node:path";

/** @param bundle builds the simulator for a new record */
export async function openRecord(name, bundle) {
  const folder = resolve("dist/sim/records", name);
  const [script, commit, results] = ["system.mjs", "commit", "results.jsonl"].map(
    (file) => `${folder}/${file}`,
  );
  if (!existsSync(results)) {
    mkdirSync(folder, { recursive: true });
    copyFileSync(await bundle(), script);
    writeFileSync(commit, execFileSync("git", ["describe", "--always", "--dirty", "--exclude=*"]));
    writeFileSync(results, "");
  }
  const lines = readFileSync(results, "utf8").split("\n").slice(0, -1);
  console.log(`${folder} has ${lines.length} results of ${readFileSync(commit, "utf8").trim()}`);
  return {
    script,
    results: lines.map((line) => JSON.parse(line)),
    add: (result) => appendFileSync(results, `${JSON.stringify(result)}\n`),
  };
}
