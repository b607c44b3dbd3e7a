/**
 * Gives the staged bytes of a write-through file their name in the under store (common/staging.ts).
 * @module
 */
import { RockpoolError } from "../../../common/errors.ts";
import { parseStagingPath, type StagedObject } from "../../../common/staging.ts";
import { notStaged } from "../../../common/written_file_error.ts";
import { pathWithinStore } from "../../../ufs/ufs_uri.ts";
import type { UfsStatus } from "../../../ufs/under_file_system.ts";
import type { ActionOf } from "../../model/intent.ts";
import {
  type Attempt,
  applyAttributes,
  changeOf,
  isAnyOf,
  nameHidden,
  requireStore,
  statusAt,
} from "./store_attempt.ts";

type Publish = ActionOf<"publish">;

/** @returns the file's fingerprint */
export function publishStaged(attempt: Attempt, action: Publish): Promise<string> {
  const { staged } = action;
  if (staged.kind === "file") return publishFile(attempt, action, staged.fingerprint);
  return publishObject(
    attempt,
    action,
    staged.kind === "upload" ? staged : (attempt.stagedOf?.(action) ?? null),
  );
}

async function publishObject(attempt: Attempt, action: Publish, staged: StagedObject | null) {
  const { store } = attempt;
  const { stagingPaths, ufsPath, target, lengthBytes } = action;
  const key = parseStagingPath(stagingPaths[0] ?? "")?.key;
  if (store.capabilities.objects === undefined || key === undefined)
    throw notStaged(ufsPath, lengthBytes);
  const options = { ...changeOf(attempt), key, replaces: target };
  const fingerprint = await store.capabilities.objects.publish(
    staged,
    pathWithinStore(ufsPath),
    options,
  );
  if (fingerprint !== null) return fingerprint;
  throw new RockpoolError(
    "UNAVAILABLE",
    `Only the previous leader had the bytes of ${ufsPath}`,
    "Complete the file again",
    { reason: "RESEND" },
  );
}

async function publishFile(
  attempt: Attempt,
  action: Publish,
  fingerprint: string,
): Promise<string> {
  const { stagingPaths, ufsPath, lengthBytes } = action;
  for (const stagingPath of stagingPaths) {
    const found = await statusAt(attempt, stagingPath);
    if (found === null) continue;
    if (found.lengthBytes !== lengthBytes) throw notStaged(ufsPath, lengthBytes);
    const published = await rename(attempt, action, stagingPath, found);
    if (published !== null) return published;
  }
  await requireStore(attempt, ufsPath);
  const earlier = attempt.mayBeDone ? await publishedAlready(attempt, action, fingerprint) : null;
  if (earlier !== null) return earlier;
  if (fingerprint === "" || attempt.store.type !== "local") throw notStaged(ufsPath, lengthBytes);
  throw new RockpoolError(
    "FAILED_PRECONDITION",
    `The masters do not find ${ufsPath}, which a worker has just written: mount the same shared folder there on all masters and workers`,
    "Then write the file again",
  );
}

/** @returns the fingerprint; null when the staged file has vanished */
async function rename(attempt: Attempt, action: Publish, fromUfsPath: string, found: UfsStatus) {
  const { ufsPath: toUfsPath, target } = action;
  await applyAttributes(attempt, {
    ufsPath: fromUfsPath,
    owner: found.owner === action.owner ? null : action.owner,
    group: found.group === action.group ? null : action.group,
    mode: found.mode === action.mode ? null : action.mode,
  });
  const own = { ufsFingerprint: found.fingerprint, lengthBytes: found.lengthBytes };
  const moved = await nameHidden(attempt, { fromUfsPath, toUfsPath, target }, own);
  if (moved === null) return publishedAlready(attempt, action, found.fingerprint);
  return moved.copy?.fingerprint ?? found.fingerprint;
}

async function publishedAlready(attempt: Attempt, action: Publish, ufsFingerprint: string) {
  const { ufsPath, lengthBytes, target } = action;
  const there = await statusAt(attempt, ufsPath);
  if (!(await isAnyOf(attempt, [{ ufsFingerprint, lengthBytes }], ufsPath, there))) return null;
  // The fingerprint comes from the writer, who must not claim the old version.
  const isOld = await isAnyOf(attempt, target, ufsPath, there);
  return isOld ? null : (there?.fingerprint ?? null);
}
