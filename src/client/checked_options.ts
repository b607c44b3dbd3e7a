/**
 * Refuses options that JavaScript lets through, and with which a call would change or read
 * something else than was meant.
 * @module
 */
import { RockpoolError } from "../common/errors.ts";
import { WRITE_TYPES } from "./file_status.ts";

/** Names of options that are true or false. Any text would count as true, also "false". */
const FLAG = /^(is[A-Z]\w*|allowExists|mayOverflow|persists|replacesAtEnd|unmounts)$/;

/** Names from Alluxio and Node that restrict a call there, with the names here. */
const MISTAKEN_NAMES: ReadonlyMap<string, string> = new Map([
  ["alluxioOnly", "isAlluxioOnly"],
  ["readOnly", "isReadOnly"],
  ["start", "startBytes"],
  ["offset", "startBytes"],
  ["end", "lengthBytes"],
  ["length", "lengthBytes"],
]);

/** Null when nothing is wrong with the option. */
function remedyFor(name: string, value: unknown): string | null {
  if (MISTAKEN_NAMES.has(name)) return `Use the option ${MISTAKEN_NAMES.get(name)}`;
  if (typeof value === "string" && FLAG.test(name)) return "Give true or false";
  if (name === "mode" && !Number.isInteger(value)) return "Give a number such as 0o644";
  if (name === "writeType" && !WRITE_TYPES.some((type) => type === value))
    return `Give one of ${WRITE_TYPES.join(", ")}`;
  return null;
}

/** @throws RockpoolError INVALID_ARGUMENT */
export function checked<T extends object>(options: T): T {
  for (const [name, value] of Object.entries(options)) {
    const remedy = value === undefined || value === null ? null : remedyFor(name, value);
    if (remedy !== null)
      throw new RockpoolError("INVALID_ARGUMENT", `Bad option ${name}: "${value}"`, remedy);
  }
  return options;
}
