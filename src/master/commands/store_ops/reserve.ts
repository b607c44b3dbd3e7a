/**
 * The first of the three steps of a command that changes an under store. Pure.
 *
 * 1. Reserve: its entry adds an intent, which holds the command and reserves its paths.
 * 2. Execute: the leader changes the store (leader/store_ops/).
 * 3. Commit: a second entry applies the held command, or drops it (commit.ts).
 *
 * Readers see the old state until the commit, so no visible change is ever rolled back.
 * @module
 */
import { RockpoolError } from "../../../base/common/errors.ts";
import type { Command, JournalEntry } from "../../model/command.ts";
import type { NamespaceView } from "../../model/inode_tree.ts";
import { reserves } from "../../model/rules.ts";
import { type ChangeContext, ensureInUfs, type Outcome } from "../context.ts";
import { blockerOf, footprintOf } from "./footprint.ts";
import { storeChangeOf } from "./plan.ts";

/** @throws RockpoolError UNAVAILABLE with the reason RESERVED */
export function checkUnreserved(view: NamespaceView, command: Command): void {
  if (!reserves(view) || view.reservations().isEmpty) return;
  const footprint = footprintOf(view, command);
  if (blockerOf(view, footprint) === null) return;
  throw new RockpoolError(
    "UNAVAILABLE",
    `An earlier change at ${footprint.paths[0]} waits for the under store`,
    "Try again",
    { reason: "RESERVED" },
  );
}

/** Holds a checked entry until the store has made its change. @returns null if it needs none */
export function reserve(
  context: ChangeContext,
  entry: JournalEntry,
  isExpiry = false,
): Outcome | null {
  const { editor, principal, timeMs } = context;
  const { view } = editor;
  if (!reserves(view)) return null;
  const mounts = editor.mounts();
  const change = storeChangeOf({ view, mounts, principal }, entry.command);
  if (change === null) return null;
  const { parents = [], before = [], action } = change;
  const ufsPaths = footprintOf(view, entry.command).paths.map((at) => mounts.resolve(at).ufsPath);
  const intentIds = [
    ...ensureInUfs(context, parents, true),
    ...before.map((parent) => editor.addIntent(parent, timeMs)),
    editor.addIntent(action, timeMs, { entry, ufsPaths, isExpiry }),
  ];
  return { value: { kind: "held" }, intentIds };
}
