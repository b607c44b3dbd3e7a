/**
 * Saves what explains a failed run outside the temporary folder, which may be wiped when the run's
 * job ends.
 * @module
 */
import { cpSync, existsSync } from "node:fs";
import { homedir } from "node:os";
import { basename, join } from "node:path";

/** Copies seed, histories and logs of a stopped cluster. @returns a line that says where they are */
export function keepEvidence(dir: string): string {
  const { ROCKPOOL_CACHE = join(homedir(), ".cache/rockpool") } = process.env;
  const target = join(ROCKPOOL_CACHE, "failures", basename(dir));
  for (const name of ["chaos", "logs"])
    if (existsSync(join(dir, name)))
      cpSync(join(dir, name), join(target, name), { recursive: true });
  return `Seed, histories and logs are kept in ${target}, and with the journals in ${dir}`;
}
