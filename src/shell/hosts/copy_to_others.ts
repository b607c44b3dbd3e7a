/**
 * Copies a file or folder to the hosts that do not share it with this one, for example by NFS.
 * Unpacking there would cut the files that are being read here.
 * @module
 */
import { randomUUID } from "node:crypto";
import { rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { codeOf } from "../../common/errors.ts";
import { quote } from "../../common/quote.ts";
import { type CopyOptions, copyToHosts } from "../../launch/copy_files.ts";
import { type HostOutcome, inParallel } from "../../launch/group.ts";
import { ARRIVED, shellScript } from "../../launch/remote_shell.ts";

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

/** The hosts that see a file which is made here, and those that do not tell. */
async function leftOut({ runner, hosts, path }: CopyOptions): Promise<readonly HostOutcome[]> {
  const isLocal = await inParallel(hosts, HOSTS_AT_ONCE, (entry) => runner.isLocal(entry));
  const others = hosts.filter((_, at) => isLocal[at] !== true);
  const mark = join(statSync(path).isDirectory() ? path : dirname(path), `.${randomUUID()}.mark`);
  if (others.length === 0 || !makeMark(mark)) return [];
  const look = `if [ -e ${quote(mark)} ]; then echo ${quote(SHARES)}; fi`;
  try {
    const found = await inParallel(others, HOSTS_AT_ONCE, async (entry) => {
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

/** @returns one result for each host except this one */
export async function copyToOthers(options: CopyOptions): Promise<readonly HostOutcome[]> {
  const left = await leftOut(options);
  for (const { entry, line } of left) await options.say(`${entry.host}: ${line}`);
  const hosts = options.hosts.filter((one) => !left.some(({ entry }) => entry === one));
  const all = [...left, ...(await copyToHosts({ ...options, hosts }))];
  return options.hosts.flatMap((one) => all.find(({ entry }) => entry === one) ?? []);
}
