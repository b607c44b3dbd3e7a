/**
 * Adopts the newest rules as soon as all masters know them (rules.ts).
 *
 * Checks every second while this master leads. It also waits for masters that are down, since with
 * an old build they could not read later entries. Ends a master that is downgraded after that.
 * @module
 */
import { messageOf } from "../../base/common/errors.ts";
import type { Timer, Timers } from "../../base/world/ports.ts";
import type { MasterState } from "../commands/state_machine.ts";
import { RULES } from "../model/rules.ts";
import { type Proposer, SYSTEM } from "./proposer.ts";

const LOOK_MS = 1000;
const OLDER_BUILD_REMEDY =
  "The cluster cannot go back any more, and that master's metadata may differ by now. Before it starts with the new build, run `bin/rockpool journal format` there; with a shared journal, move its metastore folder away instead";

export type RulesEvent =
  | { readonly kind: "rulesAdopted"; readonly rules: number }
  | { readonly kind: "rulesNotAdopted"; readonly message: string }
  | { readonly kind: "olderBuild"; readonly address: string; readonly remedy: string };

export type RulesAdoptionParts = {
  readonly state: Pick<MasterState, "view">;
  readonly proposer: Pick<Proposer, "propose">;
  readonly timers: Timers;
  /** Whether every other master has reported that it knows these rules. */
  readonly doAllKnow: (rules: number) => boolean;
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

  /**
   * Repeats the rules in force for a master that does not know them, which ends at that entry. The
   * first release does not read their row, and would apply entries by its own rules.
   */
  heardFrom(address: string, knownRules: number): void {
    const { state, onEvent } = this.#parts;
    const rules = state.view.rules();
    if (knownRules >= rules) return;
    onEvent({ kind: "olderBuild", address, remedy: OLDER_BUILD_REMEDY });
    void this.#adopt(rules);
  }

  #look(): void {
    const { state, timers, doAllKnow } = this.#parts;
    const isNamespace = state.view.restoring() === null && state.view.isInitialized();
    if (isNamespace && state.view.rules() >= RULES) return;
    this.#timer = timers.after(LOOK_MS, () => this.#look());
    if (isNamespace && doAllKnow(RULES)) void this.#adopt(RULES);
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
