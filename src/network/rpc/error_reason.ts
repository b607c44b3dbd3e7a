/**
 * The reason of an error on the wire.
 *
 * Every failed call carries the trailer `rockpool-reason`, with `NONE` when the status says it all.
 * Its absence identifies a server that predates it (46ce0a8, Alluxio), and only then is the message
 * parsed. The patterns below describe those servers: do not update them when a message changes.
 * @module
 */
import { ERROR_REASONS, type ErrorReason, type StatusName } from "../../base/common/errors.ts";

export const REASON = "rockpool-reason";
export const NO_REASON = "NONE";

const LEGACY_MESSAGES: readonly (readonly [ErrorReason, StatusName, RegExp])[] = [
  ["QUOTA_EXCEEDED", "RESOURCE_EXHAUSTED", /^Quota exceeded: /],
  ["STORE_FULL", "RESOURCE_EXHAUSTED", /^The under store has no room: /],
  ["STORE_DAMAGED", "DATA_LOSS", /^Damaged in the under store: /],
  ["CROSS_MOUNT", "INVALID_ARGUMENT", / is a cross mount operation$/],
  ["PARENT_IS_FILE", "INVALID_ARGUMENT", / is a file, not a directory\.$/],
  ["DIRECTORY_REPLACED", "UNAVAILABLE", / was replaced while it was listed$/],
  ["NO_LEADER", "UNAVAILABLE", /no master leads|none of the masters|is a standby/i],
];

/** @returns null also for a reason that only a newer server knows */
export function reasonFromWire(
  trailer: string | null,
  status: StatusName,
  message: string,
): ErrorReason | null {
  if (trailer !== null) return ERROR_REASONS.find((reason) => reason === trailer) ?? null;
  const legacy = LEGACY_MESSAGES.find(([, its, words]) => its === status && words.test(message));
  return legacy?.[0] ?? null;
}
