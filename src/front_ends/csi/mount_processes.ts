/**
 * Runs a mount's process for each staged volume, and takes over those of the previous driver.
 * @module
 */
import type { ChildProcess } from "node:child_process";
import { readlinkSync } from "node:fs";
import { RockpoolError } from "../../base/common/errors.ts";
import { isRunning, type ProcessIdentity, signalProcess } from "../../base/world/process_table.ts";
import { poll } from "../../base/world/waiting.ts";
import { DESCRIPTOR_VARIABLE } from "../fuse/kernel/fusermount.ts";
import { detach, mountAt } from "../fuse/kernel/mount_point.ts";
import { HANDOVER_SIGNAL, STATE_VARIABLE } from "../fuse/recovery/state_folder.ts";
import { withDescriptorOf } from "./descriptor.ts";
import { StagedVolume, type VolumeMount } from "./staged_volume.ts";

/** The kubelet gives a call up after two minutes. */
const WAIT_MS_MAX = 110_000;
const POLL_MS = 20;

export type MountProcessEvent =
  | { readonly kind: "takingOver" | "mountDead"; readonly folder: string }
  | { readonly kind: "cannotStart"; readonly error: unknown };

export type MountProcessParts = {
  readonly root: string;
  readonly spawn: (
    mount: VolumeMount,
    env: NodeJS.ProcessEnv,
    launcher: readonly string[],
  ) => ChildProcess;
  readonly onEvent: (event: MountProcessEvent) => void;
};

async function until(what: string, isDone: () => boolean): Promise<void> {
  if (await poll(isDone, { everyMs: POLL_MS, timeoutMs: WAIT_MS_MAX })) return;
  const message = `The mount has not ${what} yet: see the driver's log`;
  throw new RockpoolError("DEADLINE_EXCEEDED", message);
}

function isInThisContainer({ pid }: ProcessIdentity): boolean {
  try {
    return readlinkSync(`/proc/${pid}/ns/mnt`) === readlinkSync("/proc/self/ns/mnt");
  } catch {
    return false; // it has ended
  }
}

export class MountProcesses {
  readonly #parts: MountProcessParts;

  constructor(parts: MountProcessParts) {
    this.#parts = parts;
  }

  volume(volumeId: string): StagedVolume {
    return StagedVolume.of(this.#parts.root, volumeId);
  }

  /** Resumes the mounts that have no process. To be called regularly, by one driver of a node. */
  reconcile(): void {
    for (const volume of StagedVolume.all(this.#parts.root))
      try {
        this.#resume(volume);
      } catch (error) {
        this.#parts.onEvent({ kind: "cannotStart", error });
      }
  }

  #resume(volume: StagedVolume): void {
    const { state } = volume;
    if (state.isServed || state.device === null) return;
    const keeper = state.running("keeper");
    this.#parts.onEvent({
      kind: keeper === null ? "mountDead" : "takingOver",
      folder: volume.read().folder,
    });
    if (keeper === null) state.remove();
    else this.#spawn(volume, { [DESCRIPTOR_VARIABLE]: "3" }, withDescriptorOf(keeper));
  }

  #spawn(
    volume: StagedVolume,
    env: NodeJS.ProcessEnv = {},
    launcher: readonly string[] = [],
  ): void {
    const { state } = volume;
    const mount = volume.read();
    state.create();
    const child = this.#parts.spawn(mount, { ...env, [STATE_VARIABLE]: state.path }, launcher);
    child.on("error", (error) => this.#parts.onEvent({ kind: "cannotStart", error }));
    state.note("server", child.pid);
  }

  /** Also replaces a mount that is dead, so that new pods get a working one. */
  async ensureMounted(volume: StagedVolume): Promise<void> {
    const { state } = volume;
    this.#resume(volume);
    if (!state.isServed) this.#spawn(volume);
    await until("started", () => state.device !== null || !state.isServed);
    if (state.device === null)
      throw new RockpoolError(
        "UNAVAILABLE",
        "The mount has failed: see the log of the driver on this node",
      );
  }

  /** Waits until all that was written has reached the cluster. */
  async unmount(volume: StagedVolume, folder: string): Promise<void> {
    const { state } = volume;
    this.#resume(volume);
    await until("started", () => state.isReady || !state.isServed);
    // A process ends with its mount, unless another mount namespace has a copy of that.
    const server = state.running("server");
    if (server !== null) signalProcess(server, "SIGTERM");
    // It removes its pid file itself, and `rmSync` stops at a file that has just gone.
    await until("ended", () => !state.isServed && (server === null || !isRunning(server)));
    if (mountAt(folder) !== null) await detach(folder);
    volume.remove();
  }

  /** This container is about to end. Mounts that no keeper holds are stopped in good order. */
  async handOver(): Promise<void> {
    const leave = async ({ state }: StagedVolume) => {
      await until("started", () => state.isReady || !state.isServed);
      const server = state.running("server");
      if (server === null || !isInThisContainer(server)) return;
      state.setSuccessor(null);
      signalProcess(server, state.running("keeper") === null ? "SIGTERM" : HANDOVER_SIGNAL);
      await until("ended", () => !isRunning(server));
    };
    await Promise.allSettled(StagedVolume.all(this.#parts.root).map(leave));
  }
}
