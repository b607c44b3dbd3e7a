/**
 * Servers written in Go. Go builds each once into .cache/, through its module proxy.
 * @module
 */
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { cachedFolder, cachePath } from "../tool_cache.ts";

export type GoProgram = {
  /** Its package; the last part names the program. */
  readonly path: string;
  readonly version: string;
};

const nameOf = ({ path }: GoProgram) => path.slice(path.lastIndexOf("/") + 1);
const folderOf = (program: GoProgram) => `services/${nameOf(program)}-${program.version}`;

/** Why the program cannot be had here; null when it can. */
export function missingGoProgram(program: GoProgram): string | null {
  if (existsSync(join(cachePath(folderOf(program)), nameOf(program)))) return null;
  try {
    execFileSync("go", ["version"], { stdio: "ignore" });
    return null;
  } catch {
    return "there is no go on the PATH"; // not installed
  }
}

/** @returns the program's file, built when it is needed for the first time */
export function buildGoProgram(program: GoProgram): string {
  const module = `${program.path}@${program.version}`;
  const folder = cachedFolder(folderOf(program), (partial) =>
    execFileSync("go", ["install", "-ldflags=-s -w", module], {
      stdio: ["ignore", "inherit", "inherit"],
      env: { ...process.env, GOBIN: partial, CGO_ENABLED: "0", GOFLAGS: "-p=2 -trimpath" },
    }),
  );
  return join(folder, nameOf(program));
}
