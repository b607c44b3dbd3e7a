/**
 * The format of /metrics/json/. Pages import it, so this module needs nothing of Node.
 * @module
 */

/** Dropwizard's JSON format, which Alluxio serves at /metrics/json/. */
export type MetricsJson = {
  readonly version: string;
  readonly gauges: Readonly<Record<string, { readonly value: number | string }>>;
  readonly counters: Readonly<Record<string, { readonly count: number }>>;
  readonly histograms: Readonly<Record<string, never>>;
  readonly meters: Readonly<Record<string, never>>;
  readonly timers: Readonly<Record<string, Readonly<Record<string, number | string>>>>;
};
