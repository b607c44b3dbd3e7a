/**
 * Probes that compare a worker with witnesses, which are workers on other hosts. What affects all
 * of them, such as a slow bucket or an overloaded fleet, is no worker's fault.
 * @module
 */
import { ignoring } from "../../../base/common/errors.ts";
import type { WorkerNetAddress } from "../../../base/common/file_facts.ts";
import type { World } from "../../../base/world/ports.ts";
import { orTimeout } from "../../../base/world/waiting.ts";

/** A worker is an outlier if it takes this many times as long as a witness. */
export const OUTLIER_FACTOR = 5;
/**
 * A return takes a stricter and longer probe, so that a worker at the threshold does not come and
 * go. The pauses of a busy host are shorter than the minimum limit for an ejection.
 */
const LINK_LIMITS = {
  toEject: { factor: OUTLIER_FACTOR, limitMinMs: 500, referenceMaxMs: 150 },
  toReturn: { factor: 1.25, limitMinMs: 200, referenceMaxMs: 2000 },
};

const COMPARISONS_MAX = 5;

export type StorePlace = { readonly mountId: bigint; readonly ufsPath: string };
export type LinkLimit = typeof LINK_LIMITS.toEject;
export type LinkResult = { readonly isSlow: boolean; readonly referenceBytesPerSecond: number };

/** Calls to workers. Each ends within some seconds. */
export interface ProbeCalls {
  /** Whether the store answers the worker. Never rejects. */
  reachesStore(worker: WorkerNetAddress, place: StorePlace): Promise<boolean>;
  /** One round trip. Never rejects. */
  ping(worker: WorkerNetAddress): Promise<unknown>;
  /** Has a witness fetch the same amount from two workers. */
  compareLinks(
    witness: WorkerNetAddress,
    workers: { readonly suspect: WorkerNetAddress; readonly reference: WorkerNetAddress },
    limit: LinkLimit,
  ): Promise<LinkResult>;
}

export type Probe = {
  readonly calls: ProbeCalls;
  readonly world: Pick<World, "clock" | "timers">;
  readonly suspect: WorkerNetAddress;
  readonly witnesses: readonly WorkerNetAddress[];
};

/**
 * Two witnesses each compare the suspect with the other one, and both must agree to a change.
 * @param hasReported whether it has sent a heartbeat meanwhile; until then it may only be paused
 * @returns null when there is no result
 */
export async function probeLink(
  probe: Probe,
  wasSlow: boolean,
  hasReported: () => boolean,
): Promise<LinkResult | null> {
  const { calls, suspect } = probe;
  const [one, other] = probe.witnesses;
  if (one === undefined || other === undefined)
    return { isSlow: false, referenceBytesPerSecond: 0 };
  const limit = wasSlow ? LINK_LIMITS.toReturn : LINK_LIMITS.toEject;
  const compare = (witness: WorkerNetAddress, reference: WorkerNetAddress) =>
    calls.compareLinks(witness, { suspect, reference }, limit).catch(ignoring());
  for (let count = 1; count <= COMPARISONS_MAX; count++) {
    const result = await (count % 2 === 1 ? compare(one, other) : compare(other, one));
    if (result === null || result.isSlow === wasSlow) return result;
    if (count > 1 && (wasSlow || hasReported())) return result;
  }
  return null;
}

/**
 * Whether a store answers a witness, but the suspect neither before nor after that.
 * @param timeoutMs how long the suspect has at least, each time
 */
export async function isCutOff(probe: Probe, place: StorePlace, timeoutMs: number) {
  const { calls, suspect, witnesses } = probe;
  const { clock, timers } = probe.world;
  if (witnesses.length === 0) return false;
  const first = calls.reachesStore(suspect, place);
  if (await orTimeout(first, timeoutMs, { timers })) return false;
  const begunMs = clock.monotonicMs();
  if (!(await isAnyTrue(witnesses.map((one) => calls.reachesStore(one, place))))) return false;
  await calls.ping(suspect); // a slow link delays its answers, too
  const limitMs = Math.max(timeoutMs, OUTLIER_FACTOR * (clock.monotonicMs() - begunMs));
  const second = calls.reachesStore(suspect, place);
  return !(await orTimeout(isAnyTrue([first, second]), limitMs, { timers }));
}

function isAnyTrue(answers: readonly Promise<boolean>[]): Promise<boolean> {
  const successes = answers.map(async (answer) => (await answer) || Promise.reject());
  return Promise.any(successes).catch(() => false);
}
