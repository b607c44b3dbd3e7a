/**
 * Bounds the workers that are ejected. Pure.
 * @module
 */
import type { WorkerId } from "../../../base/common/ids.ts";
import type { WorkerInfo } from "../../model/api.ts";

export type EjectionLimits = {
  /** Any value above 0 allows one worker. */
  readonly percentMax: number;
  /** Workers that a write needs. */
  readonly replicaCount: number;
};

type Worker = Pick<WorkerInfo, "id" | "isSilent">;

/**
 * A fault of most workers has a common cause, and ejects none.
 * @param faulty those of the workers that have a fault, the oldest fault first
 */
export function chooseEjected(
  workers: readonly Worker[],
  faulty: readonly Worker[],
  { percentMax, replicaCount }: EjectionLimits,
): WorkerId[] {
  if (percentMax <= 0 || 2 * faulty.length > workers.length) return [];
  const responsiveCount = workers.filter(({ isSilent }) => !isSilent).length;
  const countMax = Math.min(
    Math.max(1, Math.floor((workers.length * percentMax) / 100)),
    Math.max(0, responsiveCount - Math.max(1, replicaCount)),
  );
  const responsive = faulty.filter(({ isSilent }) => !isSilent);
  return responsive.slice(0, countMax).map(({ id }) => id);
}
