/**
 * Builds the jar for engines from the package's `hadoop/` folder. At 42 MB it is not shipped.
 * @module
 */
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { mkdir, mkdtemp, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { RockpoolError } from "../../../base/common/errors.ts";
import type { Console } from "../core/console.ts";

const POM = "client/pom.xml";
const BUILT_NAME = "alluxio-2.9.4-client.jar";

function digestOf(project: string): string {
  const sources = readdirSync(join(project, "src"), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".java"))
    .map((name) => join("src", name));
  const hash = createHash("sha256");
  for (const file of [POM, ...sources.sort()]) hash.update(readFileSync(join(project, file)));
  return hash.digest("hex").slice(0, 12);
}

function runMaven(words: readonly string[], { env, signal }: Console): Promise<void> {
  return new Promise((resolve, reject) => {
    execFile("mvn", ["-q", "-B", ...words], { env, signal }, (error, stdout, stderr) => {
      if (error === null) return resolve();
      if (signal.aborted) return reject(signal.reason);
      const reason = error.code === "ENOENT" ? "there is no mvn on the PATH" : stdout + stderr;
      reject(
        new RockpoolError(
          "FAILED_PRECONDITION",
          `Cannot build the client's jar: ${reason.trim()}`,
          "It needs a JDK, Maven and its repository. Or build it on another host, and name it with --jar",
        ),
      );
    });
  });
}

/**
 * The name depends on the sources, so an upgrade never replaces the jar of a running engine.
 * @returns the path of the jar in `folder`
 */
export async function provideJar(
  project: string,
  folder: string,
  console: Console,
): Promise<string> {
  const jar = join(folder, `rockpool-client-${digestOf(project)}.jar`);
  if (existsSync(jar)) return jar;
  await mkdir(folder, { recursive: true });
  const work = await mkdtemp(join(folder, "build-"));
  try {
    console.err(`Building ${jar} with Maven, which may take a few minutes\n`);
    await runMaven(["-f", join(project, POM), `-Dfolder=${work}`, "package"], console);
    await rename(join(work, BUILT_NAME), jar);
    return jar;
  } finally {
    await rm(work, { recursive: true, force: true });
  }
}
