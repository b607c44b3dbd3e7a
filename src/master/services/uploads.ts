/**
 * Begins the multipart uploads of workers.
 * @module
 */
import type { InodeId } from "../../base/common/ids.ts";
import { Uploads } from "../../network/proto/gen/rockpool_internal.ts";
import type { ServiceTable } from "../../network/rpc/service.ts";
import { leaderUnary, type MasterServicePorts } from "./ports.ts";

export function uploadsService(ports: MasterServicePorts): ServiceTable {
  const begin = leaderUnary(ports, Uploads.methods.BeginUpload, (request, { signal }) => {
    const { fileId, ufsPath, ...order } = request;
    return ports.uploads.begin(fileId as InodeId, ufsPath, order, signal); // others are not found
  });
  return { name: Uploads.name, isAuthenticated: true, isForMembers: true, methods: [begin] };
}
