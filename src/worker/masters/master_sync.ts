/**
 * Keeps a link to every master, fetches the list of pinned files from the leader, and reports when
 * no master answers.
 *
 * Standby masters learn of the worker and its blocks as the leader does, so a new leader can serve
 * reads at once. When no master answers, the worker goes on serving and does not exit. Masters may
 * join while it runs. The link to a master that is no longer listed is kept while the master still
 * answers, because the list may be wrong.
 * @module
 */

import type { StoreTree } from "../../base/common/directory_costs.ts";
import { isRockpoolError } from "../../base/common/errors.ts";
import type { World } from "../../base/world/ports.ts";
import { Pauses } from "../../base/world/waiting.ts";
import type { MasterEvent, MasterState } from "../api/worker_api.ts";
import type { BlockStore } from "../store/block_store.ts";
import type { Leader } from "./leader.ts";
import type { MasterLink } from "./master_link.ts";
import { ShareSync } from "./share_sync.ts";

export type MasterAddress = { readonly host: string; readonly port: number };

/** Gets the places in stores whose requests are counted. */
export type OnTrees = ((trees: readonly StoreTree[]) => void) | undefined;

export type MasterStatus = {
  readonly address: string;
  readonly state: MasterState;
  readonly lastContactAgoMs: number;
};

/** No master counts as leader when the pin list could not be fetched for so many intervals. */
const LED_INTERVALS = 3;

export class MasterSync {
  /** Links by "host port" of the master. */
  readonly #links = new Map<string, MasterLink>();
  readonly #linkTo: (address: MasterAddress) => MasterLink;
  #wanted = new Set<string>();
  readonly #leader: Leader;
  readonly #store: BlockStore;
  readonly #shares: ShareSync;
  readonly #world: World;
  readonly #options: { readonly pinIntervalMs: number; readonly silenceMs: number };
  readonly #onEvent: (event: MasterEvent) => void;
  readonly #onTrees: OnTrees;
  readonly #pauses: Pauses;
  #isStarted = false;
  #isStopped = false;
  #isSilent = false;
  readonly #startedMs: number;
  #ledAtMs = -Infinity;
  #loop: Promise<void> | null = null;

  constructor(deps: {
    readonly masters: readonly MasterAddress[];
    readonly linkTo: (address: MasterAddress) => MasterLink;
    readonly leader: Leader;
    readonly store: BlockStore;
    readonly world: World;
    readonly options: { readonly pinIntervalMs: number; readonly silenceMs: number };
    readonly onEvent: (event: MasterEvent) => void;
    readonly onTrees: OnTrees;
  }) {
    this.#onTrees = deps.onTrees;
    this.#linkTo = deps.linkTo;
    this.#startedMs = deps.world.clock.monotonicMs();
    this.#leader = deps.leader;
    this.#store = deps.store;
    this.#world = deps.world;
    this.#shares = new ShareSync({
      cache: deps.store.sharing,
      ask: (uses, fileIds) => deps.leader.shares(uses, fileIds),
      world: deps.world,
    });
    this.#options = deps.options;
    this.#onEvent = deps.onEvent;
    this.#pauses = new Pauses(deps.world.timers);
    this.setMasters(deps.masters);
  }

  start(): void {
    this.#isStarted = true;
    for (const link of this.#links.values()) link.start();
    this.#loop ??= this.#run();
  }

  /**
   * Sets the current list of masters. An empty list means that they are unknown: the former ones
   * stay.
   */
  setMasters(masters: readonly MasterAddress[]): void {
    if (this.#isStopped || masters.length === 0) return;
    this.#wanted = new Set(masters.map(placeOf));
    for (const address of masters) {
      const place = placeOf(address);
      if (this.#links.has(place)) continue;
      const link = this.#linkTo(address);
      this.#links.set(place, link);
      if (this.#isStarted) link.start();
    }
  }

  #dropThoseGone(): void {
    for (const [place, link] of this.#links) {
      if (this.#wanted.has(place) || link.state !== "connecting") continue;
      this.#links.delete(place);
      void link.stop();
    }
  }

  /**
   * Tells all masters that this worker leaves. Does not wait long for a master that does not
   * answer.
   */
  async leave(): Promise<void> {
    await Promise.all([...this.#links.values()].map((link) => link.leave()));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#pauses.end();
    await Promise.all([...this.#links.values()].map((link) => link.stop()));
    await this.#loop;
    await this.#shares.stop();
  }

  /** Resolves when every master that can be reached knows the worker. */
  async confirm(): Promise<void> {
    await Promise.all([...this.#links.values()].map((link) => link.confirm()));
  }

  status(): readonly MasterStatus[] {
    const nowMs = this.#world.clock.monotonicMs();
    return [...this.#links.values()].map((link) => ({
      address: link.address,
      state: link.state,
      lastContactAgoMs: nowMs - link.lastContactMs,
    }));
  }

  /** This worker's id; null until a master has given it. */
  get workerId(): bigint | null {
    return [...this.#links.values()].find(({ workerId }) => workerId !== null)?.workerId ?? null;
  }

  /** Whether a leading master answered lately. */
  get isLed(): boolean {
    const agoMs = this.#world.clock.monotonicMs() - this.#ledAtMs;
    return agoMs < LED_INTERVALS * this.#options.pinIntervalMs;
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      this.#watch();
      this.#requireUsableMaster();
      this.#dropThoseGone();
      try {
        const askedMs = this.#world.clock.monotonicMs();
        const list = await this.#leader.pinnedFiles();
        this.#store.setPinned(list, askedMs);
        this.#shares.setWanted(list.hasShares);
        this.#onTrees?.(list.trees);
        this.#ledAtMs = this.#world.clock.monotonicMs();
      } catch (error) {
        // The former list stays in force: keeping too many blocks pinned loses no data.
        if (!isRockpoolError(error)) throw error;
      }
      await this.#pauses.wait(this.#options.pinIntervalMs);
    }
  }

  /** While any master may still serve this worker, the others may be waiting for their upgrade. */
  #requireUsableMaster(): void {
    const reasons = [...this.#links.values()].map(({ versionMismatch }) => versionMismatch);
    const [reason] = reasons;
    if (reason && !reasons.includes(null)) this.#onEvent({ kind: "noUsableMaster", reason });
  }

  #watch(): void {
    const nowMs = this.#world.clock.monotonicMs();
    const contacts = [...this.#links.values()].map(({ lastContactMs }) => lastContactMs);
    const silentMs = nowMs - Math.max(this.#startedMs, ...contacts);
    if (silentMs < this.#options.silenceMs) this.#isSilent = false;
    else if (!this.#isSilent) {
      this.#isSilent = true;
      this.#onEvent({ kind: "allMastersLost", silentMs });
    }
  }
}

function placeOf({ host, port }: MasterAddress): string {
  return `${host} ${port}`;
}
