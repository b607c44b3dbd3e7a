/**
 * Drains a worker before a planned stop, so that no closed file depends on its storage.
 *
 * 1. The worker takes no new writes, and the masters stop offering it. Running writes get a moment.
 * 2. It acknowledges no further block.
 * 3. The leader persists the files that need this worker ahead of all others, and reports the rest.
 *
 * Reads go on throughout. Whatever is left at the deadline, or when the drain is cut short, is
 * named in a `drainIncomplete` event. Commands that stop workers show these events to their user.
 * @module
 */
import { isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import type { World } from "../../base/world/ports.ts";
import { orTimeout, sleep } from "../../base/world/waiting.ts";
import {
  type DrainResponse,
  type FileGroup,
  WorkerFarewell,
} from "../../network/proto/gen/rockpool_internal.ts";
import type { LeaderCalls, MasterEvent, WorkerCounters } from "../api/worker_api.ts";
import type { DataAccess } from "./data_access.ts";
import type { StreamedObjects } from "./streamed_objects.ts";

/** How long running writes may go on, and then how long their files may take to be closed. */
const WRITERS_MS = 3000;
/** Longer than an election, or a restart of the only master. */
const LEADER_MS = 20_000;
/** The leader looks at each block of the worker. */
const LEADER_MS_PER_BLOCK = 0.02;
const POLL_MS = 100;
const PROGRESS_MS = 2000;
const REMEDY =
  "They stay in the worker's cache, unless that is a RAM disk or volume that is removed. " +
  "Start the worker again, and run `rockpool fs persist /`";

export type DrainDeps = {
  readonly calls: Pick<LeaderCalls, "unary">;
  readonly world: Pick<World, "clock" | "timers">;
  readonly counters: Pick<WorkerCounters, "writesActive">;
  readonly streamed: Pick<StreamedObjects, "holdsSince">;
  readonly workerId: () => bigint | null;
  readonly blockCount: () => number;
  /** False when every block is known to be in an under store. */
  readonly mayHoldOnlyReplicas: () => boolean;
  /** Resolves when all reachable masters have had a heartbeat. */
  readonly confirm: () => Promise<void>;
  readonly onEvent: (event: MasterEvent) => void;
};

const stopping = () =>
  new RockpoolError("UNAVAILABLE", "This worker is stopping", "Write to another worker");

export class Drain {
  readonly #deps: DrainDeps;
  #state: "serving" | "closed" | "sealed" = "serving";
  /** The leader's last report. */
  #left: DrainResponse | null = null;

  constructor(deps: DrainDeps) {
    this.#deps = deps;
  }

  get hasBegun(): boolean {
    return this.#state !== "serving";
  }

  /** The same checks, which also refuse new writes during a drain. */
  guard(access: DataAccess): DataAccess {
    return {
      read: (...args) => access.read(...args),
      administer: (who) => access.administer(who),
      write: (...args) => (this.hasBegun ? Promise.reject(stopping()) : access.write(...args)),
      writeToStore: (...args) =>
        this.hasBegun ? Promise.reject(stopping()) : access.writeToStore(...args),
    };
  }

  /** @throws RockpoolError UNAVAILABLE when the leader's reports might miss a new block */
  checkCommit(): void {
    if (this.#state === "sealed") throw stopping();
  }

  /** @param signal fires at the deadline, or when the user does not want to wait */
  async run(signal: AbortSignal): Promise<void> {
    const { world, counters, streamed, confirm, mayHoldOnlyReplicas, onEvent } = this.#deps;
    const { clock, timers } = world;
    this.#state = "closed";
    const closedMs = clock.monotonicMs();
    const isWritten = () => counters.writesActive > 0 || streamed.holdsSince(closedMs - WRITERS_MS);
    while (isWritten() && clock.monotonicMs() < closedMs + WRITERS_MS && !signal.aborted)
      await sleep(POLL_MS, { timers });
    this.#state = "sealed";
    if (!mayHoldOnlyReplicas()) return;
    // Workers that stop together must not count on each other's replicas.
    if (!signal.aborted) await orTimeout(confirm(), WRITERS_MS, { timers });
    await this.#persist(signal).catch((error: unknown) => {
      if (!isRockpoolError(error)) throw error;
    });
    const left = describe(this.#left);
    if (left !== "") onEvent({ kind: "drainIncomplete", text: `${left}. ${REMEDY}` });
  }

  async #persist(signal: AbortSignal): Promise<void> {
    const { world, calls, onEvent } = this.#deps;
    const { clock, timers } = world;
    const workerId = this.#deps.workerId();
    const closedByMs = clock.monotonicMs() + WRITERS_MS;
    const limitMs = Math.ceil(LEADER_MS + LEADER_MS_PER_BLOCK * this.#deps.blockCount());
    let reportedMs = -Infinity;
    while (workerId !== null && !signal.aborted) {
      // The first call returns at once, so that even a short drain can name what is left.
      const request = { workerId, persists: this.#left !== null };
      const call = calls.unary(WorkerFarewell.methods.Drain, request, { signal });
      const left = await orTimeout(call, limitMs, { timers });
      if (left === null) return;
      this.#left = left;
      const nowMs = clock.monotonicMs();
      const count = left.waiting.count - left.rejectedCount;
      if (count <= 0 && (left.unfinished.count === 0 || nowMs >= closedByMs)) return;
      if (count > 0 && nowMs - reportedMs >= PROGRESS_MS) {
        onEvent({ kind: "draining", text: `Persisting ${filesText(count)} before the stop` });
        reportedMs = nowMs;
      }
      await sleep(POLL_MS, { timers });
    }
  }
}

const filesText = (count: number) => `${count} ${count === 1 ? "file" : "files"}`;

/** "" when nothing is left. */
function describe(left: DrainResponse | null): string {
  if (left === null) return "No leader has confirmed that this worker's files are persisted";
  const text = ({ count, examples }: FileGroup, state: string) => {
    const paths = [...examples, ...(count > examples.length ? ["…"] : [])].join(", ");
    return count === 0 ? [] : [`${filesText(count)} ${state} (${paths})`];
  };
  const groups = [
    ...text(left.waiting, "not yet persisted"),
    ...text(left.unpersisted, "written only to the cache"),
    ...text(left.unfinished, "still open"),
  ];
  return groups.length === 0 ? "" : `Not in the under store: ${groups.join("; ")}`;
}
