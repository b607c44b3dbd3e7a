/**
 * Small files on a mount with default options, beside the last release: repeated reads, which
 * close-to-open consistency must not slow by more than a tenth, and new files.
 *
 * `npm run bench -- mount [--rounds=7] [--seconds=2] [--files=200]`; needs root.
 * @module
 */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { LocalCluster } from "../test/process/local_cluster.ts";
import { buildRelease } from "../test/process/released_build.ts";
import { figure, numberFlag, percentile, saveResults } from "./harness.ts";

const RELEASE = "46ce0a8";
const CONTENT = Buffer.alloc(4096, "small");
const fileCount = numberFlag("files", 200);
let created = 0;

const CASES: Readonly<Record<string, (folder: string, count: number) => unknown>> = {
  "repeated reads": (folder, count) => readFileSync(join(folder, `${count % fileCount}`)),
  "new files": (folder) => writeFileSync(join(folder, `new-${created++}`), CONTENT),
};

function perSecond(run: (count: number) => unknown): number {
  const seconds = numberFlag("seconds", 2);
  const endMs = performance.now() + seconds * 1000;
  let count = 0;
  while (performance.now() < endMs) run(count++);
  return count / seconds;
}

async function withMount(
  build: { readonly cli?: string },
  work: (folder: string) => Promise<void>,
): Promise<void> {
  const cluster = await LocalCluster.start({ masters: 1, workers: 1, ...build });
  const folder = join(cluster.dir, "mounted");
  const places = ["alluxio.logs.dir", "rockpool.mount.spool.path"].map(
    (key) => `-D${key}=${cluster.dir}/mount`,
  );
  const env = { ...process.env, ALLUXIO_CONF_DIR: join(cluster.dir, "conf") };
  const cli = (verb: string, ...words: readonly string[]) =>
    execFileSync(process.execPath, [build.cli ?? "bin/rockpool", verb, ...places, ...words], {
      env,
    });
  try {
    cli("mount", "/", folder);
    await work(folder).finally(() => cli("unmount", folder));
  } finally {
    await cluster.stop();
  }
}

/** The builds take turns. The first round only warms up. */
async function compare(releaseFolder: string, folder: string): Promise<void> {
  for (const one of [releaseFolder, folder])
    for (let at = 0; at < fileCount; at++) writeFileSync(join(one, `${at}`), CONTENT);
  const results = Object.entries(CASES).map(([name, run]) => {
    const [, ...rounds] = Array.from({ length: 1 + numberFlag("rounds", 7) }, () => ({
      release: perSecond((count) => run(releaseFolder, count)),
      now: perSecond((count) => run(folder, count)),
    }));
    const release = percentile(
      rounds.map((round) => round.release),
      0.5,
    );
    const now = percentile(
      rounds.map((round) => round.now),
      0.5,
    );
    console.log(
      `${name}: ${figure(now)}/s; ${RELEASE}: ${figure(release)}/s; ratio ${(now / release).toFixed(2)}`,
    );
    return { name, now, release };
  });
  saveResults("mount", { results });
}

await withMount({ cli: buildRelease(RELEASE) }, (release) =>
  withMount({}, (folder) => compare(release, folder)),
);
