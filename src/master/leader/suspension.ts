/**
 * Journals a suspension (model/suspension.ts) when this master learns that its journal was rewound,
 * tells what is held back, and resumes it.
 * @module
 */
import { messageOf } from "../../base/common/errors.ts";
import { SingleFlight } from "../../base/world/concurrency.ts";
import { minimumRules } from "../model/command_rules.ts";
import type { Inode } from "../model/inode.ts";
import { type Held, holdsTtlOf, suspensionOf } from "../model/suspension.ts";
import type { LeaderParts } from "./leader_parts.ts";
import { SYSTEM } from "./proposer.ts";

export class Suspension {
  readonly #parts: LeaderParts;
  readonly #noting = new SingleFlight();
  #rewoundMs: number;
  /** The journal's next id when this master first led. */
  #belowContainerId: number | null = null;
  #expired: Inode | null = null;

  /** @param rewoundMs when `journal repair` last ran on this master's journal; 0 for never */
  constructor(parts: LeaderParts, rewoundMs: number) {
    this.#parts = parts;
    this.#rewoundMs = rewoundMs;
  }

  /** Proposes in the turn in which leadership begins, so before any entry of a client. */
  start(): void {
    this.#belowContainerId ??= this.#parts.state.view.ids().nextContainerId;
    this.note();
  }

  stop(): void {
    this.#expired = null;
  }

  /** Called when the journal turns out to have forgotten entries from before that time. */
  rewound(timeMs: number): void {
    this.#rewoundMs = Math.max(this.#rewoundMs, timeMs);
    this.note();
  }

  /** Journals a rewind that is not noted yet, once all masters know that command. */
  note(): void {
    const { state, proposer, onEvent } = this.#parts;
    const [throughMs, belowContainerId] = [this.#rewoundMs, this.#belowContainerId];
    if (belowContainerId === null || throughMs <= suspensionOf(state.store).notedMs) return;
    const command = { kind: "suspend", throughMs, belowContainerId, holdsMounts: false } as const;
    if (state.view.rules() < minimumRules(command)) return;
    this.#noting
      .run(async () => {
        await proposer.propose(SYSTEM, command);
        onEvent({ kind: "suspended" });
      })
      .catch((error: unknown) => {
        const what = "suspend old times to live";
        onEvent({ kind: "backgroundFailed", what, message: messageOf(error) });
      });
  }

  /** Whether an inode whose TTL has ended must not be removed. */
  holds(inode: Inode): boolean {
    const row = suspensionOf(this.#parts.state.store);
    const isHeld = this.#rewoundMs > row.notedMs || holdsTtlOf(row, inode);
    if (isHeld) this.#expired = inode;
    return isHeld;
  }

  get held(): Held {
    const { view } = this.#parts.state;
    const known = this.#expired && view.inode(this.#expired.id);
    const isExpired = known?.ttlMs === this.#expired?.ttlMs && known?.ttlAction !== "FREE";
    return {
      mountPaths: view.mounts().held.map(({ path }) => path),
      expiredPath: known !== null && isExpired ? view.pathOf(known.id) : null,
    };
  }

  /** @returns false when nothing was suspended */
  async resume(): Promise<boolean> {
    const { begin, pause, state, proposer, onEvent } = this.#parts;
    await begin();
    await pause();
    const { held, notedMs } = suspensionOf(state.store);
    if (held === null && this.#rewoundMs <= notedMs) return false;
    this.note();
    await proposer.propose(SYSTEM, { kind: "resume" });
    this.#expired = null;
    onEvent({ kind: "resumed" });
    return true;
  }
}
