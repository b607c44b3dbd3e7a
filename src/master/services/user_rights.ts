/**
 * Tells workers what their users may do. Workers know blocks, not permissions.
 * @module
 */

import { RockpoolError } from "../../base/common/errors.ts";
import type { InodeId } from "../../base/common/ids.ts";
import type { Path } from "../../base/common/path.ts";
import { parseStagingPath } from "../../base/common/staging.ts";
import { notTheWrittenFile } from "../../base/common/written_file_error.ts";
import { type CheckUserRequest, UserRights } from "../../network/proto/gen/rockpool_internal.ts";
import type { ServiceTable } from "../../network/rpc/service.ts";
import type { FileInfo, Principal } from "../model/api.ts";
import { newHeadersBy } from "../model/new_headers.ts";
import { READ, WRITE } from "../model/permissions.ts";
import { leaderUnary, type MasterServicePorts, SYSTEM_CALL } from "./ports.ts";
import { infoOfId } from "./worker.ts";

type Ports = Pick<MasterServicePorts, "fileSystem" | "posix" | "principalOf">;

export function userRightsService(ports: MasterServicePorts): ServiceTable {
  const { methods, name } = UserRights;
  return {
    name,
    isAuthenticated: true,
    isForMembers: true,
    methods: [
      leaderUnary(ports, methods.Check, (request) => check(ports, request)),
      leaderUnary(ports, methods.GetGrantKey, async ({ user, groups }) => {
        if (ports.sessions === undefined)
          throw new RockpoolError("UNIMPLEMENTED", "This master signs no read grants");
        return ports.sessions.grantKey(
          await ports.principalOf({ user, connectionUser: user, groups }),
        );
      }),
      leaderUnary(ports, methods.GetOverwritten, async ({ fileId }) => {
        const leased = await ports.fileSystem.leasedFile(fileId as InodeId); // others are not found
        return { blockIds: leased?.overwrittenBlockIds() ?? [] };
      }),
    ],
  };
}

/** @throws RockpoolError PERMISSION_DENIED, or NOT_FOUND when the file is gone */
async function check(ports: Ports, request: CheckUserRequest) {
  const { user, fileId, ufsPath, isWrite, isCommit, writtenFileId } = request;
  const principal = await ports.principalOf({ user, connectionUser: user, groups: request.groups });
  if (fileId === undefined && ufsPath === undefined) {
    if (principal.isSuperuser) return {};
    throw new RockpoolError(
      "PERMISSION_DENIED",
      `User ${user} may not administer workers`,
      "Only the user who runs the masters and members of the supergroup may",
    );
  }
  const staging = parseStagingPath(ufsPath ?? "");
  const leasedId = staging?.fileId ?? (fileId as InodeId | undefined);
  const leased = leasedId === undefined ? null : await ports.fileSystem.leasedFile(leasedId);
  if (leased !== null && (principal.isSuperuser || principal.user === leased.user))
    if (ufsPath === undefined || ufsPath === leased.stagingUfsPath)
      return {
        ...placeOf(leased.info),
        keepsEncryption: true,
        takesHeldObjects: true,
        headers: newHeadersBy(leased.info),
      };
  if (staging !== null) throw notTheWrittenFile(ufsPath ?? "");
  const file = await (fileId === undefined
    ? fileAt(ports, ufsPath ?? "")
    : infoOfId(ports, fileId));
  const isOther = file.isCompleted || file.id !== (writtenFileId ?? file.id);
  if (isCommit === true && isOther) throw notTheWrittenFile(file.path);
  if (isWrite === true && file.isCompleted && request.isEdit !== true)
    throw new RockpoolError(
      "PERMISSION_DENIED",
      `${file.path} is complete, and its data cannot be changed`,
      "Write the file anew",
    );
  // The owner may write a new file whatever its mode is, as in POSIX.
  const bits = isWrite !== true ? READ : principal.user === file.owner ? 0 : WRITE;
  const seen = await statusByAnyName(ports, principal, file.path, bits);
  if (seen.id !== file.id)
    throw new RockpoolError("UNAVAILABLE", `${file.path} is being renamed`, "Ask again");
  // Only the leader puts a leased file at its final name.
  if (fileId === undefined && (await ports.fileSystem.leasedFile(file.id)) !== null)
    throw notTheWrittenFile(file.path);
  return placeOf(file);
}

function placeOf(file: FileInfo) {
  return { ufsPath: file.ufsPath, blockBytes: file.blockSizeBytes, fileId: file.id };
}

async function fileAt(ports: Ports, ufsPath: string): Promise<FileInfo> {
  const path = await ports.fileSystem.reverseResolve(SYSTEM_CALL, ufsPath);
  return statusFor(ports, SYSTEM_CALL.principal, path, 0);
}

/** A user may reach a file only through one of its hard links. */
async function statusByAnyName(ports: Ports, principal: Principal, path: Path, bits: number) {
  try {
    return await statusFor(ports, principal, path, bits);
  } catch (error) {
    const others = ports.posix
      .otherNames(path)
      .map((name) => statusFor(ports, principal, name, bits));
    return Promise.any(others).catch(() => Promise.reject(error));
  }
}

function statusFor({ fileSystem }: Ports, principal: Principal, path: Path, accessBits: number) {
  const options = { loadMetadata: "never", accessBits } as const;
  return fileSystem.getStatus({ principal, operationId: null, links: "kept" }, path, options);
}
