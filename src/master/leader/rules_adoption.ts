/**
 * Raises the feature level of the cluster (rules.ts).
 *
 * A leader adopts the minimum level before it serves, whichever masters are up: all builds that may
 * run beside this one know it, and any other exits at that entry without applying it. It adopts the
 * newest level once all masters know it, and checks that every second. It also waits for masters
 * that are down, since with the previous release they could not read later entries. The level that
 * closes the cluster also waits for the workers.
 * @module
 */
import { messageOf } from "../../base/common/errors.ts";
import type { Timer, Timers } from "../../base/world/ports.ts";
import type { OpeningCommand } from "../../consensus/journal/api/journal_system.ts";
import type { MasterState } from "../commands/state_machine.ts";
import { encodeEntry } from "../model/command.ts";
import type { NamespaceView } from "../model/inode_tree.ts";
import { MINIMUM_RULES, RULES, SINCE } from "../model/rules.ts";
import { type Proposer, SYSTEM } from "./proposer.ts";

const LOOK_MS = 1000;

export type RulesEvent =
  | { readonly kind: "rulesAdopted"; readonly rules: number }
  | { readonly kind: "rulesNotAdopted"; readonly message: string };

/** Without one, no call is served. A cluster gets its level when it is initialized or restored. */
const hasNamespace = (view: NamespaceView) => view.restoring() === null && view.isInitialized();

/** The entry that a new leader must apply before its first call; null if it needs none. */
export function minimumRulesAdoption(
  view: NamespaceView,
  onEvent: (event: RulesEvent) => void,
): OpeningCommand | null {
  const rules = MINIMUM_RULES;
  if (!hasNamespace(view) || view.rules() >= rules) return null;
  const payload = encodeEntry({
    timeMs: view.state().lastTimeMs,
    operationId: null,
    principal: SYSTEM,
    command: { kind: "adoptRules", rules },
  });
  return { payload, onApplied: () => onEvent({ kind: "rulesAdopted", rules }) };
}

export type RulesAdoptionParts = {
  readonly state: Pick<MasterState, "view">;
  readonly proposer: Pick<Proposer, "propose">;
  readonly timers: Timers;
  /** Whether every other master has reported that it knows these rules. */
  readonly doAllKnow: (rules: number) => boolean;
  /** Whether masters or workers without the cluster key may still run. */
  readonly hasUnprovedMembers: () => boolean;
  readonly onEvent: (event: RulesEvent) => void;
};

export class RulesAdoption {
  readonly #parts: RulesAdoptionParts;
  #timer: Timer | null = null;

  constructor(parts: RulesAdoptionParts) {
    this.#parts = parts;
  }

  start(): void {
    this.stop();
    this.#look();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #look(): void {
    const { state, timers, doAllKnow, hasUnprovedMembers } = this.#parts;
    const isNamespace = hasNamespace(state.view);
    if (isNamespace && state.view.rules() >= RULES) return;
    this.#timer = timers.after(LOOK_MS, () => this.#look());
    const rules = hasUnprovedMembers() ? SINCE.provedCallers - 1 : RULES;
    if (isNamespace && state.view.rules() < rules && doAllKnow(rules)) void this.#adopt(rules);
  }

  async #adopt(rules: number): Promise<void> {
    const { proposer, onEvent } = this.#parts;
    try {
      await proposer.propose(SYSTEM, { kind: "adoptRules", rules });
      onEvent({ kind: "rulesAdopted", rules });
    } catch (error) {
      onEvent({ kind: "rulesNotAdopted", message: messageOf(error) });
    }
  }
}
