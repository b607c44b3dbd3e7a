/**
 * Copies a file or folder to the same path on other hosts: with rsync if both sides have it,
 * otherwise with tar over ssh.
 *
 * Files that exist only on the other host are kept. A single file is replaced atomically by a
 * rename, both by rsync and with tar; a folder is copied file by file.
 * @module
 */

import { accessSync, constants } from "node:fs";
import { open } from "node:fs/promises";
import { basename, delimiter, dirname, join } from "node:path";
import { quote } from "../../base/common/quote.ts";
import { mapLimited } from "../../base/world/concurrency.ts";
import { Archive, asPattern } from "./archive.ts";
import type { HostOutcome } from "./group.ts";
import { type HostResult, type HostRunner, runProgram } from "./host_runner.ts";
import type { HostEntry } from "./hosts_file.ts";
import { ARRIVED, rsyncHost, shellScript } from "./remote_shell.ts";
import { hostsLeftOut } from "./shared_folder.ts";

/** Limited, since all copies share this host's network link. */
const COPIES_AT_ONCE = 8;
const COPY_WITHIN_MS = 30 * 60_000;
const HAS_RSYNC = "rsync is here";

export type CopyOptions = {
  readonly runner: HostRunner;
  readonly hosts: readonly HostEntry[];
  /** Absolute. */
  readonly path: string;
  /** Files and folders within that folder that each host has for itself, as paths from there. */
  readonly own?: readonly string[];
  readonly say: (line: string) => Promise<void>;
};

function hasProgram(name: string): boolean {
  return (process.env["PATH"] ?? "").split(delimiter).some((folder) => {
    try {
      accessSync(join(folder, name), constants.X_OK);
      return true;
    } catch (error) {
      if (error instanceof Error && "code" in error) return false; // missing, or not executable
      throw error;
    }
  });
}

const ok = (stdout: string): HostResult => ({ exitCode: 0, stdout, stderr: "", trouble: null });

async function byRsync(
  runner: HostRunner,
  entry: HostEntry,
  path: string,
  isFolder: boolean,
  own: readonly string[],
): Promise<HostResult> {
  const port = entry.sshPort === null ? [] : ["-p", String(entry.sshPort)];
  const shell = ["ssh", ...runner.sshWords, ...port].map(quote).join(" ");
  const slash = isFolder ? "/" : "";
  // A link to a file would be broken on the other host, so the file is copied; in folders, links
  // are copied as links.
  const links = isFolder ? [] : ["--copy-links"];
  const left = own.map((name) => `--exclude=/${asPattern(name)}`);
  const words = ["-az", ...links, ...left, "--protect-args", "-e", shell];
  const target = `${rsyncHost(entry)}:${path}${slash}`;
  const ended = await runProgram("rsync", [...words, "--", `${path}${slash}`, target], {
    timeoutMs: COPY_WITHIN_MS,
    signals: [runner.signal],
    env: process.env,
  });
  const { exitCode, stdout, stderr, failure } = ended;
  if (failure !== null) return { exitCode: 255, stdout, stderr, trouble: failure };
  return exitCode === 0
    ? ok("copied by rsync")
    : { exitCode: exitCode ?? 255, stdout, stderr, trouble: null };
}

async function byTar(
  runner: HostRunner,
  entry: HostEntry,
  path: string,
  archive: Archive,
): Promise<HostResult> {
  const { isFolder } = archive;
  const { path: packed, trouble } = await archive.packed(runner.signal);
  if (trouble !== null) return { exitCode: 1, stdout: "", stderr: "", trouble };
  const name = basename(path);
  const into = isFolder ? path : `${dirname(path)}/.${name}.copy.dir`;
  const lines = [
    `echo ${quote(ARRIVED)}`,
    `mkdir -p ${quote(into)} || exit 1`,
    `tar -C ${quote(into)} -xzpf - || exit 1`,
    ...(isFolder
      ? []
      : [`mv -f ${quote(`${into}/${name}`)} ${quote(path)} || exit 1`, `rmdir ${quote(into)}`]),
  ];
  const file = await open(packed);
  const result = await runner
    .script(entry, shellScript(lines), { timeoutMs: COPY_WITHIN_MS, input: file.fd })
    .finally(() => file.close());
  return result.trouble === null && result.exitCode === 0 ? ok("copied by tar over ssh") : result;
}

/** Copies the content of a folder here into another folder on a host, by tar over ssh. */
export function sendFolder(
  runner: HostRunner,
  entry: HostEntry,
  from: string,
  to: string,
): Promise<HostResult> {
  const archive = new Archive(from, []);
  return byTar(runner, entry, to, archive).finally(() => archive.remove());
}

async function copyTo(
  runner: HostRunner,
  entry: HostEntry,
  path: string,
  own: readonly string[],
  archive: Archive,
): Promise<HostResult> {
  const { isFolder } = archive;
  const parent = isFolder ? path : dirname(path);
  const prepare = [
    `echo ${quote(ARRIVED)}`,
    `mkdir -p ${quote(parent)} || exit 1`,
    `if command -v rsync >/dev/null 2>&1; then echo ${quote(HAS_RSYNC)}; fi`,
  ];
  const ready = await runner.script(entry, shellScript(prepare));
  if (ready.trouble !== null || ready.exitCode !== 0) return ready;
  const canSync = ready.stdout.includes(HAS_RSYNC) && hasProgram("rsync");
  return canSync
    ? byRsync(runner, entry, path, isFolder, own)
    : byTar(runner, entry, path, archive);
}

/** @returns one result for each host except this one */
export async function copyToHosts(options: CopyOptions): Promise<readonly HostOutcome[]> {
  const { runner, hosts, path, own = [], say } = options;
  const isLocal = await mapLimited(hosts, COPIES_AT_ONCE, (entry) => runner.isLocal(entry));
  const others = hosts.filter((_, at) => isLocal[at] !== true);
  const leftOut = await hostsLeftOut(runner, others, path);
  const archive = new Archive(path, own);
  const copy = async (entry: HostEntry): Promise<HostOutcome> => {
    const result = await copyTo(runner, entry, path, own, archive);
    const isOk = result.exitCode === 0 && result.trouble === null;
    const why = result.trouble ?? lastLine(result);
    const line = isOk ? `${result.stdout}: ${path}` : `[ FAILED ] not copied: ${why}`;
    return { entry, result, isOk, line };
  };
  return mapLimited(others, COPIES_AT_ONCE, async (entry) => {
    const outcome = leftOut.find((one) => one.entry === entry) ?? (await copy(entry));
    await say(`${entry.host}: ${outcome.line}`);
    return outcome;
  }).finally(() => archive.remove());
}

function lastLine({ stderr, exitCode }: HostResult): string {
  return stderr.trim().split("\n").at(-1) || `exit code ${exitCode}`;
}
