/**
 * Checks how long a calm cluster with a shared journal is without a leader after one event of
 * ordinary operation. Each seed draws one drill.
 * @module
 */
import { Violation } from "./checkers.ts";
import type { SimNode } from "./node.ts";
import type { SharedNemesisParts } from "./shared_nemesis.ts";
import { type Stage, standingOf } from "./stage.ts";

/** The limit for a planned stop while any standby is current. */
const PLANNED_STOP_MS = 2000;
/** A takeover with no other candidate in its way. */
const TAKEOVER_MS = 400;
/** Long enough for a master to publish that it is not current. */
const STALE_MS = 6000;
const SLOW_CALL_MS = 7000;
/** Limit when every call of every master takes {@link SLOW_CALL_MS}. */
const SLOW_TAKEOVER_MS = 60 * SLOW_CALL_MS;

export type DrillParts = SharedNemesisParts & {
  readonly stage: Stage;
  readonly restart: (node: SimNode) => void;
};

export class SharedDrills {
  readonly #parts: DrillParts;

  constructor(parts: DrillParts) {
    this.#parts = parts;
  }

  /** @returns the name of the drill */
  async run(): Promise<string> {
    const { random, nodes, store } = this.#parts;
    const drills = {
      electionOutage: () => this.#electionOutage(),
      slowForAll: () => this.#slowForAll(),
      ...(nodes.length > 2 && {
        unfitHeir: () => this.#unfitHeir(),
        deadHeir: () => this.#deadHeir(),
      }),
    };
    const [name, drill] = random.pick(Object.entries(drills));
    await this.#pass(STALE_MS);
    this.#parts.scheduler.note(`! drill ${name}`);
    await drill();
    store.links.clear();
    const isUp = () => nodes.every(({ process }) => process?.isOpen === true);
    await this.#require("every master runs again", isUp, 15_000 + SLOW_CALL_MS);
    return name;
  }

  /** The next in line is slow, cut off or read-only, since just now or for long, when the leader stops. */
  async #unfitHeir(): Promise<void> {
    const { random, store } = this.#parts;
    const next = this.#next();
    const links = [{ delayMs: SLOW_CALL_MS }, { failure: "before" }, { failure: "full" }] as const;
    store.links.set(next.name, random.pick(links));
    await this.#pass(random.pick([0, random.between(0, STALE_MS), 3 * STALE_MS]));
    await this.#stopLeader(PLANNED_STOP_MS);
  }

  /** The next in line has died, and its session is still there. */
  async #deadHeir(): Promise<void> {
    const next = this.#next();
    next.crash("process");
    await this.#stopLeader(PLANNED_STOP_MS);
    this.#parts.restart(next);
  }

  #next(): SimNode {
    const { election, nodes } = this.#parts;
    const next = nodes.find(({ address }) => address === election.candidates()[1]?.address);
    if (next === undefined) throw new Violation("I8", `no standby stands: ${standingOf(nodes)}`);
    return next;
  }

  /** The opposite case: no standby is fit, and one must lead nevertheless. */
  async #slowForAll(): Promise<void> {
    const { random, store, nodes } = this.#parts;
    const delayMs = random.skewed(100, SLOW_CALL_MS);
    for (const { name } of nodes) store.links.set(name, { delayMs });
    await this.#pass(random.pick([0, STALE_MS]));
    await this.#stopLeader(SLOW_TAKEOVER_MS);
  }

  /** The servers return with the sessions that the masters have given up meanwhile. */
  async #electionOutage(): Promise<void> {
    const { election, random } = this.#parts;
    election.isAway = true;
    await this.#pass(random.between(1.5, 3) * election.timeoutMs);
    election.isAway = false;
    await this.#require("a master serves", () => this.#leader() !== undefined, TAKEOVER_MS);
  }

  async #stopLeader(limitMs: number): Promise<void> {
    const { scheduler, restart, nodes } = this.#parts;
    const node = this.#leader();
    const process = node?.process;
    if (node === undefined || process == null)
      throw new Violation("I8", `nobody leads: ${standingOf(nodes)}`);
    let isClosed = false;
    scheduler.after(0, process.main, "stop", () => {
      void process.journal.close().then(() => {
        isClosed = true;
      });
    });
    await this.#require("another master serves", () => this.#leader(node) !== undefined, limitMs);
    await this.#require("the former leader ends", () => isClosed, STALE_MS);
    this.#parts.store.links.clear();
    node.crash("process");
    restart(node);
  }

  #leader(besides?: SimNode): SimNode | undefined {
    return this.#parts.nodes.find(
      (node) => node !== besides && node.process?.journal.isServing() === true,
    );
  }

  async #pass(ms: number): Promise<void> {
    await this.#parts.stage.until("drill", () => false, ms);
  }

  async #require(what: string, isSo: () => boolean, limitMs: number): Promise<void> {
    const { stage, nodes } = this.#parts;
    if (await stage.until(what, isSo, limitMs)) return;
    throw new Violation("I14", `not within ${limitMs} ms: ${what}: ${standingOf(nodes)}`);
  }
}
