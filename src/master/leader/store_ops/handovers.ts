/**
 * Moves the primaries of hard-linked files out of a path that is about to be removed; see
 * commands/posix/handover.ts.
 * @module
 */

import { RockpoolError } from "../../../base/common/errors.ts";
import { movesStoredFile } from "../../commands/posix/handover.ts";
import { type Command, type CommandOf, innerOf } from "../../model/command.ts";
import type { NamespaceView } from "../../model/inode_tree.ts";
import type { Handover } from "../../model/posix/hard_links.ts";

const CONCURRENCY = 256;

export async function handOverAll(
  view: NamespaceView,
  handovers: readonly Handover[],
  run: (command: CommandOf<"handOver">) => Promise<unknown>,
): Promise<void> {
  const handOver = async ({ primary, heir }: Handover) => {
    const [path, dstPath] = [view.pathOf(primary.id), view.pathOf(heir.id)];
    if (path !== null && dstPath !== null) await run({ kind: "handOver", path, dstPath });
  };
  for (let at = 0; at < handovers.length; at += CONCURRENCY)
    await Promise.all(handovers.slice(at, at + CONCURRENCY).map(handOver));
}

/** An overwrite keeps the old version in the store, so only a delete may rename it. */
export function needingCopies(command: Command, handovers: readonly Handover[]): Handover[] {
  const { kind } = innerOf(command);
  return kind === "remove" || kind === "removeUnchecked" ? [] : handovers.filter(movesStoredFile);
}

/** @throws RockpoolError FAILED_PRECONDITION when an eviction would have to change the store */
export function checkEviction(
  view: NamespaceView,
  command: Command,
  handovers: readonly Handover[],
): void {
  const change = innerOf(command);
  const needed = handovers.find(movesStoredFile);
  if (change.kind !== "remove" || !change.isAlluxioOnly || needed === undefined) return;
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    `Cannot remove ${change.path} from the cluster alone: its hard link ${view.pathOf(needed.heir.id)} is still on its way to the under store`,
    "Try again when it is persisted",
  );
}
