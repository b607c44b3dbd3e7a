/**
 * Builds a release from the repository's history, once: `ROCKPOOL_CACHE` keeps it.
 * @module
 */
import { execFileSync, spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { cachedFolder } from "../tool_cache.ts";

/** The commit of the last release, the only one whose processes may run beside this build's. */
export const LAST_RELEASE: string = JSON.parse(
  readFileSync("test/released_differences.json", "utf8"),
).release;

/** Whether this clone has the commit. Prints a warning if not. */
export function hasRelease(release: string): boolean {
  const { status } = spawnSync("git", ["cat-file", "-e", `${release}^{commit}`], {
    stdio: "ignore",
  });
  if (status !== 0)
    console.log(
      `\n!!! SKIPPED: the upgrade from ${release}, which the history of this clone does not reach. Fetch all of it !!!\n`,
    );
  return status === 0;
}

/** @returns the release's command line */
export function buildRelease(release: string): string {
  const folder = cachedFolder(`releases/${release}`, (partial) => {
    const sources = execFileSync("git", ["archive", release], { maxBuffer: 1024 ** 3 });
    execFileSync("tar", ["x", "-C", partial], { input: sources });
    const install = ["ci", "--include=dev", "--ignore-scripts", "--loglevel=error"];
    execFileSync("npm", install, { cwd: partial, stdio: "inherit" });
    execFileSync(process.execPath, ["build.mjs"], { cwd: partial, stdio: "inherit" });
  });
  return resolve(folder, "dist/cli.cjs");
}
