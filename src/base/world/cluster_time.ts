/**
 * The time of day of a cluster, on a clock that may not know one.
 * @module
 */
import type { Clock } from "./ports.ts";

type WallClock = Pick<Clock, "wallMs" | "cluster">;

/** See `ClusterTime.nowMs`. */
export const clusterMs = (clock: WallClock): number => clock.cluster?.nowMs() ?? clock.wallMs();

/** See `ClusterTime.passedMs`. */
export const passedMs = (clock: WallClock): number | null =>
  clock.cluster === undefined ? clock.wallMs() : clock.cluster.passedMs();

/** See `ClusterTime.jumpedMs`. */
export const jumpedMs = (clock: WallClock, sinceMs: number): number =>
  clock.cluster?.jumpedMs(sinceMs) ?? 0;

/** How far this host's clock is ahead of the cluster's time. */
export const skewMsOf = (clock: WallClock): number => clock.wallMs() - clusterMs(clock);
