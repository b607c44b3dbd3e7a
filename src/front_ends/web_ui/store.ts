/**
 * The state of the process behind the page, which is requested regularly. When the process no
 * longer answers, the new leader is searched.
 * @module
 */
import { useEffect, useState } from "preact/hooks";
import type { MetricsJson } from "../../base/telemetry/metrics_json.ts";
import type { Leader, StatusDocument } from "../web/api_types.ts";
import { ask, findLeader, masterWebs } from "./api.ts";

/** Ten minutes at the default interval. */
const HISTORY_MAX = 300;
const FIRST_REFRESH_MS = 1_000;
/**
 * How long the page waits before it moves from a master that is gone to the new leader, so that the
 * user can read why.
 */
const MOVE_AFTER_MS = 1_000;

export type Sample = {
  readonly atMs: number;
  readonly values: Readonly<Record<string, number>>;
};

export type Live = {
  /** The last received status; null before the first one. */
  readonly status: StatusDocument | null;
  readonly metrics: MetricsJson | null;
  readonly history: readonly Sample[];
  /** Null while the process answers. */
  readonly silentSinceMs: number | null;
  /** The leader according to other masters, while this process does not answer. */
  readonly nextLeader: Leader | null;
};

const EMPTY: Live = {
  status: null,
  metrics: null,
  history: [],
  silentSinceMs: null,
  nextLeader: null,
};

function sampleOf(metrics: MetricsJson): Sample {
  const values: Record<string, number> = {};
  for (const [name, { value }] of Object.entries(metrics.gauges))
    if (typeof value === "number") values[name] = value;
  for (const [name, { count }] of Object.entries(metrics.counters)) values[name] = count;
  for (const [name, timer] of Object.entries(metrics.timers)) {
    values[`${name}.count`] = Number(timer["count"]);
    values[`${name}.p50`] = Number(timer["p50"]);
    values[`${name}.p99`] = Number(timer["p99"]);
  }
  return { atMs: Date.now(), values };
}

class Store {
  #live = EMPTY;
  #stays = false;
  readonly #listeners = new Set<(live: Live) => void>();

  get live(): Live {
    return this.#live;
  }

  start(): void {
    void this.#loop();
    document.addEventListener("visibilitychange", () => {
      if (!document.hidden) void this.refresh();
    });
  }

  subscribe(listener: (live: Live) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Keeps the page from moving to a new leader by itself. */
  stayHere(stays: boolean): void {
    this.#stays = stays;
  }

  async refresh(): Promise<void> {
    if (await this.#load()) return;
    // One failure proves nothing: a request also times out while the browser has frozen the page.
    if (this.#live.silentSinceMs !== null || !(await this.#load())) await this.#onSilence();
  }

  /** @returns false if the process does not answer */
  async #load(): Promise<boolean> {
    try {
      const [status, metrics] = await Promise.all([
        ask<StatusDocument>("/api/v1/rockpool/status"),
        ask<MetricsJson>("/metrics/json/"),
      ]);
      const history = [...this.#live.history, sampleOf(metrics)].slice(-HISTORY_MAX);
      this.#set({ status, metrics, history, silentSinceMs: null, nextLeader: null });
      return true;
    } catch {
      return false;
    }
  }

  async #loop(): Promise<void> {
    for (;;) {
      if (!document.hidden || this.#live.status === null) await this.refresh();
      const { status, silentSinceMs } = this.#live;
      const paceMs =
        silentSinceMs === null ? (status?.settings.refreshMs ?? FIRST_REFRESH_MS) : 500;
      await new Promise((resolve) => setTimeout(resolve, paceMs));
    }
  }

  async #onSilence(): Promise<void> {
    const { status, silentSinceMs } = this.#live;
    const sinceMs = silentSinceMs ?? Date.now();
    this.#set({ ...this.#live, silentSinceMs: sinceMs });
    if (status === null) return;
    const others = masterWebs(status).filter((web) => web !== location.host);
    const nextLeader = await findLeader(others);
    this.#set({ ...this.#live, nextLeader });
    const isDue = !this.#stays && Date.now() - sinceMs >= MOVE_AFTER_MS;
    if (nextLeader !== null && isDue && status.kind === "master") moveTo(nextLeader.web);
  }

  #set(live: Live): void {
    this.#live = live;
    for (const listener of this.#listeners) listener(live);
  }
}

/** The URL of the current page on another process. */
export function addressAt(web: string): string {
  const theme = document.documentElement.dataset["theme"] ?? "auto";
  return `${location.protocol}//${web}/${theme === "auto" ? "" : `?theme=${theme}`}${location.hash}`;
}

function moveTo(web: string): void {
  location.assign(addressAt(web));
}

export const store = new Store();

export function useLive(): Live {
  const [live, setLive] = useState(store.live);
  useEffect(() => store.subscribe(setLive), []);
  return live;
}
