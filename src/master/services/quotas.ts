/**
 * Services for quotas: administrators set them, users see what is left, and workers keep the shares
 * of the cache.
 * @module
 */
import { SHARE_FILES_MAX, SHARES_MAX } from "../../base/common/cache_room.ts";
import { RockpoolError } from "../../base/common/errors.ts";
import type { InodeId } from "../../base/common/ids.ts";
import { parsePath } from "../../base/common/path.ts";
import { CacheShares, type QuotaLimit, Quotas } from "../../network/proto/gen/rockpool_internal.ts";
import type { ServiceTable } from "../../network/rpc/service.ts";
import type { ShareUse } from "../leader/quotas/cache_shares.ts";
import type { QuotaList, QuotaOwner } from "../leader/quotas/quotas.ts";
import {
  callOf,
  leaderChange,
  leaderUnary,
  type MasterServicePorts,
  requireSuperuser,
} from "./ports.ts";
import { workerIdFromWire } from "./wire_codec.ts";

/** Well within the time limit of a client's call. */
const LOAD_CHECK_MS = 20_000;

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

/** @returns the field of the limits; none when the share stays as it is */
function checkedShare({ room }: MasterServicePorts, owner: QuotaOwner, given?: QuotaLimit) {
  const cacheBytes = limitOf(given)?.max;
  if (cacheBytes === undefined) return {};
  if (cacheBytes === null) return { cacheBytes };
  if (owner.kind === "user")
    throw new RockpoolError(
      "INVALID_ARGUMENT",
      "A user has no share of the cache",
      "Give one to a directory",
    );
  room.checkShare(owner.path, cacheBytes);
  return { cacheBytes };
}

function toWire({ shares }: MasterServicePorts, { quotas, isCounted }: QuotaList) {
  const cached = shares.cachedBytes();
  const cachedAt = new Map(shares.list().map(({ id, path }) => [path, cached.get(id)]));
  return {
    quotas: quotas.map(({ owner, quota: { bytesMax, filesMax, cacheBytes }, used }) => ({
      ...(owner.kind === "folder" &&
        cacheBytes !== undefined && { cacheBytes, cachedBytes: cachedAt.get(owner.path) ?? 0 }),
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
        await quotas.set(call, owner, { ...limits, ...checkedShare(ports, owner, request.cache) });
        return { knowsShares: true };
      }),
      leaderUnary(ports, methods.CheckLoad, async ({ path }, context) => {
        await ports.room.checkLoad(await callOf(ports, context), parsePath(path), LOAD_CHECK_MS);
        return {};
      }),
      leaderUnary(ports, methods.GetQuotas, async ({ path }, context) => {
        const call = await callOf(ports, context);
        return toWire(
          ports,
          path === undefined ? await quotas.all(call) : await quotas.at(call, parsePath(path)),
        );
      }),
    ],
  };
}

export function cacheSharesService(ports: MasterServicePorts): ServiceTable {
  const { shares } = ports;
  const exchange = leaderUnary(ports, CacheShares.methods.Exchange, (request) => {
    // Ids that are no inode's are not found.
    const uses = (request.uses as readonly ShareUse[]).slice(0, SHARES_MAX);
    const fileIds = (request.fileIds as readonly InodeId[]).slice(0, SHARE_FILES_MAX);
    return {
      allowances: shares.allowancesFor(workerIdFromWire(request.workerId), uses),
      shareIds: fileIds.map((id) => shares.shareOf(id) ?? -1n),
    };
  });
  return { name: CacheShares.name, isAuthenticated: true, isForMembers: true, methods: [exchange] };
}
