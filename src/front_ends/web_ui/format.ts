/**
 * Formats numbers for people. Pure.
 * @module
 */
import prettyBytes from "pretty-bytes";

export function size(bytes: number): string {
  if (bytes < 0) return "unknown";
  const digits = bytes < 1024 ? 0 : 2;
  const fraction = { minimumFractionDigits: digits, maximumFractionDigits: digits };
  return prettyBytes(bytes, { binary: true, locale: "en", ...fraction });
}

export const rate = (bytesPerSecond: number) =>
  `${prettyBytes(Math.max(0, Math.round(bytesPerSecond)), { binary: true })}/s`;

/** French separates thousands by a narrow space, which no reader takes for a decimal mark. */
export const count = (value: number) => Math.round(value).toLocaleString("fr");

export function plural(value: number, one: string, many: string): string {
  return `${count(value)} ${value === 1 ? one : many}`;
}

export function milliseconds(ms: number): string {
  if (ms >= 10_000) return `${(ms / 1000).toFixed(1)} s`;
  return ms >= 100 || ms === 0 ? `${ms.toFixed(0)} ms` : `${ms.toFixed(1)} ms`;
}

export function duration(ms: number): string {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  const parts = [
    [Math.floor(seconds / 86_400), "d"],
    [Math.floor(seconds / 3600) % 24, "h"],
    [Math.floor(seconds / 60) % 60, "min"],
    [seconds % 60, "s"],
  ] as const;
  const first = parts.findIndex(([amount]) => amount > 0);
  if (first < 0) return "0 s";
  return parts
    .slice(first, first + 2)
    .filter(([amount], at) => at === 0 || amount > 0)
    .map(([amount, unit]) => `${amount} ${unit}`)
    .join(" ");
}

/** Formats a time in the browser's time zone. Swedish has the order of ISO 8601. */
export const time = (ms: number) => new Date(ms).toLocaleString("sv");

export function percent(part: number, whole: number): number {
  return whole > 0 ? Math.min(100, Math.max(0, (100 * part) / whole)) : 0;
}
