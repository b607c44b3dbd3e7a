/**
 * The proxies and mounts of a local cluster. Each registers itself, however it was started, with a
 * pid file `run/<kind>-<pid>.pid`. A mount names its folder in a file beside that.
 * @module
 */

import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isDeadMount } from "../../base/world/dead_mount.ts";
import { PidFile } from "../../base/world/pid_file.ts";
import { isRunning, type ProcessIdentity } from "../../base/world/process_table.ts";
import { stopProcess } from "../processes/supervisor.ts";
import { isLocalCluster, madeIn } from "./cluster_files.ts";
import { isSameFolder } from "./place.ts";

export type GatewayKind = "proxy" | "mount";
export type Gateway = { readonly kind: string; readonly identity: ProcessIdentity };

/** A mount takes up to two minutes to write its open files to the cluster. */
const STOP_TIMEOUT_MS = 130_000;

const pidFileOf = (dir: string, name: string) =>
  new PidFile(join(dir, "run", name), (command) => / (proxy|fuse)( |$)/.test(command));

const folderNoteOf = ({ path }: PidFile) => path.replace(/pid$/, "folder");

/** Makes this process a part of the cluster. @throws Error when it may not write to its folder */
export function registerGateway(dir: string, kind: GatewayKind, folder = ""): void {
  const file = pidFileOf(dir, `${kind}-${process.pid}.pid`);
  file.note(process.pid);
  if (kind === "mount") writeFileSync(folderNoteOf(file), folder);
}

function registrations(dir: string) {
  const made = madeIn(dir) ?? dir;
  // The pid files in a copy of a cluster's folder are those of the original.
  const isCopy = isLocalCluster(made) && !isSameFolder(made, dir);
  if (isCopy || !existsSync(join(dir, "run"))) return [];
  return readdirSync(join(dir, "run")).flatMap((name) => {
    const [, kind] = /^(proxy|mount)-\d+\.pid$/.exec(name) ?? [];
    return kind === undefined ? [] : [{ kind, file: pidFileOf(dir, name) }];
  });
}

export function runningGateways(dir: string): readonly Gateway[] {
  return registrations(dir).flatMap(({ kind, file }) => {
    const identity = file.running();
    return identity === null ? [] : [{ kind, identity }];
  });
}

/** The folders on which a mount has lost its process, and has not come back. */
export async function deadMounts(dir: string): Promise<readonly string[]> {
  const notes = registrations(dir).flatMap(({ file }) =>
    file.running() === null ? [folderNoteOf(file)] : [],
  );
  const folders = [...new Set(notes.filter(existsSync).map((note) => readFileSync(note, "utf8")))];
  const areDead = await Promise.all(folders.map(isDeadMount));
  return folders.filter((_, at) => areDead[at]);
}

/** Must precede the stop of masters and workers, to which gateways flush their open files. */
export async function stopGateways(dir: string, say: (line: string) => void): Promise<void> {
  const stop = async ({ kind, identity }: Gateway) => {
    const result = await stopProcess(identity, { timeoutMs: STOP_TIMEOUT_MS });
    const name = `${kind} (pid ${identity.pid})`;
    if (isRunning(identity)) say(`${name} belongs to another user: sudo kill ${identity.pid}`);
    else say(`${name} ${result === "killed" ? "did not end and was killed" : "stopped"}`);
  };
  await Promise.all(runningGateways(dir).map(stop));
  for (const { file } of registrations(dir))
    if (file.running() === null) {
      file.forget(file.noted());
      rmSync(folderNoteOf(file), { force: true });
    }
}
