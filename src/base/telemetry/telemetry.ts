/**
 * Handles the events of all parts: writes a log line and increments a counter for each.
 *
 * Every part exports a union of events with a `kind`. This module does not know the members, so new
 * kinds are logged without a change here. Frequent kinds are logged at `debug`, and kinds that need
 * attention at `warn`.
 * @module
 */
import type { Level, LevelControl, Logger } from "./logger.ts";
import type { Metrics } from "./metrics.ts";

export type PartEvent = { readonly kind: string };

/** Matches kinds of events that report a problem. Parts name their events accordingly. */
const TROUBLE =
  /fail|error|lost|refus|reject|corrupt|damag|quarantin|dropp|slow|unreach|timedOut|invalid/i;

export function levelOf(kind: string): Level {
  return TROUBLE.test(kind) ? "warn" : "info";
}

export interface Telemetry {
  readonly logger: Logger;
  readonly metrics: Metrics;
  /**
   * Creates the listener for the events of one part. @param levels overrides the level of certain
   * kinds
   */
  listen<E extends PartEvent>(
    part: string,
    levels?: Readonly<Partial<Record<E["kind"], Level>>>,
  ): (event: E) => void;
}

/** @param control is told about every part that may log */
export function createTelemetry(
  logger: Logger,
  metrics: Metrics,
  control?: LevelControl,
): Telemetry {
  return {
    logger,
    metrics,
    listen<E extends PartEvent>(
      part: string,
      levels?: Readonly<Partial<Record<E["kind"], Level>>>,
    ) {
      control?.register(part);
      const byKind: Readonly<Partial<Record<string, Level>>> = levels ?? {};
      return (event: E) => {
        const { kind, ...fields } = event;
        metrics.countEvent(part, kind);
        logger.log(byKind[kind] ?? levelOf(kind), part, kind, fields);
      };
    },
  };
}
