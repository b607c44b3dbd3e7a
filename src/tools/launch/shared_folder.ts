/**
 * Finds the hosts that share a file or folder with this one, for example by NFS. A copy to them
 * would cut the files that are being read here.
 * @module
 */

import { randomUUID } from "node:crypto";
import { rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { codeOf } from "../../base/common/errors.ts";
import { quote } from "../../base/common/quote.ts";
import { mapLimited } from "../../base/world/concurrency.ts";
import type { HostOutcome } from "./group.ts";
import type { HostRunner } from "./host_runner.ts";
import type { HostEntry } from "./hosts_file.ts";
import { ARRIVED, shellScript } from "./remote_shell.ts";

const HOSTS_AT_ONCE = 8;
const SHARES = "shares it with this host, so nothing is copied";

/** @returns false in a folder that this user may not change */
function makeMark(path: string): boolean {
  try {
    writeFileSync(path, "", { flag: "wx" });
    return true;
  } catch (error) {
    if (["EACCES", "EPERM", "EROFS"].includes(codeOf(error))) return false;
    throw error;
  }
}

/** Outcomes of the hosts that get no copy: they see a file which is made here, or do not tell. */
export async function hostsLeftOut(
  runner: HostRunner,
  others: readonly HostEntry[],
  path: string,
): Promise<readonly HostOutcome[]> {
  const mark = join(statSync(path).isDirectory() ? path : dirname(path), `.${randomUUID()}.mark`);
  if (others.length === 0 || !makeMark(mark)) return [];
  const look = `if [ -e ${quote(mark)} ]; then echo ${quote(SHARES)}; fi`;
  try {
    const found = await mapLimited(others, HOSTS_AT_ONCE, async (entry) => {
      const result = await runner.script(entry, shellScript([`echo ${quote(ARRIVED)}`, look]));
      const { exitCode, trouble, stdout } = result;
      const isOk = exitCode === 0 && trouble === null;
      if (isOk && !stdout.includes(SHARES)) return [];
      const why = trouble ?? `exit code ${exitCode}`;
      const line = isOk ? `${SHARES}: ${path}` : `[ FAILED ] not copied: ${why}`;
      return [{ entry, result, isOk, line }];
    });
    return found.flat();
  } finally {
    rmSync(mark, { force: true });
  }
}
