/**
 * Measures the traffic of this host's link, whichever process causes it. Only Linux tells it.
 * @module
 */
import { lookup } from "node:dns/promises";
import { readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import type { Clock } from "../../base/world/ports.ts";

const WINDOW_MS_MIN = 500;

type Counts = { readonly received: number; readonly sent: number };

/** @param device null: all but the loopback device */
export function parseCounts(table: string, device: string | null): Counts {
  let [received, sent] = [0, 0];
  for (const line of table.split("\n").slice(2, -1)) {
    const [name, ...columns] = line.trim().split(/[\s:]+/);
    if (device === null ? name === "lo" : name !== device) continue;
    received += Number(columns[0]);
    sent += Number(columns[8]);
  }
  return { received, sent };
}

export class LinkMeter {
  readonly #clock: Clock;
  #device: string | null = null;
  #last = { atMs: -Infinity, received: 0, sent: 0, bytesPerSecond: 0 };

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** From now on counts only the device with the host's address, if it is found. Never rejects. */
  async findDevice(host: string): Promise<void> {
    try {
      const own = (await lookup(host, { all: true })).map(({ address }) => address);
      for (const [name, all] of Object.entries(networkInterfaces()))
        if (all?.some(({ address, internal }) => !internal && own.includes(address)))
          this.#device = name.split(":")[0] ?? null;
    } catch {
      // All devices count.
    }
  }

  /** That of the busier direction, since the call before. */
  bytesPerSecond(): number {
    const [atMs, last] = [this.#clock.monotonicMs(), this.#last];
    if (atMs - last.atMs < WINDOW_MS_MIN) return last.bytesPerSecond;
    const { received, sent } = parseCounts(readTable(), this.#device);
    const bytes = Math.max(0, received - last.received, sent - last.sent);
    this.#last = { atMs, received, sent, bytesPerSecond: (1000 * bytes) / (atMs - last.atMs) };
    return this.#last.bytesPerSecond;
  }
}

function readTable(): string {
  try {
    return readFileSync("/proc/net/dev", "latin1");
  } catch {
    return "";
  }
}
