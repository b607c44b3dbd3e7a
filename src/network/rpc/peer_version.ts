/**
 * Decides whether two builds of Rockpool work together. No other code looks at a peer's version.
 *
 * The `user-agent` of each call states the caller's version and the oldest one that it works with.
 * The server decides for both sides before it acts, so this takes no round trip. Other agents, such
 * as Alluxio's, are never refused.
 *
 * The oldest supported release states nothing, and neither do those before it. The functions at the
 * end tell them apart by what they lack. Delete these when `OLDEST_PEER_VERSION` is raised, and
 * refuse calls without a `user-agent` and logins without a `version` instead.
 * @module
 */
import { hasReason, isRockpoolError, RockpoolError } from "../../base/common/errors.ts";
import { OLDEST_PEER_VERSION, VERSION } from "../../base/common/version.ts";
import type { RegisterWorkerPOptions } from "../proto/gen/block_master.ts";
import type { Caller } from "./service.ts";

export const USER_AGENT = `rockpool/${VERSION} (oldest peer ${OLDEST_PEER_VERSION})`;
/** Later builds may append to it. */
const STATEMENT = /^rockpool\/(\d+\.\d+\.\d+)\S* \(oldest peer (\d+\.\d+\.\d+)\)/;

/** The remedy is part of the message, since that is all that a peer gets. */
function refusal(what: string, remedy: string): RockpoolError {
  return new RockpoolError("FAILED_PRECONDITION", `${what}. ${remedy}`, "", {
    reason: "VERSION_MISMATCH",
  });
}

export function isVersionMismatch(error: unknown): error is RockpoolError {
  return hasReason(error, "VERSION_MISMATCH");
}

function isBefore(version: string, other: string): boolean {
  const [own, others] = [version, other].map((text) => text.split(/\D/, 3).map(Number));
  const differences = own?.map((number, at) => number - (others?.[at] ?? 0));
  return (differences?.find((difference) => difference !== 0) ?? 0) < 0;
}

/** @param caller its role, and its version as far as that is known */
function callerTooOld(caller: string): RockpoolError {
  return refusal(
    `${caller} is too old for a server of Rockpool ${VERSION}, which works with ${OLDEST_PEER_VERSION} and later`,
    `Install Rockpool ${VERSION} for it, and start it again`,
  );
}

function serverTooOld(what: string, callerVersion: string): RockpoolError {
  return refusal(
    what,
    `Stop the cluster, install Rockpool ${callerVersion} on its masters and workers, and start it. Until then, use the cluster's version here`,
  );
}

/**
 * Runs on the server for each call.
 * @throws RockpoolError FAILED_PRECONDITION with the reason VERSION_MISMATCH
 */
export function requireSupportedCaller(userAgent: string | undefined): void {
  if (userAgent === USER_AGENT || !userAgent?.startsWith("rockpool/")) return;
  const [, version, oldest] = STATEMENT.exec(userAgent) ?? [];
  if (version === undefined || oldest === undefined) return;
  if (isBefore(version, OLDEST_PEER_VERSION))
    throw callerTooOld(`A process of Rockpool ${version}`);
  if (isBefore(VERSION, oldest))
    throw serverTooOld(
      `A server of Rockpool ${VERSION} is too old for Rockpool ${version}, which works with ${oldest} and later`,
      version,
    );
}

// Builds that state no version.

const FILE_SYSTEM_CALLS = "/alluxio.grpc.file.FileSystemMasterClientService/";

/** Every gRPC library sends a `user-agent`, and a supported client's login names its instance. */
export function requireSupportedLogin(
  userAgent: string | undefined,
  path: string,
  { instanceId }: Caller,
): void {
  if (userAgent === undefined && instanceId === undefined && path.startsWith(FILE_SYSTEM_CALLS))
    throw callerTooOld("A client");
}

/** Without logins, this is the first sign of a client that would ignore recalls of its cache. */
export function requireSupportedCache(request: { readonly recallsNames?: boolean | undefined }) {
  if (request.recallsNames !== true) throw callerTooOld("A client");
}

/** The build revision of all of Rockpool's workers. Alluxio's have the id of a commit. */
export const WORKER_REVISION = "rockpool";
/** A worker registers with all its properties. The oldest supported release added this. */
const WORKER_PROPERTY = "rockpool.edge.admission.timeout";

export function requireSupportedWorker(options: RegisterWorkerPOptions | undefined): void {
  if (options?.buildVersion?.revision !== WORKER_REVISION) return;
  if (!options.configs.some(({ name }) => name === WORKER_PROPERTY)) throw callerTooOld("A worker");
}

/** The oldest supported release added this method. An empty request has no effect. */
export const MASTER_PROBE_PATH = "/rockpool.sessions.ClientSessions/ReportListed";

/** Runs on the caller. @param outcome of a call of a method that all supported masters have */
export function requireSupportedMaster(address: string, outcome: unknown): void {
  if (isRockpoolError(outcome, "UNIMPLEMENTED"))
    throw serverTooOld(
      `${address} is no master of Rockpool ${OLDEST_PEER_VERSION} or later, which Rockpool ${VERSION} needs`,
      VERSION,
    );
}
