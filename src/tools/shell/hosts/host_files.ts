/**
 * Reads and replaces the keys and certificates of another host, over ssh.
 * @module
 */
import { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { quote } from "../../../base/common/quote.ts";
import { replaceFile } from "../../../base/world/replace_file.ts";
import { makeKeyFolder } from "../../../network/tls/cluster_key.ts";
import { sendFolder } from "../../launch/copy_files.ts";
import type { HostResult, HostRunner } from "../../launch/host_runner.ts";
import type { HostEntry } from "../../launch/hosts_file.ts";
import { ARRIVED, shellScript } from "../../launch/remote_shell.ts";

export const HOSTS_AT_ONCE = 8;
/** The folder in which files arrive on a host, before they replace those in use. */
const ARRIVALS = ".arriving";

export type HostFile = { readonly name: string; readonly text: string; readonly mode: number };

export function putFiles(folder: string, files: readonly HostFile[]): void {
  makeKeyFolder(folder);
  for (const { name, text, mode } of files) replaceFile(join(folder, name), text, mode);
}

export class UnreachableHost extends Error {
  override readonly name = "UnreachableHost";
}

function requireSuccess({ trouble, exitCode, stderr }: HostResult): void {
  if (trouble !== null) throw new UnreachableHost(trouble);
  if (exitCode !== 0) throw new Error(stderr.trim());
}

/** Replaces files of a host, each in one step. @throws Error when that fails */
export async function sendFiles(
  runner: HostRunner,
  entry: HostEntry,
  folder: string,
  files: readonly HostFile[],
): Promise<void> {
  if (await runner.isLocal(entry)) return putFiles(folder, files);
  const parcel = mkdtempSync(join(tmpdir(), "rockpool-keys-"));
  const arrivals = join(folder, ARRIVALS);
  try {
    putFiles(parcel, files);
    chmodSync(parcel, 0o700); // the folder on the other host gets the same mode
    requireSuccess(await sendFolder(runner, entry, parcel, arrivals));
  } finally {
    rmSync(parcel, { recursive: true, force: true });
  }
  const moves = files.map(
    ({ name }) => `mv -f ${quote(join(arrivals, name))} ${quote(join(folder, name))} || exit 1`,
  );
  const open = `chmod 755 ${quote(folder)} || exit 1`; // other users of the host need ca.pem
  const lines = [`echo ${quote(ARRIVED)}`, open, ...moves, `rm -rf ${quote(arrivals)}`];
  requireSuccess(await runner.script(entry, shellScript(lines)));
}

/** The content of a file on a host; empty when it is not there. @throws Error */
export async function fileOn(runner: HostRunner, entry: HostEntry, path: string): Promise<string> {
  if (await runner.isLocal(entry)) return existsSync(path) ? readFileSync(path, "utf8") : "";
  const show = `if [ -e ${quote(path)} ]; then cat ${quote(path)}; fi`;
  const result = await runner.script(entry, shellScript([`echo ${quote(ARRIVED)}`, show]));
  requireSuccess(result);
  return result.stdout;
}
