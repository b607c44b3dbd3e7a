/**
 * The configuration that a process reports to others: every property with its source, and the place
 * where it was set.
 *
 * Pure.
 * @module
 */
import type { Configuration } from "./configuration.ts";

export type ReportEntry = {
  readonly name: string;
  readonly source: string;
  /** Absent when unset. Secrets are masked. */
  readonly value?: string;
};

/** Sorted by name. */
export function reportOf(configuration: Configuration): readonly ReportEntry[] {
  return configuration.entries().map(({ key, value, source, origin }) => ({
    name: key,
    source: origin === "" || source === "DEFAULT" ? source : `${source} (${origin})`,
    ...(value === null ? {} : { value }),
  }));
}
