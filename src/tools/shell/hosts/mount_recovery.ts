/**
 * What the commands do for a mount that outlives its process (fuse/recovery/).
 * @module
 */
import { createHash, randomBytes } from "node:crypto";
import { existsSync, readdirSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { RockpoolError } from "../../../base/common/errors.ts";
import { type ProcessIdentity, signalProcess } from "../../../base/world/process_table.ts";
import { sleep } from "../../../base/world/waiting.ts";
import { HANDOVER_SIGNAL, StateFolder } from "../../../front_ends/fuse/recovery/state_folder.ts";
import { waitFor } from "../../processes/supervisor.ts";

const POLL_MS = 100;
/** Commits that are under way may wait for a leader. */
const HANDOVER_MS = 150_000;

/** Also deletes what dead mounts of the folder have left. Several hosts may share a spool. */
export function newStateFolder(spool: string, folder: string): StateFolder {
  const digest = createHash("sha256").update(`${hostname()}:${folder}`).digest("hex");
  const prefix = `mount-${digest.slice(0, 16)}-`;
  for (const name of existsSync(spool) ? readdirSync(spool) : []) {
    const earlier = new StateFolder(join(spool, name));
    if (name.startsWith(prefix) && !earlier.isServed) earlier.remove();
  }
  return new StateFolder(join(spool, prefix + randomBytes(4).toString("hex")));
}

/** Waits for the last process of a mount, and passes SIGTERM on. */
export async function followSuccessors(state: StateFolder): Promise<void> {
  let isStopDue = false;
  const stop = () => {
    isStopDue = true;
  };
  process.on("SIGTERM", stop);
  for (; state.isServed; await sleep(POLL_MS)) {
    const server: ProcessIdentity | null = isStopDue ? state.running("server") : null;
    if (server !== null) isStopDue = !signalProcess(server, "SIGTERM");
  }
  process.off("SIGTERM", stop);
}

/** Replaces a mount's process by one that runs `mainScript`. @returns the id of that */
export async function handOver(
  server: ProcessIdentity,
  mainScript: string,
  logFile: string,
): Promise<number> {
  const state = StateFolder.ofProcess(server.pid);
  if (state === null)
    throw new RockpoolError(
      "FAILED_PRECONDITION",
      "This mount would end with its process",
      "Unmount it, and mount it with -o recover",
    );
  state.readState(); // this version must be able to resume
  state.setSuccessor(mainScript);
  signalProcess(server, HANDOVER_SIGNAL);
  const serving = () => (state.running("server") ?? server).pid;
  const isReplaced = () => serving() !== server.pid && state.isReady;
  await waitFor(() => isReplaced() || !state.isServed, HANDOVER_MS);
  if (isReplaced()) return serving();
  throw new RockpoolError("UNAVAILABLE", "No new process serves the mount", `See ${logFile}`);
}
