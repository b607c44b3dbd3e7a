/**
 * The rolling upgrade from a release without cluster keys, during which a cluster admits everybody.
 *
 * A master is in it if its metadata has a lower feature level than `provedCallers` at its start.
 * The leader adopts that level once all masters and workers have the key. Workers follow the
 * masters. A process that has seen the end never admits strangers again, whatever it replays.
 * @module
 */

import type { Configuration } from "../base/conf/configuration.ts";
import { areLoginsRequired } from "../base/conf/security_keys.ts";
import type { Telemetry } from "../base/telemetry/telemetry.ts";
import type { World } from "../base/world/ports.ts";
import type { UpgradeState } from "../network/rpc/login_exchange.ts";

type Context = {
  readonly configuration: Configuration;
  readonly telemetry: Telemetry;
  readonly world: World;
};

/** A worker asks the leader every second, and finds a new one within a few. */
const SILENT_MS = 10_000;
const WARN_EVERY_MS = 60_000;

export class Upgrade implements UpgradeState {
  /** Not 0 during the upgrade. The journal's thread reads it, too. */
  readonly shared = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  readonly #context: Context;
  readonly #listeners: (() => void)[] = [];
  #isOver: boolean;
  #unprovedMs = Number.NEGATIVE_INFINITY;
  #warnedMs = Number.NEGATIVE_INFINITY;

  constructor(context: Context) {
    this.#context = context;
    // Such a cluster was closed before.
    this.#isOver = areLoginsRequired(context.configuration);
  }

  isUpgrading(): boolean {
    return Atomics.load(this.shared, 0) !== 0;
  }

  /** Undefined while this process has heard nothing. It is closed then, but tells nobody. */
  known(): boolean | undefined {
    return this.#isOver ? false : this.isUpgrading() || undefined;
  }

  hear(isUpgrading: boolean): void {
    if (this.#isOver) return;
    this.#isOver = !isUpgrading;
    if (isUpgrading === this.isUpgrading()) return;
    Atomics.store(this.shared, 0, Number(isUpgrading));
    const { logger } = this.#context.telemetry;
    if (isUpgrading) logger.log("warn", "main", "openDuringUpgrade");
    else logger.log("info", "main", "closedAfterUpgrade");
    if (!isUpgrading) for (const listener of this.#listeners) listener();
  }

  onEnd(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** A new leader does not know yet which workers there are. */
  expectMembers(): void {
    this.#unprovedMs = this.#context.world.clock.monotonicMs();
  }

  noteUnprovedMember(peer: string): void {
    this.expectMembers();
    if (this.#unprovedMs - this.#warnedMs < WARN_EVERY_MS) return;
    this.#warnedMs = this.#unprovedMs;
    this.#context.telemetry.logger.log("warn", "main", "openDuringUpgrade", {
      waitsFor: peer,
      remedy: "Restart the master or worker there with this release, and the cluster key",
    });
  }

  hasUnprovedMembers(): boolean {
    const silentMs = this.#context.world.clock.monotonicMs() - this.#unprovedMs;
    return this.isUpgrading() && silentMs < SILENT_MS;
  }
}
