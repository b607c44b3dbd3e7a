/**
 * The mounts and gateways that are limited by their threads at present, by their own reports.
 * @module
 */
import { BoundedMap } from "../../base/common/bounded_map.ts";
import type { SaturatedClient } from "../../base/telemetry/activity_report.ts";
import { userOfClient } from "../../base/telemetry/client_names.ts";
import type { Clock } from "../../base/world/ports.ts";

const CLIENTS_MAX = 1024;
/** A client repeats its report every five seconds, while it holds. */
const TTL_MS = 12_000;
const THREAD_NAMES = /^\w{1,16}( \w{1,16}){0,256}$/;

export class SaturatedClients {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #reports = new BoundedMap<string, { names: string; atMs: number }>(CLIENTS_MAX);

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  /** @param names of threads, separated by spaces */
  note(client: string, names: string): void {
    if (THREAD_NAMES.test(names))
      this.#reports.set(client, { names, atMs: this.#clock.monotonicMs() });
  }

  /** @param user null for the clients of all users */
  of(user: string | null): readonly SaturatedClient[] {
    const sinceMs = this.#clock.monotonicMs() - TTL_MS;
    return [...this.#reports.entries()]
      .filter(
        ([client, { atMs }]) => atMs > sinceMs && (user === null || user === userOfClient(client)),
      )
      .map(([client, { names }]) => ({ client, threads: names.split(" ") }));
  }
}
