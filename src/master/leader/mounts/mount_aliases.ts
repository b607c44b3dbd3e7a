/**
 * Refuses to mount a local folder that is mounted already under another name, by symbolic links.
 * A copy from one such mount to the other would be its own original, and go with it.
 * @module
 */

import { ignoring } from "../../../base/common/errors.ts";
import { locationsOverlap } from "../../../base/common/store_location.ts";
import type { Timers } from "../../../base/world/ports.ts";
import { orTimeout } from "../../../base/world/waiting.ts";
import type { Disks } from "../../../ufs/under_file_system.ts";
import { invalid } from "../../commands/context.ts";

/** A store that is silent for so long is left out, so that it does not hold up other mounts. */
const ANSWER_MS = 2000;

export type NamedStore = {
  readonly path: string;
  readonly ufsUri: string;
  /** Null when it has no links, or cannot be opened. */
  readonly store: Pick<Disks, "realRoot"> | null;
};

/** Null for a store without links, and for one that does not tell. */
function realRootOf({ store }: NamedStore, timers: Timers): Promise<string | null> {
  const asked = store?.realRoot();
  if (asked === undefined) return Promise.resolve(null);
  return orTimeout(asked, ANSWER_MS, { timers }).catch(ignoring());
}

/** @throws RockpoolError INVALID_ARGUMENT when the folder is, holds, or lies in a mounted one */
export async function checkNoAlias(
  wanted: NamedStore,
  mounted: readonly NamedStore[],
  timers: Timers,
): Promise<void> {
  const own = await realRootOf(wanted, timers);
  if (own === null) return;
  const roots = await Promise.all(mounted.map((one) => realRootOf(one, timers)));
  for (const [at, { path, ufsUri }] of mounted.entries()) {
    const other = roots[at] ?? null;
    if (other === null || !locationsOverlap(own, other)) continue;
    // Names that overlap are refused by the command, in Alluxio's words.
    if (locationsOverlap(wanted.ufsUri, ufsUri)) continue;
    throw invalid(
      `${wanted.ufsUri} overlaps ${ufsUri}, which is mounted at ${path}, by way of a symbolic link`,
      "Use that mount, or unmount it first: no place of an under store can be mounted twice",
    );
  }
}
