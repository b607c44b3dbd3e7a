/**
 * The guards of requests (model/session.ts).
 * @module
 */
import { isRockpoolError, type StatusName } from "../../base/common/errors.ts";
import type { InodeId } from "../../base/common/ids.ts";
import { parsePath } from "../../base/common/path.ts";
import type { Guard as WireGuard } from "../../network/proto/gen/file_system_master.ts";
import type { Sessions } from "../leader/sessions/sessions.ts";
import type { Guard } from "../model/session.ts";

type Request = { readonly options?: { readonly commonOptions?: { readonly guard?: WireGuard } } };

/** Rejections that a wrong path can cause before the guard is checked. */
const OF_PATHS: readonly StatusName[] = [
  "NOT_FOUND",
  "INVALID_ARGUMENT",
  "ALREADY_EXISTS",
  "PERMISSION_DENIED",
];

export function guardFromWire({ sessionId, nodes }: WireGuard): Guard {
  return {
    sessionId: sessionId ?? null,
    nodes: nodes.map(({ path, nodeId }) => ({ path: parsePath(path), nodeId: nodeId as InodeId })),
  };
}

/** Notes an announcement, and reports NODE_MOVED instead of what was found at an outdated path. */
export function explainedByGuard<T>(
  sessions: Sessions | undefined,
  request: unknown,
  handle: () => T | Promise<T>,
): T | Promise<T> {
  const guard = (request as Request).options?.commonOptions?.guard;
  if (guard === undefined) return handle();
  const { announcement } = guard;
  if (announcement !== undefined)
    sessions?.announce(announcement.sessionId, parsePath(announcement.path), announcement.stamp);
  return Promise.resolve(handle()).catch((error: unknown) => {
    if (isRockpoolError(error) && OF_PATHS.includes(error.status))
      sessions?.checkNodes(guardFromWire(guard));
    throw error;
  });
}
