/**
 * Finds the lease for a call of Alluxio's client, which names an open file only by the path at
 * which it was created. Pure.
 *
 * Mostly one writer has opened that path. Otherwise the call's connection or host must tell which
 * one is calling, or it fails. rival_streams.ts is about two streams of one process.
 * @module
 */
import type { InodeId } from "../../../base/common/ids.ts";
import type { Path } from "../../../base/common/path.ts";
import { ambiguousWriter } from "../../../base/common/written_file_error.ts";
import type { Call, OperationId } from "../../model/api.ts";
import { type NamespaceView, targetOf } from "../../model/inode_tree.ts";
import { type Lease, leaseOf, leasesAt } from "../../model/lease.ts";
import type { LeaseKeeper } from "./lease_keeper.ts";

export function operationText(id: OperationId | null): string {
  return id === null ? "" : `${id.high.toString(36)}.${id.low.toString(36)}`;
}

export const hostOf = (peer: string) => peer.slice(0, peer.lastIndexOf(":"));

/**
 * @param createOperation the create's operation id, which a completion of ASYNC_THROUGH repeats
 * @returns the caller's file, whose lease may be revoked; null when it has no lease there
 * @throws RockpoolError NOT_FOUND when unsure
 */
export function fileOfCaller(
  view: NamespaceView,
  keeper: Pick<LeaseKeeper, "peerOf">,
  { peer = "", principal }: Call,
  path: Path,
  createOperation: OperationId | null,
): InodeId | null {
  let leases = leasesAt(view, path);
  if (leases.length === 0) return renamedTo(view, path, peer);
  const operation = operationText(createOperation);
  const clues: readonly ((lease: Lease) => boolean)[] = [
    ({ holder }) => operation !== "" && holder.operation === operation,
    ({ user }) => user === principal.user,
    ({ holder }) => holder.peer === peer,
    ({ holder }) => hostOf(holder.peer) === hostOf(peer),
  ];
  for (const clue of clues) if (leases.some(clue)) leases = leases.filter(clue);
  if (new Set(leases.map(({ holder }) => holder.peer)).size > 1) throw ambiguousWriter(path);
  const { fileId, holder } = leases.at(-1) as Lease; // the clues leave at least one
  // The caller's own lease may have expired, or its file was opened before there were leases.
  if (operation !== "" && holder.operation !== "")
    return operation === holder.operation ? fileId : null;
  // Another leader may have seen the same host under another address.
  return hostOf(keeper.peerOf(fileId) ?? peer) === hostOf(peer) ? fileId : null;
}

/** The file at a path, if this very connection has opened it under another name. */
function renamedTo(view: NamespaceView, path: Path, peer: string): InodeId | null {
  const file = targetOf(view.walk(path));
  const lease = file === null ? null : leaseOf(view, file.id);
  return lease?.holder.isPathOnly === true && lease.holder.peer === peer ? lease.fileId : null;
}
