/**
 * Files that the caller has opened for this process, named as /dev/fd/3. A shell makes them with
 * `3>file` and `>(command)`. Node takes the free numbers for itself, so such a name usually exists
 * also when the caller has opened nothing.
 * @module
 */
import { constants, lstatSync, readdirSync, readlinkSync, statSync } from "node:fs";
import { readlink, realpath } from "node:fs/promises";
import { basename, dirname, resolve } from "node:path";
import { RockpoolError } from "../../../base/common/errors.ts";

/** Linux has a link here for each descriptor, whose mode says how it was opened. */
const LINKS = "/proc/self/fd";
const STANDARD_NAMES = ["/dev/stdin", "/dev/stdout", "/dev/stderr"];
const OF_A_PROCESS = /^\/proc\/(\d+)(?:\/task\/\d+)?\/fd$/;
/** As many as Linux follows. */
const LINKS_MAX = 40;

/** Null for a path that names no descriptor. */
export function descriptorOf(path: string): number | null {
  const [, number] = /^\/(?:dev|proc\/self)\/fd\/(\d{1,9})$/.exec(path) ?? [];
  const named = STANDARD_NAMES.indexOf(path);
  if (number === undefined) return named === -1 ? null : named;
  return Number(number);
}

/**
 * As `descriptorOf`, also through links such as `out.log -> /dev/stdout`.
 * @returns "foreign" for a descriptor of another process
 */
export async function descriptorBehind(path: string): Promise<number | "foreign" | null> {
  let at = path;
  for (let links = 0; links < LINKS_MAX && descriptorOf(at) === null; links++) {
    const target = await readlink(at).catch(() => null); // the write reports a bad path
    if (target === null) return null;
    const folder = await realpath(dirname(at));
    const [, pid] = OF_A_PROCESS.exec(folder) ?? [];
    if (pid !== undefined) return Number(pid) === process.pid ? Number(basename(at)) : "foreign";
    at = resolve(folder, target);
  }
  return descriptorOf(at);
}

type Opened = { readonly target: string; readonly isWritable: boolean };

function opened(descriptor: number | string): Opened | null {
  const link = `${LINKS}/${descriptor}`;
  const status = lstatSync(link, { throwIfNoEntry: false });
  if (status === undefined) return null;
  return { target: readlinkSync(link), isWritable: (status.mode & constants.S_IWUSR) !== 0 };
}

/** Node has event queues, pipes to itself, and a spare /dev/null for reading. */
function isOfNode({ target, isWritable }: Opened): boolean {
  if (target.startsWith("anon_inode:")) return true;
  if (target === "/dev/null") return !isWritable;
  const isOtherEnd = (other: Opened | null) =>
    other?.target === target && other.isWritable !== isWritable;
  return target.startsWith("pipe:") && readdirSync(LINKS).map(opened).some(isOtherEnd);
}

/** @throws RockpoolError NOT_FOUND for the name of a descriptor that the caller has not opened */
export function refuseUnopened(path: string, redirection: "<" | ">"): void {
  const descriptor = descriptorOf(path);
  if (descriptor === null || descriptor < STANDARD_NAMES.length) return;
  const found = opened(descriptor);
  const isThere = statSync(path, { throwIfNoEntry: false }) !== undefined;
  if (isThere && (found === null || !isOfNode(found))) return;
  throw new RockpoolError(
    "NOT_FOUND",
    `${path} is not open`,
    `Let the shell open it: ${descriptor}${redirection}FILE`,
  );
}
