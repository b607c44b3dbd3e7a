/**
 * Builds a release from the repository's history, once: `ROCKPOOL_CACHE` keeps it.
 * @module
 */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { resolve } from "node:path";

const BUILDS = resolve(process.env["ROCKPOOL_CACHE"] ?? ".cache", "builds");

/** Whether this clone has the commit. Prints a warning if not. */
export function hasRelease(release: string): boolean {
  const { status } = spawnSync("git", ["cat-file", "-e", `${release}^{commit}`], {
    stdio: "ignore",
  });
  if (status !== 0)
    console.log(
      `\n!!! SKIPPED: the update from ${release}, which the history of this clone does not reach. Fetch all of it !!!\n`,
    );
  return status === 0;
}

/** @returns the release's command line */
export function buildRelease(release: string): string {
  const folder = resolve(BUILDS, release);
  if (!existsSync(folder)) {
    const temporary = `${folder}.${process.pid}`;
    mkdirSync(temporary, { recursive: true });
    const sources = execFileSync("git", ["archive", release], { maxBuffer: 1024 ** 3 });
    execFileSync("tar", ["x", "-C", temporary], { input: sources });
    symlinkSync(resolve("node_modules"), resolve(temporary, "node_modules"));
    execFileSync(process.execPath, ["build.mjs"], { cwd: temporary, stdio: "inherit" });
    renameSync(temporary, folder);
  }
  // Another clone may have made it, whose packages are gone.
  rmSync(resolve(folder, "node_modules"), { force: true });
  symlinkSync(resolve("node_modules"), resolve(folder, "node_modules"));
  return resolve(folder, "dist/cli.cjs");
}
