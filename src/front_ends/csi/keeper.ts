/**
 * Holds a copy of each volume's /dev/fuse in a pod of its own, so that mounts outlive the driver's
 * container. Whichever of the two restarts copies the descriptors from the other.
 * @module
 */
import { type ChildProcess, spawn } from "node:child_process";
import type { StateFolder } from "../fuse/recovery/state_folder.ts";
import { withDescriptorOf } from "./descriptor.ts";
import { StagedVolume } from "./staged_volume.ts";

/**
 * Programs hang while nothing serves their mount, so it is then given up. The masters remember a
 * change for longer, and so recognize it when it is resent.
 */
const UNSERVED_MS_MAX = 120_000;

export type KeeperEvent = {
  readonly kind: "holding" | "mountGivenUp" | "cannotHold";
  readonly state: string;
};
type Hold = {
  readonly state: StateFolder;
  readonly child: ChildProcess;
  isNoted: boolean;
  servedMs: number;
};

export class Keeper {
  readonly #root: string;
  readonly #onEvent: (event: KeeperEvent) => void;
  readonly #holds = new Map<string, Hold>();

  constructor(root: string, onEvent: (event: KeeperEvent) => void) {
    this.#root = root;
    this.#onEvent = onEvent;
  }

  /** To be called regularly. */
  reconcile(nowMs: number): void {
    for (const hold of this.#holds.values()) if (!this.#isNeeded(hold, nowMs)) hold.child.kill();
    for (const { state } of StagedVolume.all(this.#root))
      if (!this.#holds.has(state.path)) this.#hold(state, nowMs);
  }

  #isNeeded(hold: Hold, nowMs: number): boolean {
    const { state, child } = hold;
    if (hold.isNoted && state.running("keeper")?.pid !== child.pid) return false; // it has ended
    if (state.isReady) hold.servedMs = nowMs;
    if (nowMs - hold.servedMs < UNSERVED_MS_MAX) return true;
    this.#onEvent({ kind: "mountGivenUp", state: state.path });
    return false;
  }

  /** The holder prints a line once it has the descriptor, and ends with this process. */
  #hold(state: StateFolder, servedMs: number): void {
    const standby = state.running("standby");
    if (standby === null) return;
    const [program, ...words] = withDescriptorOf(standby);
    const child = spawn(program, [...words, "sh", "-c", "echo; read -r line"], {
      stdio: ["pipe", "pipe", "inherit"],
    });
    const hold = { state, child, isNoted: false, servedMs };
    const report = (kind: KeeperEvent["kind"]) => this.#onEvent({ kind, state: state.path });
    this.#holds.set(state.path, hold);
    child.on("error", () => report("cannotHold")).on("close", () => this.#holds.delete(state.path));
    child.stdout.once("data", () => {
      hold.isNoted = true;
      try {
        state.note("keeper", child.pid);
        report("holding");
      } catch {
        report("cannotHold");
      }
    });
  }
}
