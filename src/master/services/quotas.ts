/**
 * Service for quotas: administrators set them, users see what is left.
 * @module
 */
import { RockpoolError } from "../../base/common/errors.ts";
import { parsePath } from "../../base/common/path.ts";
import { type QuotaLimit, Quotas } from "../../network/proto/gen/rockpool_internal.ts";
import type { ServiceTable } from "../../network/rpc/service.ts";
import type { QuotaList, QuotaOwner } from "../leader/quotas/quotas.ts";
import {
  callOf,
  leaderChange,
  leaderUnary,
  type MasterServicePorts,
  requireSuperuser,
} from "./ports.ts";

function limitOf(given: QuotaLimit | undefined): { readonly max: number | null } | null {
  if (given === undefined) return null;
  const { max } = given;
  if (max !== undefined && !(Number.isSafeInteger(max) && max >= 0))
    throw new RockpoolError("INVALID_ARGUMENT", `A quota of ${max} is none`, "Give 0 or more");
  return { max: max ?? null };
}

function ownerOf({
  path,
  user,
}: {
  readonly path?: string | undefined;
  readonly user?: string | undefined;
}): QuotaOwner {
  if (path !== undefined && user === undefined) return { kind: "folder", path: parsePath(path) };
  if (user !== undefined && path === undefined) return { kind: "user", user };
  throw new RockpoolError("INVALID_ARGUMENT", "A quota is for a folder or for a user", "Name one");
}

function toWire({ quotas, isCounted }: QuotaList) {
  return {
    quotas: quotas.map(({ owner, quota: { bytesMax, filesMax }, used }) => ({
      ...(owner.kind === "folder" ? { path: owner.path } : { user: owner.user }),
      ...(bytesMax === null ? {} : { bytesMax }),
      ...(filesMax === null ? {} : { filesMax }),
      bytes: Number(used.bytes),
      files: used.files,
      directories: used.directories,
    })),
    isCounted,
  };
}

export function quotasService(ports: MasterServicePorts): ServiceTable {
  const { methods, name } = Quotas;
  const { quotas, fileSystem } = ports;
  return {
    name,
    isAuthenticated: true,
    methods: [
      leaderChange(ports, methods.SetQuota, async (request, context) => {
        await requireSuperuser(ports, context, "set quotas");
        const call = await callOf(ports, context);
        const owner = ownerOf(request);
        // A folder of the under store may not be known yet.
        if (owner.kind === "folder")
          await fileSystem.getStatus(call, owner.path, { loadMetadata: "once", accessBits: 0 });
        const limits = { bytes: limitOf(request.bytes), files: limitOf(request.files) };
        await quotas.set(call, owner, limits);
        return {};
      }),
      leaderUnary(ports, methods.CheckLoad, async ({ path }, context) => {
        await ports.room.checkLoad(await callOf(ports, context), parsePath(path));
        return {};
      }),
      leaderUnary(ports, methods.GetQuotas, async ({ path }, context) => {
        const call = await callOf(ports, context);
        return toWire(
          path === undefined ? await quotas.all(call) : await quotas.at(call, parsePath(path)),
        );
      }),
    ],
  };
}
