/**
 * A way of talking to a store, which its answers may change. A fallback lasts only for a while,
 * since the error behind it may have been a passing one. Every change is reported.
 * @module
 */
import { messageOf } from "../../base/common/errors.ts";

/** A store that keeps refusing costs one repeated request in this time. */
export const FALLBACK_MS = 10 * 60_000;

export type ModeChange = { readonly mode: string; readonly value: string; readonly reason: string };
export type OnModeChange = (change: ModeChange) => void;

export class StoreMode<Value extends string> {
  readonly #name: string;
  readonly #normal: Value;
  readonly #onChange: OnModeChange;
  #value: Value;
  #untilMs = Infinity;

  constructor(name: string, normal: Value, onChange: OnModeChange = () => {}) {
    this.#name = name;
    this.#normal = normal;
    this.#value = normal;
    this.#onChange = onChange;
  }

  get value(): Value {
    if (performance.now() >= this.#untilMs) this.set(this.#normal, "The fallback has expired");
    return this.#value;
  }

  set(value: Value, reason: string, forMs = Infinity): void {
    this.#untilMs = performance.now() + forMs;
    if (value === this.#value) return;
    this.#value = value;
    this.#onChange({ mode: this.#name, value, reason });
  }
}

/** Something that a store is taken to support, except for a while after it has refused it. */
export class StoreFeature {
  readonly #mode: StoreMode<"used" | "avoided">;

  constructor(name: string, onChange?: OnModeChange) {
    this.#mode = new StoreMode<"used" | "avoided">(name, "used", onChange);
  }

  get isUsed(): boolean {
    return this.#mode.value === "used";
  }

  /** @param refusal the store's error, or a description of its answer */
  avoid(refusal: unknown): void {
    this.#mode.set("avoided", `The store has answered: ${messageOf(refusal)}`, FALLBACK_MS);
  }
}
