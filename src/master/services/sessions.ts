/**
 * ClientSessions: sessions, directory leases, file locks and file identity.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import type { BlockId, InodeId } from "../../base/common/ids.ts";
import { OPEN_BLOCKS_MAX, RENEWALS_MAX } from "../../base/common/limits.ts";
import { parsePath } from "../../base/common/path.ts";
import {
  ClientSessions,
  type LockRequest,
  type OpenSessionRequest,
  type RenewDirectoriesRequest,
} from "../../network/proto/gen/sessions.ts";
import { requireSupportedCache } from "../../network/rpc/peer_version.ts";
import type { ServiceTable } from "../../network/rpc/service.ts";
import { lockFromWire, lockToWire } from "../../network/rpc/wire_lock.ts";
import { isStoreFailure } from "../leader/leader_error.ts";
import type { Sessions } from "../leader/sessions/sessions.ts";
import type { Call } from "../model/api.ts";
import { leaseToWire } from "./file_info_codec.ts";
import { callOf, leaderChange, leaderUnary, type MasterServicePorts } from "./ports.ts";

const TIMEOUT_MS = { min: 3000, max: 3_600_000 };
const LABEL_CHARS_MAX = 200;
/** By their numbers in `LeasePurpose`. */
const PURPOSES = ["lookups", "listing", "ahead"] as const;

function sessionFromWire({ sessionId, label, timeoutMs }: OpenSessionRequest) {
  if (sessionId <= 0n || !(timeoutMs >= TIMEOUT_MS.min && timeoutMs <= TIMEOUT_MS.max))
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `A session needs a positive id and a timeout from 3 s to 1 h, not ${timeoutMs} ms`,
      "For a mount, set rockpool.mount.session.timeout",
    );
  return { sessionId, label: label.slice(0, LABEL_CHARS_MAX), timeoutMs };
}

/** Any number can be a node id: locks outlive their files. */
function lockOf({ sessionId, nodeId, lock }: LockRequest) {
  return [nodeId as InodeId, { sessionId, ...lockFromWire(lock) }] as const;
}

function checkCount({ length }: readonly string[]): void {
  if (length > RENEWALS_MAX)
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      `A call names at most ${RENEWALS_MAX} directories, not ${length}`,
      "Make several calls",
    );
}

/** The failure of one directory is its refusal, so that the others keep their leases. */
function renewAll(
  ports: MasterServicePorts,
  call: Call,
  { paths, watch }: RenewDirectoriesRequest,
) {
  checkCount(paths);
  const options = { watch, startAfter: "", purpose: "renewal" } as const;
  const renew = async (path: string) => {
    try {
      return leaseToWire(await ports.fileSystem.leaseDirectory(call, parsePath(path), options));
    } catch (error) {
      if (!isStoreFailure(error)) throw error;
      return { durationMs: 0 };
    }
  };
  return Promise.all(paths.map(renew));
}

export function sessionsService(ports: MasterServicePorts, sessions: Sessions): ServiceTable {
  const { methods, name } = ClientSessions;
  return {
    name,
    isAuthenticated: true,
    methods: [
      leaderChange(ports, methods.OpenSession, async (request, context) => {
        await sessions.open(await callOf(ports, context), sessionFromWire(request));
        return {};
      }),
      leaderUnary(ports, methods.CloseSession, async ({ sessionId }, context) => {
        await sessions.close(await callOf(ports, context), sessionId);
        return {};
      }),
      leaderUnary(ports, methods.Heartbeat, ({ open, ...beat }) => {
        const openBlocks = (open?.blockIds.slice(0, OPEN_BLOCKS_MAX) ?? null) as BlockId[] | null;
        return sessions.heartbeat({ openBlocks, ...beat });
      }),
      leaderUnary(ports, methods.LeaseDirectory, async (request, context) => {
        requireSupportedCache(request);
        const { path, watch, startAfter, syncIntervalMs } = request;
        const call = await callOf(ports, context, { syncIntervalMs });
        const purpose = PURPOSES[request.purpose ?? 0] ?? "lookups";
        const options = { watch, startAfter, purpose, stamp: request.stamp };
        return leaseToWire(await ports.fileSystem.leaseDirectory(call, parsePath(path), options));
      }),
      leaderUnary(ports, methods.RenewDirectories, async (request, context) => {
        const call = await callOf(ports, context, { syncIntervalMs: request.syncIntervalMs });
        return { leases: await renewAll(ports, call, request) };
      }),
      leaderUnary(ports, methods.ReportListed, async ({ paths, syncIntervalMs }, context) => {
        checkCount(paths);
        const call = await callOf(ports, context, { syncIntervalMs });
        await Promise.all(
          paths.map(parsePath).map((at) => ports.fileSystem.reportListed(call, at)),
        );
        return {};
      }),
      leaderChange(ports, methods.SetLock, async (request, context) => {
        const call = await callOf(ports, context, { operationId: request.operationId });
        await sessions.setLock(call, ...lockOf(request));
        return {};
      }),
      leaderUnary(ports, methods.TestLock, async (request, context) => {
        const call = await callOf(ports, context);
        const held = await sessions.testLock(call, ...lockOf(request), request.waits === true);
        if (held === null) return {};
        const pid = held.sessionId === request.sessionId ? held.pid : 0;
        return { conflict: lockToWire({ ...held, owner: 0n, pid }) };
      }),
      leaderUnary(ports, methods.FindNode, async ({ nodeId }, context) => ({
        path: await sessions.pathOfNode(await callOf(ports, context), nodeId as InodeId),
      })),
    ],
  };
}
