/**
 * Object locks: until when an object may be neither removed nor replaced. Pure.
 *
 * A retention ends at a time. In mode GOVERNANCE the bucket's owner may remove the object earlier,
 * in mode COMPLIANCE nobody may. A legal hold lasts until it is taken off.
 * @module
 */

/**
 * A change asks to pass over a GOVERNANCE retention by naming this attribute, with an empty value,
 * among those that it has seen.
 */
export const BYPASS_GOVERNANCE = "rockpool.s3.bypass";

const MODES = ["GOVERNANCE", "COMPLIANCE"] as const;

export type LockMode = (typeof MODES)[number];
export type Retention = { readonly mode: LockMode; readonly untilMs: number };

/** Null: never set. */
export type ObjectLock = {
  readonly retention: Retention | null;
  readonly isHeld: boolean | null;
};

export const NO_LOCK: ObjectLock = { retention: null, isHeld: null };

export const lockModeOf = (text: unknown) => MODES.find((mode) => mode === text) ?? null;

/** From the fields `retain` and `hold` of src/front_ends/s3/attributes.ts. */
export function lockOf(retain: unknown, hold: unknown): ObjectLock {
  if (retain === undefined && hold === undefined) return NO_LOCK;
  const [name, until] = Array.isArray(retain) ? (retain as unknown[]) : [];
  const mode = lockModeOf(name);
  return {
    retention: mode === null ? null : { mode, untilMs: typeof until === "number" ? until : 0 },
    isHeld: typeof hold === "boolean" ? hold : null,
  };
}

/** Whether an object can be removed or replaced now: by all, by its owner, or not at all. */
export function lockState(
  { retention, isHeld }: ObjectLock,
  nowMs: number,
): "free" | "owner" | "locked" {
  if (isHeld === true) return "locked";
  if (retention === null || retention.untilMs <= nowMs) return "free";
  return retention.mode === "GOVERNANCE" ? "owner" : "locked";
}

/** Whether an object can get another retention. Everybody may prolong one. */
export function changeState(
  { retention: old }: ObjectLock,
  wanted: Retention | null,
  nowMs: number,
): "free" | "owner" | "locked" {
  const isLonger = wanted?.mode === old?.mode && (wanted?.untilMs ?? 0) >= (old?.untilMs ?? 0);
  return isLonger ? "free" : lockState({ retention: old, isHeld: null }, nowMs);
}
