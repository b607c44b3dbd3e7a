/**
 * Finds copies that would overwrite their own sources, as one of /a/b/b into /a does with what
 * /a/b/b/b holds.
 * @module
 */
import { relative } from "node:path/posix";
import { RockpoolError } from "../../../base/common/errors.ts";
import { child, entryOf, isInside, nameOf, type Place, quoted } from "./copy_places.ts";

/**
 * @param folder the sources keep their names in it, and replace what is there
 * @throws RockpoolError INVALID_ARGUMENT
 */
export async function refuseOverlap(
  sources: readonly Place[],
  folder: Place,
  signal: AbortSignal,
): Promise<void> {
  // Only the first source of each name is copied.
  const byName = new Map(sources.toReversed().map((source) => [nameOf(source), source]));
  for (const source of sources.filter((one) => isInside(folder, one))) {
    const [name = "", ...below] = relative(folder.path, source.path).split("/");
    const other = byName.get(name);
    if (other === undefined) continue;
    const landing = below.reduce(child, other);
    // A copy onto itself has a message of its own.
    if (landing === source || (await entryOf(landing, signal)) === null) continue;
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `The copy of ${quoted(landing)} would overwrite the source ${quoted(source)}`,
      "Move the source out of the target first",
    );
  }
}
