/**
 * Durations and sizes as Alluxio writes them: "10s", "64MB". Durations take ms, s/sec, m/min,
 * h/hour, d/day (a bare number is milliseconds); sizes take B, KB, MB, GB, TB, PB, also written K,
 * Ki or KiB, always with a factor of 1024 (a bare number is bytes). Units are case-insensitive and
 * may be preceded by blanks.
 * @module
 */
const DURATION_MS: ReadonlyMap<string, number> = new Map(
  Object.entries({
    "": 1,
    ms: 1,
    millisecond: 1,
    s: 1000,
    sec: 1000,
    second: 1000,
    m: 60_000,
    min: 60_000,
    minute: 60_000,
    h: 3_600_000,
    hr: 3_600_000,
    hour: 3_600_000,
    d: 86_400_000,
    day: 86_400_000,
  }),
);
const SIZE_BYTES: ReadonlyMap<string, number> = new Map([
  ["", 1],
  ["b", 1],
  ...["k", "m", "g", "t", "p"].flatMap((letter, at) =>
    ["", "b", "i", "ib"].map((end) => [`${letter}${end}`, 1024 ** (at + 1)] as const),
  ),
]);

/** Values beyond the safe integers become the nearest safe one, since they mean "without limit". */
function parseWith(units: ReadonlyMap<string, number>, input: string): number | null {
  const match = /^\s*(-?\d+(?:\.\d+)?)\s*([a-z]*)\s*$/i.exec(input);
  if (match === null) return null;
  const [, amount = "", unit = ""] = match;
  const lower = unit.toLowerCase();
  const factor = units.get(lower) ?? units.get(lower.replace(/s$/, ""));
  if (factor === undefined) return null;
  const value = Math.trunc(Number(amount) * factor);
  return Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number.MAX_SAFE_INTEGER, value));
}

/** Parses a duration such as "10s" to milliseconds; null when it is invalid. */
export function parseDurationMs(input: string): number | null {
  return parseWith(DURATION_MS, input);
}

/** Parses a size such as "64MB" to bytes; null when it is invalid. */
export function parseSizeBytes(input: string): number | null {
  return parseWith(SIZE_BYTES, input);
}

const SIZE_NAMES = ["B", "KB", "MB", "GB", "TB", "PB"] as const;

/** Formats a size like Alluxio's tools: two decimals and no blank; whole bytes without decimals. */
export function formatSize(sizeBytes: number): string {
  let value = sizeBytes;
  let unit = 0;
  // Alluxio uses the next unit only above five times its size: 4096 is "4096B", 6 KiB is "6.00KB".
  while (unit < SIZE_NAMES.length - 1 && Math.abs(value) > 5 * 1024) {
    value /= 1024;
    unit += 1;
  }
  return unit === 0 ? `${value}B` : `${value.toFixed(2)}${SIZE_NAMES[unit]}`;
}
