/**
 * Methods with stricter rules than their services. Pure.
 *
 * They are named by their paths, so that a client need not load the code of all services.
 * @module
 */

const FILES = "/alluxio.grpc.file.FileSystemMasterClientService";
const BLOCKS = "/alluxio.grpc.block.BlockMasterClientService";
const META = "/alluxio.grpc.meta";
const OWN = "/rockpool.internal";

/** Refused to a caller who has given only a name, even that of the superuser. */
export const NEEDS_PROOF: ReadonlySet<string> = new Set([
  `${FILES}/Mount`,
  `${FILES}/UpdateMount`,
  `${FILES}/Unmount`,
  `${META}.MetaMasterClientService/Backup`,
  `${META}.MetaMasterConfigurationService/UpdateConfiguration`,
  "/alluxio.grpc.journal.JournalMasterClientService/RemoveQuorumServer",
  `${OWN}.JournalAdmin/AddQuorumServer`,
  `${BLOCKS}/DecommissionWorker`,
  `${BLOCKS}/RemoveDisabledWorker`,
  `${OWN}.LoginTokens/AddToken`,
  `${OWN}.LoginTokens/RemoveTokens`,
]);

/** Their answers contain keys, so a member gets them only on an encrypted connection. */
export const REVEALS_SECRETS: ReadonlySet<string> = new Set([
  "/alluxio.grpc.file.FileSystemMasterWorkerService/GetUfsInfo",
  "/alluxio.grpc.file.FileSystemMasterJobService/GetUfsInfo",
  `${OWN}.UserRights/GetGrantKey`,
  `${OWN}.TokenHolders/FindToken`,
]);

const MOUNTS: ReadonlySet<string> = new Set([`${FILES}/Mount`, `${FILES}/UpdateMount`]);

/** A call or its answer may contain a key, a token or credentials of a store. */
export const CONFIDENTIAL: ReadonlySet<string> = new Set([
  ...REVEALS_SECRETS,
  ...MOUNTS,
  `${OWN}.LoginTokens/AddToken`,
]);

/** Such a request has no secret, although its method is confidential. */
export function isMountWithoutOptions(path: string, request: unknown): boolean {
  if (!MOUNTS.has(path)) return false;
  // The requests of both methods have this field.
  const { options } = request as { options?: { properties?: ReadonlyMap<string, string> } };
  return (options?.properties?.size ?? 0) === 0;
}
