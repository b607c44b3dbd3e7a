/**
 * Times, mode and owner that a program sets on the new file that it is writing travel with that
 * file's commit. Until then the masters enforce the former ones. So a change is deferred only if it
 * takes no right from other users, and if the masters are known to accept it. Each carries its
 * time, so that it does not undo a later change by others.
 * @module
 */
import { isDeepStrictEqual } from "node:util";
import { BoundedMap } from "../../../base/common/bounded_map.ts";
import {
  ATTRIBUTE_NAMES,
  instantOf,
  NEVER_SET,
  type NewAttributes,
  type PosixAttributes,
} from "../../../base/common/posix.ts";
import type { FileStatus } from "../../../client/file_status.ts";
import type { Identity } from "../host/identities.ts";

const OF_OTHERS = 0o077;
const CHOWNS_MAX = 1000;

function chownOf({ key }: Identity, file: FileStatus, change: PosixAttributes): string | null {
  const { owner = file.owner, group = file.group } = change;
  if (owner === file.owner && group === file.group) return null;
  return [key, file.owner, file.group, owner, group].join("\0");
}

export class Deferrals {
  /** Only the masters know their superusers and groups. */
  readonly #acceptedChowns = new BoundedMap<string, true>(CHOWNS_MAX);

  allows(identity: Identity, file: FileStatus, change: PosixAttributes): boolean {
    const { mode = file.mode } = change;
    const isPlain = file.acl.length === 0 && file.specialBits === 0 && mode <= 0o777;
    if (!isPlain || file.owner !== identity.user) return false;
    const chown = chownOf(identity, file, change);
    if (chown === null) return (file.mode & OF_OTHERS & ~mode) === 0;
    return (file.mode & OF_OTHERS) === 0 && this.#acceptedChowns.get(chown) === true;
  }

  noteAccepted(identity: Identity, before: FileStatus, change: PosixAttributes): void {
    const chown = chownOf(identity, before, change);
    if (chown !== null) this.#acceptedChowns.set(chown, true);
  }
}

/** @param leaderMs the leader's clock, or a little less */
export function withDeferred(
  earlier: NewAttributes | undefined,
  change: PosixAttributes,
  leaderMs: number,
): NewAttributes {
  const madeMs = { ...(earlier?.madeMs ?? NEVER_SET) };
  for (const name of ATTRIBUTE_NAMES) if (change[name] !== undefined) madeMs[name] = leaderMs;
  return { madeMs, ...merged(change, earlier) };
}

export function changedMsOf({ ctime }: FileStatus): number {
  return ctime.seconds * 1000 + Math.round(ctime.nanoseconds / 1e6);
}

export function merged(change: PosixAttributes, earlier: NewAttributes = {}): NewAttributes {
  const fixed = (time: PosixAttributes["mtime"]) => (time === "now" ? instantOf(Date.now()) : time);
  return {
    mode: change.mode ?? earlier.mode,
    owner: change.owner ?? earlier.owner,
    group: change.group ?? earlier.group,
    atime: fixed(change.atime) ?? earlier.atime,
    mtime: fixed(change.mtime) ?? earlier.mtime,
  };
}

export function hasAttributes(file: FileStatus, wanted: NewAttributes): boolean {
  return isDeepStrictEqual(merged(wanted, file), merged({}, file));
}
