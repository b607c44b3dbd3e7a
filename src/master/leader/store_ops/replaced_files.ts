/**
 * Looks at files that are about to be replaced by others which the under store gets later. Until
 * then it keeps them, and only the version that the namespace knows is replaced. So what others
 * wrote there before must be known.
 * @module
 */
import type { Path } from "../../../common/path.ts";
import type { MasterState } from "../../commands/state_machine.ts";
import { targetOf } from "../../model/inode_tree.ts";
import type { UfsLoader } from "../sync/ufs_loader.ts";

/** Compares a persisted file with the under store, unless that does not answer. */
export async function lookAtReplaced(
  { state, loader }: { readonly state: MasterState; readonly loader: UfsLoader },
  path: Path,
): Promise<void> {
  const { view } = state;
  if (view.rules() < 4 || targetOf(view.walk(path))?.persistence !== "PERSISTED") return;
  await loader.ensureLoaded(path, { load: "once", syncIntervalMs: 0 });
}
